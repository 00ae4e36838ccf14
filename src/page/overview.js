// The first view answers "is everything all right?" in a line, and then shows the user's own board.
// Each card below the board has its own sources, and lists findings that lead to their details.
// A card that the user may not see stays hidden, and a card whose source fails counts as a problem, never as "all right".
// Nor is everything all right if a check has left something out, or if the user's rights hide a part of the broker.

import {alarmCheck, allGaps, byUrgency, clientCheck, deviceCheck} from "./attention.js";
import {Board} from "./board.js";
import {listBoards, ownBoard} from "./board_store.js";
import {askJson, events, mayList, rights, seesAll} from "./broker.js";
import * as catalog from "./catalog.js";
import {cluster, describeMembers, judgeBrokers} from "./cluster.js";
import {conflictsOf, connectorsOf, isFailing} from "./connectors.js";
import {readRates} from "./disk.js";
import {findingsOf, observeGroups} from "./group_health.js";
import {hasDevices} from "./tabs.js";
import {button, count, fill, find, hashOf, link, make, many, repeat, setText, visible} from "./words.js";

const LOOK_MS = 3000, SHOWN = 4, URGENT = 3, SHOWN_MAX = 200, NAME_MAX = 200, GROUP_LOOKS_MAX = 2;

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
    return [...this.problemsOf.values()].flat().sort((a, b) => byUrgency(a, b) || (b.time ?? "").localeCompare(a.time ?? ""));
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
const groups = new Card("card-groups"), disk = new Card("card-disk"), brokers = new Card("card-brokers");
const cards = [alarms, devices, groups, connectors, disk, brokers];
const unanswered = new Set(); // the checks that have no result yet
let run, board, isLost = false, groupLooks = 0;

function paintVerdict() {
  const problems = cards.reduce((sum, card) => sum + card.problems.length, 0), mayCheck = cards.some(card => !card.element.hidden);
  const blind = connectorsOf(cluster).filter(one => one.topics_without_value > 0 && !alarmCheck.on.some(({alarm}) => alarm === one.name));
  const gaps = [...allGaps(), ...blind.slice(0, URGENT).map(one => `The alarm “${one.name}” gets no usable value.`)].join(" ");
  const calm = gaps ? ["warn", "Not everything could be checked"] : ["", seesAll() ? "Everything is all right" : "No problems in what you may see"];
  setText(find("unchecked"), gaps);
  const [kind, words] = isLost ? ["bad", "No broker answers"] : problems > 0 ? ["bad", `${many(problems, "thing")} ${problems === 1 ? "needs" : "need"} your attention`] :
    unanswered.size > 0 ? ["none", "Checking…"] : mayCheck ? calm : ["none", "Sign in to see this broker"];
  const withCause = one => ({...one, name: `${one.name.slice(0, NAME_MAX)} · ${one.detail.split(/[;,]/)[0]}`});
  const urgent = cards.flatMap(card => card === devices ? card.problems.slice(0, URGENT).map(withCause) : card.problems).slice(0, URGENT), rest = problems - urgent.length;
  fill(find("urgent"), [...urgent.map(({name, href}) => make("li", "", link(href, visible(name.slice(0, NAME_MAX))))),
    ...rest > 0 ? [make("li", "note", `and ${count(rest)} more below`)] : []]);
  find("verdict").className = kind;
  if (find("verdict").textContent !== words) find("verdict").textContent = words;
}

// ---- the checks ----

const failed = detail => ({name: "This could not be checked", detail, href: "#system"});

function describeQuietAlarms() {
  const sections = connectorsOf(cluster).filter(one => one.kind === "alarm");
  if (cluster?.connectors && sections.length === 0) return "No alarm is set up.";
  const muted = new Set(alarmCheck.muted.map(mute => mute.alarm)).size, blind = sections.filter(one => one.name !== "hearsay" && one.last_value_time === null).length;
  return [seesAll() ? "No alarm is on." : "No alarm that you may see is on.", muted > 0 && `${many(muted, "alarm")} ${muted === 1 ? "is" : "are"} muted.`,
    blind > 0 && `${many(blind, "alarm")} ${blind === 1 ? "has" : "have"} no data.`].filter(Boolean).join(" ");
}

