// The two ways to read: every message after a cursor, or the present retained values.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
import {HearsayError} from "./errors.js";
import {encodeDuration, encodeForm, Message} from "./wire.js";

const QUERY_BYTES_MAX = 1500; // leaves room for a token within the 8 KiB that a request head may have before its login

/**
 * Yields the lines of a subscription, each with its cursor. The first line shows that the subscription has begun.
 * @param {Brokers} brokers @param {string | string[]} filter @param {api.FollowOptions} options
 */
export async function* subscribe(brokers, filter, {cursor, since, last, signal}) {
  if (!filter?.length) throw new TypeError('give at least one filter, such as "orders/#"');
  const connect = () => {
    const form = encodeForm(cursor ? {filter, cursor} : {filter, since: encodeDuration(since), last});
    return form.length > QUERY_BYTES_MAX ? {path: "/read", body: form} : {path: `/topics?${form}`};
  };
  for await (const line of brokers.stream(connect, signal)) {
    cursor = line.cursor ??= cursor;
    yield line;
  }
}

/** @param {Brokers} brokers @param {string | string[]} filter @param {api.FollowOptions} options */
export async function* follow(brokers, filter, {onGap = refuseGap, ...options}) {
  for await (const line of subscribe(brokers, filter, options)) {
    if (line.topic) yield new Message(line, line.cursor);
    else if (line.gap) await onGap({...line.gap, cursor: line.cursor});
  }
}

/** @param {api.Gap} gap */
function refuseGap({stream, from, to}) {
  const advice = "Pass onGap to continue without them, and consider a longer retention";
  throw new HearsayError("gap", `the messages ${stream}-${from} to ${to} are gone. ${advice}`);
}

/**
 * A watch has no cursor. Each connection begins with a snapshot, which replaces the values once it is complete.
 * @param {Brokers} brokers @param {string} filter @param {AbortSignal} [signal]
 */
export async function* watch(brokers, filter, signal) {
  // A URL's path cannot end in "." or "..".
  if (typeof filter !== "string" || ["", ".", ".."].includes(filter))
    throw new TypeError(`cannot watch ${JSON.stringify(filter)}: give one filter, such as "config/#"`);
  /** @type {Map<string, Message>} */
  let values = new Map();
  /** The map that the consumer has. @type {typeof values | undefined} */
  let shown;
  const connect = () => {
    values = new Map();
    return {path: `/retained/${encodeURIComponent(filter)}?watch=1`};
  };
  for await (const line of brokers.stream(connect, signal)) {
    if (line.complete) {
      const topics = new Set([...values.keys(), ...(shown?.keys() ?? [])]);
      const changed = [...topics].filter(topic => values.get(topic)?.id !== shown?.get(topic)?.id);
      if (!shown || changed.length > 0) yield {values, changed};
      shown = values;
    } else if (line.topic) {
      const before = values.get(line.topic);
      if (line.body === "") values.delete(line.topic);
      else values.set(line.topic, new Message(line));
      if (shown === values && values.get(line.topic)?.id !== before?.id) yield {values, changed: [line.topic]};
    }
  }
}
