// The view Devices: a card for each announced device, with those first that need attention. #devices/WORDS searches.

import {readAlarms, watches} from "./alarm_states.js";
import {events, mayList} from "./broker.js";
import {isFilter} from "./catalog.js";
import {hashOfChart} from "./chart.js";
import {devices, rejected, shortfall} from "./directory.js";
import {DAY_MS, HOUR_MS} from "./ranges.js";
import {isMeter, rankOf} from "./readings.js";
import {Snapshot} from "./snapshot.js";
import {describe, isExpired, isOffline, mayAlert, statesAtZeroAndOne, withUnit} from "./values.js";
import {age, arrange, count, fill, findAs, hashOf, link, make, many, now, repeat, setText, visible} from "./words.js";

/**
 * @typedef {import("./directory.js").Device} Device
 * @typedef {import("./directory.js").Value} Value
 * @typedef {{value: Value, link: HTMLAnchorElement, content: HTMLElement, text?: string, isAlarmed?: boolean}} Row
 */

const LOOK_MS = 2000;
const LOOK_MS_EACH_DEVICE = 10;
const ROWS_OPEN = 10;
const REJECTED_SHOWN = 50;
const QUIET_MS = DAY_MS + HOUR_MS; // even a sleeping sensor reports once a day
const EMPTY_ROW = make("a", "", make("span"), make("b")); // cloning is faster than building thousands of rows

const search = findAs("find-device", HTMLInputElement);
const onlyTrouble = findAs("devices-trouble", HTMLButtonElement);
const list = findAs("device-cards", HTMLElement);
const note = findAs("devices-note", HTMLElement);
const snapshot = new Snapshot();
/** @type {Card[]} */
let cards = [];
/** @type {AbortController | undefined} */
let run;
/** @type {Map<string, import("./alarm_states.js").AlarmState[]>} the alarms that are on, by topic */
const alarms = new Map();
let alarmsProblem = "";

/** @param {Value} value */
const alarmOf = value => alarms.get(value.topic)?.find(alarm => watches(alarm, value));

/**
 * A number or a state leads to its chart, and any other value to its messages.
 * @param {Value} value
 * @param {boolean} isNumber
 */
function hrefOf(value, isNumber) {
  const {topic, field} = value;
  if (!isNumber && !statesAtZeroAndOne(value)) return hashOf("topic", topic);
  if (isMeter(topic, field)) return hashOfChart([{topic, field, per: "month"}], {since: "1y"});
  return hashOfChart([{topic, field}], {since: "1d"});
}

class Card {
  /** @type {Row[]} */
  rows = [];
  /** Is higher for worse trouble, and 0 for none. */
  trouble = 0;

  /** @param {Device} device */
  constructor(device) {
    const batteries = device.values.filter(value => value.quantity === "battery");
    const battery = batteries.find(value => value.unit === "%") ?? batteries[0];
    const ranked = device.values
      .filter(value => value !== battery)
      .map(value => ({value, rank: rankOf(value.topic, value.field)}))
      .sort((a, b) => Number(a.value.isMinor) - Number(b.value.isMinor) || a.rank - b.rank)
      .map(({value}) => value);
    const open = ranked.filter(value => !value.isMinor).slice(0, ROWS_OPEN);
    const topic = device.values.find(value => !isFilter(value.topic))?.topic;
    this.device = device;
    this.words = [device.name, device.model, device.area, ...device.values.map(one => one.name)]
      .join(" ")
      .toLowerCase();
    /** @type {HTMLElement} */
    this.heard = make("span", "note heard");
    /** @type {HTMLElement} */
    this.alarm = make("p", "alarmed");
    /** @type {HTMLElement} */
    this.element = make(
      "li",
      "card device",
      make("div", "line", make("h2", "", topic ? link(hashOf("topic", topic), device.name) : device.name), this.heard),
      make("p", "note model", [device.area, device.model].filter(Boolean).join(" · ")),
      make("div", "rows", ...[...open, ...(battery ? [battery] : [])].map(value => this.addRow(value))),
      this.alarm,
    );
    if (ranked.length > open.length) this.addFold(ranked.slice(open.length));
  }

  /** @param {Value} value */
  addRow(value) {
    const element = EMPTY_ROW.cloneNode(true);
    element.firstChild.textContent = value.name;
    if (value.isRaw) element.firstChild.append(make("small", "", "raw"));
    if (value.quantity === "battery") element.className = "battery";
    this.rows.push({value, link: element, content: element.lastChild});
    return element;
  }

  /**
   * Some devices have a hundred settings, whose rows are made only when somebody wants to see them.
   * @param {Value[]} values
   */
  addFold(values) {
    const fold = make("details", "", make("summary", "", `${count(values.length)} more`));
    const addRows = () => {
      fold.append(make("div", "rows", ...values.map(value => this.addRow(value))));
      this.paint();
    };
    fold.addEventListener("toggle", addRows, {once: true});
    this.element.append(fold);
  }

