// Reads and writes boards. A board is the retained message at $boards/NAME; docs/operation/PAGE.md has its format.
// Any client with the right to publish may have written it, so each member is checked before the page uses it.

import {ask, askJson, inPath, mayList, rights} from "./broker.js";
import {isFilter} from "./catalog.js";
import {SOURCES_MAX} from "./chart.js";
import {readRetained, readValues} from "./messages.js";
import {resolve} from "./ranges.js";
import {COUNTERS, KINDS, PERIODS} from "./series.js";
import {bytes} from "./words.js";

const PREFIX = "$boards/", BYTES_MAX = 64000, ITEMS_MAX = 100, BOARD_SOURCES_MAX = 200, BOARDS_MAX = 200, TEXT_MAX = 100;
const ANSWER_BYTES_MAX = 6 * BYTES_MAX + 20000; // JSON may write a byte as six, and the message has headers

export const topicOf = name => PREFIX + name;
export const isBoardName = name => /^[^/+#\0-\x1f\x7f]{1,60}$/u.test(name);

const isText = (value, most) => typeof value === "string" && value.length <= most && value.isWellFormed();
const isTopic = value => isText(value, 512) && /^[^\0-\x1f\x7f-\x9f]+$/.test(value) && !value.startsWith("$hearsay/");

function checkSource(source, mayBeFilter) {
  if (!isTopic(source?.topic) || (!mayBeFilter && isFilter(source.topic))) throw new Error(`needs a “topic”${mayBeFilter ? "" : " without + or #"}`);
  if (!isText(source.field ?? "", 256)) throw new Error("has a “field” that is not a string of up to 256 characters");
  if (source.as && !KINDS.has(source.as)) throw new Error("has an “as” other than line, meter, energy or state");
  if (source.per && !PERIODS.has(source.per)) throw new Error("has a “per” other than hour, day, month or year");
  if (source.counter && !COUNTERS.has(source.counter)) throw new Error("has a “counter” other than lifetime, restarting or net");
}

function checkItem(item) {
  for (const member of ["name", "unit", "since", "until"])
    if (!isText(item?.[member] ?? "", TEXT_MAX)) throw new Error(`has a “${member}” that is not a string of up to ${TEXT_MAX} characters`);
  if (item?.series === undefined) return checkSource(item, false);
  if (!Array.isArray(item.series) || item.series.length < 1 || item.series.length > SOURCES_MAX) throw new Error(`needs 1 to ${SOURCES_MAX} “series”`);
  item.series.forEach(source => checkSource(source, true));
  try {
    return resolve({since: item.since || "1d", until: item.until});
  } catch {
    throw new Error("has a “since” or “until” that is no range of time");
  }
}

const tooLong = () => new Error(`It is larger than ${bytes(BYTES_MAX)}. Split it into several boards.`);

/** Returns the board in a text, with any members that this page does not know. It throws an error that says what is wrong. */
function parse(text) {
  if (new TextEncoder().encode(text).length > BYTES_MAX) throw tooLong();
  let board;
  try {
    board = JSON.parse(text);
  } catch {
    throw new Error("It is not JSON.");
  }
  if (!Array.isArray(board?.items)) throw new Error("It has no list “items”.");
  if (board.items.length > ITEMS_MAX) throw new Error(`It has more than ${ITEMS_MAX} items. Split it into several boards.`);
  board.items.forEach((item, i) => {
    try {
      checkItem(item);
    } catch (problem) {
      throw new Error(`Its item ${i + 1} ${problem.message}.`);
    }
  });
  if (board.items.flatMap(item => item.series ?? []).length > BOARD_SOURCES_MAX) throw new Error(`Its charts have more than ${BOARD_SOURCES_MAX} series. Split it into several boards.`);
  return board;
}

/** Returns a board, or undefined if there is none. */
export async function readBoard(name) {
  const message = await readRetained(topicOf(name), ANSWER_BYTES_MAX);
  if (message?.isTooLong) throw tooLong();
  return message && parse(message.body ?? "");
}

/** Returns the sorted names of the boards that the user may read. */
export async function listBoards() {
  if (!mayList()) return [];
  const {topics} = await askJson(`topics?early=1&limit=${BOARDS_MAX}&prefix=${encodeURIComponent(PREFIX)}`, {wait: 15});
  const found = await readValues(topics.map(one => one.topic));
  return [...found.values()].filter(one => one.hasRetained).map(one => one.topic.slice(PREFIX.length)).filter(isBoardName).sort((a, b) => a.localeCompare(b));
}

/** Returns the board of the overview: the one with the user's name, or else "home". */
export const ownBoard = names => names.includes(rights.user) ? rights.user : "home";

const publish = (name, body) => ask(`topics/${inPath(topicOf(name))}`, {method: "POST", body, once: true, headers: {"Content-Type": "application/json", "Hearsay-Retain": "1"}});

/** Replaces the items by `change(items)`. It reads the board first, so that it keeps what another browser has changed meanwhile. */
export async function changeBoard(name, change) {
  const board = await readBoard(name) ?? {items: []}, text = JSON.stringify({...board, items: change(board.items)});
  parse(text);
  await publish(name, text);
}

export const removeBoard = name => publish(name, "");
