// Reads which alarms are on, and when they have been on (docs/reference/ALARMS.md).

import {askJson} from "./broker.js";
import {fits} from "./catalog.js";
import {readRange} from "./messages.js";
import {now} from "./words.js";

/**
 * @typedef {{alarm: string, topic: string, message: string, since: string, fields: string[], lacksData: boolean}} AlarmState
 * @typedef {{alarm: string, until: string, topic?: string}} Mute
 * @typedef {{since: number, until: number}} Span
 * @typedef {Span & {topic: string, message: string, isOver: boolean}} Episode
 */

export const STATES = "$alarms/";
const ALARMS_MAX = 10000;
const PAST_MAX = 400;

/**
 * A client may have written a state before the alarm existed, so its keys may have any type.
 * @param {any} state
 * @returns {AlarmState}
 */
function checked({alarm, topic, message, since, fields, reason}) {
  const text = (/** @type {unknown} */ content) => (typeof content === "string" ? content.toWellFormed() : "");
  return {
    alarm: text(alarm),
    topic: text(topic),
    message: text(message) || text(topic),
    since: text(since),
    fields: Array.isArray(fields) ? fields.map(text) : [],
    lacksData: reason === "no-data",
  };
}

/**
 * @param {AbortSignal} signal
 * @returns {Promise<{on: AlarmState[], muted: Mute[]}>}
 */
export async function readAlarms(signal) {
  const on = [];
  for (let from = ""; ;) {
    const page = await askJson(`alarms?fields=1${from && `&from=${encodeURIComponent(from)}`}`, {signal, wait: 15});
    on.push(...page.alarms.map(checked));
    from = page.next;
    if (!from || on.length >= ALARMS_MAX) return {on, muted: page.muted ?? []};
  }
}

/**
 * Returns a few words for a tile or a card. The names that the web UI suggests for alarms only repeat its heading.
 * @param {AlarmState} alarm
 */
export const labelOfAlarm = ({alarm, message}) => /, which is (.+)\.$/.exec(message)?.[1] ?? alarm;

/**
 * Returns whether an alarm watches this value. An alarm that names no field watches its whole topic.
 * @param {AlarmState} alarm
 * @param {{topic: string, field: string}} source its topic may be a filter
 */
export const watches = ({topic, fields}, source) =>
  fits(source.topic, topic) && (!source.field || fields.length === 0 || fields.includes(source.field));

/**
 * Returns the times at which an alarm has been on, the newest first, as far as the log has them.
 * @param {string} name
 * @param {AbortSignal} signal
 * @returns {Promise<{episodes: Episode[], isCut: boolean}>}
 */
export async function readPast(name, signal) {
  const {messages, next} = await readRange(`${STATES}${name}/#`, `early=1&limit=${PAST_MAX}`, signal);
  /** @type {Episode[]} */
  const episodes = [];
  /** @type {Map<string, Episode>} */
  const open = new Map();
  for (const {topic, body, time} of messages.reverse()) {
    let state;
    try {
      state = JSON.parse(body);
    } catch {
      // An empty message has cleared the state.
    }
    const episode = open.get(topic);
    const since = Date.parse(checked(state ?? {}).since) || Date.parse(time);
    if (state?.state === "on" && !episode) {
      const begun = {...checked(state), since, until: now(), isOver: false};
      episodes.unshift(begun);
      open.set(topic, begun);
    } else if (state?.state !== "on" && episode) {
      Object.assign(episode, {until: Math.max(since, episode.since), isOver: true});
      open.delete(topic);
    }
  }
  return {episodes, isCut: Boolean(next)};
}
