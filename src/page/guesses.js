// Guesses what a value means from the names of its topic and field, and from a sample of its content.
// A unit is guessed only where devices agree on it: a temperature may be in °C or °F, and a voltage in V or mV.

import {asWords, binaryStates, BLANK_VALUE, lineOf} from "./description.js";
import {numberOf} from "./fields.js";
import {remembering} from "./remembering.js";

/**
 * A noun in lower case, its quantity and its unit.
 * @type {[RegExp, string, string][]}
 */
const NUMBERS = [
  [/^(a|active_?|act_)?power$/, "power", "W"],
  [/^(?!color).*temperature|^temp$|^tc$|celsius|^dew_?point$/, "temperature", "°"],
  [/humidity|^rh$|^hum$/, "humidity", "%"],
  [/^co2$/, "carbon_dioxide", "ppm"],
  [/^bat(t|tery)?(_?(level|percent|percentage|pct))?$/, "battery", "%"],
  [/^lux$/, "illuminance", "lx"],
  [/^(illuminance|pressure|energy|voltage|current|(soil_)?moisture|soil|level|rssi|uptime|state|value)$/, "", ""],
];
/**
 * A noun, its quantity, and whether true stands for the quantity's "off", as a contact does for a closed door.
 * @type {[RegExp, string, boolean?][]}
 */
const SWITCHES = [
  [/^(battery_low|low_?bat(tery)?)$/, "battery"],
  [/^battery_ok$/, "battery", true],
  [/^(water_?)?leak$|^flood$/, "moisture"],
  [/^(smoke|carbon_monoxide|tamper)$/, "smoke"],
  [/^(overtemperature|problem)$/, "problem"],
  [/^(occupancy|motion|presence|vibration)$/, "motion"],
  [/^contact$/, "door", true],
  [/^(door|window)$/, "door"],
];
const METER_UNITS = new Map(Object.entries({"ENERGY.Total": "kWh", "aenergy.total": "Wh"})); // Tasmota's and Shelly's
const MINOR = /^(linkquality|rssi|signal|uptime)$/;
export const BATTERY_STATE = {quantity: "battery", states: binaryStates("battery", ["low"], [])};
export const ON = ["true", "on", "1", "1.0"];
export const OFF = ["false", "off", "0", "0.0"];

/** Returns what a JSON value or a plain body can stand for. */
export const kindOf = remembering(text => {
  const word = text.replace(/^"(.*)"$/, "$1").toLowerCase();
  if (/^(true|false|on|off)$/.test(word)) return "switch";
  if (/^(open|closed?)$/.test(word)) return "opening";
  if (/^(online|offline|lost|(dis)?connected)$/.test(word)) return "will";
  if (/^(null|nan|unavailable|unknown)$/.test(word)) return "missing";
  return numberOf(text) === undefined ? "text" : "number";
});

/** @param {string} field */
export const isNoise = field => /time|_ts$|^ts$|last_seen|^id$|_id$|^source$|^update\.|version|^mac$|^ip/i.test(field);

