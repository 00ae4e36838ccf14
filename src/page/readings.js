// Which fields matter most, which belong on one axis, and how they read in words.
// A filter, or a topic that the directory has not examined, is judged by its names alone (guesses.js).

import {shorten, summaryOf} from "./body.js";
import {meaningOf} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {jsonLines, numberOf} from "./fields.js";
import {guessValue, isNoise, looksLikeMeter, nounOf} from "./guesses.js";
import {remembering} from "./remembering.js";
import {describe, withUnit} from "./values.js";
import {rounded, visible} from "./words.js";

// The first quantity that fits a name wins. Earlier ones also come first in the summary of a message.
const QUANTITIES = [
  {name: "state", pattern: /^(state|status|output|action|contact|occupancy|motion|presence|water_leak|smoke|alarm)$/},
  {name: "power", pattern: /^(a|active_?|act_)?power$/},
  {name: "temperature", pattern: /temperature|^temp$|^tc$|celsius/},
  {name: "humidity", pattern: /humidity|^rh$/},
  {name: "energy", pattern: /energy|kwh/},
  {name: "co2", pattern: /^co2$/},
  {name: "pressure", pattern: /pressure/},
  {name: "light", pattern: /illuminance|^lux$|brightness/},
  {name: "other", pattern: /^$/},
  {name: "voltage", pattern: /voltage/},
  {name: "current", pattern: /^current$/},
  {name: "battery", pattern: /^battery$/},
  {name: "signal", pattern: /linkquality|rssi|^signal$/},
];
const [STATE, OTHER, ENERGY] = ["state", "other", "energy"].map(name => QUANTITIES.find(quantity => quantity.name === name));
const SUMMARY_FIELDS = 3, TEXT_CHARACTERS = 24;

const quantityNamed = remembering(noun => QUANTITIES.find(quantity => quantity.pattern.test(noun)) ?? OTHER);

export {nounOf};

/** Returns whether a series is a meter, whose reading only grows. */
export const isMeter = (topic, field) => meaningOf(topic, field)?.isMeter ?? looksLikeMeter(topic, field);

export function quantityOf(topic, field) {
  const meaning = meaningOf(topic, field), noun = meaning?.quantity.replace("carbon_dioxide", "co2") || nounOf(topic, field).toLowerCase();
  if (meaning?.states.size > 0) return STATE;
  return isMeter(topic, field) ? ENERGY : quantityNamed(noun);
}

/** Returns the unit with the blank before it, or "". */
export function unitOf(topic, field) {
  return withUnit({text: "", unit: (meaningOf(topic, field) ?? guessValue(topic, field)).unit});
}

/** Returns a number that is lower for the fields that people look for first. */
export const rankOf = (topic, field) => isNoise(field) ? QUANTITIES.length : QUANTITIES.indexOf(quantityOf(topic, field));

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
export function fieldInWords(topic, field, text, time = "") {
  const meaning = meaningOf(topic, field);
  return meaning ? withUnit(describe(meaning, text, time)) : inWords(text, unitOf(topic, field));
}

/** Returns the values of a message that matter most, such as "21.4° · 48 % · battery 7 %", or else the start of its body. */
export function headlineOf(message) {
  const {topic} = message, isWorthShowing = ({text}) => text !== "null" && !/^[[{]/.test(text) && text.length <= TEXT_CHARACTERS;
  const all = fieldsOf(message.body).filter(isWorthShowing).map(one => ({...one, rank: rankOf(topic, one.field), meaning: meaningOf(topic, one.field)})).sort((a, b) => a.rank - b.rank);
  const isTrouble = ({meaning, text}) => meaning !== undefined && describe(meaning, text, message.time).isTrouble;
  const major = all.filter(one => !one.meaning?.isMinor && (one.meaning || !topic.startsWith("$influx/"))), fields = major.length > 0 ? major : all;
  if (fields.length === 0 || isAnnouncement(topic) || (fields[0].field === "" && !fields[0].meaning && numberOf(fields[0].text) === undefined)) return visible(summaryOf(shorten(message)).slice(0, 120));
  // A known quantity is not joined by unknown ones, and times and ids appear only if there is nothing else.
  const unknown = QUANTITIES.indexOf(OTHER), limit = [unknown, QUANTITIES.length, Infinity].find(rank => fields[0].rank < rank);
  return [...new Set([...fields.filter(({rank}) => rank < limit).slice(0, SUMMARY_FIELDS), ...all.filter(isTrouble)])].map(({field, text, rank, meaning}) => {
    const noun = meaning?.name.toLowerCase() ?? nounOf(topic, field), value = fieldInWords(topic, field, text, message.time);
    const isState = quantityOf(topic, field) === STATE && (/^"/.test(text) || /^(state|output|contact|door)$/.test(noun));
    return /^(value)?$/i.test(field) || (rank < unknown && unitOf(topic, field)) || isState ? value : `${visible(noun.slice(0, TEXT_CHARACTERS))} ${value}`;
  }).join(" · ");
}
