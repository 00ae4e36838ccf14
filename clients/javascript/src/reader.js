// The ways to read: every message after a cursor, a finite range, one retained value, or all present ones.

/** @import * as api from "./api.js" */
/** @import {Brokers} from "./brokers.js" */
/** @import {Causes} from "./causes.js" */
/** @import {Signal} from "./scope.js" */
import {Attempts} from "./attempts.js";
import {HearsayError} from "./errors.js";
import {stream} from "./stream.js";
import {encodeForm, encodeTime, Message} from "./wire.js";

const QUERY_BYTES_MAX = 1500; // leaves room for a token within the 8 KiB that a request head may have before its login

/** @param {Record<string, unknown>} parameters */
function makeRead(parameters) {
  const form = encodeForm(parameters);
  return form.length > QUERY_BYTES_MAX ? {path: "/read", body: form} : {path: `/topics?${form}`};
}

/** @param {string | string[]} filter */
function checkFilters(filter) {
  if (!filter?.length) throw new TypeError('give at least one filter, such as "orders/#"');
}

/** A URL's path cannot end in "." or "..". @param {unknown} name */
function fitsPath(name) {
  return typeof name === "string" && !["", ".", ".."].includes(name);
}

/**
 * Yields the lines of a subscription, each with its cursor. The first line shows that the subscription has begun.
 * @param {Brokers} brokers @param {string | string[]} filter
 * @param {Pick<api.FollowOptions, "cursor" | "since" | "last"> & {signal?: Signal, isBackground?: boolean}} options
 */
export async function* subscribe(brokers, filter, {cursor, since, last, signal, isBackground}) {
  checkFilters(filter);
  const connect = () => ({
    ...makeRead(cursor ? {filter, cursor} : {filter, since: encodeTime(since), last}),
    isBackground,
  });
  for await (const lines of stream(brokers, connect, signal)) {
    for (const line of lines) cursor = line.cursor ??= cursor;
    yield lines;
  }
}

/** @param {Brokers} brokers @param {Causes} causes @param {string | string[]} filter @param {api.FollowOptions} options */
export async function* follow(brokers, causes, filter, {onGap = refuseGap, onProgress, ...options}) {
  let known = options.cursor;
  for await (const lines of subscribe(brokers, filter, options)) {
    for (const line of lines) {
      if (options.signal?.aborted) return;
      if (line.topic) {
        causes.noteRead(options, line.cursor);
        yield new Message(line, line.cursor);
      } else {
        if (line.gap) await onGap({...line.gap, cursor: line.cursor});
        if (line.cursor !== known) await onProgress?.(line.cursor);
      }
      known = line.cursor;
    }
  }
}

/**
 * Only an ordinary read reports gaps, and only a range knows `until` and `last`, so there are two kinds of pages.
 * @param {Brokers} brokers @param {Causes} causes @param {string | string[]} filter @param {api.ReadOptions} options
 */
export async function* read(brokers, causes, filter, {cursor, since, until, last, onGap = refuseGap, signal}) {
  checkFilters(filter);
  const ask = (/** @type {object} */ parameters) =>
    new Attempts(brokers, signal, brokers.timeout).call(makeRead({filter, ...parameters}));
  [since, until, last] = [since ?? undefined, until ?? undefined, last ?? undefined];
  const isRange = until !== undefined || last !== undefined;
  const start = cursor || since === undefined ? {cursor: cursor || "earliest"} : {since: encodeTime(since)};
  const range = {...start, until: encodeTime(until), last};
  try {
    // Publishers may be faster than the consumer, so the read ends with the page that has the newest message of now.
    const newestId = isRange ? undefined : (await ask({...start, last: 1}))?.messages?.[0]?.id;
    if (cursor && until !== undefined && last === undefined) {
      const first = await ask({cursor, wait: 0, limit: 1});
      for (const gap of first?.gaps ?? []) if (gap.at === 0) await onGap({...gap, cursor});
    }
    /** @type {object | undefined} */
    let next = isRange ? range : {...start, wait: 0};
    while (next) {
      /** @type {{messages?: any[], gaps?: any[], cursor?: string, next?: string, unreadable?: number}} */
      const page = (await ask(next)) ?? {};
      const {messages = [], gaps = [], unreadable} = page;
      if (unreadable)
        throw new HearsayError(
          "unreadable",
          `${unreadable} of the messages are damaged or incomplete at this broker: read the range at another one`,
        );
      // The cursor of a range is that of the log's end, so it would skip what the range has not yielded.
      const lastCursor = until === undefined && !page.next ? page.cursor : undefined;
      for (let at = 0; at <= messages.length; at++) {
        // The page's cursor would skip the messages that follow a gap.
        for (const gap of gaps)
          if (gap.at === at) await onGap({...gap, cursor: at < messages.length ? cursor : page.cursor});
        if (signal?.aborted) return;
        if (at === messages.length) break;
        causes.noteRead(range, page.cursor);
        yield new Message(messages[at], at === messages.length - 1 ? lastCursor : undefined);
      }
      cursor = page.cursor;
      const isLast = !newestId || messages.length + gaps.length === 0 || messages.some(({id}) => id === newestId);
      if (isRange) next = page.next ? {...range, page: page.next} : undefined;
      else next = isLast ? undefined : {cursor, wait: 0};
    }
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
}

/** @param {Brokers} brokers @param {Causes} causes @param {string} topic @param {AbortSignal} [signal] */
export async function readRetained(brokers, causes, topic, signal) {
  if (!fitsPath(topic) || /[+#]/.test(topic))
    throw new TypeError(`cannot read ${JSON.stringify(topic)}: give one topic without wildcards, or use watch()`);
  const page = await new Attempts(brokers, signal, brokers.timeout).call({
    path: `/retained/${encodeURIComponent(topic)}`,
  });
  const line = page?.messages?.[0];
  if (!line) return undefined;
  causes.noteRead(page, page.cursor);
  return new Message(line, page.cursor);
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
  if (!fitsPath(filter))
    throw new TypeError(`cannot watch ${JSON.stringify(filter)}: give one filter, such as "config/#"`);
  /** @type {Map<string, Message>} */
  let values = new Map();
  /** The map that the consumer has. @type {typeof values | undefined} */
  let shown;
  const connect = () => {
    values = new Map();
    return {path: `/retained/${encodeURIComponent(filter)}?watch=1`};
  };
  for await (const lines of stream(brokers, connect, signal)) {
    for (const line of lines) {
      if (signal?.aborted) return;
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
}
