// The view Alarms: each alarm with its state and its past, and the phones. Only an administrator may read the sections,
// so other users see the alarms that have had a state for one of their topics.

import {addAlarm, editAlarm} from "./alarm_form.js";
import {QUIET_MS_MAX} from "./alarm_pace.js";
import {ruleInWords, ruleOf, waitInWords} from "./alarm_rule.js";
import {readAlarms, readPast, STATES} from "./alarm_states.js";
import {askJson, events, mayList, rights} from "./broker.js";
import {fits, isFilter} from "./catalog.js";
import {hashOfChart} from "./chart.js";
import {cluster} from "./cluster.js";
import {connectorsOf, isFailing} from "./connectors.js";
import {conditionOf} from "./devices.js";
import {deviceAt, devices} from "./directory.js";
import {editPhone, gets, listPhones, testerOf} from "./phones.js";
import {toast} from "./pin.js";
import {DAY_MS} from "./ranges.js";
import {loadSections, removeSection, sections, showObstacle} from "./sections.js";
import {
  age,
  arrange,
  button,
  count,
  dateAndTime,
  draw,
  duration,
  fill,
  findAs,
  hashOf,
  link,
  make,
  many,
  now,
  repeat,
  setText,
  visible,
} from "./words.js";

/**
 * @typedef {import("./sections.js").Section} Section
 * @typedef {import("./alarm_states.js").AlarmState} AlarmState
 * @typedef {import("./alarm_states.js").Mute} Mute
 * @typedef {import("./alarm_states.js").Episode} Episode
 * @typedef {{word: string, tone: "bad" | "warn" | "ok" | "", detail: string}} Verdict
 */

const LOOK_MS = 2000;
const LISTED_MAX = 10000;
const ALARMS_MAX = 300;
const STATES_SHOWN = 5;
const EPISODES_SHOWN = 50;
const STRIP_DAYS = 7;
const MUTES = [
  ["1h", "For 1 hour"],
  ["8h", "For 8 hours"],
  ["1d", "For 1 day"],
  ["7d", "For 1 week"],
];

const part = (/** @type {string} */ id) => findAs(`alarms-${id}`, HTMLElement);
/** @type {Map<string, Card>} */
let cards = new Map();
/** @type {Map<string, {row: HTMLElement, state: HTMLElement}>} by the name and version of the phone */
let phoneRows = new Map();
/** @type {AbortController | undefined} */
let run;
/** @type {import("./alarm_rule.js").Source[]} the values whose devices are in trouble */
let troubledValues = [];

const minuteOf = (/** @type {number | string} */ time) => dateAndTime(time).slice(0, -3);

/** @type {(kind: string, name: string) => any} the entry of GET /cluster, if the user may see it */
const reportOf = (kind, name) => connectorsOf(cluster).find(one => one.kind === kind && one.name === name);

/** @param {() => Promise<unknown>} change */
const attempt = change => () => change().then(start, problem => toast(`That did not work. ${problem.message}`));

/**
 * @param {Section | undefined} section
 * @param {(section: Section) => Promise<unknown>} edit
 * @returns {HTMLElement[]}
 */
function editButtons(section, edit) {
  if (section?.source !== "cluster" || !part("obstacle").hidden) return [];
  const remove = async () => confirm(`Remove “${section.name}” from all brokers?`) && removeSection(section);
  return [
    button(
      "Change",
      attempt(() => edit(section)),
      `Change ${section.name}`,
    ),
    button("Remove", attempt(remove), `Remove ${section.name}`),
  ];
}

/**
 * Returns a sentence for each device of an alarm that is offline or silent, or else for each that has an alert.
 * @param {Section} section
 * @param {"absence" | "alert"} kind
 */
function describeDevices({options}, kind) {
  const field = ruleOf(options)?.field ?? "";
  const sourcesAt = (/** @type {string} */ topic) =>
    isFilter(topic)
      ? troubledValues.filter(one => fits(topic, one.topic) && (!field || one.field === field))
      : {topic, field};
  const others = [...`${options.when}`.matchAll(/_of\s*\(\s*'((?:[^']|'')+)'/gi)].map(match =>
    match[1].replaceAll("''", "'"),
  );
  const sentences = [options.topic ?? [], others]
    .flat()
    .flatMap(sourcesAt)
    .flatMap(source => {
      const [words, name] = [conditionOf(source)[kind], deviceAt(source.topic)?.name ?? source.topic];
      return words ? `${name} ${kind === "alert" ? "›" : "has been"} ${words}.` : [];
    });
  return [...new Set(sentences)].slice(0, STATES_SHOWN);
}

