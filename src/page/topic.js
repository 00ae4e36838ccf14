// The view of one topic: its current value, charts of its fields, and its history.
//
// The URL holds the whole state, as in #topic/tele/plug/SENSOR?field=ENERGY.Power&since=7d. Controls only change the URL,
// and show() then makes the view match it. With `until`, the charts and the history show that range and stand still.

import {download, openWhole, previewOf, sizeOf} from "./body.js";
import {events, keepTrying} from "./broker.js";
import {numberOf} from "./fields.js";
import {hasRetained, readAfter, readLatest, readRange} from "./messages.js";
import {gapWords, newRow, showMessage, showNote} from "./rows.js";
import {Series} from "./series.js";
import {addActions} from "./subtree.js";
import * as topics from "./topics.js";
import {age, breakable, button, bytes, count, find, hashOf, localTime, pause, seen} from "./words.js";

const PAGE_ROWS = 50, ROWS_MAX = 1000, CHARTS_MAX = 8, WAIT_S = 20, BREATH_MS = 500, RANGE_MS_MIN = 1000;

const rows = find("topic-log").tBodies[0], note = find("topic-note"), older = find("topic-older"), value = find("topic-value");
const charts = new Map(); // field -> Series
let topic, parameters, range, run, ageTimer;
let current, previous, isRetained; // the two newest messages, and whether the topic has a retained one
let olderQuery; // asks for the rows below the last one
let isPressed = false;

/** Goes to this view's URL with some parameters replaced, each by a list of values. */
function navigate(changes) {
  const next = new URLSearchParams(parameters);
  for (const [name, values] of Object.entries(changes)) {
    next.delete(name);
    for (const one of values) next.append(name, one);
  }
  location.hash = hashOf("topic", topic, next);
}

// ---- charts ----

function toggleChart(field) {
  const others = [...charts.keys()].filter(other => other !== field);
  const fields = charts.has(field) ? others : [...others, field].slice(-CHARTS_MAX);
  navigate({field: fields, charts: fields.length === 0 && field === "" ? ["none"] : []});
}

function chooseRange(since, until) {
  navigate({since: [new Date(since).toISOString()], until: [new Date(Math.max(until, since + RANGE_MS_MIN)).toISOString()]});
}

function closeCharts(kept = []) {
  for (const [field, chart] of charts) {
    if (kept.includes(field)) continue;
    chart.close();
    charts.delete(field);
  }
}

/** A topic whose body is a number gets its chart without a click. */
function paintCharts() {
  const fields = parameters.getAll("field").slice(0, CHARTS_MAX);
  if (fields.length === 0 && !parameters.has("charts") && (charts.has("") || numberOf(current?.body) !== undefined)) fields.push("");
  closeCharts(fields);
  for (const field of fields) {
    if (charts.has(field)) continue;
    charts.set(field, new Series(topic, field, range, {onDrag: chooseRange, onClose: () => toggleChart(field)}));
    find("plots").append(charts.get(field).element);
  }
  find("topic-charts").hidden = charts.size === 0 && !range.until;
}

function paintRange() {
  for (const choice of find("spans").children) choice.setAttribute("aria-pressed", choice.value === (range.until ? "" : range.since));
  find("range").hidden = !range.until;
  find("range-since").value = localTime(range.until ? range.since : Date.now() - 3600000);
  find("range-until").value = localTime(range.until ?? Date.now());
  find("topic-log-name").textContent = range.until ? "History of this range" : "History";
}

// ---- the current value ----

function paintFacts() {
  const facts = current ? [`${age(current.time)} ago`, bytes(sizeOf(current)), isRetained && "has a retained message"] : [];
  find("topic-facts").textContent = facts.filter(Boolean).join(" · ");
}

function chartButton(field) {
  const element = button("Chart", () => toggleChart(field), `Chart ${field || "value"}`);
  element.value = field;
  element.setAttribute("aria-pressed", charts.has(field));
  return element;
}

function paintValue() {
  paintCharts();
  paintFacts();
  find("topic-whole").hidden = find("topic-download").hidden = !current;
  if (isPressed) return; // replacing a button between press and release would lose the click
  const focused = value.contains(document.activeElement) ? document.activeElement.value : undefined;
  value.replaceChildren(...current ? previewOf(current, previous, chartButton) : []);
  value.hidden = !current;
  [...value.querySelectorAll("button")].find(element => element.value === focused)?.focus({preventScroll: true});
}

/** As for GET /latest, the Lamport time decides which message is the newest. */
function acceptValue(message) {
  if (current?.id && message.id && (message.id === current.id || Number(message.lamport) < Number(current.lamport))) return;
  [previous, current] = [current, message];
  if (message.retain) isRetained = message.body !== "";
}

async function latestOrNone() {
  try {
    return [await readLatest(topic)];
  } catch (problem) {
    if (problem.code !== "no_message") throw problem;
    return [];
  }
}

// ---- history ----

const rangeQuery = ({since, until}) => `early=1&limit=${PAGE_ROWS}` + (range.until ? `&since=${encodeURIComponent(since)}` : "") + (until ? `&until=${encodeURIComponent(until)}` : "");

function appendRows(page, query) {
  const known = new Set([...rows.rows].map(row => row.message?.id));
  rows.append(...page.messages.filter(message => !known.has(message.id)).map(message => showMessage(newRow(), message)));
  if (page.unreadable) rows.append(showNote(newRow(), "told", `Messages that this broker cannot read: ${count(page.unreadable)}`));
  olderQuery = page.next && {query, next: `&page=${page.next}`};
  older.hidden = !olderQuery;
}

