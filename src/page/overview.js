// The first view answers "is everything all right?" in a line, and then shows the user's own board.
// Each card below the board has its own sources, and lists findings that lead to their details.
// A card that the user may not see stays hidden, and a card whose source fails counts as a problem, never as "all right".

import {readAlarms} from "./alarm_states.js";
import {Board} from "./board.js";
import {listBoards, ownBoard} from "./board_store.js";
import {events, nameOf, mayList, rights} from "./broker.js";
import {cluster, judgeBrokers} from "./cluster.js";
import {conflictsOf, connectorsOf, isFailing} from "./connectors.js";
import {findByTopics, findLost, findRefused, readClients} from "./devices.js";
import {readRates} from "./disk.js";
import {age, button, count, fill, find, hashOf, link, make, many, repeat, visible} from "./words.js";

const LOOK_MS = 3000, LOOK_MS_EACH_CLIENT = 3, SHOWN = 4, URGENT = 3, SHOWN_MAX = 200, NAME_MAX = 200;

class Card {
  constructor(id) {
    Object.assign(this, {element: find(id), list: make("ul", "findings"), calm: make("p", "note"), problemsOf: new Map()});
    this.more = button("", () => {
      this.isExpanded = !this.isExpanded;
      this.paint();
    });
    this.element.append(this.list, this.calm, this.more);
  }

  get problems() {
    return [...this.problemsOf.values()].flat().sort((a, b) => (b.time ?? "").localeCompare(a.time ?? ""));
  }

  /** Sets the problems that one check has found. Without any problem, the card shows the sentence `calm` and the findings in `facts`. */
  set(check, problems, calm = "", facts = []) {
    this.problemsOf.set(check, problems);
    Object.assign(this, {calmText: calm, facts});
    this.element.hidden = false;
    this.paint();
    paintVerdict();
  }

  paint() {
    const {problems} = this, findings = problems.length > 0 ? problems : this.facts;
    fill(this.list, findings.slice(0, this.isExpanded ? SHOWN_MAX : SHOWN).map(({name, detail, href}) =>
      make("li", "", link(href, visible(name.slice(0, NAME_MAX))), make("span", "note", visible(detail)))));
    this.element.classList.toggle("trouble", problems.length > 0);
    this.element.querySelector(".count").textContent = problems.length > 0 ? count(problems.length) : "";
    this.calm.textContent = problems.length > 0 ? "" : this.calmText;
    this.more.hidden = findings.length <= SHOWN;
    this.more.textContent = this.isExpanded ? "Show fewer" : `Show ${count(Math.min(findings.length, SHOWN_MAX) - SHOWN)} more`;
  }
}

const alarms = new Card("card-alarms"), devices = new Card("card-devices"), connectors = new Card("card-connectors");
const disk = new Card("card-disk"), brokers = new Card("card-brokers");
const cards = [alarms, devices, connectors, disk, brokers];
const unanswered = new Set(); // the checks that have no result yet
let run, board, isLost = false;

function paintVerdict() {
  const problems = cards.reduce((sum, card) => sum + card.problems.length, 0), mayCheck = cards.some(card => !card.element.hidden);
  const [kind, words] = isLost ? ["bad", "No broker answers"] : problems > 0 ? ["bad", `${many(problems, "thing")} ${problems === 1 ? "needs" : "need"} your attention`] :
    unanswered.size > 0 ? ["none", "Checking…"] : mayCheck ? ["", "Everything is all right"] : ["none", "Sign in to see this broker"];
  const withCause = one => ({...one, name: `${one.name.slice(0, NAME_MAX)} · ${one.detail.split(/[;,]/)[0]}`});
  const urgent = cards.flatMap(card => card === devices ? card.problems.slice(0, URGENT).map(withCause) : card.problems).slice(0, URGENT), rest = problems - urgent.length;
  fill(find("urgent"), [...urgent.map(({name, href}) => make("li", "", link(href, visible(name.slice(0, NAME_MAX))))),
    ...rest > 0 ? [make("li", "note", `and ${count(rest)} more below`)] : []]);
  find("verdict").className = kind;
  if (find("verdict").textContent !== words) find("verdict").textContent = words;
}

// ---- the checks ----

async function checkAlarms(signal) {
  const {on, muted} = await readAlarms(signal);
  const hasSections = !cluster?.connectors || connectorsOf(cluster).some(one => one.kind === "alarm");
  const mutedCount = new Set(muted.map(mute => mute.alarm)).size, mutes = mutedCount > 0 ? ` ${many(mutedCount, "alarm")} ${mutedCount === 1 ? "is" : "are"} muted.` : "";
  alarms.set(checkAlarms, on.map(({alarm, topic, message, since}) => ({name: message, time: since, href: hashOf("topic", topic),
    detail: `“${alarm}” has been on for ${age(since)}${message.includes(topic) ? "" : `: ${topic}`}`})), hasSections ? `No alarm is on.${mutes}` : "No alarm is set up.");
}

