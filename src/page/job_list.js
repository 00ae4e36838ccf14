// The jobs of the shown work group: a tab for each state, a search, and one page of rows that keeps itself current.
//
// The URL holds the tab and the search, as in #groups/mail?state=dead&find=order. A search for a job's id finds the job
// in any state. Without a tab in the URL, the list picks the most urgent state until the user touches it.

import {rights} from "./broker.js";
import {changeAllDead, changeJobs} from "./job_changes.js";
import {JobRow} from "./job_row.js";
import {readJob, readJobs} from "./jobs.js";
import {idIn} from "./messages.js";
import {count, fill, findAs, hashOf, link, make, repeat, setText, visible} from "./words.js";

/**
 * @typedef {import("./jobs.js").Job} Job
 * @typedef {import("./jobs.js").Place} Place
 * @typedef {import("./group_health.js").Group} Group
 */

const REFRESH_MS = 2000;
const REST_FACTOR = 10; // a slow search is repeated less often

/** @type {Record<string, {title: string, noun: string, states?: string[]}>} */
const TABS = {
  waiting: {title: "Waiting", noun: "waiting jobs"},
  leased: {title: "In progress", noun: "jobs in progress"},
  retrying: {title: "Retrying", noun: "retrying jobs"},
  dead: {title: "Dead letters", noun: "dead letters"},
  open: {title: "All open", noun: "unfinished jobs or dead letters", states: ["dead", "unfinished"]},
  settled: {title: "Settled", noun: "settled jobs"},
};

/** @param {string} id */
const part = id => findAs(id, HTMLElement);
const deadTable = findAs("dead-list", HTMLTableElement);
const jobTable = findAs("job-list", HTMLTableElement);
const search = findAs("jobs-find", HTMLInputElement);
const tickAll = findAs("dead-all", HTMLInputElement);
const controls = findAs("jobs-controls", HTMLFieldSetElement);
const tabLinks = new Map(Object.keys(TABS).map(name => [name, link("#groups", "")]));
part("jobs-tabs").append(...tabLinks.values());

/** @type {Group} */
let group = {group: ""};
let tab = "";
let text = "";
let isTouched = false;
/** @type {Place[]} where each page begins, up to the shown one */
let places = [];
/** @type {Place | undefined} */
let next;
/** @type {JobRow[]} */
let rows = [];
/** @type {AbortController | undefined} */
let run;

const deadRows = () => rows.filter(row => row.job.state === "dead");
const chosenJobs = () => rows.filter(row => row.tick.checked).map(row => row.job);

/** @type {(state: string, find: string) => string} */
const hashOfList = (state, find) =>
  hashOf(
    "groups",
    group.group,
    Object.entries({state, find}).filter(([, value]) => value),
  );

// ---- painting ----

function paintTabs() {
  const {waiting, leased, retrying, dead, backlog} = group;
  /** @type {Record<string, number | undefined>} */
  const counts = {waiting, leased, retrying, dead, open: backlog === undefined ? undefined : backlog + (dead ?? 0)};
  for (const [name, element] of tabLinks) {
    const n = counts[name];
    const figure = n === undefined ? "" : ` ${count(n)}`;
    if (element.textContent !== TABS[name].title + figure)
      element.replaceChildren(TABS[name].title, make("b", name === "dead" && n ? "failing" : "", figure));
    element.href = hashOfList(name, idIn(text) ? "" : text);
    element.ariaCurrent = name === tab && !idIn(text) ? "true" : null;
  }
}

function paintSelection() {
  const [dead, chosen] = [deadRows().length, chosenJobs().length];
  const listsDead = dead > 0 || (tab === "dead" && Boolean(group.dead) && !part("jobs-problem").textContent);
  part("dead-actions").hidden = rights.viewer || !listsDead;
  part("dead-chosen").hidden = chosen === 0;
  part("dead-every").hidden = chosen > 0;
  setText(part("dead-count"), chosen > 0 ? `${count(chosen)} selected` : "Select this page");
  tickAll.checked = chosen > 0 && chosen === dead;
  tickAll.indeterminate = chosen > 0 && chosen < dead;
}

/**
 * Moves no row that is already in order, because that would take its focus and its selected text.
 * @param {JobRow[]} wanted
 */
