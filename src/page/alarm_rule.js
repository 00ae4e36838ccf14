// A *rule* is an alarm of the simple kind that the web UI offers: one value is above or below a limit, or is silent.
// This module turns a rule into the options of an [alarm] section and back, and finds when it would have fired.

import {hashOfChart, nameOf} from "./chart.js";
import {meaningOf} from "./directory.js";
import {DAY_MS, HOUR_MS, MINUTE_MS} from "./ranges.js";
import {scaled, statesAtZeroAndOne, withUnit} from "./values.js";
import {many} from "./words.js";

/**
 * @typedef {import("./sections.js").Options} Options
 * @typedef {import("./alarm_states.js").Span} Span
 * @typedef {{topic: string, field: string}} Source
 * @typedef {object} Condition
 * @property {"above" | "below" | "silent"} kind
 * @property {number} limit in the announced unit; is NaN while the user has given none
 * @property {number} release the limit at which the alarm ends, or NaN if that is `limit`
 * @property {string} wait how long the condition has to hold, such as "10m", or ""
 * @typedef {Source & Condition} Rule
 * @typedef {{time: string, min: number, max: number, last: number}} Point
 */

/** A state is "above" this if its series has 1, and "below" if it has 0. */
export const STATE_LIMIT = 0.5;
const TITLE_BYTES_MAX = 200;
const LINK_BYTES_MAX = 1000;
const UNITS = [
  {suffix: "d", noun: "day", ms: DAY_MS},
  {suffix: "h", noun: "hour", ms: HOUR_MS},
  {suffix: "m", noun: "minute", ms: MINUTE_MS},
  {suffix: "s", noun: "second", ms: 1000},
  {suffix: "ms", noun: "millisecond", ms: 1},
];

/** @param {string} wait */
function splitWait(wait) {
  const [, number, suffix] = /^(\d+)([a-z]+)$/.exec(wait) ?? [];
  return {number: Number(number), unit: UNITS.find(one => one.suffix === suffix)};
}

/** @param {string} wait such as "10m" */
export function waitInWords(wait) {
  const {number, unit} = splitWait(wait);
  return unit ? many(number, unit.noun) : wait;
}

/** @param {string} text */
export const quoted = text => `'${text.replaceAll("'", "''")}'`;

/**
 * Returns the expression for a value in its announced unit.
 * @param {Source} source
 */
function expressionOf({topic, field}) {
  const {factor = 1, offset = 0} = meaningOf(topic, field)?.scale ?? {};
  const times = factor === 1 ? "" : ` * ${factor}`;
  const plus = offset === 0 ? "" : ` ${offset < 0 ? "-" : "+"} ${Math.abs(offset)}`;
  return `value(${field && quoted(field)})${times}${plus}`;
}

/** @param {Source} source */
export const statesOf = ({topic, field}) => statesAtZeroAndOne(meaningOf(topic, field));

/**
 * Returns words such as "above -12 °C" or "open".
 * @param {Rule} rule
 */
function conditionInWords(rule) {
  const state = rule.limit === STATE_LIMIT && statesOf(rule)?.[rule.kind === "above" ? 1 : 0];
  if (rule.kind === "silent") return "silent";
  const unit = meaningOf(rule.topic, rule.field)?.unit ?? "";
  return state ? state.word.toLowerCase() : `${rule.kind} ${withUnit({text: String(rule.limit), unit})}`;
}

/** @param {Rule} rule */
export const ruleInWords = rule =>
  `${nameOf(rule)} is ${conditionInWords(rule).replaceAll(" ", "\u00a0")}${rule.wait && ` for ${waitInWords(rule.wait)}`}`;

/**
 * Returns the option `message`. The names in it come from strangers, so they are only ever quoted texts.
 * @param {Rule} rule
 */
function messageOf(rule) {
  const meaning = meaningOf(rule.topic, rule.field);
  const names =
    meaning && (meaning.name === meaning.device.name ? [meaning.name] : [meaning.device.name, meaning.name]);
  const subject = names ? quoted(names.join(": ")) : rule.field ? `topic || ${quoted(`: ${rule.field}`)}` : "topic";
  const rest = (/** @type {string} */ words) => `${subject} || ${quoted(words)}`;
  if (rule.kind === "silent") return rest(` has been silent for ${waitInWords(rule.wait)}.`);
  if (rule.limit === STATE_LIMIT && statesOf(rule)) return rest(` is ${conditionInWords(rule)}.`);
  const ending = `${withUnit({text: "", unit: meaning?.unit ?? ""})}, which is ${conditionInWords(rule)}.`;
  return `${rest(" is ")} || printf('%.6g', ${expressionOf(rule)}) || ${quoted(ending)}`;
}

