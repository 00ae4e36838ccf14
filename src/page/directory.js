// The devices of the house. All views look up the names and units of values here.
//
// The first of these sources counts: the owner's names (names.js), Home Assistant's discovery (discovery.js), the
// conventions of a maker (makers.js), and a guess (guesses.js). So every topic with values belongs to a device.

import {events, seesAll} from "./broker.js";
import * as catalog from "./catalog.js";
import {isValidTopic, lineOf, makePart, VALUES_MAX} from "./description.js";
import {isAnnouncement, PREFIX} from "./discovery.js";
import {BATTERY_STATE, guessValue, guessValues, isBatteryState, pathInWords} from "./guesses.js";
import {COPIES, describeByMaker, describeTopics} from "./makers.js";
import {NAMES} from "./names.js";
import {entries, matches, revision, samples, survey} from "./survey.js";
import {hashOf, pause, repeat} from "./words.js";

/**
 * A value's `topic` is a filter only if no topic matches. `original` is the description without the owner's names.
 * @typedef {import("./description.js").Part} Part
 * @typedef {import("./description.js").Value} Described
 * @typedef {Described & {device: Device, original: Described}} Value
 * @typedef {Omit<Part, "values"> & {id: string, values: Value[], original: {name: string, area: string}}} Device
 */

const LOOK_MS = 5000;
const LOOK_MS_EACH = 3;
const FIRST_WAIT_MS = 5000;
const FIRST_WAIT_MS_CROWDED = 500;
const CROWD = 20000; // topics

/** @type {Device[]} sorted by name */
export let devices = [];
/** @type {{topic: string, problem: string}[]} the announcements that cannot be used */
export let rejected = [];
/** Says why the directory may be incomplete, or is "". */
export let shortfall = "Loading devices…";

/** @type {Map<string, Map<string, Value>>} by topic and field */
let meanings = new Map();
/** @type {Map<string, Device | undefined>} by availability topic; several devices share those without one */
let willOwners = new Map();
/** @type {Set<string>} the topics that the user has opened */
const wanted = new Set();
/** @type {Map<string, string[]>} by topic, the fields that are values even if no message has them */
let expected = new Map();
let builtRevision = 0;
let omission = "";
let looking = Promise.resolve();

/**
 * @param {string} topic
 * @param {string} field
 */
export const meaningOf = (topic, field) => meanings.get(topic)?.get(field);

/** @param {string} topic */
export const valuesAt = topic => [...(meanings.get(topic)?.values() ?? [])];

/** @param {string} topic of a value, or of one device's availability */
export const deviceAt = topic => meanings.get(topic)?.values().next().value?.device ?? willOwners.get(topic);

/** @param {Device} device */
export function hashOfDevice(device) {
  const topic = device.values.find(value => deviceAt(value.topic) === device)?.topic;
  return topic ? hashOf("device", topic) : hashOf("device", "", [["id", device.id]]);
}

/**
 * Returns a name such as "Freezer › Temperature".
 * @param {Value} value
 */
export const labelOf = ({device, name}) => (name === device.name ? name : `${device.name} › ${name}`);

/**
 * @param {string} topic
 * @returns {import("./names.js").Names | undefined}
 */
export const namesAt = topic => entries.get(NAMES + topic)?.content;

/**
 * Of several values in one field, a chart shows the one that says most: a number, then a state, and a raw field last.
 * @param {Described} value
 */
const vaguenessOf = value => (value.isRaw ? 2 : value.translate || value.states.size > 0 ? 1 : 0);

/** @param {Described} value */
const topicOf = ({topic}) => matches.get(topic) ?? topic;

/** @type {Map<string, Part>} by id, without those of Home Assistant's discovery */
let announcedParts = new Map();
/** @type {import("./makers.js").House} */
const house = {
  contentOf: topic => entries.get(topic)?.content,
  fieldsAt: topic => [...(samples.get(topic)?.fields.keys() ?? [])],
  partWith: id => announcedParts.get(id),
};

/**
 * Returns the values that a topic would gain if its sample had these fields.
 * @type {(topic: string, fields: string[]) => Described[]}
 */
export function foreseeValues(topic, fields) {
  const unseen = new Map(
    fields.filter(field => samples.get(topic)?.fields.has(field) === false).map(one => [one, "0"]),
  );
  return describeByMaker(topic, unseen, house)?.values ?? guessValues(topic, unseen);
}

/** @type {(field: string) => [string, string]} */
const withoutReading = field => [field, "unavailable"];