function paintRows(wanted) {
  for (const row of rows) if (!wanted.includes(row)) row.element.remove();
  rows = wanted;
  for (const table of [deadTable, jobTable]) {
    const [body] = table.tBodies;
    rows
      .filter(row => row.table === table)
      .forEach(({element}, i) => body.rows[i] === element || body.insertBefore(element, body.rows[i] ?? null));
    table.hidden = body.rows.length === 0;
  }
  paintSelection();
}

/** @param {Job} job */
function rowFor(job) {
  const table = job.state === "dead" ? deadTable : jobTable;
  const known = rows.find(row => row.job.id === job.id && (row.table === table || row.isInUse));
  const mayChange = !rights.viewer && (!group.hook || job.state === "dead"); // a hook settles its own jobs
  const row = known ?? new JobRow(group.group, job, table, mayChange ? changeChosen : undefined);
  row.show(row.job.state === "retried" && job.state === "settled" ? row.job : job);
  return row;
}

function explainEmptyPage() {
  const {noun} = TABS[tab];
  if (idIn(text)) return `This group has no job ${text}, or its message has left the log.`;
  if (next) return `No ${noun} were found in this part of the log. Press “Next” to look further.`;
  const further = places.length > 1 ? "further " : "";
  if (!text) return `There are no ${further}${noun}.`;
  return `No ${further}${noun} contain “${visible(text)}”. Upper and lower case must match.`;
}

/** Returns a link to the states that a search without results has left out, if there are any. */
function offerWiderSearch() {
  if (!text || idIn(text)) return [];
  if (tab === "open") return [" ", link(hashOfList("settled", text), "Search the settled jobs")];
  return [" ", link(hashOfList("open", text), "Search all open jobs")];
}

// ---- reading ----

/**
 * @param {AbortSignal} signal
 * @returns {Promise<import("./jobs.js").JobPage>}
 */
async function readPage(signal) {
  const id = idIn(text);
  if (!id) return readJobs(group.group, places[places.length - 1], text, signal);
  const job = await readJob(group.group, id, signal);
  return {jobs: job ? [job] : [], isPartial: Boolean(job?.partial)};
}

/** @param {AbortSignal} signal */
async function look(signal) {
  const page = await readPage(signal);
  const listed = new Map(page.jobs.map(job => [job.id, job]));
  for (const row of rows) {
    const {job} = row;
    if (!row.isInUse || listed.has(job.id) || ["retried", "settled", "gone"].includes(job.state)) continue;
    const present = await readJob(group.group, job.id, signal);
    signal.throwIfAborted();
    row.show(present ?? {...job, state: "gone"});
  }
  signal.throwIfAborted();
  const wanted = [...listed.values()].map(rowFor);
  rows.forEach((row, i) => row.isInUse && !wanted.includes(row) && wanted.splice(i, 0, row));
  next = page.next;
  setText(part("jobs-problem"), "");
  paintRows(wanted);
  fill(part("jobs-note"), rows.length > 0 ? [] : [make("span", "", explainEmptyPage(), ...offerWiderSearch())]);
  part("jobs-partial").hidden = !page.isPartial;
  part("jobs-next").hidden = !next;
  part("jobs-previous").hidden = places.length === 1;
  setText(part("jobs-page"), next || places.length > 1 ? `Page ${count(places.length)}` : "");
}

function keepLooking() {
  run?.abort();
  const {signal} = (run = new AbortController());
  const lookOnce = async () => {
    const began = performance.now();
    try {
      await look(signal);
    } catch (error) {
      if (signal.aborted) return;
      const {message, status} = /** @type {Error & {status?: number}} */ (error);
      setText(part("jobs-problem"), `The jobs could not be read: ${message}`);
      setText(part("jobs-note"), "");
      paintSelection();
      if (status === 401 || status === 403) run?.abort(); // the broker would list each request as a refusal
    }
    return Math.max(REFRESH_MS, REST_FACTOR * Math.min(performance.now() - began, REFRESH_MS));
  };
  repeat(lookOnce, REFRESH_MS, signal);
}

/** @param {Place[]} starts */
function openPage(starts) {
  places = starts;
  next = undefined;
  setText(part("dead-said"), "");
  setText(part("jobs-problem"), "");
  setText(part("jobs-note"), "Loading…");
  paintRows([]);
  keepLooking();
}