/**
 * Returns a verdict if an alarm that has had values gets none at present.
 * @param {Section | undefined} section
 * @param {any} report
 * @returns {Verdict | undefined}
 */
function judgeSupply(section, {no_value_since: since, topics_without_value: lacking, watched_topics: watched} = {}) {
  const absences = section ? describeDevices(section, "absence") : [];
  const isOverdue = !section?.options["no-data"] && now() - Date.parse(since) > QUIET_MS_MAX;
  if (absences.length === 0 && !lacking && !isOverdue) return undefined;
  const sentences = [
    ...absences,
    since && `No value ${watched > 1 ? "from one of its topics " : ""}since ${minuteOf(since)}.`,
  ];
  const word = absences.some(one => one.includes(" has been offline")) ? "Offline" : "No data";
  return {word, tone: "warn", detail: sentences.filter(Boolean).join(" ")};
}

/**
 * An alarm that cannot fire must never look like one that has nothing to report.
 * @param {Section | undefined} section
 * @param {any} report
 * @returns {Verdict}
 */
function judgeIdle(section, report) {
  if (section && section.status !== "active") return {word: "Not running", tone: "warn", detail: section.error ?? ""};
  if (report && isFailing(report)) return {word: "Not running", tone: "warn", detail: report.last_error ?? ""};
  if (["starting", "standby"].includes(report?.state) || (section && !report))
    return {word: "Starting", tone: "", detail: ""};
  // The built-in alarm gets its states from the brokers' checks, and so needs no messages.
  if (!section && report?.name === "hearsay") return {word: "OK", tone: "ok", detail: ""};
  if (report?.watched_topics === 0)
    return {word: "No data", tone: "warn", detail: "No messages have arrived on its topics."};
  if (report?.last_value_time === null)
    return {
      word: "No data",
      tone: "warn",
      detail: "No message has contained the value that it watches. Check the field name.",
    };
  const lack = judgeSupply(section, report);
  // Without the section, the view cannot tell which devices the alarm watches.
  if (!lack && !section && report?.last_value_time && troubledValues.some(one => conditionOf(one).absence))
    return {
      word: "Off",
      tone: "",
      detail: `Last value ${age(report.last_value_time)} ago. Some devices are offline or silent.`,
    };
  return lack ?? {word: report ? "OK" : "Off", tone: report ? "ok" : "", detail: ""};
}

/** @param {Section | undefined} section */
function describeRule(section) {
  if (!section) return [];
  const {topic, when, silent, "no-data": noData} = section.options;
  const rule = ruleOf(section.options);
  const condition = silent ? `silent = ${silent}` : `${when}`;
  const words = rule
    ? link(hashOfChart([rule], {since: "7d"}), ruleInWords(rule))
    : make("code", "", visible(`${[topic].flat().join(", ")}: ${condition}`));
  const phones = listPhones().filter(phone => gets(phone, section.name));
  const remark = [
    phones.length > 0 ? `Notifies ${phones.map(phone => `“${phone.name}”`).join(", ")}.` : "No phone is notified.",
    when && (noData ? `Also fires after ${waitInWords(String(noData))} without data.` : "Does not fire if data stops."),
    section.source === "file" && "This alarm is set in the configuration file.",
  ];
  return [make("p", "", rule ? "Fires when " : "", words), make("p", "note", remark.filter(Boolean).join(" "))];
}

class Card {
  /** @type {Episode[]} */
  episodes = [];
  isCut = false;
  /** The position in the log of the newest state that `episodes` has. */
  lsn = 0;
  /** Cards with a lower rank come first. */
  rank = 0;
  /** What the buttons were made for. They stay otherwise, and so does an open menu. */
  actionsKey = "";

  /** @param {string} name */
  constructor(name) {
    this.name = name;
    this.badge = make("span", "badge");
    this.actions = make("div", "actions");
    this.facts = make("div", "facts");
    this.strip = draw("svg", {class: "strip", viewBox: "0 0 1000 1", preserveAspectRatio: "none", "aria-hidden": true});
    this.summary = make("summary");
    this.past = make("ul", "episodes");
    const scale = make("p", "line note", make("span", "", `${STRIP_DAYS} days ago`), make("span", "", "now"));
    /** @type {HTMLElement} */
    this.element = make(
      "li",
      "card alarm",
      make("div", "heading", make("h2", "", visible(name)), this.badge, this.actions),
      this.facts,
      make("div", "week", this.strip, scale),
      make("details", "", this.summary, this.past),
    );
  }