// This sentence mentions neither silence nor refusals, because alarms have their own rules, and only administrators see refusals.
const ALL_ONLINE = "No device is known to be offline.";
const checkTopics = async signal => devices.set(checkTopics, await findByTopics(signal), ALL_ONLINE);

async function checkClients(signal) {
  const clients = await readClients(signal), refused = rights.admin ? await findRefused(clients, signal) : [];
  devices.set(checkClients, [...refused, ...findLost(clients).filter(lost => !refused.some(one => one.name === lost.name))], ALL_ONLINE);
  return Math.max(LOOK_MS, clients.length * LOOK_MS_EACH_CLIENT);
}

async function checkDisk(signal) {
  const {forecast} = await readRates(signal);
  if (!forecast) return;
  const {held, use, outlook, isTrouble} = forecast;
  const [name, ...rest] = (isTrouble ? [outlook, use] : [held, use, outlook + (rights.statistics ? " Charts go back further than the messages." : "")]).filter(Boolean);
  const finding = {name, detail: rest.join(". "), href: "#system"};
  find("card-share").value = forecast.share;
  disk.set(checkDisk, isTrouble ? [finding] : [], "", [finding]);
}

function checkCluster() {
  if (!cluster) return;
  unanswered.delete(checkCluster);
  const sections = connectorsOf(cluster), [kind, words] = judgeBrokers(cluster), href = "#system";
  const links = sections.filter(one => one.kind === "bridge" || one.kind === "hook");
  connectors.set(checkCluster, sections.filter(isFailing).map(one => ({name: `The ${one.kind} “${one.name}” is ${one.state}${one.place}`, href,
    detail: `${many(one.backlog, "message")} waiting${one.last_error ? `: ${one.last_error}` : ""}`})),
  links.length > 0 ? "" : "No bridges or hooks are set up.", links.map(one => ({name: `${one.kind} ${one.name}`, detail: one.state, href})));
  const finding = {name: words, detail: `${nameOf(cluster.self)}, version ${cluster.version}`, href};
  brokers.set(checkCluster, [...kind ? [finding] : [],
    ...conflictsOf(cluster).map(one => ({name: "The brokers’ configurations differ", detail: one.text, href})),
    ...(cluster.groups ?? []).filter(one => one.warnings).map(one => ({name: `The work group “${one.group}” needs attention`, detail: one.warnings[0].text, href: hashOf("groups", one.group)})),
    ...cluster.refused_reload ? [{name: "The new configuration was refused", detail: cluster.refused_reload.problem, href}] : [],
    ...cluster.statistics?.warning ? [{name: "The statistics need attention", detail: cluster.statistics.warning, href}] : [],
    ...cluster.statistics?.problem ? [{name: "The statistics are paused", detail: cluster.statistics.problem, href}] : []], "", [finding]);
  find("cluster-name").textContent = `Cluster “${cluster.cluster}”`;
}

function keepChecking(card, check, isAllowed, signal) {
  if (isAllowed() && !card.problemsOf.has(check)) unanswered.add(check);
  repeat(async () => {
    try {
      return isAllowed() ? await check(signal) : undefined;
    } catch (problem) {
      if (!signal.aborted) card.set(check, [{name: "This could not be checked", detail: problem.message, href: "#system"}]);
      return 3 * LOOK_MS;
    } finally {
      if (!signal.aborted) unanswered.delete(check);
      paintVerdict();
    }
  }, LOOK_MS, signal);
}

async function showPinned(signal) {
  const name = ownBoard(await listBoards().catch(() => []));
  if (signal.aborted) return;
  find("pinned-edit").href = hashOf("boards", name);
  board = new Board(name, undefined, itemCount => {
    find("pinned-help").hidden = itemCount > 0;
    find("pinned-edit").hidden = !(itemCount > 0);
  });
  find("pinned").append(board.element);
}

events.addEventListener("cluster", () => run && checkCluster());
for (const type of ["lost", "found"]) events.addEventListener(type, () => {
  isLost = type === "lost";
  paintVerdict();
});

export function show() {
  hide();
  const {signal} = run = new AbortController(), mayMonitor = () => rights.monitor;
  if (rights.monitor) unanswered.add(checkCluster);
  keepChecking(alarms, checkAlarms, mayList, signal);
  keepChecking(devices, checkTopics, mayList, signal);
  keepChecking(devices, checkClients, mayMonitor, signal);
  keepChecking(disk, checkDisk, mayMonitor, signal);
  checkCluster();
  paintVerdict();
  find("pinned").hidden = !mayList();
  if (mayList()) showPinned(signal);
}

export function hide() {
  run?.abort();
  board?.close();
  run = board = undefined;
}