function pickTab() {
  const {dead, retrying, waiting, leased} = group;
  const filled = Object.entries({dead, retrying, waiting, leased}).flatMap(([name, n]) => (n ? [name] : []));
  if (!tab) return filled[0] ?? "waiting";
  // Jobs pass through the other states too quickly to follow them.
  return !isTouched && (dead || rows.length === 0) ? (filled[0] ?? tab) : tab;
}

/**
 * Takes each new reading of the shown group.
 * @param {Group} figures
 * @param {URLSearchParams} query of the URL
 */
export function showJobs(figures, query) {
  const isOtherGroup = figures.group !== group.group;
  if (isOtherGroup) [tab, isTouched] = ["", false];
  group = figures;
  const state = query.get("state") ?? "";
  const wantedText = query.get("find") ?? "";
  const wantedTab = Object.hasOwn(TABS, state) ? state : wantedText ? "open" : pickTab();
  if (isOtherGroup || wantedText !== text) search.value = wantedText;
  if (wantedTab !== tab || wantedText !== text) {
    [tab, text] = [wantedTab, wantedText];
    openPage([{states: TABS[tab].states ?? [tab]}]);
  } else if (!run) keepLooking();
  paintTabs();
  part("jobs-settled").hidden = tab !== "settled";
  part("dead-note").hidden = tab !== "dead";
  for (const id of ["dead-history", "settled-history"])
    findAs(id, HTMLAnchorElement).href = hashOf("history", `$dead/${group.group}/#`);
}

export function hideJobs() {
  run?.abort();
  run = undefined;
}

// ---- changing ----

/**
 * A retried letter stays in the list, so that the user can follow it to its new job.
 * @param {string} verb
 * @param {(onSend: () => void) => Promise<import("./job_changes.js").Outcome | undefined>} request
 */
async function showOutcome(verb, request) {
  const [name, pageAtStart, affected] = [group.group, places, rows];
  const onSend = () => {
    controls.disabled = true;
    setText(part("dead-said"), "Sending…");
  };
  const outcome = await request(onSend).catch(problem => ({sentence: problem.message, changes: []}));
  controls.disabled = false;
  if (!outcome || name !== group.group) return;
  setText(part("dead-said"), outcome.sentence);
  for (const {id, changed, new_id} of outcome.changes) {
    const row = affected.find(one => one.job.id === id);
    if (!row || !changed) continue;
    const isSentBack = verb === "retry" && row.table === deadTable;
    if (isSentBack) row.show({...row.job, state: "retried", new_id});
    else if (verb !== "retry") paintRows(rows.filter(one => one !== row));
    if (isSentBack && !rows.includes(row) && places === pageAtStart) paintRows([row, ...rows]);
  }
  paintSelection();
  // The row of a single retried letter shows the outcome itself, and has the link that the user needs next.
  const retried = rows.find(row => row.job.new_id && row.job.id === outcome.changes[0]?.id);
  (retried && outcome.changes.length === 1 ? retried.element : part("dead-said")).scrollIntoView({block: "nearest"});
  if (run) keepLooking();
}

/** @type {import("./job_row.js").OnChange} */
function changeChosen(verb, jobs) {
  showOutcome(verb, onSend => changeJobs(group.group, verb, jobs, onSend));
}

for (const verb of /** @type {const} */ (["retry", "discard"])) {
  part(`chosen-${verb}`).addEventListener("click", () => changeChosen(verb, chosenJobs()));
  part(`dead-${verb}`).addEventListener("click", () => {
    const shown = deadRows().map(row => row.job);
    const total = Math.max(group.dead ?? 0, shown.length);
    showOutcome(verb, onSend => changeAllDead(group.group, verb, total, shown, onSend));
  });
}

tickAll.addEventListener("input", () => {
  for (const row of deadRows()) row.tick.checked = tickAll.checked;
});
controls.addEventListener("change", paintSelection);
part("jobs-next").addEventListener("click", () => next && openPage([...places, next]));
part("jobs-previous").addEventListener("click", () => places.length > 1 && openPage(places.slice(0, -1)));
for (const type of ["pointerdown", "focusin"]) part("jobs").addEventListener(type, () => (isTouched = true));

// A search covers all unsettled jobs, unless the user has chosen a tab.
part("jobs-search").addEventListener("submit", event => {
  event.preventDefault();
  const isChosen = /[?&]state=/.test(location.hash);
  location.hash = hashOfList(isChosen ? tab : "", search.value.trim().toWellFormed());
});
search.addEventListener("input", () => search.value || search.form?.requestSubmit());
