// Lists the steps that let a new device take over from an old one, as `hearsay rename --move` does for one topic.
// A step that has been carried out is missing from the next plan, so a replacement can be repeated after a failure.

import {notificationOf, ruleOf} from "./alarm_rule.js";
import {changeBoard, listBoards, readBoard} from "./board_store.js";
import {askJson} from "./broker.js";
import {fits} from "./catalog.js";
import {cluster} from "./cluster.js";
import {namesAt, refresh, valuesAt} from "./directory.js";
import {readNames, writeNames} from "./names.js";
import {moveOptions} from "./section_move.js";
import {loadSections, saveSection, sections} from "./sections.js";

/**
 * @typedef {import("./directory.js").Value} Value
 * @typedef {import("./alarm_rule.js").Source} Source
 * @typedef {{from: Value, to?: Value}} Pair
 * @typedef {{what: string, run?: () => Promise<unknown>, problem?: string, needsLogin?: boolean}} Step
 */

const RENAME_WAIT_S = 600; // without statistics, the broker reads its log
/** @type {Record<string, string>} */
const KINDS = {alarm: "Alarm", republish: "Republish section", hook: "Hook"};

/** @param {string} topic at which a gateway may publish the values of several devices */
const isShared = topic => new Set(valuesAt(topic).map(value => value.device)).size > 1;

/** @param {Pair[]} pairs */
const oldTopicsOf = pairs => [...new Set(pairs.map(pair => pair.from.topic))];

/**
 * A field that is not one of the device's values follows its topic.
 * @type {(pairs: Pair[], topic: string, field?: string) => Source | undefined}
 */
function successorOf(pairs, topic, field) {
  const own = pairs.filter(pair => pair.from.topic === topic);
  const pair = own.find(one => one.from.field === field);
  const next = pair ? pair.to?.topic : isShared(topic) ? topic : own.find(one => one.to)?.to?.topic;
  return next ? {topic: next, field: pair?.to?.field ?? field ?? ""} : undefined;
}

/**
 * The old device loses its name, because topics with the same name count as one device.
 * @type {(pairs: Pair[]) => Step[]}
 */
function planNames(pairs) {
  const [what, named] = ["Name and room", oldTopicsOf(pairs).filter(namesAt)];
  if (named.length === 0) return [];
  if (pairs.some(({from, to = from}) => isShared(from.topic) || isShared(to.topic)))
    return [{what, problem: "other devices use the same topic"}];
  const run = async () => {
    for (const {from, to} of pairs) {
      if (!to) continue;
      const [old, own] = [await readNames(from.topic), await readNames(to.topic)];
      const inherited = old.fields?.[from.field];
      await writeNames(to.topic, {...old, ...own, fields: {...(inherited && {[to.field]: inherited}), ...own.fields}});
    }
    for (const topic of named) await writeNames(topic, {});
    await refresh();
  };
  return [{what, run}];
}

/** @type {(pairs: Pair[], section: import("./sections.js").Section) => Step[]} */
function planSection(pairs, section) {
  const what = `${KINDS[section.kind]} “${section.name}”`;
  let {options} = section;
  try {
    // A topic comes after those below it, which would otherwise count as left behind.
    for (const topic of oldTopicsOf(pairs).sort().reverse())
      options = moveOptions(options, topic, field => successorOf(pairs, topic, field));
  } catch (failure) {
    return [{what, problem: /** @type {Error} */ (failure).message}];
  }
  if (JSON.stringify(options) === JSON.stringify(section.options)) return [];
  if (section.source === "file") return [{what, problem: "change it in the configuration file"}];
  if ([options.body, options.query].includes("(hidden)") && pairs.some(({from, to = from}) => from.field !== to.field))
    return [{what, problem: "check whether its secret options read an old field"}];
  // The texts that the web UI has written get the name that the new device has when this step runs.
  const [before, after] = [section.options, options].map(ruleOf);
  const written = Object.values(before ? notificationOf(before) : {});
  const isWritten = (text = "") => text && (written.includes(text) || text.includes("#charts?"));
  const run = () => {
    const texts = Object.entries(after ? notificationOf(after) : {});
    const renewed = Object.fromEntries(texts.filter(([name]) => isWritten(section.options[name]?.toString())));
    return saveSection({...section, options: {...options, ...renewed}});
  };
  return [{what, run, needsLogin: true}];
}

