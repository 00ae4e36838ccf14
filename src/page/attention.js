// What needs attention in the house: the alarms that are on, and the devices in trouble (devices.js). All views share
// these checks, so that none of them looks better than the overview. The event "attention" follows each result,
// and "troubles" a result with other findings than before.

import {readAlarms, watches} from "./alarm_states.js";
import {events, mayList, rights} from "./broker.js";
import {conditionOf, findByClients, findByTopics} from "./devices.js";
import {devices as allDevices, expectFields} from "./directory.js";
import {age, fill, hashOf, link, make, many, pause, repeat, visible} from "./words.js";

/**
 * @typedef {import("./alarm_states.js").AlarmState} AlarmState
 * @typedef {{topic: string, field: string}} Source
 * @typedef {{name: string, detail: string, href: string, time?: string, urgency?: number}} Finding
 *   `urgency` is 2 for smoke, gas or a leak, and 1 for another problem that is not a battery
 * @typedef {object} Check
 * @property {Finding[]} findings the last that could be read
 * @property {string[]} gaps sentences that say what the check has left out
 * @property {number} [size] how many things it has looked at
 * @property {string} [failure] "" after a success, and undefined before the first result
 */

const LOOK_MS = 2000;
const LOOK_MS_EACH = 4;
const TEXT_MAX = 300;

/** @type {Check & {on: AlarmState[], muted: import("./alarm_states.js").Mute[]}} */
export const alarmCheck = {findings: [], gaps: [], on: [], muted: []};
/** @type {Check} */
export const deviceCheck = {findings: [], gaps: []};
/** @type {Check} */
export const clientCheck = {findings: [], gaps: []};

/** @type {(a: Finding, b: Finding) => number} puts smoke and leaks first */
export const byUrgency = (a, b) => (b.urgency ?? 0) - (a.urgency ?? 0);

const troubledDevices = () => [...deviceCheck.findings, ...clientCheck.findings];
export const allGaps = () => [...deviceCheck.gaps, ...clientCheck.gaps];

/** @param {AbortSignal} signal */
async function findAlarms(signal) {
  const {on, muted} = await readAlarms(signal);
  on.sort((a, b) => Date.parse(b.since) - Date.parse(a.since));
  // A condition with several fields may be true although some of them never come.
  expectFields(on.filter(({lacksData, fields}) => lacksData || fields.length === 1));
  const findings = on.map(({alarm, topic, message, since}) => ({
    name: message,
    time: since,
    href: hashOf("topic", topic),
    detail: `“${alarm}” has been on for ${age(since)}${message.includes(topic) ? "" : `: ${topic}`}`,
  }));
  return {on, muted, findings, size: on.length};
}

/** @param {Source[]} sources */
export const alarmsOf = sources => alarmCheck.on.filter(alarm => sources.some(source => watches(alarm, source)));

/** @param {AlarmState} alarm */
const alarmRow = ({alarm, message, since}) =>
  make(
    "li",
    "alarm-on",
    link("#alarms", visible(message.slice(0, TEXT_MAX))),
    make("span", "", `Alarm “${visible(alarm)}”, on for ${age(since)}`),
  );

/** @param {Finding} finding */
const deviceRow = ({name, detail, href, urgency}) =>
  make(
    "li",
    urgency ? "alarm-on" : "",
    link(href, visible(name.slice(0, TEXT_MAX))),
    make("span", "", visible(detail)),
  );

/** Returns rows that say why a list of troubles may be incomplete. */
const failureRows = () =>
  Object.entries({alarms: alarmCheck.failure, devices: deviceCheck.failure || clientCheck.failure})
    .filter(([, failure]) => failure)
    .map(([what, failure]) => make("li", "", `The ${what} could not be checked. ${failure}`));

/**
 * Fills a list with the troubles of these values and of their devices.
 * @param {HTMLElement} list
 * @param {Source[]} sources
 */
export function showTroubles(list, sources) {
  const findings = new Set(sources.flatMap(source => conditionOf(source).finding ?? []));
  fill(list, [...alarmsOf(sources).map(alarmRow), ...[...findings].map(deviceRow)]);
}

/**
 * Fills a list with the troubles of the whole house.
 * @param {HTMLElement} list
 * @param {number} devicesMax further devices are only counted, unless they are urgent
 */
export function showAllTroubles(list, devicesMax) {
  const findings = troubledDevices().sort(byUrgency);
  const rest = findings.splice(Math.max(devicesMax, findings.filter(one => one.urgency).length)).length;
  fill(list, [
    ...alarmCheck.on.map(alarmRow),
    ...findings.map(deviceRow),
    ...(rest > 0 ? [make("li", "", link("#overview", `${many(rest, "more device")} in trouble`))] : []),
    ...failureRows(),
    ...(allGaps().length > 0 ? [make("li", "", link("#overview", "Not all devices were checked"))] : []),
  ]);
}

/**
 * @param {Check} check
 * @param {(signal: AbortSignal) => Promise<Partial<Check>>} read
 * @param {() => boolean} isAllowed
 */
function keepChecking(check, read, isAllowed) {
  const {signal} = new AbortController();
  repeat(async () => {
    if (!isAllowed() && check.failure === undefined) return LOOK_MS;
    const places = () => check.findings.map(one => one.href).join();
    const before = places();
    try {
      Object.assign(check, isAllowed() ? {...(await read(signal)), failure: ""} : {failure: "Sign in again."});
    } catch (problem) {
      check.failure = /** @type {Error} */ (problem).message;
    }
    events.dispatchEvent(new Event("attention"));
    if (places() !== before) events.dispatchEvent(new Event("troubles"));
    return LOOK_MS + LOOK_MS_EACH * (check.size ?? 0);
  }, LOOK_MS);
}

export function watch() {
  keepChecking(alarmCheck, findAlarms, mayList);
  // In a large house, these checks would delay the first paint.
  pause(Math.min(2 * allDevices.length, 1000)).then(() => {
    keepChecking(deviceCheck, findByTopics, mayList);
    keepChecking(clientCheck, findByClients, () => rights.monitor);
  });
}