  /**
   * @param {Section | undefined} section
   * @param {boolean} exists
   * @param {Mute[]} mutes
   */
  #paintActions(section, exists, mutes) {
    const key = JSON.stringify([section?.version, exists, mutes, rights.admin, part("obstacle").hidden]);
    if (key === this.actionsKey) return;
    this.actionsKey = key;
    const send = (/** @type {string} */ method, query = "") =>
      attempt(() => askJson(`alarms/${encodeURIComponent(this.name)}/mute${query}`, {method, once: true}));
    const choices = MUTES.map(([time, words]) => button(words, send("POST", `?for=${time}`)));
    const menu = make("details", "menu", make("summary", "", "Mute"), make("div", "", ...choices));
    const mute = mutes.length > 0 ? button("Unmute", send("DELETE"), `Unmute ${this.name}`) : menu;
    this.actions.replaceChildren(...(rights.admin && exists ? [mute] : []), ...editButtons(section, editAlarm));
  }

  paintPast() {
    const since = now() - STRIP_DAYS * DAY_MS;
    const untilOf = (/** @type {Episode} */ one) => (one.isOver ? one.until : now());
    const x = (/** @type {number} */ time) => Math.round((1000 * Math.max(time - since, 0)) / (STRIP_DAYS * DAY_MS));
    const recent = this.episodes.filter(one => untilOf(one) > since);
    const bars = recent.map(
      one =>
        `M${Math.min(x(one.since), 995)} 0h${Math.max(x(untilOf(one)) - x(one.since), 5)}v1H${Math.min(x(one.since), 995)}Z`,
    );
    fill(this.strip, [draw("path", {d: bars.join("")})]);
    const times = `${this.isCut && recent.length === this.episodes.length ? "at least " : ""}${many(recent.length, "time")}`;
    setText(
      this.summary,
      recent.length > 0
        ? `Fired ${times.replace(/^1 time$/, "once")} in the last ${STRIP_DAYS} days`
        : "Earlier activity",
    );
    this.summary.parentElement.hidden = this.episodes.length === 0;
    const rows = this.episodes.slice(0, EPISODES_SHOWN).map(one => {
      const length = one.isOver ? `for ${duration((one.until - one.since) / 1000)}` : "still on";
      return make(
        "li",
        "",
        make("span", "note", `${minuteOf(one.since)}, ${length}`),
        make("span", "", visible(one.message)),
      );
    });
    fill(this.past, rows);
  }

  /**
   * @param {AlarmState[]} states those that are on
   * @param {Mute[]} mutes
   */
  paint(states, mutes) {
    const section = sections.find(one => one.kind === "alarm" && one.name === this.name);
    const report = reportOf("alarm", this.name);
    const idle = judgeIdle(section, report);
    const exists = Boolean(section || report || states.length > 0 || !cluster);
    let {word, tone} = exists ? idle : {word: "Removed", tone: ""};
    if (mutes.some(mute => !mute.topic) && tone !== "warn") [word, tone] = ["Muted", "warn"];
    if (states.length > 0) [word, tone] = [states.length > 1 ? `On for ${count(states.length)} topics` : "On", "bad"];
    this.rank = exists ? ["bad", "warn", "", "ok"].indexOf(tone) : 4;
    this.badge.className = `badge ${tone}`;
    setText(this.badge, word);
    this.element.classList.toggle("trouble", states.length > 0);
    const stateLine = (/** @type {AlarmState} */ {topic, message, since}) =>
      make(
        "p",
        "on",
        link(hashOf("topic", topic), visible(message)),
        " ",
        make("span", "note", `On for ${age(since)}.`),
      );
    const muteLine = (/** @type {Mute} */ {topic, until}) =>
      make("p", "warning", `Muted ${topic ? `for ${visible(topic)} ` : ""}until ${minuteOf(until)}.`);
    fill(this.facts, [
      ...states.slice(0, STATES_SHOWN).map(stateLine),
      ...mutes.slice(0, STATES_SHOWN).map(muteLine),
      ...(idle.detail ? [make("p", "warning", visible(idle.detail))] : []),
      ...(section && states.length === 0 ? describeDevices(section, "alert") : []).map(one =>
        make("p", "warning", visible(one)),
      ),
      ...describeRule(section),
    ]);
    this.element.hidden = !exists && !this.episodes.some(one => one.until > now() - STRIP_DAYS * DAY_MS);
    this.#paintActions(section, exists, mutes);
    this.paintPast();
  }
}

