// The one description of a device. Every source yields it, so no view knows a source (directory.js).
//
// Any client may have written what a source reads. So each text is checked for its type and cut to a length, and a
// description has nothing that could name a picture, a link or anything else outside the broker.

import {remembering} from "./remembering.js";
import {visible} from "./words.js";

/**
 * @typedef {import("./templates.js").Template} Template
 * @typedef {{word: string, isOn: boolean, isTrouble: boolean}} State
 * @typedef {Template & {topic: string, online: string[], offline: string[]}} Availability contents in lower case
 *
 * @typedef {object} Reach
 * @property {Availability[]} availability
 * @property {string} availabilityMode whether "all" of these topics have to say online, "any" of them, or the "latest"
 *
 * @typedef {object} Meaning
 * @property {string} topic a topic, or a filter
 * @property {string} name a source leaves it empty if the device's name says it all
 * @property {string} unit
 * @property {number | undefined} decimals
 * @property {string} quantity a `device_class` of Home Assistant, such as "temperature" or "door"
 * @property {boolean | undefined} isMeter is undefined if the source does not say
 * @property {boolean} isNet the device says that its meter may also count down
 * @property {string} counter the kind of counter that the owner has chosen, or ""
 * @property {boolean} isMinor a setting or a diagnostic figure
 * @property {number} expireMs the age at which a reading is stale, or Infinity
 * @property {number} offDelayMs the age at which "on" turns into "off" without a message, or Infinity
 * @property {Map<string, State>} states by the content in lower case; is empty unless the value has named states
 * @typedef {Template & Meaning & Reach} Value
 *
 * @typedef {object} Identity
 * @property {string[]} ids parts that share an id describe the same device
 * @property {string} name is empty if the part relies on another one for that
 * @property {string} model
 * @property {string} area the room
 * @property {string} [client] its MQTT client id, if that is not the end of its name
 * @property {boolean} [isGuessed] nothing but its numbers suggests that this is a device
 * @property {boolean} [isLoose] the source cannot tell which other values belong to the same device
 * @property {boolean} [isFallback] its values count only for fields that no other part describes
 * @typedef {Identity & Reach & {values: Value[]}} Part what one announcement or one topic says about a device
 */

export const NAME_MAX = 100;
export const UNIT_MAX = 20;
export const PATH_MAX = 256;
export const VALUES_MAX = 500; // of one device
const utf8 = new TextEncoder();

/** @type {Value} */
export const BLANK_VALUE = {
  topic: "",
  field: "",
  name: "",
  unit: "",
  decimals: undefined,
  quantity: "",
  isMeter: undefined,
  isNet: false,
  counter: "",
  isMinor: false,
  expireMs: Infinity,
  offDelayMs: Infinity,
  states: new Map(),
  availability: [],
  availabilityMode: "all",
};

/**
 * Returns a part whose values share their availability.
 * @param {string} id
 * @param {Partial<Part>} facts
 * @returns {Part}
 */
export function makePart(id, {values = [], availability = [], ...facts}) {
  const blank = {ids: [id], name: "", model: "", area: "", availabilityMode: "all"};
  return {...blank, ...facts, availability, values: values.map(value => ({...value, availability}))};
}

/**
 * The words for on and off, the quantities that have them, and whether "on" calls for attention.
 * @type {[string, string, string, boolean?][]}
 */
const BINARY_WORDS = [
  ["Open", "Closed", "door garage_door opening window"],
  ["Detected", "Clear", "motion occupancy sound vibration"],
  ["Detected", "Clear", "smoke gas carbon_monoxide tamper", true],
  ["Wet", "Dry", "moisture", true],
  ["Low", "Normal", "battery", true],
  ["Problem", "OK", "problem safety", true],
  ["Unlocked", "Locked", "lock"],
  ["Home", "Away", "presence"],
  ["Connected", "Disconnected", "connectivity"],
  ["Plugged in", "Unplugged", "plug"],
  ["Charging", "Not charging", "battery_charging"],
  ["Running", "Stopped", "running moving"],
];

/**
 * @param {string} quantity
 * @param {unknown[]} on the contents that stand for "on"
 * @param {unknown[]} off
 * @returns {Map<string, State>}
 */
export function binaryStates(quantity, on, off) {
  const row = BINARY_WORDS.find(one => one[2].split(" ").includes(quantity)) ?? ["On", "Off", ""];
  const states = new Map();
  for (const [i, contents] of [on, off].entries()) {
    const state = {word: row[i], isOn: i === 0, isTrouble: i === 0 && row[3] === true};
    for (const content of contents) states.set(lineOf(content).toLowerCase(), state);
  }
  return states;
}

const asLine = remembering(text =>
  visible(
    text
      .toWellFormed()
      .replace(/[\s\x80-\x9f\u202a-\u202e\u2066-\u2069]+/g, " ")
      .trim(),
  ),
);

/**
 * Returns a text, number or boolean as a single line, and anything else as "".
 * @param {unknown} content
 * @returns {string}
 */
export function lineOf(content, most = NAME_MAX) {
  return typeof content === "object" || content === undefined ? "" : asLine(String(content).slice(0, most));
}

/** @param {string} id such as "garage_door" */
export const asWords = id => id.charAt(0).toUpperCase() + id.slice(1).replaceAll("_", " ");

/** One topic that the broker refuses would make it refuse the other topics of the same request, too. */
export const isValidFilter = remembering(
  topic =>
    (3 * topic.length <= 512 || utf8.encode(topic).length <= 512) && // encoding is slow
    topic.isWellFormed() &&
    topic.split("/").length <= 32 &&
    !/^\$hearsay|[\0-\x1f\x7f-\x9f]|[^/][+#]|\+[^/]|#./su.test(topic),
);

/** @param {string} text */
export const isValidTopic = text => /^[^+#]+$/.test(text) && isValidFilter(text);

/** @param {string} text */
export const isValidField = text => text.length <= PATH_MAX && text.isWellFormed();

/**
 * Throws an error that says why the body cannot be used.
 * @param {string} body
 * @param {"object" | "array"} kind
 * @returns {any}
 */
export function parseJson(body, kind = "object") {
  let parsed;
  try {
    parsed = JSON.parse(body);
  } catch {
    throw new Error("It is not JSON.");
  }
  if (parsed === null || (Array.isArray(parsed) ? "array" : typeof parsed) !== kind)
    throw new Error(`It is not a JSON ${kind}.`);
  return parsed;
}