/**
 * Returns the options that make up a notification.
 * @param {Rule} rule
 */
export function notificationOf(rule) {
  const name = nameOf(rule).replaceAll('"', "”"); // an option cannot have both kinds of quotes and a "#"
  const {read} = new TextEncoder().encodeInto(name, new Uint8Array(TITLE_BYTES_MAX));
  const {href} = new URL(hashOfChart([rule], {since: "1d"}), location.origin + location.pathname);
  return {
    title: name.slice(0, read).trim(),
    link: href.length <= LINK_BYTES_MAX ? href : "",
    message: rule.kind === "silent" || !Number.isNaN(rule.limit) ? messageOf(rule) : "",
  };
}

/**
 * Returns the options of a rule's condition. Those that it does not need are "".
 * @param {Rule} rule
 * @returns {Options}
 */
export function optionsOf(rule) {
  const none = {topic: [rule.topic], when: "", until: "", for: "", silent: "", field: ""};
  if (rule.kind === "silent") return {...none, silent: rule.wait, field: rule.field};
  if (Number.isNaN(rule.limit)) return {...none, for: rule.wait};
  const [beyond, within] = rule.kind === "above" ? "><" : "<>";
  const until = Number.isNaN(rule.release) ? "" : `${expressionOf(rule)} ${within} ${rule.release}`;
  return {
    ...none,
    when: `${expressionOf(rule)} ${beyond} ${rule.limit}`,
    until,
    for: rule.wait,
  };
}

/**
 * Returns the rule that gives these options, or undefined if the alarm is of another kind.
 * @param {Options} options
 * @returns {Rule | undefined}
 */
export function ruleOf(options) {
  const text = (/** @type {string} */ name) => String(options[name] ?? "");
  const numberIn = (/** @type {string} */ name) => Number(/ (\S+)$/.exec(text(name))?.[1]);
  const topics = [options.topic ?? []].flat();
  const [, path = ""] = /^value\('((?:[^']|'')*)'\)/.exec(text("when")) ?? [];
  /** @type {Rule} */
  const rule = {
    topic: topics[0] ?? "",
    field: text("silent") ? text("field") : path.replaceAll("''", "'"),
    kind: text("silent") ? "silent" : / < \S+$/.test(text("when")) ? "below" : "above",
    limit: numberIn("when"),
    release: numberIn("until"),
    wait: text("silent") || text("for"),
  };
  const written = optionsOf(rule);
  const isSame = written.when === text("when") && written.until === text("until");
  return topics.length === 1 && isSame && (rule.wait === "" || splitWait(rule.wait).unit) ? rule : undefined;
}

/**
 * Returns the spans in which a rule would have been on, beginning with off. The points are the steps of GET /series that
 * have readings, so a span is exact only to a step.
 * @param {Rule} rule
 * @param {Point[]} points
 * @param {number} stepMs
 * @param {number} end
 * @returns {Span[]}
 */
export function replay(rule, points, stepMs, end) {
  const {number, unit} = splitWait(rule.wait);
  const waitMs = unit ? number * unit.ms : 0;
  const times = [...points.map(point => Date.parse(point.time)), end];
  if (rule.kind === "silent") {
    // A reading may be at the very end of its step, so a shorter gap does not prove a silence.
    const gaps = points.map((_, i) => ({since: times[i] + stepMs + waitMs, until: times[i + 1]}));
    return gaps.filter(gap => gap.since <= gap.until);
  }
  const meaning = meaningOf(rule.topic, rule.field);
  const sign = rule.kind === "above" ? 1 : -1;
  const isBeyond = (/** @type {number} */ raw) => sign * scaled(meaning, raw) > sign * rule.limit;
  const releases = (/** @type {number} */ raw) =>
    !isBeyond(raw) && !(sign * scaled(meaning, raw) >= sign * rule.release);
  /** @type {Span[]} */
  const spans = [];
  let isOn = false;
  let beyondSince = Infinity;
  for (const [i, {min, max, last}] of points.entries()) {
    const [best, worst] = sign > 0 ? [min, max] : [max, min];
    const startsHere = waitMs === 0 && isBeyond(worst);
    if (!isBeyond(best)) beyondSince = Infinity;
    if (isBeyond(last)) beyondSince = Math.min(beyondSince, times[i]);
    if (startsHere && !isOn) spans.push({since: times[i], until: Math.min(times[i] + stepMs, end)});
    isOn = waitMs === 0 ? (isOn || startsHere) && !releases(last) : isOn && !releases(best);
    if (!isOn && beyondSince + waitMs < times[i + 1]) {
      spans.push({since: beyondSince + waitMs, until: end});
      isOn = true;
    }
    if (isOn) spans[spans.length - 1].until = times[i + 1];
  }
  return spans;
}