function prependRows(page) {
  const most = Math.max(ROWS_MAX, rows.rows.length);
  for (const gap of page.gaps) rows.prepend(showNote(newRow(), "told", gapWords(gap)));
  for (const message of page.messages) rows.prepend(showMessage(newRow(), message));
  if (page.skipped > 0) rows.prepend(showNote(newRow(), "skipped", `${count(page.skipped)} more, too many to show`));
  if (rows.rows.length <= most) return;
  while (rows.rows.length > most) rows.lastElementChild.remove();
  // The broker's `next` would skip the rows that were just dropped, so paging goes on from the time of the last row.
  const last = [...rows.rows].findLast(row => row.message)?.message;
  olderQuery = last && {query: rangeQuery({until: new Date(Date.parse(last.time) + 1).toISOString()}), next: ""};
  older.hidden = !olderQuery;
}

/** Fills the view, and returns the cursor from which it continues. */
async function load(signal) {
  const query = rangeQuery(range);
  let refusal = "";
  const page = await readRange(topic, query, signal).catch(async problem => {
    if (problem.code !== "unsupported" && problem.code !== "bad_parameter") throw problem;
    refusal = problem.message;
    return readAfter(topic, "latest", 1, 0, signal);
  });
  const newest = range.until ? await readRange(topic, "early=1&limit=2", signal).catch(() => page) : page;
  const [latest, retained] = await Promise.all([latestOrNone(), hasRetained(topic)]);
  signal.throwIfAborted();
  [...newest.messages.slice(0, 2).reverse(), ...latest].forEach(acceptValue);
  isRetained = retained;
  rows.replaceChildren();
  appendRows(page, query);
  note.textContent = refusal || (rows.rows.length > 0 ? "" : range.until ? "This range has no messages." : "The log has no messages of this topic. New ones appear at once.");
  paintValue();
  return newest.cursor;
}

async function follow(signal) {
  for (let cursor = await load(signal); ; await pause(BREATH_MS)) {
    await seen();
    const page = await readAfter(topic, cursor, PAGE_ROWS, WAIT_S, signal);
    const arrived = [...page.messages, ...page.skipped > 0 ? await latestOrNone() : []];
    signal.throwIfAborted();
    cursor = page.cursor;
    if (!range.until) prependRows(page);
    for (const chart of charts.values()) chart.update();
    if (arrived.length === 0) continue;
    if (!range.until) note.textContent = "";
    arrived.forEach(acceptValue);
    topics.noteMessage(current);
    paintValue();
  }
}

function restart() {
  hide();
  run = new AbortController();
  ageTimer = setInterval(paintFacts, 1000);
  rows.replaceChildren();
  older.hidden = true;
  note.textContent = "Loading…";
  paintRange();
  if (/^$|[+#]/.test(topic)) note.textContent = "This view shows one topic, without + or #. Pick one in the tree.";
  else keepTrying(follow, run.signal, note);
}

// ---- controls ----

older.addEventListener("click", async () => {
  const {signal} = run, asked = olderQuery;
  try {
    const page = await readRange(topic, asked.query + asked.next, signal);
    if (!signal.aborted && asked === olderQuery) appendRows(page, asked.query);
  } catch (problem) {
    if (!signal.aborted) note.textContent = problem.message;
  }
});
for (const choice of find("spans").children) choice.addEventListener("click", () => {
  find("range").hidden = choice.value !== "";
  if (choice.value) navigate({since: [choice.value], until: []});
});
find("range").addEventListener("submit", event => {
  event.preventDefault();
  chooseRange(...[find("range-since"), find("range-until")].map(input => Date.parse(input.value)).sort((a, b) => a - b));
});
value.addEventListener("pointerdown", event => { isPressed = event.button === 0 && event.target.matches("button"); });
for (const type of ["pointerup", "pointercancel"]) window.addEventListener(type, () => {
  if (isPressed) setTimeout(() => run && paintValue());
  isPressed = false;
});
find("topic-whole").addEventListener("click", () => openWhole(current));
find("topic-download").addEventListener("click", () => download(current));
addActions(find("topic-actions"), () => topics.filterOf(topic));
events.addEventListener("removed", () => {
  if (!run) return;
  current = previous = undefined;
  restart();
  paintValue();
});

export function show(name, query) {
  const wanted = {since: query.get("since") || "1d", until: query.get("until") || undefined};
  const isOther = !run || name !== topic, isOtherRange = isOther || wanted.since !== range.since || wanted.until !== range.until;
  const hadCharts = charts.size;
  [topic, parameters, range] = [name, query, wanted];
  if (isOther) {
    current = previous = undefined;
    find("topic-name").replaceChildren(...breakable(topic || "Topic"));
    find("publish-topic").value = topic;
    find("publish-said").textContent = "";
    find("topic-publish").append(find("publish-box"));
  }
  if (isOtherRange) restart();
  paintValue();
  if (!isOther && charts.size > hadCharts) find("plots").lastElementChild.scrollIntoView({block: "nearest"});
  topics.show(topic);
}

export function hide() {
  run?.abort();
  run = undefined;
  clearInterval(ageTimer);
  closeCharts();
}
