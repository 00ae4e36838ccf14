// The view of one topic: its current value, a chart of its fields, and its history.
//
// The URL holds the whole state, as in #topic/tele/plug/SENSOR?field=ENERGY.Power&since=7d. Controls only change the URL,
// and show() then makes the view match it. If the range has an end, the chart and the history show it and stand still.

import {addAlarm, offerAlarm} from "./alarm_form.js";
import {showTroubles} from "./attention.js";
import {download, openWhole, previewOf, sizeOf} from "./body.js";
import {events, keepTrying, mayList, rights} from "./broker.js";
import {filterOf, isFilter} from "./catalog.js";
import {Chart, hashOfChart, SOURCES_MAX, titleOf} from "./chart.js";
import {offerCorrection} from "./correction.js";
import {watchSilence} from "./devices.js";
import {deviceAt, hashOfDevice, meaningOf, valuesAt} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {numberOf} from "./fields.js";
import {readAfter, readLatest, readRange, readValues} from "./messages.js";
import {offerNaming} from "./name_form.js";
import {pinChart, pinValue} from "./pin.js";
import {asChanges, isSameRange, RangePicker, rangeIn, resolve} from "./ranges.js";
import {fieldInWords, fieldsOf, rankOf} from "./readings.js";
import {saveReadings} from "./readings_file.js";
import {gapWords, newRow, showMessage, showNote} from "./rows.js";
import {addActions} from "./subtree.js";
import * as tree from "./tree.js";
import {age, breakable, button, bytes, changed, count, find, hashOf, make, pause, seen} from "./words.js";

const PAGE_ROWS = 50, ROWS_MAX = 1000, WAIT_S = 20, BREATH_MS = 500;

const rows = find("topic-log").tBodies[0], note = find("topic-note"), older = find("topic-older"), value = find("topic-value");
let topic, parameters, range, run, ageTimer;
let fixed; // {since, until} as dates if the range has an end, or else undefined
let chart, chartFields = [], mainField; // the chart shows `mainField` unless the URL names fields
let current, previous, isRetained; // the two newest messages, and whether the topic has a retained one
let olderQuery; // asks for the rows below the last one
let isPressed = false;

/** Goes to this view's URL with some parameters replaced, each by a list of values. */
const navigate = changes => { location.hash = hashOf("topic", topic, changed(parameters, changes)); };

// ---- the chart ----

const picker = new RangePicker(next => navigate(asChanges(next)));
const sources = () => chartFields.map(field => ({topic, field}));

function toggleChart(field) {
  const fields = chartFields.includes(field) ? chartFields.filter(other => other !== field) : [...chartFields, field].slice(-SOURCES_MAX);
  navigate({field: fields, charts: fields.length === 0 ? ["none"] : []});
}

function closeChart() {
  chart?.close();
  [chart, chartFields] = [undefined, []];
}

function paintChart() {
  if (!isAnnouncement(topic)) mainField ??= fieldsOf(current?.body).filter(({text}) => numberOf(text) !== undefined).map(({field}) => field).slice(0, 200)
    .sort((a, b) => rankOf(topic, a) - rankOf(topic, b))[0];
  const fields = [...new Set(parameters.getAll("field"))].slice(0, SOURCES_MAX);
  if (fields.length === 0 && !parameters.has("charts") && mainField !== undefined) fields.push(mainField);
  find("topic-charts").hidden = fields.length === 0 && !fixed;
  find("topic-chart-actions").hidden = fields.length === 0;
  if (JSON.stringify(fields) === JSON.stringify(chartFields)) return;
  closeChart();
  chartFields = fields;
  find("charts-name").textContent = titleOf(sources()) || "Range";
  find("topic-compare").href = hashOfChart(sources(), range);
  if (fields.length === 0) return;
  chart = new Chart(sources(), range, {onZoom: next => navigate(asChanges(next))});
  find("plots").append(chart.element);
  offerAlarm(find("topic-alarm"), sources());
  offerCorrection(find("topic-correct"), chart);
}

function paintRange() {
  fixed = undefined;
  try {
    const {since, until, isLive} = resolve(range);
    if (!isLive) fixed = {since: new Date(since).toISOString(), until: new Date(until).toISOString()};
  } catch { /* the chart says what is wrong */ }
  picker.show(range);
  find("topic-log-name").textContent = fixed ? "Messages in this range" : "Newest messages";
}

// ---- the current value ----

const silenceOf = watchSilence();

function paintFacts() {
  const silence = current ? silenceOf(current) : "";
  find("topic-facts").classList.toggle("silent", silence !== "");
  const facts = current ? [valuesAt(topic)[0]?.device.name !== topic && valuesAt(topic)[0]?.device.name, silence || `${age(current.time)} ago`, bytes(sizeOf(current)), isRetained && "has a retained message"] : [];
  find("topic-facts").textContent = facts.filter(Boolean).join(" · ");
  const device = deviceAt(topic);
  Object.assign(find("topic-device"), {hidden: !device, href: device ? hashOfDevice(device) : "#devices"});
  showTroubles(find("topic-troubles"), [{topic, field: ""}]);
}

