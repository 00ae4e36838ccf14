// The names of the options. JavaScript passes over a misspelt one, and the group or message is then not what was meant.

const GROUP = [
  "topic",
  "start",
  "lease",
  "retry",
  "attempts",
  "orderedBy",
  "inFlight",
  "perWorker",
  "alarmDead",
  "alarmAfter",
];
const WORKER = ["concurrency", "jobTimeout", "stopTimeout", "signal"];
const MESSAGE = ["key", "acks", "retain", "type", "meta", "expire", "delay"];
const WARNINGS_MAX = 100;

/** The calls that are absent take only `signal`. @type {Record<string, string[] | undefined>} */
const OPTIONS = {
  "new Client()": ["user", "password", "token", "timeout", "replies", "onError", "fetch", "workerName"],
  "a draft": ["topic", "body", ...MESSAGE],
  "follow()": ["cursor", "since", "last", "onGap", "onProgress", "signal"],
  "read()": ["cursor", "since", "until", "last", "onGap", "signal"],
  "work()": [...WORKER, ...GROUP],
  "serve()": [...WORKER, "group"],
  "request()": ["timeout", "type", "meta", "signal"],
  "jobs()": ["state", "contains", "signal"],
  "createGroup()": [...GROUP, "signal"],
  "createAdapter()": ["app", "acks", "bufferSize", "heartbeatInterval", "heartbeatTimeout", "onError"],
};

/** @type {Set<string>} */
const warned = new Set();

/**
 * Warns once about each unknown option. The warning bypasses onError, which a program may treat as fatal.
 * @param {string} call @param {object | undefined} options
 */
export function warnOfUnknown(call, options) {
  const known = OPTIONS[call] ?? ["signal"];
  for (const name in options) {
    if (known.includes(name) || warned.has(call + name) || warned.size >= WARNINGS_MAX) continue;
    warned.add(call + name);
    const meant = known.find(option => option.toLowerCase() === name.replace(/[-_]/g, "").toLowerCase());
    console.warn(`hearsay: ${call} has no option "${name}", and ignores it: use ${meant ?? known.join(", ")}`);
  }
}

/** A misspelt `acks` or `key` would go unnoticed until a message is lost or repeated. @param {object} options */
export function checkPublishOptions(options) {
  const unknown = Object.keys(options).find(name => !MESSAGE.includes(name));
  if (unknown) throw new TypeError(`publish() has no option "${unknown}": use ${MESSAGE.join(", ")}`);
}

/**
 * A call for all dead letters must not pass over ids that are passed as its options, or among them.
 * @param {string} call @param {string} alternative @param {unknown} options
 */
export function refuseIds(call, alternative, options) {
  const given = Object(options ?? {});
  if (Symbol.iterator in given || "id" in given || "ids" in given)
    throw new TypeError(`${call} changes all dead letters, and takes no ids: use ${alternative}`);
}
