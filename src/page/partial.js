// Finds the topics whose newest message may lack a field, and reads their earlier messages. Otherwise, a sensor that
// reports a leak and then only its signal would look dry.
//
// The descriptions and the list of series tell which fields a topic has. Any other topic with JSON is searched once.

import * as catalog from "./catalog.js";
import {refresh, valuesAt} from "./directory.js";
import {guessValue} from "./guesses.js";
import {listSeries, recall, recalled, RECENT} from "./newest.js";
import {samples} from "./survey.js";
import {mayAlert} from "./values.js";

const TOPICS_EACH_LOOK = 50;
const ALERT_MESSAGES = 1000; // the search for a missing battery or leak goes further back

/**
 * Returns whether it has read any messages, and how many topics may still hide an alert.
 * @param {import("./snapshot.js").Snapshot} snapshot has all values that may alert
 */
export async function recallPartial(snapshot) {
  const series = (await listSeries("#")).topics;
  const due = [];
  let unread = 0;
  let hasNewFields = false;
  for (const topic of recalled.keys()) if (!catalog.topics.has(topic)) recalled.delete(topic);
  for (const topic of new Set([...snapshot.messages.keys(), ...samples.keys()])) {
    const {own, lsn} = catalog.topics.get(topic) ?? {};
    if (!(own > 1) || topic.startsWith("$")) continue;
    const sample = samples.get(topic);
    const last = recalled.get(topic)?.lsn ?? 0;
    const unseen = sample && series.get(topic)?.fields.filter(field => field && !sample.fields.has(field));
    const hidesAlert = unseen?.some(field => mayAlert(guessValue(topic, field, "1")));
    const time = snapshot.messages.get(topic)?.time;
    const lacksAlert =
      hidesAlert || valuesAt(topic).some(one => one.field && mayAlert(one) && snapshot.readingOf(one)?.time !== time);
    const isSuspect = lacksAlert || (unseen ? unseen.length : !last && sample?.fields.size && !sample.fields.has(""));
    if (isSuspect && last !== lsn)
      due.push({topic, lsn, last, sample, limit: Math.min(own, lacksAlert ? ALERT_MESSAGES : RECENT)});
    if (hidesAlert && last && own > RECENT) unread++;
  }
  due.sort((a, b) => a.last - b.last || b.limit - a.limit);
  unread += due.splice(TOPICS_EACH_LOOK).filter(one => !one.last).length;
  for (const {topic, lsn, sample, limit} of due) {
    const fieldCount = recalled.get(topic)?.readings.length;
    await recall(topic, limit, {lsn}).catch(() => unread++);
    const readings = recalled.get(topic)?.readings ?? [];
    if (!sample || readings.length === fieldCount || readings.every(one => sample.fields.has(one.field))) continue;
    (samples.get(topic) ?? sample).lsn = -1;
    hasNewFields = true;
  }
  if (hasNewFields) await refresh();
  return {hasRead: due.length > 0, unread};
}
