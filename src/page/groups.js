// The view of work groups: their backlogs, and the workers and dead letters of the group that the URL names.

import {openWhole, shorten, summaryOf} from "./body.js";
import {askJson, inPath, keepTrying, mayList} from "./broker.js";
import {countWaiting, deadFilter, sendBack} from "./dead_letters.js";
import {readRange} from "./messages.js";
import {age, breakable, button, count, dateAndTime, duration, fillTable, find, hashOf, link, make, many, pause, seen, visible} from "./words.js";

const REFRESH_MS = 2000, LETTERS_MAX = 50;

const retry = find("dead-retry"), said = find("dead-said");
let run, shown; // `shown` is the name of the group whose details are visible
let letters; // {version, readAt, messages, hasMore}: they may be large, so they are seldom read again while the counts stay the same

const figure = n => n === undefined ? "–" : count(n); // the counts are missing until the coordinator has reported them

async function paintLetters(group, groups, signal) {
  const waiting = countWaiting(group.group, groups), version = `${group.dead} ${waiting}`;
  if (letters?.version !== version || letters.readAt < Date.now() - 5 * REFRESH_MS) {
    const page = await readRange(deadFilter(group.group), `early=1&limit=${LETTERS_MAX}`, signal);
    signal.throwIfAborted();
    letters = {version, readAt: Date.now(), messages: page.messages.map(shorten), hasMore: Boolean(page.next)};
  }
  fillTable(find("dead-list"), letters.messages.map((letter, i) => [
    make("span", "topics", ...breakable(letter.meta?.["dead-topic"] ?? letter.topic)), dateAndTime(letter.time),
    letter.meta?.["dead-reason"] ?? "–", letter.meta?.["dead-attempts"] ?? "–", i < waiting ? "waiting" : "retried",
    button(visible(summaryOf(letter).slice(0, 100)).trim() || "(blank)", () => openWhole(letter))]), letters.messages.map(letter => letter.id));
  retry.hidden = letters.messages.length === 0 || waiting === 0;
  find("dead-note").textContent = letters.messages.length === 0 ? "There are no dead letters." :
    letters.hasMore ? `These are the newest ones. To see all, search History for ${deadFilter(group.group)}.` : "";
}

async function paintGroup(name, groups, signal) {
  const group = await askJson(`groups/${inPath(name)}`, {signal, wait: 15}), workers = group.workers ?? [];
  signal.throwIfAborted();
  if (shown !== name) {
    letters = undefined;
    said.textContent = "";
    retry.hidden = true;
    fillTable(find("dead-list"), []);
  }
  shown = find("group-name").textContent = name;
  find("group-facts").textContent = [group.topic, group.hook ? "belongs to a hook" : `lease of ${duration(group.lease_ms / 1000)}`, many(group.attempts, "attempt"),
    group.ordered_by > 0 && `ordered by ${many(group.ordered_by, "level")}`].filter(Boolean).join(" · ");
  fillTable(find("worker-list"), workers.map(worker => [worker.worker, worker.broker, count(worker.messages), dateAndTime(worker.since)]));
  find("workers-note").textContent = group.more_workers ? `And ${count(group.more_workers)} more.` : workers.length === 0 ? "No worker is processing a message right now." : "";
  find("group").hidden = false;
  try {
    await paintLetters(group, groups, signal);
  } catch (problem) {
    if (problem.status !== 401 && problem.status !== 403) throw problem;
    find("dead-note").textContent = `To see the dead letters, you need the right to read ${deadFilter(name)}.`;
  }
}

async function watch(wanted, signal) {
  for (;; await pause(REFRESH_MS)) {
    await seen();
    const {groups} = await askJson("groups", {signal, wait: 15});
    signal.throwIfAborted();
    groups.sort((a, b) => a.group.localeCompare(b.group, "en", {numeric: true}));
    fillTable(find("group-list"), groups.map(group => [
      link(hashOf("groups", group.group), group.group), make("span", "topics", ...breakable(group.topic)),
      figure(group.backlog), figure(group.leased), figure(group.dead), group.oldest ? age(group.oldest) : "–"]));
    const name = groups.find(group => !wanted || group.group === wanted)?.group;
    find("groups-note").textContent = name ? "" : wanted ? `There is no group “${wanted}” that you may see.` : "There are no work groups yet. Create one with “hearsay work”.";
    if (name) await paintGroup(name, groups, signal);
    else find("group").hidden = true;
  }
}

retry.addEventListener("click", async () => {
  const name = shown, tell = words => { if (shown === name) said.textContent = words; };
  let sent = 0;
  retry.disabled = true;
  tell("Sending…");
  try {
    await sendBack(name, () => tell(`Sending… ${count(++sent)}`));
    tell(`Retried ${many(sent, "dead letter")}.`);
  } catch (problem) {
    tell(`Stopped after ${many(sent, "dead letter")}: ${problem.message}`);
  }
  retry.disabled = false;
});

export function show(name) {
  hide();
  run = new AbortController();
  if (mayList()) keepTrying(signal => watch(name, signal), run.signal, find("groups-note"));
  else find("groups-note").textContent = "Sign in to see the work groups.";
}
export function hide() {
  run?.abort();
}
