// The view of work groups: their backlogs, and the workers and dead letters of the group that the URL names.

import {openWhole, shorten, summaryOf} from "./body.js";
import {askJson, inPath, keepTrying, mayList} from "./broker.js";
import {offerActions} from "./group_actions.js";
import {readRange} from "./messages.js";
import {age, breakable, button, count, dateAndTime, duration, fillTable, find, hashOf, link, make, many, pause, seen, visible} from "./words.js";

const REFRESH_MS = 2000, LETTERS_MAX = 50;

const retry = find("dead-retry");
let run, shown; // `shown` is the name of the group whose details are visible
let letters; // {version, readAt, messages, hasMore}: they may be large, so they are seldom read again while the counts stay the same

const deadFilter = name => `$dead/${name}/#`;
const topicsOf = group => group.topic.replaceAll("\n", ", ");
const stateOf = group => make("span", group.warnings ? "warning" : "",
  [group.paused && "paused", group.warnings && many(group.warnings.length, "warning")].filter(Boolean).join(", ") || (group.counting ? "counting" : "active"));
const figure = n => n === undefined ? "–" : count(n); // the counts are missing until the coordinator has reported them

async function paintLetters(group, signal) {
  const waiting = group.dead ?? Infinity, version = `${group.dead} ${group.backlog === 0}`;
  if (letters?.version !== version || letters.readAt < Date.now() - 5 * REFRESH_MS) {
    const page = await readRange(deadFilter(group.group), `early=1&limit=${LETTERS_MAX}`, signal);
    signal.throwIfAborted();
    letters = {version, readAt: Date.now(), messages: page.messages.map(shorten), hasMore: Boolean(page.next)};
  }
  fillTable(find("dead-list"), letters.messages.map((letter, i) => [
    make("span", "topics", ...breakable(letter.meta?.["dead-topic"] ?? letter.topic)), dateAndTime(letter.time),
    visible(letter.meta?.["dead-reason"] ?? "–"), letter.meta?.["dead-attempts"] ?? "–", i < waiting ? "waiting" : "retried",
    button(visible(summaryOf(letter).slice(0, 100)).trim() || "(blank)", () => openWhole(letter))]), letters.messages.map(letter => letter.id));
  retry.hidden = letters.messages.length === 0 || waiting === 0;
  find("dead-note").textContent = letters.messages.length === 0 ? "There are no dead letters." :
    letters.hasMore ? `These are the newest ones. To see all, search History for ${deadFilter(group.group)}.` : "";
}

async function paintGroup(name, signal) {
  const group = await askJson(`groups/${inPath(name)}`, {signal, wait: 15}), workers = group.workers ?? [];
  signal.throwIfAborted();
  if (shown !== name) {
    letters = undefined;
    retry.hidden = true;
    fillTable(find("dead-list"), []);
  }
  shown = find("group-name").textContent = name;
  find("group-facts").textContent = [topicsOf(group), group.hook ? "belongs to a hook" : `lease of ${duration(group.lease_ms / 1000)}`, many(group.attempts, "attempt"),
    group.ordered_by > 0 && `ordered by ${many(group.ordered_by, "level")}`,
    group.dead_removed > 0 && `${many(group.dead_removed, "dead letter")} lost to retention or deletion`].filter(Boolean).join(" · ");
  find("group-warnings").textContent = (group.warnings ?? []).map(warning => warning.text).join("\n");
  offerActions(group);
  fillTable(find("worker-list"), workers.map(worker => [worker.worker, worker.broker, count(worker.messages), dateAndTime(worker.since)]));
  find("workers-note").textContent = group.more_workers ? `And ${count(group.more_workers)} more.` : workers.length === 0 ? "No worker is processing a message right now." : "";
  find("group").hidden = false;
  try {
    await paintLetters(group, signal);
  } catch (problem) {
    if (problem.status !== 401 && problem.status !== 403) throw problem;
    find("dead-note").textContent = `To see the dead letters, you need the right to read ${deadFilter(name)}.`;
  }
}

async function watch(wanted, signal) {
  for (;; await pause(REFRESH_MS)) {
    await seen();
    const groups = (await askJson("groups", {signal, wait: 15})).groups.filter(group => !group.dead_letters_of || group.group === wanted);
    signal.throwIfAborted();
    groups.sort((a, b) => a.group.localeCompare(b.group, "en", {numeric: true}));
    fillTable(find("group-list"), groups.map(group => [
      link(hashOf("groups", group.group), group.group), make("span", "topics", ...breakable(topicsOf(group))), stateOf(group),
      figure(group.backlog), figure(group.waiting), figure(group.leased), figure(group.retrying), figure(group.dead), figure(group.removed),
      group.oldest ? age(group.oldest) : "–"]));
    const name = groups.find(group => !wanted || group.group === wanted)?.group;
    find("groups-note").textContent = name ? "" : wanted ? `There is no group “${wanted}” that you may see.` : "There are no work groups yet. Create one with “hearsay work”.";
    if (name) await paintGroup(name, signal);
    else find("group").hidden = true;
  }
}

export function show(name) {
  hide();
  run = new AbortController();
  if (mayList()) keepTrying(signal => watch(name, signal), run.signal, find("groups-note"));
  else find("groups-note").textContent = "Sign in to see the work groups.";
}
export function hide() {
  run?.abort();
}