function buttonsOf(field, isNumber, text) {
  if (isAnnouncement(topic)) return [];
  const meaning = meaningOf(topic, field), announced = meaning?.unit || meaning?.states.size || meaning?.scale || meaning?.translate ? [make("span", "note meaning roomy", fieldInWords(topic, field, text))] : [];
  const name = field || "value", pin = button("Pin", () => pinValue(topic, field, /\d/.test(text)), `Pin ${name}`);
  const toggle = Object.assign(button("Chart", () => toggleChart(field), `Chart ${name}`), {ariaPressed: chartFields.includes(field)});
  const alarm = rights.admin ? [Object.assign(button("Alarm", () => addAlarm([{topic, field}]), `Alarm for ${name}`), {className: "quiet roomy"})] : [];
  return [...isNumber ? [toggle, pin, ...alarm] : [pin], ...announced];
}

function paintValue() {
  paintChart();
  paintFacts();
  find("topic-whole").hidden = find("topic-download").hidden = !current;
  offerNaming(find("topic-naming"), chartFields.length > 0 ? sources() : fieldsOf(current?.body).slice(0, 1).map(({field}) => ({topic, field})));
  if (isPressed) return; // replacing a button between press and release would lose the click
  const focused = value.contains(document.activeElement) ? document.activeElement.ariaLabel : undefined;
  value.replaceChildren(...current ? previewOf(current, previous, buttonsOf) : []);
  value.hidden = !current;
  [...value.querySelectorAll("button")].find(element => element.ariaLabel === focused)?.focus({preventScroll: true});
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

const rangeQuery = until => `early=1&limit=${PAGE_ROWS}${fixed ? `&since=${fixed.since}` : ""}${until ? `&until=${until}` : ""}`;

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
  olderQuery = last && {query: rangeQuery(new Date(Date.parse(last.time) + 1).toISOString()), next: ""};
  older.hidden = !olderQuery;
}

/** Fills the view, and returns the cursor from which it continues. */
async function load(signal) {
  const query = rangeQuery(fixed?.until);
  let refusal = "";
  const page = await readRange(topic, query, signal).catch(async problem => {
    if (problem.code !== "unsupported" && problem.code !== "bad_parameter") throw problem;
    refusal = problem.message;
    return readAfter(topic, "latest", 1, 0, signal);
  });
  const newest = fixed ? await readRange(topic, "early=1&limit=2", signal).catch(() => page) : page;
  const [latest, values] = await Promise.all([latestOrNone(), readValues([topic], signal).catch(() => new Map())]);
  signal.throwIfAborted();
  [...newest.messages.slice(0, 2).reverse(), ...latest].forEach(acceptValue);
  isRetained = values.get(topic)?.hasRetained;
  rows.replaceChildren();
  appendRows(page, query);
  note.textContent = refusal || (rows.rows.length > 0 ? "" : fixed ? "This range has no messages." : "No messages are stored for this topic. New ones appear as they arrive.");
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
    if (!fixed) prependRows(page);
    if (arrived.length === 0) continue;
    if (!fixed) note.textContent = "";
    arrived.forEach(acceptValue);
    paintValue();
  }
}

function restart() {
  stop();
  run = new AbortController();
  ageTimer = setInterval(paintFacts, 1000);
  rows.replaceChildren();
  older.hidden = true;
  note.textContent = "Loading…";
  paintRange();
  if (topic === "" || !mayList()) note.textContent = topic ? "Sign in to see this topic." : "Pick a topic in the tree.";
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
find("topic-range").append(picker.element);
find("topic-csv").addEventListener("click", () => chart.saveCsv());
find("topic-readings").addEventListener("click", event => saveReadings(chart, event.currentTarget));
find("topic-pin").addEventListener("click", () => pinChart(sources(), range));
value.addEventListener("pointerdown", event => { isPressed = event.button === 0 && event.target.matches("button"); });
for (const type of ["pointerup", "pointercancel"]) window.addEventListener(type, () => {
  if (isPressed) setTimeout(() => run && paintValue());
  isPressed = false;
});
find("topic-whole").addEventListener("click", () => openWhole(current));
find("topic-download").addEventListener("click", () => download(current));
addActions(find("topic-actions"), () => filterOf(topic));
events.addEventListener("removed", () => {
  if (!run) return;
  current = previous = undefined;
  restart();
  paintValue();
});

export function show(name, query) {
  const wanted = rangeIn(query);
  if (isFilter(name)) { // the view Charts shows all matching topics
    location.replace(hashOfChart((query.has("field") ? query.getAll("field") : [""]).map(field => ({topic: name, field})), wanted));
    return;
  }
  const isOther = !run || name !== topic, isOtherRange = isOther || !isSameRange(wanted, range);
  [topic, parameters, range] = [name, query, wanted];
  if (isOther) {
    current = previous = mainField = undefined;
    find("topic-name").replaceChildren(...breakable(topic || "Topic"));
    find("publish-topic").value = topic;
    find("publish-said").textContent = "";
    find("topic-publish").append(find("publish-box"));
  }
  if (isOtherRange) restart();
  paintValue();
  tree.show(topic);
}

function stop() {
  run?.abort();
  run = undefined;
  clearInterval(ageTimer);
  closeChart();
}

export function hide() {
  stop();
  tree.hide();
}
