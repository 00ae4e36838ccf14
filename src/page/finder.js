// Finds the series that fit some words, such as "kitchen temp", for the view Charts.
// It knows the fields of the newest messages, and the series of the statistics, which include those of imports and of silent devices.

import {askJson, rights} from "./broker.js";
import * as catalog from "./catalog.js";
import {devices, meaningOf} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {numberOf} from "./fields.js";
import {readValues} from "./messages.js";
import {fieldInWords, fieldsOf, isMeter, quantityOf, rankOf} from "./readings.js";
import {statesAtZeroAndOne} from "./values.js";

const TOPICS_READ = 100, LISTED_MAX = 100000, LIST_MS = 60000, FOUND_MAX = 40, SAMPLES = 2, GROUP_MIN = 3, GROUP_MAX = 100;
let listed, listedAt = -Infinity; // a promise of the series in the statistics

const keyOf = ({topic, field}) => `${topic}#${field}`;
const wordsOf = text => text.toLowerCase().match(/\p{L}+|\p{N}+/gu) ?? [];

async function readList() {
  const series = [];
  for (let from = ""; rights.statistics && from !== undefined && series.length < LISTED_MAX;) {
    const page = await askJson(`series?filter=%23${from && `&from=${encodeURIComponent(from)}`}`, {wait: 30}).catch(() => ({series: []}));
    series.push(...page.series.map(({topic, field}) => ({topic, field})));
    from = page.next;
  }
  return series;
}

/** Returns 0 if a text lacks one of the words. Whole words score higher than parts, so "room 3" finds that room before room 30. */
function score(text, words) {
  const lower = text.toLowerCase();
  if (!words.every(word => lower.includes(word))) return 0;
  const own = wordsOf(lower);
  return 1 + words.filter(word => own.includes(word)).length;
}

/** Reads the fields of the topics that have most of the words in their names. The other words may be in the names of the fields. */
async function readFields(words) {
  await catalog.load();
  const hits = topic => words.reduce((sum, word) => sum + score(topic, [word]), 0);
  const best = [...catalog.topics.keys()].filter(topic => !isAnnouncement(topic) && (!topic.startsWith("$") || hits(topic) > 0)).map(topic => [hits(topic), topic]).sort((a, b) => b[0] - a[0]);
  const messages = await readValues(best.slice(0, TOPICS_READ).map(([, topic]) => topic));
  return [...messages.values()].flatMap(({topic, body}) => fieldsOf(body).filter(({text}) => numberOf(text) !== undefined).map(({field}) => ({topic, field})));
}

const announcedSeries = () => devices.flatMap(device => device.values)
  .filter(value => catalog.topics.has(value.topic) && (value.unit || value.isMeter !== undefined || statesAtZeroAndOne(value))).map(({topic, field}) => ({topic, field}));

/** Returns all words by which a series can be found. */
function textOf({topic, field}) {
  const meaning = meaningOf(topic, field), announced = meaning ? `${meaning.device.name} ${meaning.device.area} ${meaning.name} ${meaning.quantity}` : "";
  return `${topic} ${field} ${announced} ${isMeter(topic, field) ? "energy meter" : ""}`;
}

/** Gives each series its current value as `remark`. */
export async function withValues(sources) {
  const messages = await readValues(sources.map(one => one.topic));
  return sources.map(({topic, field}) => {
    const text = fieldsOf(messages.get(topic)?.body).find(one => one.field === field)?.text;
    return {topic, field, remark: text && fieldInWords(topic, field, text)};
  });
}

/** Returns a source with a filter for the siblings of a series, such as tele/+/SENSOR, if the words have found them all. */
function groupOf({topic, field}, all, found) {
  const levels = topic.split("/"), sameField = all.filter(one => one.field === field);
  for (let i = 0; i < levels.length; i++) {
    const filter = levels.with(i, "+").join("/"), members = sameField.filter(one => catalog.fits(filter, one.topic));
    if (members.length >= GROUP_MIN && members.length <= GROUP_MAX && members.every(one => found.has(one))) return {topic: filter, field, remark: `all ${members.length} topics`};
  }
  return undefined;
}

/** Before the user has typed anything, the list shows a few series of each field, and not forty of the first. */
function samplesOf(found) {
  const counts = new Map(), isEarly = ({field}) => counts.set(field, (counts.get(field) ?? 0) + 1).get(field) <= SAMPLES;
  return (found.length > FOUND_MAX ? found.filter(isEarly) : found).slice(0, FOUND_MAX);
}

/** Returns up to FOUND_MAX sources with a `remark`, the best first, and how many there are. */
export async function findSeries(text) {
  if (performance.now() - listedAt > LIST_MS) [listed, listedAt] = [readList(), performance.now()];
  const words = wordsOf(text), known = await Promise.all([listed, readFields(words)]);
  const all = [...new Map([...known.flat(), ...announcedSeries()].map(one => [keyOf(one), one])).values()].filter(one => !isAnnouncement(one.topic));
  const scored = all.map(one => ({one, score: score(textOf(one), words)})).filter(entry => entry.score > 0);
  const wantsMeter = words.some(word => word.length > 2 && ["energy", "meter"].some(name => name.startsWith(word)));
  for (const entry of scored) {
    const {topic, field} = entry.one;
    const isState = quantityOf(topic, field).name === "state"; // a chart is more often about a measurement
    Object.assign(entry, {rank: wantsMeter && isMeter(topic, field) ? -1 : isState ? rankOf(topic, "co2") : rankOf(topic, field), key: catalog.sortKey(keyOf(entry.one))});
  }
  const found = scored.sort((a, b) => b.score - a.score || a.rank - b.rank || (a.key < b.key ? -1 : 1)).map(entry => entry.one);
  const group = words.length > 0 && found.length > 0 && groupOf(found[0], all, new Set(found));
  const sources = await withValues(words.length === 0 ? samplesOf(found) : found.slice(0, FOUND_MAX));
  return {sources: sources.toSpliced(1, 0, ...group ? [group] : []), total: found.length, hasMore: found.length > FOUND_MAX};
}
