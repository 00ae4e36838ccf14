// The view System: the broker's load, the cluster, the busiest clients, the disk, and the bridges and hooks.

import {askJson, events, rights} from "./broker.js";
import {cluster} from "./cluster.js";
import {showConnectors} from "./connectors.js";
import {readClients} from "./devices.js";
import {readRates} from "./disk.js";
import {Figure} from "./figure.js";
import {Picture} from "./picture.js";
import {bytes, count, fill, fillTable, find, hashOf, link, make, many, perSecond, repeat, visible} from "./words.js";

const LOOK_MS = 2000, LOOK_MS_EACH_CLIENT = 3, BUSIEST = 8, NAME_MAX = 200, SIZES_WAIT_S = 600; // the broker reads its whole log for the sizes

const published = new Figure("Published", perSecond), delivered = new Figure("Delivered", perSecond);
const connections = new Figure("Connections", count), size = new Figure("On disk", bytes);
find("figures").append(published.element, delivered.element, connections.element, size.element);
const picture = new Picture(find("picture"), find("brokers"));
let run;

function paintCluster() {
  find("cluster").hidden = !(cluster?.members.length > 1);
  if (run && !run.signal.aborted && !find("cluster").hidden) picture.show(cluster);
}

async function lookAtClients(signal) {
  try {
    const clients = rights.monitor ? await readClients(signal) : [];
    const connected = clients.filter(one => one.connected).sort((a, b) => b.messages_per_second - a.messages_per_second);
    fill(find("busiest"), connected.slice(0, BUSIEST).map(({client, messages_per_second: rate}) => {
      const name = client.slice(0, NAME_MAX).toWellFormed();
      return make("li", "", link(hashOf("clients", name), visible(name)), make("span", "note", perSecond(rate ?? 0)));
    }));
    find("busiest-note").textContent = connected.length > 0 ? `${many(connected.length, "MQTT client")} connected` : "No MQTT clients are connected.";
    return Math.max(LOOK_MS, clients.length * LOOK_MS_EACH_CLIENT);
  } catch (problem) {
    if (!signal.aborted) find("busiest-note").textContent = problem.message;
    return 3 * LOOK_MS;
  }
}

function describeStatistics(statistics) {
  return [
    `The statistics keep ${count(statistics.series)} series in ${bytes(statistics.bytes)} of the used space.`,
    statistics.readings_days !== undefined && `Individual readings will be kept for ${many(statistics.readings_days, "day")}${statistics.readings_topics ? ` in ${statistics.readings_topics}` : ""}.`,
    statistics.hole_messages && `The readings of ${many(statistics.hole_messages, "message")} are still to be fetched.`,
    statistics.damaged_blocks && `The broker has found ${many(statistics.damaged_blocks, "damaged block")} of readings.`,
    statistics.problem && `The statistics are paused: ${statistics.problem}`,
  ].filter(Boolean).join(" ");
}

async function look(signal) {
  find("system-note").hidden = rights.monitor;
  find("system-parts").hidden = !rights.monitor;
  const {intervals, forecast, otherBytes} = rights.monitor ? await readRates(signal).catch(() => ({})) : {}; // a broker of an older release has no rates
  find("figures").hidden = !intervals;
  find("disk").hidden = !forecast;
  if (!intervals) return;
  published.show(intervals.map(one => 1000 * one.publishes / one.length_ms));
  delivered.show(intervals.map(one => 1000 * one.deliveries / one.length_ms));
  connections.show(intervals.map(one => one.connections));
  size.show(intervals.map(one => one.file_bytes + otherBytes));
  if (!forecast) return;
  const statistics = cluster?.statistics;
  find("disk-share").value = forecast.share;
  find("disk-facts").textContent = [`${forecast.use}.`, forecast.backup, forecast.held && `${forecast.held}.`, forecast.outlook].filter(Boolean).join(" ");
  find("disk-statistics").textContent = !statistics ? "Charts only go back as far as the stored messages. Set the “statistics” option to keep values for years." :
    describeStatistics(statistics);
}

find("sizes-go").addEventListener("click", async ({target}) => {
  target.disabled = true;
  find("sizes-note").textContent = "The broker is reading its log…";
  try {
    const {sizes, messages} = await askJson("sizes?levels=1&limit=20", {wait: SIZES_WAIT_S});
    fillTable(find("sizes"), sizes.map(one => [visible(one.topic), count(one.messages), bytes(one.bytes)]));
    find("sizes-note").textContent = `The log has ${many(messages, "message")}.`;
  } catch (problem) {
    find("sizes-note").textContent = problem.message;
  }
  target.disabled = false;
});
events.addEventListener("cluster", () => {
  showConnectors(cluster);
  paintCluster();
});

export function show() {
  hide();
  const {signal} = run = new AbortController();
  find("sizes-go").hidden = !rights.admin;
  repeat(() => look(signal), LOOK_MS, signal);
  repeat(() => lookAtClients(signal), LOOK_MS, signal);
  paintCluster();
}

export function hide() {
  run?.abort();
}