function paintPhones() {
  const known = phoneRows;
  phoneRows = new Map();
  for (const phone of listPhones()) {
    const key = [phone.name, phone.version, part("obstacle").hidden].join();
    const [test, result] = testerOf(phone.name);
    const actions = make("div", "actions", ...(rights.user ? [test] : []), ...editButtons(phone, editPhone));
    const note = make("span");
    const {row, state} = known.get(key) ?? {
      state: note,
      row: make("li", "", make("div", "heading", make("b", "", phone.name), note, actions), result),
    };
    const report = reportOf("hook", phone.name);
    const problem =
      phone.error ??
      (report && isFailing(report) ? `${many(report.backlog, "message")} waiting: ${report.last_error}` : "");
    state.className = problem ? "failing" : "note";
    setText(state, visible([report?.target, problem].filter(Boolean).join(" · ")));
    phoneRows.set(key, {row, state});
  }
  arrange(
    part("phone-list"),
    [...phoneRows.values()].map(one => one.row),
  );
  part("no-phone").hidden = phoneRows.size > 0;
}

/**
 * Returns the names of the alarms that have had a state, each with the position of its newest one.
 * @param {AbortSignal} signal
 */
async function listNames(signal) {
  const {topics} = await askJson(`topics?early=1&limit=${LISTED_MAX}&prefix=${encodeURIComponent(STATES)}`, {
    signal,
    wait: 15,
  });
  /** @type {Map<string, number>} */
  const names = new Map();
  for (const {topic, newest_lsn: lsn} of topics) {
    const [, name] = /^[^/]+\/([\w.-]{1,48})\/./.exec(topic) ?? [];
    if (name) names.set(name, Math.max(lsn, names.get(name) ?? 0));
  }
  return names;
}

/** @param {AbortSignal} signal */
async function look(signal) {
  const [{on, muted}, newest] = await Promise.all([readAlarms(signal), listNames(signal), loadSections()]);
  signal.throwIfAborted();
  const configured = [...sections, ...connectorsOf(cluster)].filter(one => one.kind === "alarm").map(one => one.name);
  const names = [...new Set([...on.map(one => one.alarm), ...configured, ...newest.keys()])]
    .slice(0, ALARMS_MAX)
    .sort();
  const paint = (/** @type {Card} */ card) =>
    card.paint(
      on.filter(one => one.alarm === card.name),
      muted.filter(one => one.alarm === card.name),
    );
  const isBlocked = showObstacle(part("obstacle"));
  troubledValues = devices.flatMap(device => device.values).filter(value => conditionOf(value).finding);
  cards = new Map(names.map(name => [name, cards.get(name) ?? new Card(name)]));
  cards.forEach(paint);
  arrange(
    part("list"),
    [...cards.values()].sort((a, b) => a.rank - b.rank).map(card => card.element),
  );
  part("help").hidden = [...cards.values()].some(card => !card.element.hidden);
  setText(
    part("help"),
    rights.admin
      ? "No alarm is set up. Press “Add an alarm”, or “Alarm” above any chart."
      : "No alarm has fired for a topic that you may read.",
  );
  part("add").hidden = part("phones").hidden = !rights.admin;
  part("add-phone").hidden = isBlocked;
  setText(part("note"), "");
  paintPhones();
  for (const card of cards.values()) {
    const lsn = newest.get(card.name) ?? 0;
    if (lsn !== card.lsn) Object.assign(card, await readPast(card.name, signal), {lsn}).paintPast();
  }
}

function start() {
  if (document.body.dataset.view !== "alarms") return;
  hide();
  const {signal} = (run = new AbortController());
  const complain = (/** @type {Error} */ problem) => {
    if (!signal.aborted) setText(part("note"), `The alarms could not be read. ${problem.message}`);
  };
  if (mayList()) repeat(() => look(signal).catch(complain), LOOK_MS, signal);
  else setText(part("note"), "Sign in to see the alarms.");
}

part("add").addEventListener("click", () => addAlarm([]));
part("add-phone").addEventListener("click", attempt(editPhone));
events.addEventListener("sections", start);

export const show = start;

export function hide() {
  run?.abort();
}