  /** @param {Row} row */
  paintRow(row) {
    const {text = "", time = ""} = snapshot.readingOf(row.value) ?? {};
    if (row.value.expireMs < Infinity) row.link.classList.toggle("stale", isExpired(row.value, time));
    const isAlarmed = alarmOf(row.value) !== undefined;
    if (text === row.text && isAlarmed === row.isAlarmed) return;
    const shown = describe(row.value, text);
    row.text = text;
    row.isAlarmed = isAlarmed;
    row.content.textContent = withUnit(shown);
    const tone = shown.isTrouble || isAlarmed ? "bad" : shown.isOn ? "on" : "";
    if (row.content.className !== tone) row.content.className = tone;
    row.link.href = hrefOf(row.value, shown.number !== undefined);
    if (row.value.quantity === "battery")
      row.link.style.setProperty("--level", `${shown.number ?? (shown.isTrouble ? 10 : 100)}%`);
  }

  paint() {
    const {values} = this.device;
    const times = values.map(value => snapshot.messages.get(value.topic)?.time ?? "");
    const time = times.reduce((a, b) => (a > b ? a : b), "");
    const offline = isOffline(this.device, snapshot.textAt);
    const isQuiet = offline === undefined && now() - Date.parse(time) > QUIET_MS;
    const isSilent = isQuiet || values.some(value => isExpired(value, time));
    const alarm = values.map(alarmOf).find(Boolean);
    const isAlert =
      alarm !== undefined ||
      values.filter(mayAlert).some(value => describe(value, snapshot.readingOf(value)?.text ?? "").isTrouble);
    const heard = time ? `${age(time)} ago` : values.length > 0 ? "no messages yet" : "";
    setText(this.heard, offline ? `offline${time && ` · ${heard}`}` : isSilent ? `silent for ${age(time)}` : heard);
    setText(this.alarm, alarm ? `Alarm: ${visible(alarm.alarm)}` : "");
    this.trouble = isAlert ? 2 : offline || isSilent ? 1 : 0;
    this.element.classList.toggle("trouble", isAlert);
    this.element.classList.toggle("stale", offline || isSilent);
    for (const row of this.rows) this.paintRow(row);
  }
}

function paintList() {
  const words = search.value.toLowerCase().split(/\s+/);
  const troubled = cards.filter(card => card.trouble > 0);
  if (troubled.length === 0) onlyTrouble.ariaPressed = "false";
  const shown = (onlyTrouble.ariaPressed === "true" ? troubled : cards)
    .filter(card => words.every(word => card.words.includes(word)))
    .sort((a, b) => b.trouble - a.trouble)
    .map(card => card.element);
  arrange(list, shown);
  onlyTrouble.hidden = troubled.length === 0;
  setText(onlyTrouble, `${count(troubled.length)} ${troubled.length === 1 ? "needs" : "need"} attention`);
  setText(findAs("devices-count", HTMLElement), cards.length > 0 ? count(cards.length) : "");
  setText(
    note,
    shortfall || alarmsProblem || (cards.length > 0 && shown.length === 0 ? "No devices match your search." : ""),
  );
  search.hidden = cards.length === 0;
  findAs("devices-help", HTMLElement).hidden = cards.length > 0 || shortfall !== "";
}

function paintRejected() {
  const fold = findAs("devices-rejected", HTMLElement);
  fold.hidden = rejected.length === 0;
  setText(fold.children[0], `${many(rejected.length, "announcement")} cannot be used`);
  const rows = rejected
    .slice(0, REJECTED_SHOWN)
    .map(({topic, problem}) =>
      make("li", "", link(hashOf("topic", topic), visible(topic)), make("span", "note", problem)),
    );
  fill(fold.children[1], rows);
}

/** @param {AbortSignal} signal */
async function updateAlarms(signal) {
  try {
    const {on} = await readAlarms(signal);
    alarms.clear();
    for (const alarm of on) alarms.set(alarm.topic, [...(alarms.get(alarm.topic) ?? []), alarm]);
    alarmsProblem = "";
  } catch (problem) {
    if (!signal.aborted) alarmsProblem = `The alarms could not be read. ${/** @type {Error} */ (problem).message}`;
  }
}

/** @param {AbortSignal} signal */
async function look(signal) {
  const listed = devices;
  const sources = listed.flatMap(device => [...device.values, ...device.availability]);
  const updates = Promise.all([snapshot.update(sources, signal), updateAlarms(signal)]);
  // New cards are built while the broker answers.
  const isSame = listed.length === cards.length && listed.every((device, i) => device === cards[i].device);
  const next = isSame ? cards : listed.map(device => new Card(device));
  try {
    await updates;
  } catch (problem) {
    if (!signal.aborted) setText(note, `The values could not be read. ${/** @type {Error} */ (problem).message}`);
    return LOOK_MS;
  }
  if (signal.aborted) return 0;
  cards = next;
  for (const card of cards) card.paint();
  paintList();
  paintRejected();
  return LOOK_MS + LOOK_MS_EACH_DEVICE * cards.length;
}

function start() {
  hide();
  const {signal} = (run = new AbortController());
  if (mayList()) repeat(() => look(signal), LOOK_MS, signal);
  else setText(note, "Sign in to see the devices.");
}

search.addEventListener("input", () => {
  history.replaceState(null, "", hashOf("devices", search.value.toWellFormed()));
  paintList();
});
onlyTrouble.addEventListener("click", () => {
  onlyTrouble.ariaPressed = String(onlyTrouble.ariaPressed !== "true");
  paintList();
});
events.addEventListener("announced", () => run && start());

/** @param {string} words */
export function show(words) {
  search.value = words;
  start();
}

export function hide() {
  run?.abort();
  run = undefined;
}
