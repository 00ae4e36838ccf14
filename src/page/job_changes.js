// Cancels, retries and discards jobs. Each function asks first where that is due, and returns nothing if the user declines.

import {askJson, inPath} from "./broker.js";
import {askFirst} from "./question.js";
import {count, many} from "./words.js";

/**
 * @typedef {import("./jobs.js").Job} Job
 * @typedef {{id: string, was?: string, changed: boolean, new_id?: string}} Change
 * @typedef {{sentence: string, changes: Change[]}} Outcome
 */

const COUNT_S = 15;
const CHOSEN_S = 60;
const ALL_S = 3600;
const DONE = {cancel: "Cancelled", retry: "Retried", discard: "Discarded"};
const AFTER_DISCARD = "Discarded letters no longer count as dead, and cannot be retried. They stay in the log.";
const STILL_RUNNING = "The worker that already has it is not stopped.";

/** @type {(group: string, call: string, wait: number) => Promise<any>} */
const post = (group, call, wait) => askJson(`groups/${inPath(group)}/${call}`, {method: "POST", wait, once: true});

/**
 * @param {string} group
 * @param {keyof typeof DONE} verb
 * @param {Job[]} jobs all dead, or a single one
 * @param {() => void} onSend is called once the user has agreed
 * @returns {Promise<Outcome | undefined>}
 */
export async function changeJobs(group, verb, jobs, onSend) {
  const [{id, state}] = jobs;
  const noun = state === "dead" ? "dead letter" : "job";
  if (verb === "cancel") {
    const consequence = state === "leased" ? `It gets no further attempt. ${STILL_RUNNING}` : "No worker will get it.";
    if (!(await askFirst(`Cancel the job ${id}?`, consequence, "Cancel the job"))) return;
  }
  if (verb === "discard" && !(await askFirst(`Discard ${many(jobs.length, noun)}?`, AFTER_DISCARD, "Discard"))) return;
  onSend();
  /** @type {{jobs: Change[], changed: number}} */
  const {jobs: changes, changed} = await post(group, `${verb}?id=${jobs.map(job => job.id).join()}`, CHOSEN_S);
  const sentences = [`${DONE[verb]} ${many(changed, noun)}.`];
  if (changed < changes.length) sentences.push(`${count(changes.length - changed)} had already left that state.`);
  if (verb === "cancel" && changes[0].was === "leased") sentences.push(STILL_RUNNING);
  return {sentence: sentences.join(" "), changes};
}

/**
 * The broker changes all letters that exist when the call arrives. So if more jobs have died while the question was
 * open, this asks again.
 * @param {string} group
 * @param {"retry" | "discard"} verb
 * @param {number} total the group's dead letters, as last counted
 * @param {Job[]} shown those of them that the user sees
 * @param {() => void} onSend is called once the user has agreed
 * @returns {Promise<Outcome | undefined>}
 */
export async function changeAllDead(group, verb, total, shown, onSend) {
  for (let news = ""; ; news = "More jobs have died in the meantime. ") {
    const letters = total > 1 ? `all ${many(total, "dead letter")}` : "all dead letters";
    const scope = news + (total > shown.length ? "This includes the letters that the list does not show. " : "");
    if (verb === "discard") {
      if (!(await askFirst(`Discard ${letters} of “${group}”?`, scope + AFTER_DISCARD, "Discard all"))) return;
    } else if (total > 1) {
      if (!(await askFirst(`Retry ${letters} of “${group}”?`, `${scope}Each job runs again.`, "Retry all"))) return;
    }
    const {dead = 0} = await askJson(`groups/${inPath(group)}`, {wait: COUNT_S});
    if (dead <= total) break;
    total = dead;
  }
  onSend();
  const answer = await post(group, `${verb}-dead`, ALL_S);
  const sentence = `${DONE[verb]} ${many(answer.retried ?? answer.discarded, "dead letter")}.`;
  return {sentence, changes: shown.map(({id}) => ({id, changed: true}))};
}
