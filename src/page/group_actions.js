// The buttons that pause, resume and rewind a work group, and retry its dead letters.

import {askJson, inPath} from "./broker.js";
import {findAs, many} from "./words.js";

const CHANGE_S = 15;
const RETRY_S = 3600;

const pause = findAs("group-pause", HTMLButtonElement);
const retry = findAs("dead-retry", HTMLButtonElement);
const rewind = findAs("rewind-go", HTMLButtonElement);
const dialog = findAs("rewind", HTMLDialogElement);
const start = findAs("rewind-start", HTMLSelectElement);
const time = findAs("rewind-time", HTMLInputElement);
const groupSaid = findAs("group-said", HTMLElement);
const deadSaid = findAs("dead-said", HTMLElement);
const rewindProblem = findAs("rewind-problem", HTMLElement);

/** @typedef {{group: string, paused?: boolean, hook?: boolean}} Group */
/** @type {Group} */
let shown = {group: ""};

/**
 * Makes the buttons act on this group.
 * @param {Group} group
 */
export function offerActions(group) {
  if (group.group !== shown.group) {
    groupSaid.textContent = deadSaid.textContent = "";
    dialog.close();
  }
  shown = group;
  pause.textContent = group.paused ? "Resume" : "Pause";
  findAs("group-actions", HTMLElement).hidden = Boolean(group.hook);
}

/**
 * Posts a call of the shown group. Returns its answer, or nothing if it failed or another group is shown by now.
 * @param {string} call
 * @param {HTMLButtonElement} button
 * @param {HTMLElement} said gets the reason for a failure
 * @returns {Promise<{paused: boolean, retried: number} | undefined>}
 */
async function post(call, button, said) {
  const name = shown.group;
  const wait = button === retry ? RETRY_S : CHANGE_S;
  button.disabled = true;
  try {
    const answer = await askJson(`groups/${inPath(name)}/${call}`, {method: "POST", wait, once: true});
    if (shown.group === name) return answer;
  } catch (problem) {
    if (shown.group === name) said.textContent = problem instanceof Error ? problem.message : String(problem);
  } finally {
    button.disabled = false;
  }
}

pause.addEventListener("click", async () => {
  const answer = await post(shown.paused ? "resume" : "pause", pause, groupSaid);
  if (!answer) return;
  groupSaid.textContent = "";
  offerActions({...shown, paused: answer.paused});
});

retry.addEventListener("click", async () => {
  deadSaid.textContent = "Sending…";
  const answer = await post("retry-dead", retry, deadSaid);
  if (answer) deadSaid.textContent = `Retried ${many(answer.retried, "dead letter")}.`;
});

findAs("group-rewind", HTMLButtonElement).addEventListener("click", () => {
  findAs("rewind-title", HTMLElement).textContent = `Rewind “${shown.group}”?`;
  rewindProblem.textContent = "";
  dialog.showModal();
});

start.addEventListener("change", () => (time.disabled = start.value !== "time"));

dialog.addEventListener("submit", async event => {
  event.preventDefault();
  const to = time.disabled ? start.value : new Date(time.value).toISOString();
  if (!(await post(`rewind?start=${encodeURIComponent(to)}`, rewind, rewindProblem))) return;
  dialog.close();
  groupSaid.textContent = "The group is rewound.";
});
