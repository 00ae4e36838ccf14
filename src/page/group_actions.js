// The buttons that pause, resume and rewind a work group.

import {askJson, inPath} from "./broker.js";
import {findAs, many} from "./words.js";

const CHANGE_S = 15;

const pause = findAs("group-pause", HTMLButtonElement);
const rewind = findAs("rewind-go", HTMLButtonElement);
const dialog = findAs("rewind", HTMLDialogElement);
const start = findAs("rewind-start", HTMLSelectElement);
const time = findAs("rewind-time", HTMLInputElement);
const groupSaid = findAs("group-said", HTMLElement);
const rewindProblem = findAs("rewind-problem", HTMLElement);

/** @typedef {{group: string, paused?: boolean, hook?: boolean}} Group */
/** @type {Group} */
let shown = {group: ""};
/** The start whose skipped jobs the open dialog has named. */
let warnedOf = "";

/**
 * Makes the buttons act on this group.
 * @param {Group} group
 */
export function offerActions(group) {
  if (group.group !== shown.group) {
    groupSaid.textContent = "";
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
 * @returns {Promise<{paused: boolean, skipped?: number, counting?: boolean} | undefined>}
 */
async function post(call, button, said) {
  const name = shown.group;
  button.disabled = true;
  try {
    const answer = await askJson(`groups/${inPath(name)}/${call}`, {method: "POST", wait: CHANGE_S, once: true});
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

function forgetWarning() {
  warnedOf = rewindProblem.textContent = "";
  rewind.textContent = "Rewind";
}

/** @param {{skipped?: number, counting?: boolean}} answer */
const skippedJobs = answer => (answer.counting ? "at least " : "") + many(answer.skipped ?? 0, "unfinished job");

dialog.addEventListener("input", forgetWarning);

findAs("group-rewind", HTMLButtonElement).addEventListener("click", () => {
  findAs("rewind-title", HTMLElement).textContent = `Rewind “${shown.group}”?`;
  forgetWarning();
  dialog.showModal();
});

start.addEventListener("change", () => (time.disabled = start.value !== "time"));

dialog.addEventListener("submit", async event => {
  event.preventDefault();
  const to = time.disabled ? start.value : new Date(time.value).toISOString();
  const query = `?start=${encodeURIComponent(to)}`;
  if (to !== "earliest" && to !== warnedOf) {
    const preview = await post(`preview-rewind${query}`, rewind, rewindProblem);
    if (!preview || !dialog.open) return;
    if (preview.skipped || preview.counting) {
      warnedOf = to;
      rewindProblem.textContent = `This skips ${skippedJobs(preview)}. Rewind anyway?`;
      rewind.textContent = "Rewind anyway";
      return;
    }
  }
  const answer = await post(`rewind${query}`, rewind, rewindProblem);
  if (!answer) return;
  dialog.close();
  groupSaid.textContent = answer.skipped
    ? `The group is rewound, and has skipped ${skippedJobs(answer)}.`
    : "The group is rewound.";
});
