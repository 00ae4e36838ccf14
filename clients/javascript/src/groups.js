// Creates, reads and controls work groups.

/** @import * as api from "./api.js" */
/** @import {Attempts} from "./attempts.js" */
import {HearsayError} from "./errors.js";
import {encodeDuration, encodeForm, encodeTime} from "./wire.js";

/** @param {string} name */
export function pathOfGroup(name) {
  if (typeof name !== "string" || ["", ".", ".."].includes(name))
    throw new HearsayError("bad_group", `${JSON.stringify(name)} is not a group's name: give one such as "mail"`, {
      status: 400,
    });
  return `/groups/${encodeURIComponent(name)}`;
}

/** Returns the form that creates or changes a group. It is empty if there are no options. @param {api.GroupOptions} options */
export function encodeGroup({
  topic,
  start,
  lease,
  retry,
  attempts,
  orderedBy,
  inFlight,
  perWorker,
  alarmDead,
  alarmAfter,
}) {
  return encodeForm({
    topic,
    start: encodeTime(start),
    lease: encodeDuration(lease),
    retry: encodeDuration(retry),
    attempts,
    ordered_by: orderedBy,
    in_flight: inFlight,
    per_worker: perWorker,
    alarm_dead: alarmDead === undefined ? undefined : Number(alarmDead),
    alarm_after: encodeDuration(alarmAfter),
  });
}

/** @param {Attempts} attempts @param {string} path @param {string} form from encodeGroup() */
export async function declareGroup(attempts, path, form) {
  const topic = (await attempts.call({path, body: form}))?.only_topic;
  const advice = "remove it first, or choose another name";
  if (topic) throw new HearsayError("other_topic", `this group has only the topic ${topic}: ${advice}`, {status: 409});
}
