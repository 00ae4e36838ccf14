// Watches the cluster in every view: its state is in the header, and its members are where the page continues if this broker fails.

import {askJson, events, isHome, isLost, knows, learnRights, nameOf, rights} from "./broker.js";
import {conflictsOf, connectorsOf, isFailing} from "./connectors.js";
import {count, duration, find, many, repeat, setText} from "./words.js";

const LOOK_MS = 2000;

/** The last answer of GET /cluster, or undefined. The event "cluster" follows each change. */
export let cluster;

/** Returns the worst thing about the brokers as [how bad, words]. */
export function judgeBrokers(c) {
  const name = nameOf(c.members.find(m => m.self));
  const gone = c.members.filter(m => !m.reachable && !m.away), stopped = c.members.filter(m => m.away);
  const ofAll = n => `${count(n)} of ${many(c.members.length, "broker")}`;
  const silent = gone.filter(m => m.heard_ms !== null).map(m => m.heard_ms / 1000);
  if (c.engine?.problem) return ["bad", `${name} refuses publishes: ${c.engine.problem}`];
  if (c.disk === "hanging") return ["bad", `The disk of ${name} is hanging: it stores no publishes`];
  if (c.disk !== "ok") return ["bad", `The disk of ${name} is ${c.disk}: it refuses publishes`];
  const diverged = [...c.engine?.streams ?? [], ...c.engine?.state_streams ?? []].find(stream => stream.warning);
  if (diverged) return ["bad", `The replicas of stream ${diverged.name} differ, so readers may have missed messages`];
  const down = c.engine?.streams.filter(stream => !stream.up) ?? [];
  if (down.length > 0) return ["warn", `${count(down.length)} of ${many(c.engine.streams.length, "stream")} down: ${down[0].problem}`];
  if (gone.length > 0) {
    const time = silent.length > 0 ? ` for ${duration(Math.min(...silent))}` : "";
    const state = stopped.length > 0 ? "stopped or unreachable" : `unreachable${time}`;
    return ["bad", `${ofAll(gone.length + stopped.length)} ${state}`];
  }
  const diskless = c.members.find(m => m.health === "cannot store"), behind = c.members.find(m => m.health === "behind");
  if (diskless) return ["bad", `${nameOf(diskless)} cannot store: its disk is full, fails or hangs`];
  if (!c.ready) return ["warn", c.missing > 0 ? `${name} is fetching ${many(c.missing, "message")}` : `${name} is looking for the other brokers`];
  if (behind) return ["warn", `${nameOf(behind)} is behind the other brokers`];
  const slow = c.members.find(m => m.health === "slow"), stalling = c.members.find(m => m.health === "stalling");
  if (slow) return ["warn", `${nameOf(slow)} has a slow disk`];
  if (stalling) return ["warn", `${nameOf(stalling)} keeps stalling`];
  if (stopped.length > 0) return ["warn", `${ofAll(stopped.length)} stopped`];
  const alone = c.members.length === 1;
  return ["", alone ? "The broker is running" : `All ${count(c.members.length)} brokers are connected`];
}

/** Names the missing members, and each member's version while they differ. With neither, it names this broker and its version. */
export function describeMembers(c) {
  const sentences = c.members.filter(m => m.away || !m.reachable).map(m => `${nameOf(m)} is ${m.away ? "stopped" : "unreachable"}.`);
  const versions = c.members.map(m => `${nameOf(m)} runs ${m.version ?? "an unknown version"}`);
  if (c.members.some(m => m.version)) sentences.push(`The versions differ: ${versions.join(", ")}.`);
  return sentences.join(" ") || `${nameOf(c.self)}, version ${c.version}`;
}

function judge(c) {
  const verdict = judgeBrokers(c), failing = connectorsOf(c).find(isFailing);
  if (failing && verdict[0] !== "bad") return ["warn", `The ${failing.kind} “${failing.name}” is ${failing.state}${failing.place}`];
  return verdict[0] === "" && conflictsOf(c).length > 0 ? ["warn", "The brokers’ configurations differ"] : verdict;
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
    cluster = rights.monitor ? await askJson("cluster") : undefined;
    warn(cluster?.warning ?? "");
    document.body.classList.toggle("alone", !(cluster?.members.length > 1));
    if (!cluster) return isLost() ? undefined : say("none", "");
    knows(cluster);
    for (const label of document.querySelectorAll(".scope.own")) setText(label, cluster.members.length > 1 ? `this broker, ${nameOf(cluster.self)}` : "this broker");
    const [kind, words] = judge(cluster);
    say(kind || (isHome() ? "" : "warn"), isHome() ? words : `${location.host} did not answer; this is ${nameOf(cluster.self)}. ${words}`);
  } catch (problem) {
    say("warn", problem.message);
    if (problem.status === 403) await learnRights();
  } finally {
    events.dispatchEvent(new Event("cluster"));
  }
}

for (const type of ["lost", "found"]) events.addEventListener(type, () => document.body.classList.toggle("lost", type === "lost"));
events.addEventListener("lost", () => say("bad", "No broker answers. Trying again…"));

export const watch = () => repeat(look, LOOK_MS);