/** @param {string[]} names */
const lastNoun = names => names.findLast(name => !/^([+#]?|value|state)$/i.test(name));
const nounOfField = remembering(field => (/(^|\.)state$/i.test(field) ? "state" : (lastNoun(field.split(".")) ?? "")));

/**
 * Returns the word that says what a series measures: the end of its field, or of its topic if the field says nothing.
 * @type {(topic: string, field: string) => string}
 */
export const nounOf = (topic, field) =>
  nounOfField(field) || (lastNoun(topic.split("/", topic.startsWith("$influx/") ? 4 : undefined)) ?? "value");

/** @type {(topic: string, field: string) => boolean} */
export function looksLikeMeter(topic, field) {
  const noun = nounOf(topic, field);
  if (/^((total_?)?(energy|kwh|consumption|yield)(_?total)?|meter|counter)$/i.test(noun)) return true;
  return (
    /^total(_?(in|out))?$/i.test(noun) &&
    /energy|kwh|meter|gas|water/i.test(`${topic}/${field}`) &&
    !/power/i.test(field)
  );
}

/** Turns a path such as "DS18B20.DewPoint" into "DS18B20 dew point". */
export const pathInWords = remembering(path => {
  const words = path
    .replace(/\[(\d+)\]/g, (_, index) => ` ${Number(index) + 1}`)
    .replace(/(?<!\\)\.|[/:_]|(?<=[a-z]{2})(?=[A-Z])/g, " ")
    .replace(/\b[A-Z][a-z]+\b|\b[A-Z]{5,}\b/g, word => word.toLowerCase());
  return asWords(lineOf(words.replaceAll("\\", "").replace(/\b(co2|rssi|voc)\b/g, word => word.toUpperCase())));
});

const rowsOf = remembering(name => {
  const noun = name
    .replace(/\[\d+\]$/, "")
    .replace(/[- ]|(?<=[a-z])(?=[A-Z])/g, "_")
    .toLowerCase();
  return {noun, number: NUMBERS.find(row => row[0].test(noun)), binary: SWITCHES.find(row => row[0].test(noun))};
});

/** @type {(topic: string, field: string) => boolean} Zigbee2MQTT has "low", "medium" or "high" in such a field */
export const isBatteryState = (topic, field) => (field || topic).endsWith("battery_state");

/** @param {string} name */
export const isQuantity = name => Boolean(rowsOf(name).number ?? rowsOf(name).binary);

/**
 * @param {string} topic
 * @param {string} field
 * @param {string} sample
 * @returns {import("./description.js").Value}
 */
export function guessValue(topic, field, sample = "50") {
  const last = nounOf(topic, field);
  const {noun, number, binary} = rowsOf(last);
  const kind = kindOf(sample);
  const name = pathInWords(nounOfField(field) ? field.replace(/\.value$/, "") : last);
  const value = {...BLANK_VALUE, topic, field, name, isMinor: isNoise(field) || MINOR.test(noun)};
  if (isBatteryState(topic, field) && kind !== "switch") return {...value, ...BATTERY_STATE};
  if (kind === "text" || kind === "will") return value;
  if (kind === "opening") return {...value, states: binaryStates("door", ["open"], ["closed", "close"])};
  if (kind === "switch" || (binary && /^[01](\.0)?$|^null$/.test(sample))) {
    const [, quantity = noun === "gas" ? noun : "", isInverted] = binary ?? [];
    const states = isInverted ? binaryStates(quantity, OFF, ON) : binaryStates(quantity, ON, OFF);
    return {...value, name: quantity === "battery" ? "Battery" : name, quantity, states};
  }
  const [, quantity = "", unit = ""] = number ?? [];
  const [, stem, scale] = (unit === "°" && /(.+) ([cf])$/i.exec(name)) || [];
  if (scale) return {...value, name: stem, quantity, unit: unit + scale.toUpperCase()};
  const isVoltage = quantity === "battery" && (/^[1-4]\.\d*[1-9]/.test(sample) || Number(sample) > 100);
  const facts = isVoltage ? {quantity: "voltage"} : {quantity, unit: METER_UNITS.get(field) ?? unit};
  return Object.assign(value, facts, {isMeter: looksLikeMeter(topic, field)});
}

/**
 * Returns a value for each field that has a number or two states, or that lacks its number only for the moment.
 * @param {string} topic
 * @param {Map<string, string>} fields a sample of each
 */
export function guessValues(topic, fields) {
  return [...fields].flatMap(([field, sample]) => {
    const kind = kindOf(sample);
    const isValue =
      kind === "missing" ? sample !== "null" || isQuantity(nounOf(topic, field)) : kind !== "text" && kind !== "will";
    return (isValue || isBatteryState(topic, field)) && field.isWellFormed() ? [guessValue(topic, field, sample)] : [];
  });
}