/** Returns what all sources say, in the order of their precedence. */
function collectParts() {
  const topics = [...entries.keys()].sort();
  const announcedBy = (/** @type {boolean} */ isDiscovery) =>
    topics.filter(topic => topic.startsWith(PREFIX) === isDiscovery).flatMap(topic => entries.get(topic)?.parts ?? []);
  const [parts, others] = [announcedBy(true), announcedBy(false)];
  announcedParts = new Map(others.flatMap(part => part.ids.map(id => [id, part])));
  /** @type {Map<string, Part>} */
  const byTopic = new Map();
  for (const part of parts) for (const value of part.values) byTopic.set(topicOf(value), part);
  // A device may use Home Assistant's discovery for only some of its topics.
  const discovered = new Map(
    [...byTopic].map(([topic, part]) => [describeByMaker(topic, new Map(), house)?.ids[0], part.ids[0]]),
  );
  const sorted = new Map(
    [...samples].sort(([a], [b]) => Number(COPIES.test(a)) - Number(COPIES.test(b)) || (a < b ? -1 : 1)),
  );
  for (const [topic, fields] of expected) {
    const sample = sorted.get(topic);
    if (!sample) continue;
    const absent = fields.filter(field => field && !sample.fields.has(field));
    sorted.set(topic, {...sample, fields: new Map([...sample.fields, ...absent.map(withoutReading)])});
  }
  for (const part of [...others, ...describeTopics(sorted, house, topic => Boolean(namesAt(topic)?.name))]) {
    if (byTopic.has(part.values[0]?.topic)) continue;
    parts.push({...part, ids: part.ids.flatMap(id => [discovered.get(id) ?? [], `topic ${id}`].flat())});
    for (const value of part.values) byTopic.set(value.topic, parts[parts.length - 1]);
  }
  // The owner may also name a text, a field that no announcement has, or an imported series.
  for (const topic of topics.filter(one => one.startsWith(NAMES)).map(one => one.slice(NAMES.length))) {
    const {ids = [`topic ${topic}`], availability, isLoose} = byTopic.get(topic) ?? {};
    const values = [...(namesAt(topic)?.fields.keys() ?? [])].map(field => guessValue(topic, field));
    if (values.length > 0 && isValidTopic(topic) && !isAnnouncement(topic))
      parts.push({...makePart(ids[0], {name: lineOf(topic), values, availability, isLoose}), isFallback: true});
  }
  return parts;
}

/** @param {Part[]} parts */
function groupByDevice(parts) {
  /** @type {Map<string, Device>} */
  const byId = new Map();
  const places = new Map(); // the described fields of each topic
  for (const part of parts) {
    const device = part.ids.map(id => byId.get(id)).find(Boolean) ?? {
      ...part,
      id: part.ids[0],
      values: [],
      original: part,
    };
    for (const id of part.ids) if (!byId.has(id)) byId.set(id, device);
    for (const key of /** @type {const} */ (["name", "model", "area"])) device[key] ||= part[key];
    for (const value of part.values) {
      const topic = topicOf(value);
      const fields = places.get(topic) ?? places.set(topic, new Set()).get(topic);
      // One announcement may describe topics that the user may read and others. The broker lists only the former.
      const isReadable = seesAll() || catalog.topics.has(topic) || samples.has(value.topic);
      if (part.isFallback ? fields.has(value.field) : !isReadable) continue;
      fields.add(value.field);
      if (device.values.length < VALUES_MAX) device.values.push({...value, topic, device, original: value});
      else omission = `Only ${VALUES_MAX} values of “${device.name}” are examined.`;
    }
  }
  return [...new Set(byId.values())].filter(device => seesAll() || device.values.length > 0);
}

/** @param {Device} device */
function settleValues(device) {
  // A thermostat announces its temperature twice. But a speed and the state that follows from it are two values.
  const seen = new Set();
  device.values = device.values
    .sort((a, b) => vaguenessOf(a) - vaguenessOf(b) || Number(a.isMinor) - Number(b.isMinor))
    .filter(value => {
      const place = `${value.topic}#${value.field}`;
      const key = value.isRaw ? place : `${place}#${vaguenessOf(value)}#${value.unit}`;
      return !seen.has(key) && seen.add(key).add(place);
    });
  const byName = new Map();
  for (const value of device.values) {
    if (isBatteryState(value.topic, value.field) && value.states.size === 0) Object.assign(value, BATTERY_STATE);
    const twin = byName.get(value.name) ?? byName.set(value.name, value).get(value.name);
    if (twin.topic !== value.topic && COPIES.test(value.topic)) value.isMinor = true;
    else if (twin.topic !== value.topic && samples.has(value.topic))
      for (const one of [twin, value])
        one.name = `${one.original.name} (${pathInWords(one.topic.split("/").at(-2) ?? "")})`;
    const fields = meanings.get(value.topic) ?? new Map();
    meanings.set(value.topic, fields.has(value.field) ? fields : fields.set(value.field, value));
  }
}

