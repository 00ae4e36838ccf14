// The table of bridges, hooks, alarms and republish sections in the view System.

import {age, count, duration, fill, fillTable, find, make, many, visible} from "./words.js";

export const isFailing = connector => connector.state === "down" || connector.state === "paused";

/**
 * Returns all sections of the cluster, each as the broker that runs it reports it. `place` names that broker, unless it is this one.
 * @param {any} cluster the answer of GET /cluster, if there is one
 * @returns {any[]}
 */
export function connectorsOf(cluster) {
  const elsewhere = one => ({...one, place: ` at ${visible(one.broker ?? "")}`});
  return [...(cluster?.connectors ?? []).map(one => one.state === "standby" ? elsewhere(one.runner ?? one) : {...one, place: ""}),
    ...(cluster?.remote_connectors ?? []).map(elsewhere)];
}

/**
 * Returns the differences between brokers that need attention. A section may belong to only some brokers on purpose.
 * @param {any} cluster
 * @returns {{text: string}[]}
 */
export const conflictsOf = cluster => (cluster.differences ?? []).filter(one => one.how === "differs");

/** @param {{watched_topics: number, last_value_time: ?string}} alarm */
const describeWatch = alarm =>
  `${many(alarm.watched_topics, "topic")}, ${alarm.last_value_time ? `last value ${age(alarm.last_value_time)} ago` : "no value yet"}`;

export function showConnectors(cluster) {
  const connectors = connectorsOf(cluster), differences = cluster?.differences ?? [];
  find("connectors-note").hidden = connectors.length > 0;
  find("differences").hidden = differences.length === 0;
  fill(find("differences"), differences.map(one =>
    make("li", one.how === "differs" ? "failing" : "note", visible(`${one.text.replace(/^t/, "T")}.`))));
  fillTable(find("connector-list"), connectors.map(one => [
    `${one.kind} ${one.name}`,
    make("span", isFailing(one) ? "failing" : "", one.state === "standby" ? one.place.trim() : one.state + one.place),
    "watched_topics" in one ? describeWatch(one) : one.target || "–",
    count(one.backlog), one.oldest_ms === null ? "–" : duration(one.oldest_ms / 1000), count(one.sent), count(one.dead),
    one.last_error === null ? "–" : `${age(one.last_error_time)} ago: ${visible(one.last_error)}`]));
}
