// Tells whether a work group needs attention. The overview and the list of groups share these rules.
//
// A busy worker holds no job between two requests, so one look at the figures cannot show that a group has no worker.
// It takes two looks, some seconds apart, between which the group has made no progress.

import {age, count, hashOf, many, now} from "./words.js";

/**
 * @typedef {object} Group an entry of GET /groups; the counts are missing until the coordinator has reported them
 * @property {string} group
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
 */

const WAITING_MS_MIN = 5000;
const STALLED_MS_MIN = 2500;
const RECENT_DEATH_MS = 3600000;

/** @type {Map<string, {since: number, oldest: Group["oldest"], waiting: number}>} the groups that seem to have no worker */
let stalls = new Map();

/**
 * Takes each new list of groups. Returns whether a further look has to decide about one of them.
 * @param {Group[]} groups
 */
export function observeGroups(groups) {
  const before = stalls;
  stalls = new Map();
  for (const {group, hook, dead_letters_of: owner, waiting, leased, wanted, oldest} of groups) {
    if (hook || owner || !waiting || leased || wanted) continue;
    const last = before.get(group);
    const isUnchanged = last && last.oldest === oldest && waiting >= last.waiting;
    stalls.set(group, {since: isUnchanged ? last.since : performance.now(), oldest, waiting});
  }
  return groups.some(group => stalls.has(group.group) && !isUnattended(group));
}

/** @param {Group} group */
function isUnattended({group, oldest}) {
  const stalledMs = performance.now() - (stalls.get(group)?.since ?? Infinity);
  return stalledMs >= STALLED_MS_MIN && now() - Date.parse(oldest ?? "") >= WAITING_MS_MIN;
}

/**
 * A hook has no workers, and reports its failures as a hook, so only its warnings count.
 * @param {Group} group
 * @returns {Trouble[]}
 */
export function troublesOf(group) {
  const {paused, hook, waiting = 0, dead = 0, oldest, newest_dead: death = "", warnings = []} = group;
  const troubles = [];
  const hasRecentDeath = !hook && now() - Date.parse(death) < RECENT_DEATH_MS;
  if (hasRecentDeath) {
    const sentence = `${many(dead, "dead letter")}; the last job died ${age(death)} ago.`;
    troubles.push({label: "jobs have died", sentence, state: "dead"});
  }
  if (isUnattended(group)) {
    const jobs = `${many(waiting, "job")} waiting, the oldest for ${age(oldest)}.`;
    const label = paused ? "paused" : "no worker";
    troubles.push({label, sentence: `${paused ? "Paused" : "No worker"}: ${jobs}`, state: "waiting"});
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
