// Lists the steps that let a new device take over from an old one, as `hearsay rename --move` does for one topic.
// A step that has been carried out is missing from the next plan, so a replacement can be repeated after a failure.

import {changeBoard, listBoards, readBoard} from "./board_store.js";
import {askJson} from "./broker.js";
import {fits, isFilter} from "./catalog.js";
import {valuesAt} from "./directory.js";
import {readNames, writeNames} from "./names.js";

/**
 * @typedef {import("./directory.js").Value} Value
 * @typedef {import("./alarm_rule.js").Source} Source
 * @typedef {{from: Value, to?: Value}} Pair
 * @typedef {{what: string, run?: () => Promise<unknown>, problem?: string}} Step it has either `run` or `problem`
 */

const RENAME_WAIT_S = 600; // without statistics, the broker reads its log
/** @type {Record<string, string>} */
const KINDS = {alarm: "The alarm", republish: "The republish section", hook: "The hook"};

/** @type {(source?: Source) => string} */
const keyOf = source => (source ? `${source.topic}#${source.field}` : "");

/**
 * A gateway may publish the values of several devices at one topic.
 * @param {string} topic
 */
const isShared = topic => new Set(valuesAt(topic).map(value => value.device)).size > 1;

/**
 * Returns for each old topic its successor, and the pairs that a rename of the whole topic would get wrong.
 * @param {Pair[]} pairs
 */
function groupByTopic(pairs) {
  return [...new Set(pairs.map(pair => pair.from.topic))].map(topic => {
    const own = pairs.filter(pair => pair.from.topic === topic);
    const next = isShared(topic) ? topic : own.find(pair => pair.to)?.to?.topic ?? "";
    return {topic, next, own, odd: own.filter(({from, to}) => to?.topic !== next || to.field !== from.field)};
  });
}

/** @type {(pairs: Pair[]) => string[][]} */
const keysOf = pairs => pairs.map(({from, to}) => [keyOf(from), keyOf(to)]);

/** @type {(path: string, names: string[][], options?: object) => Promise<any>} */
function postNames(path, names, options) {
  const body = names.map(([from, to]) => `from=${encodeURIComponent(from)}&to=${encodeURIComponent(to)}`).join("&");
  return askJson(path, {
    method: "POST",
    headers: {"Content-Type": "application/x-www-form-urlencoded"},
    body,
    ...options,
  });
}

/** @type {(pairs: Pair[]) => Promise<Step[]>} */
async function planHistory(pairs) {
  /** @type {{renames: {from: string, to: string}[]}} */
  const {renames} = await askJson("renames");
  const missing = groupByTopic(pairs)
    .flatMap(({topic, next, own, odd}) => (odd.length > 0 ? keysOf(own) : [[topic, next]]))
    .filter(([from, to]) => to && !renames.some(one => one.from === from && one.to === to));
  const taken = renames.find(one => missing.some(([from]) => from === one.from));
  if (taken) return [{what: "The history", problem: `it continues at ${taken.to} already`}];
  const run = async () => {
    for (const names of missing) await postNames("renames", [names], {once: true, wait: RENAME_WAIT_S});
  };
  return missing.length > 0 ? [{what: "The history", run}] : [];
}

/** @type {(pairs: Pair[]) => Promise<Step[]>} */
async function planSections(pairs) {
  const names = groupByTopic(pairs).flatMap(({topic, next, odd}) => [...keysOf(next ? odd : []), [topic, next]]);
  /** @type {{sections: {kind: string, name: string, version?: string, text?: string, problem?: string}[]}} */
  const {sections} = await postNames("uses", names);
  return sections.map(({kind, name, version, text, problem}) => {
    const request = {method: "PUT", once: true, headers: {"If-Match": `"${version}"`}, body: text};
    const what = `${KINDS[kind]} “${name}”`;
    return problem ? {what, problem} : {what, run: () => askJson(`sections/${kind}/${name}`, request)};
  });
}

/** @type {(pairs: Pair[], name: string) => Promise<Step[]>} */
async function planBoard(pairs, name) {
  /** @type {(source: Source, value?: Value) => boolean} */
  const shows = ({topic, field}, value) => (field ?? "") === value?.field && fits(topic, value.topic);
  const move = (/** @type {Source} */ source) => {
    const to = !isFilter(source.topic) && pairs.find(pair => shows(source, pair.from))?.to;
    return to ? {...source, topic: to.topic, field: to.field} : source;
  };
  const moveAll = (/** @type {any[]} */ items) =>
    items.map(item => (item.series ? {...item, series: item.series.map(move)} : move(item)));
  // A board with invalid content shows nothing, so only a failed request matters.
  const board = await readBoard(name).catch(problem => ("status" in problem ? Promise.reject(problem) : undefined));
  /** @type {Source[]} */
  const sources = (board?.items ?? []).flatMap((/** @type {any} */ item) => item.series ?? item);
  const isLeft = (/** @type {Source} */ source) =>
    pairs.some(({from, to}) =>
      isFilter(source.topic) ? to && shows(source, from) && !shows(source, to) : shows(source, from) || (source.topic === from.topic && !isShared(from.topic)),
    );
  /** @type {Step[]} */
  const steps = [];
  if (sources.some(source => move(source) !== source))
    steps.push({what: `Tiles on the board “${name}”`, run: () => changeBoard(name, moveAll)});
  if (sources.some(source => move(source) === source && isLeft(source)))
    steps.push({what: `A tile on the board “${name}”`, problem: "no value of the new device fits it"});
  return steps;
}

/**
 * The new device keeps the names that it has. The old one loses its name, because topics with the same name count as
 * one device.
 * @type {(pairs: Pair[]) => Promise<Step[]>}
 */
async function planNames(pairs) {
  const old = await Promise.all(groupByTopic(pairs).map(async one => ({...one, names: await readNames(one.topic)})));
  const named = old.filter(one => Object.keys(one.names).length > 0);
  const {name, room} = Object.assign({}, ...named.map(one => one.names));
  const values = pairs.find(pair => pair.to)?.to?.device.values ?? [];
  const topics = [...new Set(values.map(value => value.topic))].filter(topic => !isFilter(topic));
  const what = "The names that you gave it";
  if (named.length === 0) return [];
  if ([...topics, ...named.map(one => one.topic)].some(isShared))
    return [{what, problem: "other devices use the same topic, so name the new one yourself"}];
  const run = async () => {
    for (const topic of topics) {
      const inherited = named.flatMap(({own, names}) =>
        own.flatMap(({from, to}) => (to?.topic === topic ? [[to.field, names.fields?.[from.field]]] : [])),
      );
      const given = await readNames(topic);
      await writeNames(topic, {name, room, ...given, fields: {...Object.fromEntries(inherited), ...given.fields}});
    }
    for (const {topic} of named) await writeNames(topic, {});
  };
  return [{what, run}];
}

/**
 * The alarms come first, since they matter most, and a rename may take minutes.
 * @type {(pairs: Pair[]) => Promise<Step[]>}
 */
export async function planReplacement(pairs) {
  const boards = (await listBoards()).map(name => planBoard(pairs, name));
  return (await Promise.all([planSections(pairs), ...boards, planHistory(pairs), planNames(pairs)])).flat();
}
