// What the fields of common devices mean, judging by their names: which of them matter most, and which belong on one axis.
// The announcement of a device (directory.js) overrides these guesses.
// A unit is guessed only where devices agree on it. A temperature may be in °C or °F, and a voltage in V or mV.

import {shorten, summaryOf} from "./body.js";
import {meaningOf} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {jsonLines, numberOf} from "./fields.js";
import {remembering} from "./remembering.js";
import {describe, withUnit} from "./values.js";
import {rounded, visible} from "./words.js";

// The first quantity that fits a name wins. Earlier ones also come first in the summary of a message.
const QUANTITIES = [
  {name: "state", pattern: /^(state|status|output|action|contact|occupancy|motion|presence|water_leak|smoke|alarm)$/, unit: ""},
  {name: "power", pattern: /^(a|active_?|act_)?power$/, unit: " W"},
  {name: "temperature", pattern: /temperature|^temp$|^tc$|celsius/, unit: "°"},
  {name: "humidity", pattern: /humidity|^rh$/, unit: " %"},
  {name: "energy", pattern: /energy|kwh/, unit: ""},
  {name: "co2", pattern: /^co2$/, unit: " ppm"},
  {name: "pressure", pattern: /pressure/, unit: ""},
  {name: "light", pattern: /illuminance|^lux$|brightness/, unit: ""},
  {name: "other", pattern: /^$/, unit: ""},
  {name: "voltage", pattern: /voltage/, unit: ""},
  {name: "current", pattern: /^current$/, unit: ""},
  {name: "battery", pattern: /^battery$/, unit: " %"},
  {name: "signal", pattern: /linkquality|rssi|^signal$/, unit: ""},
];
const [STATE, OTHER, ENERGY] = ["state", "other", "energy"].map(name => QUANTITIES.find(quantity => quantity.name === name));
const METER_UNITS = new Map([["ENERGY.Total", " kWh"], ["aenergy.total", " Wh"]]); // those of Tasmota and of Shelly
const NOISE = /time|_ts$|^ts$|last_seen|^id$|_id$|^source$|^update\.|version|^mac$|^ip/i;
const SUMMARY_FIELDS = 3, TEXT_CHARACTERS = 24;

const lastNoun = names => names.findLast(name => !/^([+#]?|value|state)$/i.test(name));
const nounOfField = remembering(field => /(^|\.)state$/i.test(field) ? "state" : lastNoun(field.split(".")) ?? "");
const quantityNamed = remembering(noun => QUANTITIES.find(quantity => quantity.pattern.test(noun)) ?? OTHER);

/** Returns the word that says what a series measures: the end of its field, or of its topic if the field says nothing. */
export function nounOf(topic, field) {
  return nounOfField(field) || (lastNoun(topic.split("/")) ?? "value");
}

/** Returns whether a series looks like a meter, whose reading only grows. */
export function isMeter(topic, field) {
  const noun = nounOf(topic, field), whole = `${topic}/${field}`, announced = meaningOf(topic, field)?.isMeter;
  if (announced !== undefined) return announced;
  return /^((total_?)?(energy|kwh|consumption|yield)(_?total)?|meter|counter)$/i.test(noun) ||
    (/^total(_?(in|out))?$/i.test(noun) && /energy|kwh|meter|gas|water/i.test(whole) && !/power/i.test(field));
}

export function quantityOf(topic, field) {
  const meaning = meaningOf(topic, field), noun = meaning?.quantity.replace("carbon_dioxide", "co2") || nounOf(topic, field).toLowerCase();
  if (meaning?.states.size > 0) return STATE;
  return isMeter(topic, field) ? ENERGY : quantityNamed(noun);
}

/** Returns the unit with the blank before it, or "". */
export function unitOf(topic, field) {
  const meaning = meaningOf(topic, field);
  return meaning ? withUnit({text: "", unit: meaning.unit}) : METER_UNITS.get(field) ?? quantityOf(topic, field).unit;
}

/** Returns a number that is lower for the fields that people look for first. */
export const rankOf = (topic, field) => NOISE.test(field) ? QUANTITIES.length : QUANTITIES.indexOf(quantityOf(topic, field));

/**
 * Returns the single values of a body. The field of a plain body is "".
 * @param {string | undefined} body
 * @returns {{field: string, text: string}[]}
 */
export function fieldsOf(body) {
  const lines = jsonLines(body);
  if (!lines) return body === undefined ? [] : [{field: "", text: body.trim()}];
  return lines.filter(line => line.path !== undefined).map(({path, text}) => ({field: path, text}));
}

/** Returns a JSON value or a plain body as people write it. `unit` follows a number. */
export function inWords(text, unit = "") {
  const plain = text.replace(/^"(.*)"$/, "$1");
  return /^-?(0|[1-9]\d{0,14})(\.\d+)?$/.test(plain) ? `${rounded(Number(plain))}${unit}` : visible(plain.slice(0, 200));
}

/** Returns the content of a field with its unit, or as the word that its device has announced for it. */
export function fieldInWords(topic, field, text) {
  const meaning = meaningOf(topic, field);
  return meaning ? withUnit(describe(meaning, text)) : inWords(text, unitOf(topic, field));
}

function announcedHeadline(topic, fields) {
  const values = fields.map(one => ({...one, meaning: meaningOf(topic, one.field)})).filter(({meaning}) => meaning && !meaning.isMinor);
  return values.slice(0, SUMMARY_FIELDS).map(({meaning, text}) => `${meaning.quantity === "battery" ? "battery " : ""}${withUnit(describe(meaning, text))}`).join(" · ");
}

/** Returns the values of a message that matter most, such as "21.4° · 48 % · battery 87 %", or else the start of its body. */
export function headlineOf(message) {
  const {topic} = message, isWorthShowing = ({text}) => text !== "null" && !/^[[{]/.test(text) && text.length <= TEXT_CHARACTERS;
  const fields = fieldsOf(message.body).filter(isWorthShowing).map(one => ({...one, rank: rankOf(topic, one.field)})).sort((a, b) => a.rank - b.rank);
  const announced = announcedHeadline(topic, fields);
  if (announced) return announced;
  if (fields.length === 0 || isAnnouncement(topic) || (fields[0].field === "" && numberOf(fields[0].text) === undefined)) return visible(summaryOf(shorten(message)).slice(0, 120));
  // A known quantity is not joined by unknown ones, and times and ids appear only if there is nothing else.
  const unknown = QUANTITIES.indexOf(OTHER), limit = [unknown, QUANTITIES.length, Infinity].find(rank => fields[0].rank < rank);
  return fields.filter(({rank}) => rank < limit).slice(0, SUMMARY_FIELDS).map(({field, text, rank}) => {
    const quantity = quantityOf(topic, field), unit = unitOf(topic, field), noun = nounOf(topic, field), value = inWords(text, unit);
    if (/^(state|output)$/i.test(noun) && /^(true|false)$/.test(text)) return text === "true" ? "on" : "off";
    const speaksForItself = /^(value)?$/i.test(field) || (rank < unknown && unit) || (quantity === STATE && /^"/.test(text));
    return speaksForItself ? value : `${visible(noun.slice(0, TEXT_CHARACTERS))} ${value}`;
  }).join(" · ");
}
