// The first view: the cluster, its rates, the topics and what is published now.

import {askJson, events, isHome, knows, nameOf} from "./broker.js";
import {Chart} from "./chart.js";
import {isFailing, showConnectors} from "./connectors.js";
import {Picture} from "./picture.js";
import * as tail from "./tail.js";
import * as topics from "./topics.js";
import {bytes, count, duration, find, many, pause, seen} from "./words.js";

const LOOK_MS = 2000;

const picture = new Picture(find("picture"), find("brokers"));
const perSecond = n => `${n < 10 ? Number(n.toFixed(1)) : count(n)} / s`;
const published = new Chart("Published", perSecond), delivered = new Chart("Delivered", perSecond);
const clients = new Chart("Connections", count), disk = new Chart("On disk", bytes);
find("figures").append(published.element, delivered.element, clients.element, disk.element);

async function paintRates() {
  try {
    const {intervals} = await askJson("rates");
    published.show(intervals.map(one => 1000 * one.publishes / one.length_ms));
    delivered.show(intervals.map(one => 1000 * one.deliveries / one.length_ms));
    clients.show(intervals.map(one => one.connections));
    disk.show(intervals.map(one => one.file_bytes));
    find("figures").hidden = false;
  } catch { // the page may have moved to a broker of an older release
    find("figures").hidden = true;
  }
}

/** The worst thing first: [how bad, what]. */
function judge(c) {
  const name = nameOf(c.members.find(m => m.self));
  const gone = c.members.filter(m => !m.reachable && !m.away);
  const silent = gone.filter(m => m.heard_ms !== null).map(m => m.heard_ms / 1000);
  if (c.engine?.problem) return ["bad", `${name} refuses publishes: ${c.engine.problem}`];
  if (c.disk !== "ok") return ["bad", `The disk of ${name} is full: it refuses publishes`];
  const down = c.engine?.streams.filter(stream => !stream.up) ?? [];
  if (down.length > 0) return ["warn", `${count(down.length)} of ${many(c.engine.streams.length, "stream")} down: ${down[0].problem}`];
  if (gone.length > 0) {
    const time = silent.length > 0 ? ` for ${duration(Math.min(...silent))}` : "";
    return ["bad", `${count(gone.length)} of ${many(c.members.length, "broker")} out of reach${time}`];
  }
  if (!c.ready) return ["warn", c.missing > 0 ? `${name} is fetching ${many(c.missing, "message")}` : `${name} is looking for the other brokers`];
  const failing = c.connectors?.find(isFailing);
  if (failing) return ["warn", `The ${failing.kind} “${failing.name}” is ${failing.state}`];
  const stopped = c.members.filter(m => m.away);
  if (stopped.length > 0) return ["warn", `${many(stopped.length, "broker")} stopped`];
  const alone = c.members.length === 1;
  return ["", alone ? "One broker, and all is well" : `All ${count(c.members.length)} brokers are in touch`];
}

function say(kind, words) {
  const state = find("state");
  if (state.className !== kind) state.className = kind;
  if (state.textContent !== words) state.textContent = words;
}

/** Shows the broker's warning that it is open. Text that has not changed keeps its selection. */
function warn(text) {
  const warning = find("open-warning"), words = text.charAt(0).toUpperCase() + text.slice(1);
  if (warning.textContent !== words) warning.textContent = words;
  warning.hidden = words === "";
}

async function look() {
  try {
    const c = await askJson("cluster");
    knows(c);
    find("cluster-name").textContent = `Cluster “${c.cluster}”`;
    const [kind, words] = judge(c);
    say(kind || (isHome() ? "" : "warn"), isHome() ? words : `${location.host} did not answer; this is ${nameOf(c.self)}. ${words}`);
    warn(c.warning ?? "");
    find("cluster").hidden = false;
    document.body.classList.toggle("alone", c.members.length === 1);
    find("cluster-line").textContent = c.members.length === 1 ? `one broker, ${nameOf(c.self)}` : "";
    picture.show(c);
    showConnectors(c.connectors ?? []);
    if (find("cluster").offsetParent) await paintRates();
  } catch (problem) {
    if (problem.status === 401) warn("");
    if (problem.status === 401 || problem.status === 403) find("cluster").hidden = find("connectors").hidden = true;
    say("warn", problem.status === 401 ? "Sign in to see the cluster" : problem.status === 403 ? "You may not see the cluster" : problem.message);
  }
}

async function watch() {
  for (;;) {
    await seen();
    await look();
    await pause(LOOK_MS);
  }
}

events.addEventListener("lost", () => say("bad", "No broker answers. Trying again…"));
topics.onPick(filter => tail.follow(filter));

watch(); // in each view: its state is in the head of the page, and the others are where to go on

export function show() {
  topics.show();
  tail.show();
  if (!find("cluster").hidden) paintRates();
}
export function hide() {
  tail.hide();
}
