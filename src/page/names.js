// Reads and writes the names that the owner has given. They are the retained message at $names/TOPIC, whose format is
// in docs/operation/PAGE.md. The broker gives that message the rights of TOPIC.

import {askJson, inPath} from "./broker.js";
import {isValidField, isValidTopic, lineOf, parseJson, UNIT_MAX, VALUES_MAX} from "./description.js";
import {readValues} from "./messages.js";

/**
 * A field has `device` and `room` only if several devices share its topic.
 * @typedef {{name?: string, unit?: string, counter?: string, device?: string, room?: string}} FieldNames
 * @typedef {{name?: string, room?: string, fields?: Record<string, FieldNames>}} NamesRecord
 * @typedef {{name: string, room: string, fields: Map<string, Required<FieldNames>>}} Names a checked record
 */

export const NAMES = "$names/";

/**
 * Throws an error that says why the record cannot be used.
 * @param {string} body
 * @returns {Names}
 */
export function parseNames(body) {
  const record = parseJson(body);
  const entries = Object.entries(parseJson(JSON.stringify(record.fields ?? {})));
  if (entries.length > VALUES_MAX) throw new Error(`It has more than ${VALUES_MAX} fields.`);
  const fields = new Map();
  for (const [field, own] of entries.filter(([path]) => isValidField(path))) {
    const [name, counter, device, room] = ["name", "counter", "device", "room"].map(key => lineOf(own?.[key]));
    if (!/^(lifetime|restarting|net|none)?$/.test(counter))
      throw new Error(`Its counter “${counter}” is not lifetime, restarting, net or none.`);
    fields.set(field, {name, counter, device, room, unit: lineOf(own?.unit, UNIT_MAX)});
  }
  return {name: lineOf(record.name), room: lineOf(record.room), fields};
}

/**
 * Returns a topic's record with any keys that the web UI does not know, or an empty one if it has no usable record.
 * @param {string} topic
 * @returns {Promise<NamesRecord>}
 */
export async function readNames(topic) {
  const [message] = isValidTopic(NAMES + topic) ? (await readValues([NAMES + topic])).values() : [];
  try {
    parseNames(message.body);
    return JSON.parse(message.body);
  } catch {
    return {};
  }
}

/**
 * An empty record removes the topic's names.
 * @param {string} topic
 * @param {NamesRecord} record
 */
export async function writeNames(topic, record) {
  if (!isValidTopic(NAMES + topic)) throw new Error("A topic with over 505 bytes or 31 levels cannot be named.");
  const body = JSON.stringify(record).replace(/^\{\}$/, "");
  const headers = {"Content-Type": "application/json", "Hearsay-Retain": "1"};
  await askJson(`topics/${inPath(NAMES + topic)}`, {method: "POST", body, headers});
}