/**
 * Applies the owner's names. Loose values with the same name and room become one device.
 * @param {Device[]} found
 */
function applyNames(found) {
  /** @type {Map<string, Device>} */
  const byName = new Map();
  return found.filter(device => {
    let [name, room] = ["", ""];
    for (const value of device.values) {
      const names = namesAt(value.topic);
      const own = names?.fields.get(value.field);
      name ||= own?.device || names?.name || "";
      room ||= own?.room || names?.room || "";
      if (!own || meaningOf(value.topic, value.field) !== value) continue;
      if (own.name) Object.assign(value, {name: own.name, isMinor: false});
      if (own.counter)
        Object.assign(value, {isMeter: own.counter !== "none", counter: own.counter.replace("none", "")});
      value.unit = own.unit || value.unit;
      if (/^battery/i.test(own.name) && value.unit === "%") value.quantity = "battery";
    }
    device.original = {name: device.name || device.id, area: device.area};
    Object.assign(device, {name: name || device.original.name, area: room || device.area});
    device.isGuessed &&= !name && !room;
    const key = `${name}\n${room}`;
    const first = name && device.isLoose ? (byName.get(key) ?? byName.set(key, device).get(key)) : device;
    if (!first || first === device) return true;
    for (const value of [...first.values, ...device.values]) value.name ||= value.device.original.name;
    first.values.push(...device.values.map(value => Object.assign(value, {device: first})));
    return false;
  });
}

function rebuild() {
  builtRevision = revision;
  meanings = new Map();
  willOwners = new Map();
  omission = "";
  const found = groupByDevice(collectParts());
  found.forEach(settleValues);
  devices = applyNames(found)
    .map(device => ({device, key: catalog.sortKey(device.name)}))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({device}) => device);
  for (const device of devices) {
    const wills = new Map();
    for (const value of device.values) value.name ||= device.name;
    for (const {availability} of [device, ...device.values])
      for (const one of availability) wills.set(`${one.topic}#${one.field}`, one);
    device.availability = [...wills.values()];
    for (const {topic} of device.availability)
      willOwners.set(topic, !willOwners.has(topic) || willOwners.get(topic) === device ? device : undefined);
  }
  rejected = [...entries].flatMap(([topic, {problem}]) => (problem ? [{topic, problem}] : []));
}

/** @param {boolean} isUrgent a recent list of topics is not good enough */
function look(isUrgent) {
  return (looking = looking.then(async () => {
    const before = {devices, shortfall};
    if (isUrgent) await catalog.load().then(catalog.expire, catalog.expire); // a running load may be too old
    const lack = await survey(wanted).catch(problem => `The devices could not be read. ${problem.message}`);
    if (revision !== builtRevision) rebuild();
    shortfall = lack || omission;
    if (devices !== before.devices || shortfall !== before.shortfall) events.dispatchEvent(new Event("announced"));
  }));
}

/**
 * Brings the directory up to date at once.
 * @param {string} [topic] is examined even if there are too many topics
 */
export function refresh(topic) {
  if (topic) wanted.add(topic);
  return look(true);
}

/**
 * Keeps the fields that alarms are about among the values, even if their last message has left the log.
 * @param {{topic: string, fields: string[]}[]} alarms
 */
export function expectFields(alarms) {
  const before = expected;
  expected = new Map();
  for (const {topic, fields} of alarms) expected.set(topic, [...(expected.get(topic) ?? []), ...fields]);
  const isNew = (/** @type {string} */ topic, /** @type {string} */ field) =>
    field && !before.get(topic)?.includes(field) && samples.get(topic)?.fields.has(field) === false;
  if (!alarms.some(({topic, fields}) => fields.some(field => isNew(topic, field)))) return;
  builtRevision = -1;
  look(false);
}

/** @type {(topic: string) => string[]} */
export const expectedAt = topic => expected.get(topic) ?? [];

/**
 * Keeps the directory current, and sends the event "announced" after each change. It resolves after the first reading,
 * so that no view begins with guessed units, but it does not let a slow or crowded broker hold up the web UI for long.
 */
export function watch() {
  const first = look(false);
  const rest = () => pause(LOOK_MS + LOOK_MS_EACH * (entries.size + samples.size));
  first.then(() => pause(LOOK_MS)).then(() => repeat(() => look(false).then(rest), 0));
  return Promise.race([first, pause(FIRST_WAIT_MS_CROWDED).then(() => catalog.total > CROWD || pause(FIRST_WAIT_MS))]);
}
