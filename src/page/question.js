// Asks the user before an action that is hard to take back.

import {findAs} from "./words.js";

const dialog = findAs("question", HTMLDialogElement);

/**
 * Resolves to whether the user has agreed.
 * @param {string} question
 * @param {string} consequence
 * @param {string} action the text of the button that agrees
 * @returns {Promise<boolean>}
 */
export function askFirst(question, consequence, action) {
  findAs("question-title", HTMLElement).textContent = question;
  findAs("question-text", HTMLElement).textContent = consequence;
  findAs("question-yes", HTMLElement).textContent = action;
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise(done => dialog.addEventListener("close", () => done(dialog.returnValue === "yes"), {once: true}));
}

addEventListener("hashchange", () => dialog.close());
