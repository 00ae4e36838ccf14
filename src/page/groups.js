// The view of work groups: their backlogs, and the charts, jobs and workers of the group that the URL names.

import {askJson, inPath, keepTrying, mayList} from "./broker.js";
import {offerActions} from "./group_actions.js";
import {watchRates} from "./group_chart.js";
import {observeGroups, troublesOf} from "./group_health.js";
import {hideJobs, showJobs} from "./job_list.js";
import {age, breakable, count, dateAndTime, duration, fillTable, find, hashOf, link, make, many, pause, seen, setText, visible} from "./words.js";

const REFRESH_MS = 2000;

let run, shown; // `shown` is the name of the group whose details are visible
let charts; // ends the reading of that group's rates

const topicsOf = group => group.topic.replaceAll("\n", ", ");
const figure = n => n === undefined ? "–" : count(n); // the counts are missing until the coordinator has reported them

function stateOf(group) {
  const troubles = troublesOf(group), labels = new Set([...group.paused ? ["paused"] : [], ...troubles.map(one => one.label)]);
  return make("span", troubles.length > 0 ? "warning" : "", [...labels].join(", ") || (group.counting ? "counting" : "active"));
}

function hideDetails() {
  hideJobs();
  charts?.abort();
  charts = undefined;
}

/** The list of workers has only those that hold a job. `wanted` shows whether others are asking for one, except during a pause. */
function explainNoWorkers({wanted, leased, hook, paused}) {
  if (hook || paused || leased || wanted === undefined) return "No worker is processing a message right now.";
  return wanted > 0 ? "The connected workers are waiting for jobs." : "No worker is connected right now.";
}

async function paintGroup(name, query, signal) {
  const group = await askJson(`groups/${inPath(name)}`, {signal, wait: 15}), workers = group.workers ?? [];
  signal.throwIfAborted();
  if (shown !== name) hideDetails();
  shown = find("group-name").textContent = name;
  find("group-facts").textContent = [topicsOf(group), group.hook ? "belongs to a hook" : `lease of ${duration(group.lease_ms / 1000)}`, many(group.attempts, "attempt"),
    group.ordered_by > 0 && `ordered by ${many(group.ordered_by, "level")}`,
    group.dead_removed > 0 && `${many(group.dead_removed, "dead letter")} lost to retention or deletion`].filter(Boolean).join(" · ");
  setText(find("group-warnings"), troublesOf(group).map(one => one.sentence).join("\n"));
  offerActions(group);
  fillTable(find("worker-list"), workers.map(worker => [visible(worker.worker), worker.broker, count(worker.messages), dateAndTime(worker.since)]));
  find("workers-note").textContent = group.more_workers ? `And ${count(group.more_workers)} more.` : workers.length === 0 ? explainNoWorkers(group) : "";
  find("group").hidden = false; // the charts need their width
  showJobs(group, query);
  if (!charts) watchRates(name, (charts = new AbortController()).signal);
}

async function watch(wanted, query, signal) {
  for (;; await pause(REFRESH_MS)) {
    await seen();
    const groups = (await askJson("groups", {signal, wait: 15})).groups.filter(group => !group.dead_letters_of || group.group === wanted);
    await observeGroups(groups, signal);
    groups.sort((a, b) => a.group.localeCompare(b.group, "en", {numeric: true}));
    fillTable(find("group-list"), groups.map(group => [
      link(hashOf("groups", group.group), group.group), make("span", "topics", ...breakable(topicsOf(group))), stateOf(group),
      figure(group.backlog), figure(group.waiting), figure(group.leased), figure(group.retrying), figure(group.dead), figure(group.removed),
      group.oldest ? age(group.oldest) : "–"]));
    const name = (groups.find(group => group.group === (wanted || shown)) ?? (wanted ? undefined : groups[0]))?.group;
    find("groups-note").textContent = name ? "" : wanted ? `There is no group “${wanted}” that you may see.` : "There are no work groups yet. Create one with “hearsay work”.";
    const isNew = !charts || name !== shown;
    if (name) await paintGroup(name, query, signal);
    else hideDetails();
    find("group").hidden = !name;
    // Below a long list, the group that the user has asked for would be out of sight.
    if (name && wanted && isNew && find("group").getBoundingClientRect().top > 0.6 * innerHeight) find("group").scrollIntoView();
  }
}

export function show(name, query) {
  run?.abort();
  run = new AbortController();
  if (mayList()) keepTrying(signal => watch(name, query, signal), run.signal, find("groups-note"));
  else find("groups-note").textContent = "Sign in to see the work groups.";
}
export function hide() {
  run?.abort();
  hideDetails();
}
