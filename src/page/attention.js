// What needs attention in the house: the alarms that are on, and the devices in trouble (devices.js). All views share
// these two checks, so that none of them looks better than the overview. The event "attention" follows each result.

import {readAlarms, watches} from "./alarm_states.js";
import {events, mayList} from "./broker.js";
import {conditionOf, findByTopics} from "./devices.js";
import * as directory from "./directory.js";
import {age, fill, findAs, hashOf, link, make, many, repeat, visible} from "./words.js";

/**
 * @typedef {import("./alarm_states.js").AlarmState} AlarmState
 * @typedef {{topic: string, field: string}} Source
 * @typedef {{name: string, detail: string, href: string, time?: string}} Finding
 * @typedef {object} Check
 * @property {Finding[]} findings the last that could be read
 * @property {string[]} gaps sentences that say what the check has left out
 * @property {string} [failure] "" after a success, and undefined before the first result
 */

const LOOK_MS = 2000;
const LOOK_MS_EACH_ALARM = 2;
const LOOK_MS_EACH_DEVICE = 5;
const TEXT_MAX = 300;

/** @type {Check & {on: AlarmState[], muted: import("./alarm_states.js").Mute[]}} */
export const alarmCheck = {findings: [], gaps: [], on: [], muted: []};
/** @type {Check} */
export const deviceCheck = {findings: [], gaps: []};

/** @param {AbortSignal} signal */
async function findAlarms(signal) {
  const {on, muted} = await readAlarms(signal);
  on.sort((a, b) => Date.parse(b.since) - Date.parse(a.since));
  const findings = on.map(({alarm, topic, message, since}) => ({
    name: message,
    time: since,
    href: hashOf("topic", topic),
    detail: `“${alarm}” has been on for ${age(since)}${message.includes(topic) ? "" : `: ${topic}`}`,
  }));
  return {on, muted, findings};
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
const deviceRow = ({name, detail, href}) =>
  make("li", "", link(href, visible(name.slice(0, TEXT_MAX))), make("span", "", visible(detail)));

/** Returns rows that say why a list of troubles may be incomplete. */
const failureRows = () =>
  Object.entries({alarms: alarmCheck.failure, devices: deviceCheck.failure})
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
 * @param {number} devicesMax further devices are only counted
 */
export function showAllTroubles(list, devicesMax) {
  const {findings, gaps} = deviceCheck;
  const rest = findings.length - devicesMax;
  fill(list, [
    ...alarmCheck.on.map(alarmRow),
    ...findings.slice(0, devicesMax).map(deviceRow),
    ...(rest > 0 ? [make("li", "", link("#overview", `${many(rest, "more device")} in trouble`))] : []),
    ...failureRows(),
    ...(gaps.length > 0 ? [make("li", "", link("#overview", "Not all devices were checked"))] : []),
  ]);
}

function paintHeader() {
  const [alarms, devices] = [alarmCheck, deviceCheck].map(check => check.findings.length);
  fill(findAs("attention", HTMLElement), [
    ...(alarms > 0 ? [link("#alarms", `${many(alarms, "alarm")} on`)] : []),
    ...(devices > 0 ? [link("#overview", `${many(devices, "device")} in trouble`)] : []),
    ...(alarmCheck.failure || deviceCheck.failure ? [link("#overview", "A check has failed")] : []),
  ]);
}

/**
 * @param {Check} check
 * @param {(signal: AbortSignal) => Promise<Partial<Check>>} read
 * @param {() => number} restMs the further pause, which grows with the cost of a look
 */
function keepChecking(check, read, restMs) {
  const {signal} = new AbortController();
  repeat(async () => {
    if (!mayList() && check.failure === undefined) return LOOK_MS;
    try {
      Object.assign(check, mayList() ? {...(await read(signal)), failure: ""} : {failure: "Sign in again."});
    } catch (problem) {
      check.failure = /** @type {Error} */ (problem).message;
    }
    paintHeader();
    events.dispatchEvent(new Event("attention"));
    return LOOK_MS + restMs();
  }, LOOK_MS);
}

export function watch() {
  keepChecking(alarmCheck, findAlarms, () => LOOK_MS_EACH_ALARM * alarmCheck.on.length);
  keepChecking(deviceCheck, findByTopics, () => LOOK_MS_EACH_DEVICE * directory.devices.length);
}
