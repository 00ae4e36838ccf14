// Tells whether a work group needs attention. The overview and the list of groups share these rules.
//
// A busy worker holds no job between two requests, so one look at the figures cannot show that a group has no worker.
// It takes two looks, some seconds apart, between which the group has made no progress. Even those can deceive: a
// retrying job pins `oldest`, and the figures do not say whether its delay is over. So for each suspected group, the
// web UI also reads its rates, and its retrying jobs if no others are waiting.

import {askJson, inPath} from "./broker.js";
import {readJobs} from "./jobs.js";
import {age, count, hashOf, many, now} from "./words.js";

/**
 * @typedef {object} Group an entry of GET /groups; the counts are missing until the coordinator has reported them
 * @property {string} group
 * @property {string} [topic] missing if the user may see only the group's figures
 * @property {boolean} [paused]
 * @property {boolean} [hook]
 * @property {string} [dead_letters_of]
 * @property {number} [backlog]
 * @property {number} [waiting]
 * @property {number} [leased]
 * @property {number} [retrying]
 * @property {number} [wanted]
 * @property {number} [dead]
 * @property {string | null} [oldest]
 * @property {string} [newest_dead]
 * @property {{code: string, text: string}[]} [warnings]
 * @typedef {{label: string, sentence: string, state?: string}} Trouble `state` is the tab that shows the affected jobs
 * @typedef {{isBusy?: boolean, isIdle?: boolean, hasDueRetry?: boolean}} Evidence empty if nothing could be read
 * @typedef {{since: number, oldest: Group["oldest"], waiting: number, isUnattended: boolean}} Stall
 */

const WAITING_MS_MIN = 5000;
const STALLED_MS_MIN = 2500;
const UNPROVEN_MS_MIN = 30000;
const RECENT_DEATH_MS = 3600000;
const EXAMINED_GROUPS_MAX = 20;
const EXAMINED_JOBS_MAX = 100;

/** @type {Map<string, Stall>} the groups that seem to have no worker */
let stalls = new Map();

/**
 * A group is busy if an attempt has ended in the last two steps of its rates, which cover 10 to 20 s.
 * @param {Group} group
 * @param {AbortSignal} signal
 * @returns {Promise<Evidence>}
 */
async function readEvidence({group, waiting}, signal) {
  const retries = waiting ? [] : (await readJobs(group, {states: ["retrying"]}, "", signal, EXAMINED_JOBS_MAX)).jobs;
  /** @type {import("./group_chart.js").Rates} */
  const {steps, time, partial} = await askJson(`groups/${inPath(group)}/rates`, {signal, wait: 5});
  const isBusy = steps.slice(-2).some(step => step.finished + step.failed > 0);
  // An overdue job's `next_attempt` is the time of the answer, so only the broker's own clock can judge it.
  const hasDueRetry = retries.some(job => Date.parse(job.next_attempt ?? "") <= Date.parse(time));
  return {isBusy, isIdle: !isBusy && !partial, hasDueRetry};
}

/**
 * Returns whether a stall has lasted long enough to be reported.
 * @param {Group} group
 * @param {Evidence} evidence
 * @param {number} stalledMs
 */
function hasLasted({retrying, oldest}, {isIdle}, stalledMs) {
  if (retrying) return stalledMs >= (isIdle ? WAITING_MS_MIN : UNPROVEN_MS_MIN);
  return stalledMs >= STALLED_MS_MIN && now() - Date.parse(oldest ?? "") >= WAITING_MS_MIN;
}

/**
 * Takes each new list of groups. Resolves to whether a further look has to decide about one of them.
 * @param {Group[]} groups
 * @param {AbortSignal} signal
 */
export async function observeGroups(groups, signal) {
  const suspects = groups.filter(
    one => (one.waiting || one.retrying) && !one.leased && !one.wanted && !one.hook && !one.dead_letters_of,
  );
  const examined = suspects.filter(group => group.topic).slice(0, EXAMINED_GROUPS_MAX);
  const answers = await Promise.all(examined.map(group => readEvidence(group, signal).catch(() => undefined)));
  signal.throwIfAborted();
  const before = stalls;
  stalls = new Map();
  for (const group of suspects) {
    const {group: name, paused, waiting = 0, oldest} = group;
    const evidence = answers[examined.indexOf(group)] ?? {};
    if ((evidence.isBusy && !paused) || !(waiting || evidence.hasDueRetry)) continue;
    const last = before.get(name);
    const isUnchanged = last && last.oldest === oldest && waiting >= last.waiting;
    const since = isUnchanged ? last.since : performance.now();
    stalls.set(name, {since, oldest, waiting, isUnattended: hasLasted(group, evidence, performance.now() - since)});
  }
  return [...stalls.values()].some(stall => !stall.isUnattended);
}

/**
 * A hook has no workers, and reports its failures as a hook, so only its warnings count.
 * @param {Group} group
 * @returns {Trouble[]}
 */
export function troublesOf(group) {
  const {paused, hook, retrying, dead = 0, newest_dead: death = "", warnings = []} = group;
  const troubles = [];
  const hasRecentDeath = !hook && now() - Date.parse(death) < RECENT_DEATH_MS;
  if (hasRecentDeath) {
    const sentence = `${many(dead, "dead letter")}; the last job died ${age(death)} ago.`;
    troubles.push({label: "jobs have died", sentence, state: "dead"});
  }
  const stall = stalls.get(group.group);
  if (stall?.isUnattended) {
    const {waiting, oldest} = stall;
    const wait = retrying ? "" : `, the oldest for ${age(oldest)}`; // `oldest` may belong to a retrying job
    const jobs = waiting ? `${many(waiting, "job")} waiting${wait}` : "a retry is overdue";
    const cause = paused ? "Paused" : "No worker";
    troubles.push({
      label: cause.toLowerCase(),
      sentence: `${cause}: ${jobs}.`,
      state: waiting ? "waiting" : "retrying",
    });
  }
  for (const {text} of warnings) troubles.push({label: many(warnings.length, "warning"), sentence: text});
  return troubles;
}

/** @param {Group} group */
function describeLoad({paused, backlog, waiting = 0, leased = 0, retrying = 0, dead = 0}) {
  const figures = Object.entries({waiting, "in progress": leased, retrying, dead}).filter(([, n]) => n > 0);
  const words = figures.map(([name, n]) => `${count(n)} ${name}`);
  if (words.length === 0) words.push(backlog === undefined ? "counting" : "no backlog");
  return (paused ? ["paused", ...words] : words).join(" · ");
}

/**
 * Returns the findings for the overview: the groups in trouble, and the load of each group that has workers.
 * @param {Group[]} groups
 */
export function findingsOf(groups) {
  const problems = groups.flatMap(group => {
    const troubles = troublesOf(group);
    if (troubles.length === 0) return [];
    const {state} = troubles[0];
    return {
      name: `The work group “${group.group}” needs attention`,
      detail: troubles.map(one => one.sentence).join(" "),
      href: hashOf("groups", group.group, state ? [["state", state]] : []),
    };
  });
  const facts = groups
    .filter(group => !group.hook && !group.dead_letters_of)
    .map(group => ({name: group.group, detail: describeLoad(group), href: hashOf("groups", group.group)}));
  return {problems, facts};
}
