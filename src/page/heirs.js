// A rename moves no data, so whoever deletes the readings of an old name also deletes the past of its heirs.

import {askJson} from "./broker.js";
import {visible} from "./words.js";

/** @typedef {{from: string, to: string, at: string, problem?: string}} Rename */

/** Only an administrator gets the list. @returns {Promise<Rename[]>} */
export async function fetchRenames() {
  const {renames = []} = await askJson("renames").catch(() => ({}));
  return renames.filter((/** @type {Rename} */ one) => !one.problem && one.from !== one.to);
}

/** Returns the topic, and the field unless the name is a whole topic. @param {string} name */
export function splitName(name) {
  const end = name.indexOf("#");
  return end < 0 ? [name] : [name.slice(0, end), name.slice(end + 1)];
}

/**
 * Returns the names that have inherited readings of TOPIC or TOPIC#FIELD from these times.
 * @param {Rename[]} renames
 * @param {string} name
 * @returns {string[]}
 */
export function heirsOf(renames, name, since = -Infinity, until = Infinity) {
  const [topic, field] = splitName(name);
  // The rename of a field wins over that of its topic.
  const own = field === undefined ? undefined : renames.find(one => one.from === name);
  return renames.flatMap(one => {
    const [oldTopic, oldField] = splitName(one.from);
    if (oldTopic !== topic || (field !== undefined && oldField !== undefined && oldField !== field)) return [];
    const start = own && own !== one ? Math.max(since, Date.parse(own.at)) : since;
    const end = Math.min(until, Date.parse(one.at));
    const heir = field !== undefined && oldField === undefined ? `${one.to}#${field}` : one.to;
    return start < end ? [heir, ...heirsOf(renames, heir, start, end)] : [];
  });
}

/** Returns a sentence, or "" without heirs. @param {string[]} heirs */
export function describeHeirs(heirs) {
  const names = [...new Set(heirs)].map(visible).join(", ");
  return names && `The charts of ${names} begin with this history.`;
}