// This sentence mentions neither silence nor refusals, because alarms have their own rules, and only administrators see refusals.
const ALL_ONLINE = "No device is known to be offline.";

function showAttention() {
  for (const [card, check, calm] of [[alarms, alarmCheck, describeQuietAlarms()], [devices, deviceCheck, ALL_ONLINE], [devices, clientCheck, ALL_ONLINE]]) {
    if (check.failure === undefined) continue;
    unanswered.delete(check);
    card.set(check, [...check.findings, ...check.failure ? [failed(check.failure)] : []], calm);
  }
  // Without devices, these checks can still find a refused client or a silent topic.
  const heading = devices.element.querySelector("h2 a"), isShown = devices.problems.length > 0 || (hasDevices() && devices.problemsOf.size > 0);
  devices.element.hidden = !isShown;
  setText(heading, devices.element.ariaLabel = hasDevices() ? "Devices" : "Clients and topics");
  heading.href = hasDevices() ? "#devices" : "#topics";
}

/** A monitor also gets the figures of the groups whose topics it may not read. */
async function checkGroups(signal) {
  const readable = mayList() ? (await askJson("groups", {signal, wait: 15})).groups : [], names = new Set(readable.map(one => one.group));
  const others = rights.monitor && !seesAll() ? (cluster ?? await askJson("cluster", {signal})).groups ?? [] : [];
  signal.throwIfAborted();
  const all = [...readable, ...others.filter(one => !names.has(one.group))].sort((a, b) => catalog.sortKey(a.group) < catalog.sortKey(b.group) ? -1 : 1);
  // The first verdict waits until it is clear whether jobs have no worker. Later ones would flicker if they did.
  const isUndecided = await observeGroups(all, signal), {problems, facts} = findingsOf(all);
  if (!isUndecided || ++groupLooks > GROUP_LOOKS_MAX) unanswered.delete(observeGroups);
  groups.set(checkGroups, problems, "", facts);
  groups.element.hidden = problems.length + facts.length === 0;
}

async function checkDisk(signal) {
  const {forecast} = await readRates(signal);
  if (!forecast) return;
  const {held, use, backup, outlook, isTrouble} = forecast;
  const finding = {name: isTrouble ? outlook : use, detail: (isTrouble ? [`${use}.`, backup] : [backup, held && `${held}.`, outlook]).filter(Boolean).join(" "), href: "#system"};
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
  "", links.map(one => ({name: `${one.kind} ${one.name}`, detail: one.state, href})));
  connectors.element.hidden = links.length + connectors.problems.length === 0;
  const finding = {name: words, detail: describeMembers(cluster), href};
  brokers.set(checkCluster, [...kind ? [finding] : [],
    ...conflictsOf(cluster).map(one => ({name: "The brokers’ configurations differ", detail: one.text, href})),
    ...cluster.refused_reload ? [{name: "The new configuration was refused", detail: cluster.refused_reload.problem, href}] : [],
    ...cluster.abandoned_topics ? [{name: "Topics pile up", detail: cluster.abandoned_topics.warning, href}] : [],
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
      if (!signal.aborted) card.set(check, [failed(problem.message)]);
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

events.addEventListener("attention", () => run && showAttention());
events.addEventListener("cluster", () => run && checkCluster());
for (const type of ["lost", "found"]) events.addEventListener(type, () => {
  isLost = type === "lost";
  paintVerdict();
});

export function show() {
  hide();
  const {signal} = run = new AbortController(), mayMonitor = () => rights.monitor, maySeeGroups = () => mayList() || rights.monitor;
  if (rights.monitor) unanswered.add(checkCluster).add(clientCheck);
  if (mayList()) unanswered.add(alarmCheck).add(deviceCheck);
  keepChecking(disk, checkDisk, mayMonitor, signal);
  groupLooks = 0;
  if (maySeeGroups()) unanswered.add(observeGroups);
  keepChecking(groups, checkGroups, maySeeGroups, signal);
  checkCluster();
  showAttention();
  paintVerdict();
  find("pinned").hidden = !mayList();
  if (mayList()) showPinned(signal);
}

export function hide() {
  run?.abort();
  board?.close();
  run = board = undefined;
}
