// Reads the jobs of a work group (docs/reference/JOBS.md).

import {askJson, inPath} from "./broker.js";

/**
 * @typedef {object} Job a message with these keys, as far as they apply
 * @property {string} id
 * @property {string} topic
 * @property {string} time
 * @property {string} state one of the broker's five, or one of the web UI's own: "retried" or "gone"
 * @property {string} [body]
 * @property {Record<string, string>} [meta]
 * @property {number} [whole_bytes]
 * @property {number} [attempt]
 * @property {string} [worker]
 * @property {string} [broker]
 * @property {string} [leased_at]
 * @property {string} [next_attempt]
 * @property {string} [reason]
 * @property {string} [failed_at]
 * @property {string} [letter_id]
 * @property {string} [retry_of]
 * @property {string} [new_id] the job that a retry has made of this one
 * @property {boolean} [partial]
 * @typedef {{states: string[], page?: string}} Place the states that are left to list, and a `next` within the first
 * @typedef {{jobs: Job[], next?: Place, isPartial: boolean}} JobPage
 */

const PAGE_JOBS = 25;
const REQUESTS_MAX = 20; // for one page, since a search may get any number of empty answers
const WAIT_S = 30;

/**
 * Returns undefined if the group has no such job.
 * @param {string} group
 * @param {string} id
 * @param {AbortSignal} signal
 * @returns {Promise<Job | undefined>}
 */
export const readJob = (group, id, signal) =>
  askJson(`groups/${inPath(group)}/jobs/${id}`, {signal, wait: WAIT_S}).catch(problem => {
    if (problem.code !== "no_job") throw problem;
  });

/**
 * Joins the broker's pages, which may be short or empty, to one of the web UI.
 * @param {string} group
 * @param {Place} start
 * @param {string} contains
 * @param {AbortSignal} signal
 * @param {number} limit the most jobs on the page
 * @returns {Promise<JobPage>}
 */
export async function readJobs(group, start, contains, signal, limit = PAGE_JOBS) {
  const jobs = [];
  let {states, page} = start;
  let isPartial = false;
  for (let i = 0; i < REQUESTS_MAX && states.length > 0 && jobs.length < limit; i++) {
    let query = `state=${states[0]}&limit=${limit - jobs.length}`;
    if (contains) query += `&contains=${encodeURIComponent(contains)}`;
    if (page) query += `&page=${encodeURIComponent(page)}`;
    /** @type {{jobs: Job[], next?: string, partial?: boolean}} */
    const answer = await askJson(`groups/${inPath(group)}/jobs?${query}`, {signal, wait: WAIT_S});
    jobs.push(...answer.jobs);
    isPartial ||= Boolean(answer.partial);
    page = answer.next;
    if (!page) states = states.slice(1);
  }
  return {jobs, isPartial, next: states.length > 0 ? {states, page} : undefined};
}
