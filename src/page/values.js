// What the messages of a device say: its values in words, its battery, and whether it is still there.

import {asWords} from "./description.js";
import {numberOf} from "./fields.js";
import {now, rounded, visible} from "./words.js";

/**
 * @typedef {import("./templates.js").Template} Template
 * @typedef {import("./directory.js").Value} Value
 * @typedef {import("./directory.js").Device} Device
 * @typedef {import("./snapshot.js").Snapshot} Snapshot
 * @typedef {{text: string, unit: string, number?: number, isOn?: boolean, isTrouble?: boolean}} Shown
 */

const MISSING = /^"?(null|nan|unavailable|unknown)"?$/i;
const TEXT_MAX = 200;
const BATTERY_LOW_PERCENT = 15;
/** @type {Intl.NumberFormat[]} by the number of decimals */
const formats = [];
/** @param {number} n */
const formatWith = n =>
  (formats[n] ??= new Intl.NumberFormat("en", {
    minimumFractionDigits: n,
    maximumFractionDigits: n,
    signDisplay: "negative",
  }));

/**
 * @param {Template} template
 * @param {string} text the content of the field, as JSON or as a plain body
 */
function contentOf({translate}, text) {
  let content = text;
  try {
    // A long id keeps all its digits. An exception for each plain "online" would slow down a large house.
    if (/^("|true$|false$|null$)/.test(text)) content = JSON.parse(text);
  } catch {
    // A plain body may begin with a quote.
  }
  return translate?.(/^-?[\d.]+$/.test(text) ? Number(text) : content) ?? String(content);
}

/**
 * Converts a number of the messages into the announced unit.
 * @param {Template | undefined} value
 * @param {number} number
 */
export const scaled = (value, number) => (value?.scale ? number * value.scale.factor + value.scale.offset : number);

/**
 * Writes a number with the announced precision, if there is one.
 * @param {Value | undefined} value
 * @param {number} number
 */
export const digitsOf = (value, number) =>
  value?.decimals === undefined ? rounded(number) : formatWith(value.decimals).format(number);

/**
 * Returns a value as people read it, such as "Open", or "21.5" with "°C". A word has no unit.
 * @param {Value} value
 * @param {string} text the content of its field, as JSON or as a plain body
 * @param {string} time of the reading, if it is the newest one
 * @returns {Shown}
 */
export function describe(value, text, time = "") {
  if (text === "null" || text === "") return {text: "–", unit: ""};
  const content = contentOf(value, text).replace(value.unit === "%" ? /(?<=\d) ?%$/ : "", "");
  const sent = value.states.get(content.toLowerCase());
  const hasLapsed = sent?.isOn && now() - Date.parse(time) > value.offDelayMs;
  const state = hasLapsed ? [...value.states.values()].find(one => !one.isOn) : sent;
  if (state) return {text: state.word, unit: "", isOn: state.isOn, isTrouble: state.isTrouble};
  if (!/^-?(0|[1-9]\d{0,14})(\.\d+)?(e[-+]?\d\d?)?$/i.test(content))
    return {text: visible(content.slice(0, TEXT_MAX)), unit: ""};
  const number = scaled(value, Number(content));
  // The owner may spell "%" in any language, but may also correct it to volts.
  const isPercent = [value.unit, value.original?.unit].includes("%") && !/^m?V/i.test(value.unit);
  const isLow = value.quantity === "battery" && isPercent && number <= BATTERY_LOW_PERCENT;
  return {text: digitsOf(value, number), unit: value.unit, number, isTrouble: isLow};
}

/**
 * Returns whether a value can call for attention, as a battery or a leak can.
 * @param {import("./description.js").Value} value
 */
export const mayAlert = ({quantity, states}) =>
  quantity === "battery" || [...states.values()].some(state => state.isTrouble);

/**
 * Returns the name of a value below that of its device.
 * @param {Value} value
 */
export const shortNameOf = ({name, device, quantity, states}) =>
  name === device.name ? asWords(quantity || (states.size > 0 ? "state" : "value")) : name;

/**
 * Returns whether a value may alert, but has a template that the web UI cannot read.
 * @param {Value} value
 */
export const isUnchecked = value => value.isRaw && mayAlert(value);

/**
 * Returns whether a working device always has a reading of this value. Zigbee2MQTT sends null for unknown settings and batteries.
 * @param {Value} value
 */
export const isMeasured = ({isMinor, unit, quantity, topic}) =>
  !isMinor && Boolean(unit || quantity) && !/battery|time|date|enum/.test(quantity) && !topic.startsWith("$");

/** @type {(value: Value, snapshot: Snapshot) => boolean} tells whether the device says that its sensor does not work */
export const lacksReading = (value, snapshot) =>
  (MISSING.test(snapshot.readingOf(value)?.text ?? "") ||
    MISSING.test(snapshot.messages.get(value.topic)?.body ?? "")) &&
  isMeasured(value);

/**
 * Returns whether a device disconnects between its readings.
 * @param {Device} device
 */
export const isSleeper = ({availability}) => availability.some(will => will.offline.length === 0);

/** @param {Device} device */
export const clientIdOf = ({client, original}) => client ?? original.name.split("/").at(-1);

/** @param {Shown} shown */
export const withUnit = ({text, unit}) => (unit && unit !== "°" ? `${text} ${unit}` : text + unit);

/**
 * Returns the states for which the numbers 0 and 1 of a series stand, if the value has such states. The contact of a
 * door, for example, reports 1 for "Closed".
 * @param {import("./description.js").Value | undefined} value
 */
export function statesAtZeroAndOne(value) {
  if (!value) return undefined;
  const [zero, one] = [0, 1].map(number => {
    const content = value.translate?.(number)?.toLowerCase();
    return [...value.states].find(([key]) => (content ? key === content : numberOf(key) === number))?.[1];
  });
  return zero && one && zero !== one ? [zero, one] : undefined;
}

/**
 * @param {Value | undefined} value
 * @param {string} time of its newest reading
 */
export const isExpired = (value, time) => now() - Date.parse(time) > (value?.expireMs ?? Infinity);

/**
 * Returns the verdict of the topic that decides, or undefined if none says "online" or "offline".
 * @param {import("./description.js").Reach} reach
 * @param {Snapshot} snapshot
 */
function judgeReach({availability, availabilityMode: mode}, snapshot) {
  const verdicts = availability
    .flatMap(one => {
      const {text, time = ""} = snapshot.readingOf(one) ?? {};
      const content = text === undefined ? "" : contentOf(one, text).toLowerCase();
      const isOnline = one.online.includes(content);
      const lamport = Number(snapshot.messages.get(one.topic)?.lamport);
      return time && (isOnline || one.offline.includes(content)) ? [{topic: one.topic, isOnline, time, lamport}] : [];
    })
    .sort((a, b) => b.lamport - a.lamport || (a.time < b.time ? 1 : -1))
    .filter((one, i, all) => one.topic !== all[i - 1]?.topic);
  return verdicts.findLast(one => mode === (one.isOnline ? "any" : "all")) ?? verdicts.at(0);
}

/**
 * A device is online while any of its values is. Returns undefined if no topic tells.
 * @param {Device} device
 * @param {Snapshot} snapshot
 */
export function connectionOf(device, snapshot) {
  let offline;
  for (const reach of device.values.length > 0 ? device.values : [device]) {
    const verdict = judgeReach(reach, snapshot);
    if (verdict?.isOnline) return verdict;
    offline ??= verdict;
  }
  return offline;
}

/** @param {{isOnline: boolean, time: string} | undefined} verdict */
const timeIfOffline = verdict => (verdict && !verdict.isOnline ? verdict.time : "");

/** @type {(value: Value, snapshot: Snapshot) => string} returns "" unless the value is known to be offline */
export const offlineSince = (value, snapshot) => timeIfOffline(judgeReach(value, snapshot));

/** @type {(device: Device, snapshot: Snapshot) => string} */
export const deviceOfflineSince = (device, snapshot) => timeIfOffline(connectionOf(device, snapshot));
