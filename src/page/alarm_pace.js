// Suggests the options `no-data` and `device` of an alarm from the times at which its sensor has reported.
//
// A thermometer that reports every 5 minutes is dead after half an hour. A door that reports only changes may be quiet
// for days, so its alarm takes any message of the device as a sign of life.

import {statesOf} from "./alarm_rule.js";
import {isFilter} from "./catalog.js";
import {meaningOf} from "./directory.js";
import {numberAt} from "./fields.js";
import {readRange} from "./messages.js";
import {DAY_MS, HOUR_MS, MINUTE_MS} from "./ranges.js";
import {duration} from "./words.js";

/**
 * @typedef {{usualMs: number, longMs: number, isRegular: boolean}} Pace
 * @typedef {{wait: string, device: string[], reason: string}} Advice
 */

/** @type {(suffix: string, ms: number, counts: number[]) => {text: string, ms: number}[]} */
const waitsIn = (suffix, ms, counts) => counts.map(count => ({text: count + suffix, ms: count * ms}));
export const NO_DATA_WAITS = [
  ...waitsIn("m", MINUTE_MS, [10, 30]),
  ...waitsIn("h", HOUR_MS, [1, 3, 6, 12]),
  ...waitsIn("d", DAY_MS, [1, 2, 7, 30]),
];
/** Devices on batteries may report only once a day. */
export const QUIET_MS_MAX = 2 * DAY_MS;
const PAUSES_MIN = 5;
const BURST_MS = 200; // a device may send one report as several messages
const MESSAGES_READ = 100;
const DEVICE_TOPICS_MAX = 8;

/** @type {(numbers: number[]) => number[]} */
const sorted = numbers => numbers.toSorted((a, b) => a - b);

/**
 * Returns undefined for too few times. A pause that recurs, as at night, counts as normal, but two outages do not.
 * @param {{time: string, count?: number}[]} reports messages, or the steps of a series
 * @returns {Pace | undefined}
 */
function paceOf(reports) {
  const times = sorted(reports.map(one => Date.parse(one.time)));
  const pauses = sorted(times.map((time, i) => time - times[i - 1]).filter(ms => ms >= BURST_MS));
  if (pauses.length < PAUSES_MIN) return undefined;
  const [median, high] = [0.5, 0.9].map(share => pauses[Math.floor(share * (pauses.length - 1))]);
  const count = sorted(reports.map(one => one.count ?? 1))[reports.length >> 1];
  return {usualMs: median / count, longMs: Math.max(high, pauses[pauses.length - 3]), isRegular: high <= 2 * median};
}

/** @param {Pace | undefined} pace */
function waitFor(pace) {
  const ms = Math.max(pace?.isRegular ? 2.9 * pace.usualMs : QUIET_MS_MAX, 1.5 * (pace?.longMs ?? 0));
  return NO_DATA_WAITS.find(wait => wait.ms >= ms)?.text ?? "365d";
}

/** @type {(topic: string) => Promise<{time: string, body?: string}[]>} */
const readRecent = async topic =>
  isFilter(topic)
    ? []
    : (await readRange(topic, `early=1&limit=${MESSAGES_READ}`).catch(() => ({messages: []}))).messages;

/** @param {import("./alarm_rule.js").Source} source */
export function topicsOfDevice({topic, field}) {
  const values = meaningOf(topic, field)?.device.values ?? [];
  return [...new Set([topic, ...values.map(value => value.topic)])].slice(0, DEVICE_TOPICS_MAX);
}

/** @param {Pace} pace */
const inWords = pace => `about every ${duration(Math.max(pace.usualMs / 1000, 1))}`;

/** @type {(paces: (Pace | undefined)[]) => Pace[]} */
const fastestFirst = paces => paces.flatMap(pace => pace ?? []).sort((a, b) => a.longMs - b.longMs);

/**
 * @param {import("./alarm_rule.js").Source} source
 * @param {{points: {time: string, count?: number}[]}[]} week the series of each topic; a new sensor has too few steps
 * @returns {Promise<Advice>}
 */
export async function advise({topic, field}, week) {
  const pace =
    fastestFirst(week.map(series => paceOf(series.points))).at(-1) ??
    paceOf((await readRecent(topic)).filter(one => numberAt(one.body, field) !== undefined));
  const isState = statesOf({topic, field}) !== undefined;
  const sensor = isFilter(topic) ? "The slowest sensor" : "This sensor";
  if (pace?.isRegular && !isState)
    return {wait: waitFor(pace), device: [], reason: `${sensor} reports ${inWords(pace)}.`};

  const device = topicsOfDevice({topic, field});
  const messages = await Promise.all(device.map(readRecent));
  // Somebody who tries out a new door opens it at a steady pace, so a change of state is no heartbeat.
  const states = messages[0].map(one => numberAt(one.body, field));
  if (isState) messages[0] = messages[0].filter((_, i) => states[i] === undefined || states[i] === states[i + 1]);
  const heartbeat = fastestFirst(messages.map(paceOf)).find(one => one.isRegular);
  const finding = pace || isState ? "seems to report only changes" : "has not shown a usual pace yet";
  return {
    wait: waitFor(heartbeat ?? (pace && {...pace, isRegular: false})),
    device,
    reason: `${sensor} ${finding}.${heartbeat ? ` Its device reports ${inWords(heartbeat)}.` : ""}`,
  };
}