/** @type {(pairs: Pair[], name: string) => Promise<Step[]>} */
async function planBoard(pairs, name) {
  const move = (/** @type {Source} */ one) => ({...one, ...successorOf(pairs, one.topic, one.field ?? "")});
  const moveAll = (/** @type {any[]} */ items) =>
    items.map(item => (item.series ? {...item, series: item.series.map(move)} : move(item)));
  /** @type {(source: Source, value?: Value) => boolean} */
  const shows = ({topic, field}, value) => (field ?? "") === value?.field && fits(topic, value.topic);
  // A board with invalid content shows nothing, so only a failed request matters.
  const board = await readBoard(name).catch(problem => ("status" in problem ? Promise.reject(problem) : undefined));
  /** @type {Source[]} */
  const sources = (board?.items ?? []).flatMap((/** @type {any} */ item) => item.series ?? item);
  const isMoving = sources.some(one => move(one).topic !== one.topic || (move(one).field ?? "") !== (one.field ?? ""));
  const left = pairs.filter(({from, to}) => sources.map(move).some(one => shows(one, from) && !shows(one, to)));
  return [
    ...(isMoving ? [{what: `Tiles on the board “${name}”`, run: () => changeBoard(name, moveAll)}] : []),
    ...left.map(({from, to}) => ({
      what: `${from.name} on the board “${name}”`,
      problem: to ? "the chart’s filter does not match the new device" : "no new value continues it",
    })),
  ];
}

/** @type {(pairs: Pair[]) => Promise<Step[]>} */
async function planHistory(pairs) {
  if (cluster?.engine) return [{what: "History", problem: "JetStream cannot carry it over"}];
  /** @type {{renames: {from: string, to: string}[]}} */
  const {renames} = await askJson("renames");
  const wanted = oldTopicsOf(pairs).flatMap(topic => {
    const [own, next] = [pairs.filter(pair => pair.from.topic === topic), successorOf(pairs, topic)?.topic ?? ""];
    if (own.every(({from, to}) => to?.topic === next && to.field === from.field)) return [{from: topic, to: next}];
    return own.flatMap(({from, to}) => (to ? {from: `${topic}#${from.field}`, to: `${to.topic}#${to.field}`} : []));
  });
  const missing = wanted.filter(({from, to}) => !renames.some(one => one.from === from && one.to === to));
  const taken = renames.find(one => missing.some(({from}) => from === one.from));
  if (taken) return [{what: "History", problem: `it continues at ${taken.to} already`}];
  const run = async () => {
    for (const names of missing)
      await askJson("renames", {method: "POST", body: new URLSearchParams(names), once: true, wait: RENAME_WAIT_S});
  };
  return missing.length > 0 ? [{what: "History", run}] : [];
}

/**
 * The history comes last, since a rename may take minutes.
 * @type {(pairs: Pair[]) => Promise<Step[]>}
 */
export async function planReplacement(pairs) {
  const [boards, history] = await Promise.all([listBoards(), planHistory(pairs), loadSections()]);
  /** @type {{kind: string, name: string, broker: string, how: string}[]} */
  const differences = cluster?.differences ?? [];
  /** @type {{muted?: {alarm: string, topic?: string}[]}} */
  const {muted = []} = cluster?.engine ? {} : await askJson("alarms");
  return [
    ...planNames(pairs),
    ...sections.flatMap(section => planSection(pairs, section)),
    ...muted
      .filter(({topic = ""}) => pairs.some(({from, to = from}) => fits(topic, from.topic) && !fits(topic, to.topic)))
      .map(({alarm}) => ({what: `Mute of “${alarm}”`, problem: "it does not cover the new device"})),
    ...differences
      .filter(one => KINDS[one.kind] && one.how !== "only_here")
      .map(({kind, name, broker}) => ({what: `${KINDS[kind]} “${name}”`, problem: `check it at the broker ${broker}`})),
    ...(await Promise.all(boards.map(name => planBoard(pairs, name)))).flat(),
    ...history,
    ...pairs
      .filter(({from, to}) => from.isMeter && !to)
      .map(({from}) => ({what: `History of ${from.name}`, problem: "for another unit, use “hearsay rename --factor”"})),
    ...(cluster?.members.some((/** @type {any} */ one) => one.reachable === false)
      ? [{what: "Changes at an unreachable broker", problem: "repeat this when it is back"}]
      : []),
  ];
}
