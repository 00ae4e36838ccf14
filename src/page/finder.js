// Finds the series that fit some words, such as "kitchen temp", for the view Charts.
// It knows the fields of the newest messages, and the series of the statistics, which include written points, imports and silent devices.

import * as catalog from "./catalog.js";
import {conditionOf} from "./devices.js";
import {devices, meaningOf} from "./directory.js";
import {isAnnouncement} from "./discovery.js";
import {numberOf} from "./fields.js";
import {readValues} from "./messages.js";
import {listSeries, POINTS, readingsOf, readNewest, unescaped} from "./newest.js";
import {fieldInWords, fieldsOf, isMeter, quantityOf, rankOf} from "./readings.js";
import {statesAtZeroAndOne} from "./values.js";

const TOPICS_READ = 100, RANKED_MAX = 3000, FOUND_MAX = 40, SAMPLES = 2, GROUP_MIN = 3, GROUP_MAX = 100;

const keyOf = ({topic, field}) => `${topic}#${field}`;
const wordsOf = text => text.toLowerCase().match(/\p{L}+|\p{N}+/gu) ?? [];

/** Returns 0 if a text lacks one of the words. Whole words score higher than parts, so "room 3" finds that room before room 30. */
function score(text, words) {
  const lower = text.toLowerCase();
  if (!words.every(word => lower.includes(word))) return 0;
  const own = words.length > 0 ? wordsOf(lower) : [];
  return 1 + words.filter(word => own.includes(word)).length;
}

/** Reads the fields of the topics that have most of the words in their names. The other words may be in the names of the fields. */
async function readFields(words) {
  await catalog.load();
  const hits = topic => words.reduce((sum, word) => sum + Number(topic.toLowerCase().includes(word)), 0);
  const best = [...catalog.topics.keys()].filter(topic => !isAnnouncement(topic) && (!topic.startsWith("$") || hits(topic) > 0)).map(topic => [hits(topic) + score(topic, words), topic]).sort((a, b) => b[0] - a[0]);
  const messages = await readValues(best.slice(0, TOPICS_READ).map(([, topic]) => topic));
  return [...messages.values()].flatMap(({topic, body}) => fieldsOf(body).filter(({text}) => numberOf(text) !== undefined).map(({field}) => ({topic, field})));
}

const describedSeries = () => devices.flatMap(device => device.values)
  .filter(value => catalog.topics.has(value.topic) && (value.unit || value.isMeter !== undefined || statesAtZeroAndOne(value))).map(({topic, field}) => ({topic, field}));

// Home Assistant writes the texts that describe a value as further fields of its points.
const isReading = ({topic, field}) => topic.startsWith(POINTS) ? !(/_str$|^friendly_name$/.test(field) && topic.includes("/entity_id=")) : !isAnnouncement(topic);

/** Returns all words by which a series can be found. */
function textOf({topic, field}) {
  const meaning = meaningOf(topic, field), announced = meaning ? `${meaning.device.name} ${meaning.device.area} ${meaning.name} ${meaning.quantity}` : "";
  return `${topic.startsWith(POINTS) ? unescaped(topic) : topic} ${field} ${announced} ${isMeter(topic, field) ? "energy meter" : ""}`;
}

/** Gives each series its current value as `remark`, which also says if the value is stale. */
export async function withValues(sources) {
  const messages = await readNewest(sources.map(one => one.topic));
  return sources.map(({topic, field}) => {
    const {text, time} = (messages.has(topic) && readingsOf(messages.get(topic)).findLast(one => one.field === field)) || {};
    const [absence] = conditionOf({topic, field}).absence.split(" ");
    return {topic, field, remark: text && fieldInWords(topic, field, text, time) + (absence && ` · ${absence}`)};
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
  const words = wordsOf(text), [fields, ...lists] = await Promise.all([readFields(words), listSeries("#"), listSeries(`${POINTS}#`)]);
  const listed = lists.flatMap(list => [...list.topics].flatMap(([topic, one]) => one.fields.map(field => ({topic, field}))));
  const all = [...new Map([...describedSeries(), ...fields, ...listed].map(one => [keyOf(one), one])).values()].filter(isReading);
  const matching = all.map(one => ({one, score: score(textOf(one), words)})).filter(entry => entry.score > 0);
  const scored = matching.sort((a, b) => b.score - a.score).slice(0, RANKED_MAX);
  const wantsMeter = words.some(word => word.length > 2 && ["energy", "meter"].some(name => name.startsWith(word)));
  for (const entry of scored) {
    const {topic, field} = entry.one;
    const isState = quantityOf(topic, field).name === "state"; // a chart is more often about a measurement
    entry.isMinor = meaningOf(topic, field)?.isMinor ?? true; // an answer to a command, say, is only a copy of a reading
    Object.assign(entry, {rank: wantsMeter && isMeter(topic, field) ? -1 : isState ? rankOf(topic, "co2") : rankOf(topic, field), key: catalog.sortKey(keyOf(entry.one))});
  }
  const found = scored.sort((a, b) => b.score - a.score || a.isMinor - b.isMinor || a.rank - b.rank || (a.key < b.key ? -1 : 1)).map(entry => entry.one);
  const group = words.length > 0 && found.length >= GROUP_MIN && groupOf(found[0], all, new Set(found));
  const sources = await withValues(words.length === 0 ? samplesOf(found) : found.slice(0, FOUND_MAX));
  return {sources: sources.toSpliced(1, 0, ...group ? [group] : []), total: matching.length, hasMore: found.length > FOUND_MAX,
    problem: lists.find(list => list.shortfall)?.shortfall};
}
