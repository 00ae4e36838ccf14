// Finds the topics whose newest message may lack a field, and reads their earlier messages. Otherwise, a sensor that
// reports a leak and then only its signal would look dry, and a probe that has died would vanish from its device.
//
// The descriptions and the list of series tell which fields a topic has. If the recent messages lack one, GET /series
// supplies its newest value. Without statistics, the broker has to read its log for that answer, and also to name the
// fields, so the web UI only asks while the log is short.

import {askJson, inPath} from "./broker.js";
import * as catalog from "./catalog.js";
import {expectedAt, foreseeValues, meaningOf, refresh, valuesAt} from "./directory.js";
import {numberOf} from "./fields.js";
import {isNoise} from "./guesses.js";
import {DESCRIBING_FIELDS} from "./makers.js";
import {readRange} from "./messages.js";
import {listSeries, recall, recalled, RECENT} from "./newest.js";
import {samples} from "./survey.js";
import {mayAlert, statesAtZeroAndOne} from "./values.js";

/** @typedef {import("./newest.js").Recalled} Recalled */

const TOPICS_EACH_LOOK = 50;
const ALERT_MESSAGES = 1000; // a series lacks words such as "low", so the search for an alert goes further back
const STOPPED_MAX = 10; // fields of one topic that cannot alert; some topics have a new key in each message
const SCANNED_MAX = 2e7; // the messages in the log, times the topics for which the broker may have to read them
const EARLY_MS = 60000; // a reading's own time may precede that of its message

/** @type {(topic: string, field: string, since: number, until?: number) => Promise<any>} */
const readSeries = (topic, field, since, until) =>
  askJson(
    `series/${inPath(topic)}?early=1&field=${encodeURIComponent(field)}&since=${since}${until ? `&until=${until}` : ""}`,
    {wait: 60, once: true},
  );

/** @type {(topic: string, fields?: string[]) => import("./description.js").Value[]} */
const alertsAt = (topic, fields = []) =>
  [...valuesAt(topic), ...foreseeValues(topic, fields)].filter(value => value.field && mayAlert(value));

/** @type {(known: Recalled, field: string) => boolean} tells whether a skipped message may have a newer reading */
const isSkipped = ({readings, skippedUntil}, field) => (readings.get(field)?.time ?? "") < skippedUntil;

/**
 * Adds the newest value of each alert that recall() may have skipped, and of the fields that it has never seen.
 * @param {string} topic
 * @param {Recalled} known
 * @param {string[]} [listed] the topic's fields in the statistics
 */
async function searchSeries(topic, known, listed) {
  const {readings} = known;
  // Older readings may have been imported, or belong to a device that this one has replaced.
  const [oldest] = (await readRange(topic, "early=1&limit=1", undefined, "oldest")).messages;
  const start = Date.parse(oldest.time) - EARLY_MS;
  /** @type {string[]} the broker names the fields if the requested one does not exist */
  const fields = listed ?? (await readSeries(topic, "?", start)).fields ?? [];
  const alerts = alertsAt(topic, fields);
  const stopped = fields.filter(field => field && !readings.has(field) && !isNoise(field)).slice(0, STOPPED_MAX);
  const wanted = new Set([...expectedAt(topic), ...stopped]);
  for (const field of fields.filter(one => isSkipped(known, one))) {
    const alert = alerts.find(one => one.field === field);
    if (!alert && !wanted.has(field) && !DESCRIBING_FIELDS.test(field)) continue;
    const value = alert ?? meaningOf(topic, field);
    let since = Date.parse(readings.get(field)?.time ?? "") + 1 || start;
    // The second request finds the time within the last step.
    for (let i = 0, until; i < 2; i++) {
      const answer = await readSeries(topic, field, since, until);
      const {time, last} = answer.series[0]?.points.at(-1) ?? {};
      if (!time) break;
      since = Math.max(since, Date.parse(time));
      until = since + answer.step_ms;
      const word = [...(value?.states.keys() ?? [])].find(key => !value?.translate && numberOf(key) === last);
      readings.set(field, {field, text: word ?? String(last), time: new Date(since).toISOString()});
    }
  }
}

/** @type {(topic: string, known: Recalled, listed?: string[]) => boolean} */
function mayHideAlert(topic, known, listed) {
  const open = alertsAt(topic, listed).filter(value => isSkipped(known, value.field));
  if (known.searchedUntil >= known.skippedUntil)
    return open.some(one => one.states.size > 0 && !statesAtZeroAndOne(one));
  // Nothing has named the fields, so a topic that is seen to send partial messages may have any.
  return open.length > 0 || (!listed && [...known.readings.values()].some(one => one.time !== known.since));
}

/**
 * Returns whether it has read any messages, and how many topics may still hide an alert.
 * @param {import("./snapshot.js").Snapshot} snapshot has all values that may alert
 */
export async function recallPartial(snapshot) {
  const series = (await listSeries("#")).topics;
  const topics = [...new Set([...snapshot.messages.keys(), ...samples.keys()])].filter(
    topic => catalog.topics.get(topic)?.own > 1 && !topic.startsWith("$"),
  );
  const mayScan = catalog.root.messages * topics.length < SCANNED_MAX;
  const due = [];
  let unread = 0;
  let hasNewFields = false;
  for (const topic of recalled.keys()) if (!catalog.topics.has(topic)) recalled.delete(topic);
  for (const topic of topics) {
    const {lsn} = catalog.topics.get(topic);
    const seen = samples.get(topic)?.fields;
    const listed = series.get(topic)?.fields;
    const known = recalled.get(topic);
    const last = known?.lsn ?? 0;
    const time = snapshot.messages.get(topic)?.time;
    const lacksAlert = alertsAt(topic, listed).some(one => !time || snapshot.readingOf(one)?.time !== time);
    const mayLackField = listed
      ? seen && listed.some(field => field && !seen.has(field))
      : (!last || mayScan) && seen?.size && !seen.has("");
    const hasChanged = last !== lsn || known?.listedCount !== listed?.length;
    const lacksAlarmed = !known && time && expectedAt(topic).some(field => !snapshot.readingOf({topic, field}));
    if (hasChanged && (lacksAlert || lacksAlarmed || mayLackField || (known && mayHideAlert(topic, known, listed))))
      due.push({topic, lsn, last, listed, lacksAlert});
  }
  due.sort((a, b) => a.last - b.last || Number(b.lacksAlert) - Number(a.lacksAlert));
  unread += due.splice(TOPICS_EACH_LOOK).filter(one => !one.last).length;
  for (const {topic, lsn, listed, lacksAlert} of due) {
    try {
      const fieldCount = recalled.get(topic)?.readings.size;
      const known = await recall(topic, lacksAlert ? ALERT_MESSAGES : RECENT);
      const {readings, skippedUntil} = known;
      if (
        skippedUntil &&
        (listed || mayScan) &&
        (known.searchedUntil !== skippedUntil || known.listedCount !== listed?.length)
      ) {
        await searchSeries(topic, known, listed);
        known.searchedUntil = skippedUntil;
      }
      Object.assign(known, {lsn, listedCount: listed?.length});
      const sample = samples.get(topic);
      if (!sample || readings.size === fieldCount || [...readings.keys()].every(one => sample.fields.has(one)))
        continue;
      sample.lsn = -1;
      hasNewFields = true;
    } catch {
      unread++;
    }
  }
  if (hasNewFields) await refresh();
  for (const [topic, known] of recalled) if (mayHideAlert(topic, known, series.get(topic)?.fields)) unread++;
  return {hasRead: due.length > 0, unread};
}
