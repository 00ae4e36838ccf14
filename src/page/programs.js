// The programs that publish and read over HTTP and JSON sockets, in the view Clients (docs/operation/CLIENTS.md).

import {askJson} from "./broker.js";
import {bytes, count, duration, fillTable, findAs, many, perSecond, setText, twoLines, visible} from "./words.js";

/**
 * @typedef {object} Program one user at one address and broker
 * @property {string} user
 * @property {string} address
 * @property {string} protocol
 * @property {string} broker
 * @property {number} connections
 * @property {number} messages_per_second
 * @property {number} bytes_per_second
 * @property {number} reads_per_second
 * @property {number} lag_ms
 * @property {number} idle_ms
 */

const SHOWN_MAX = 100;
const WAIT_S = 3; // for the other brokers

/** @param {string} name */
const part = name => findAs(`programs-${name}`, HTMLElement);
const order = findAs("programs-order", HTMLSelectElement);
let search = "";
let serial = 0; // of the newest load, which alone may change the view

/** @param {number} ms */
const shortDuration = ms => (ms < 1000 ? `${count(ms)} ms` : duration(ms / 1000));

/** @param {Program} program */
const cellsOf = program => [
  twoLines(visible(program.user), program.address),
  twoLines(program.protocol.toUpperCase().replace("+", " and "), many(program.connections, "connection")),
  program.broker,
  twoLines(perSecond(program.messages_per_second), `${bytes(Math.round(program.bytes_per_second))} / s`),
  perSecond(program.reads_per_second),
  program.lag_ms > 0 ? shortDuration(program.lag_ms) : "none",
  program.idle_ms < 1000 ? "now" : `${duration(program.idle_ms / 1000)} ago`,
];

/** @param {string} text that a program's user, address or protocol must contain */
export async function loadPrograms(text) {
  const own = ++serial;
  search = text;
  /** @type {{programs: Program[], total: number, missing?: {broker: string, detail: string}[], failure?: string}} */
  const answer = await askJson(
    `programs?all=1&sort=${order.value}&limit=${SHOWN_MAX}&search=${encodeURIComponent(text)}`,
    {wait: WAIT_S},
  ).catch(problem => ({programs: [], total: 0, failure: `The programs could not be listed: ${problem.message}`}));
  if (own !== serial) return;
  const {programs, total, missing = [], failure} = answer;
  const none = text ? "No program matches." : "No program has published or read in the last five minutes.";
  const rest = total > programs.length ? `These are the first ${count(programs.length)}. Search to find others.` : "";
  findAs("programs", HTMLElement).hidden = false;
  fillTable(part("list"), programs.map(cellsOf), programs);
  setText(part("count"), total > 0 ? many(total, "program") : "");
  setText(part("missing"), missing.map(one => `The programs of ${one.broker} are left out: ${one.detail}.`).join("\n"));
  setText(part("note"), failure ?? (total === 0 ? none : rest));
}

order.addEventListener("change", () => loadPrograms(search));
