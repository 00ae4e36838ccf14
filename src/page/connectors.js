// The table of bridges, hooks, alarms and republish sections in the view System.

import {age, count, duration, fillTable, find, make, visible} from "./words.js";

export const isFailing = connector => connector.state === "down" || connector.state === "paused";

export function showConnectors(connectors) {
  find("connectors-note").hidden = connectors.length > 0;
  fillTable(find("connector-list"), connectors.map(one => [
    `${one.kind} ${one.name}`,
    make("span", isFailing(one) ? "failing" : "", one.state === "standby" && one.broker ? `at ${one.broker}` : one.state),
    one.target || "–", count(one.backlog), one.oldest_ms === null ? "–" : duration(one.oldest_ms / 1000), count(one.sent), count(one.dead),
    one.last_error === null ? "–" : `${age(one.last_error_time)} ago: ${visible(one.last_error)}`]));
}
