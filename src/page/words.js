// Numbers, times and elements, as this page writes them.  What comes from outside goes into textContent alone.

import {remembering} from "./remembering.js";

export const find = id => document.getElementById(id);

/**
 * Returns an element of index.html, and throws if it has another type.
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 * @returns {T}
 */
export function findAs(id, type) {
  const element = find(id);
  if (!(element instanceof type)) throw new TypeError(`#${id} is not a ${type.name}`);
  return element;
}

/** Text that has not changed keeps its selection, and screen readers do not repeat it. */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** An element with a class and text, or with children. */
export function make(tag, className, ...inside) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...inside);
  return element;
}

export function draw(tag, attributes, ...inside) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...inside);
  return element;
}

/** A plain button. `label` is its name for screen readers, if the text alone does not tell it from others. */
export function button(text, onClick, label) {
  const element = make("button", "quiet", text);
  element.type = "button";
  if (label) element.setAttribute("aria-label", label);
  element.addEventListener("click", onClick);
  return element;
}

/** @type {(first: string | Node, second?: string | Node) => HTMLElement} a cell's text, with a remark below it */
export const twoLines = (first, second = "") => make("div", "", make("div", "", first), make("div", "note", second));

export const link = (href, text) => Object.assign(make("a", "", text), {href});

export const inHash = remembering(text => encodeURIComponent(text).replaceAll("%2F", "/").replaceAll("%2B", "+"));

/**
 * Returns the URL of a view, such as #topic/home/hall?field=lux. main.js takes it apart.
 * @param {string} view
 * @param {Iterable<string[]>} query pairs of a name and a value
 */
export function hashOf(view, subject = "", query = []) {
  let pairs = "";
  for (const pair of query) pairs += `${pairs ? "&" : "?"}${inHash(pair[0])}=${inHash(pair[1])}`;
  return `#${view}${subject && `/${inHash(subject)}`}${pairs}`;
}

/** Returns the pairs of `query`, with each name in `changes` replaced by its list of values. */
export const changed = (query, changes) => [...[...query].filter(([name]) => !(name in changes)),
  ...Object.entries(changes).flatMap(([name, values]) => values.map(value => [name, value]))];

/** Replaces the children of an element unless they would look the same, so that a refresh takes neither the focus nor a click. */
export function fill(element, children) {
  const isSame = children.length === element.childNodes.length && children.every((child, i) => child.isEqualNode(element.childNodes[i]));
  if (!isSame) element.replaceChildren(...children);
}

/** Moving an element takes the focus from it, so this replaces the children only if they or their order have changed. */
export function arrange(element, children) {
  if (children.length !== element.children.length || children.some((child, i) => child !== element.children[i])) element.replaceChildren(...children);
}

/** Lets the browser save bytes or text as a file. The name keeps only letters and digits. */
export function saveFile(name, extension, content) {
  const anchor = link(URL.createObjectURL(new Blob([content], {type: "application/octet-stream"})), "");
  anchor.download = `${name.replace(/[^\p{L}\p{N}]+/gu, "-").slice(-100)}.${extension}`;
  anchor.click();
  setTimeout(() => URL.revokeObjectURL(anchor.href), 60000);
}

/** Returns the parts of a topic such that a line breaks after a slash, and not inside a level. */
export const breakable = topic => topic.split("/").flatMap((level, i) => i === 0 ? [level] : ["/", make("wbr"), level]);

/** Control characters would be invisible, or break the line. */
export const visible = text => text.replace(/[\0-\x08\x0b-\x1f\x7f]/g, c => c === "\x7f" ? "␡" : String.fromCharCode(0x2400 + c.charCodeAt(0)));

/**
 * Fills a table from lists of cells. If a row's key is the same as before, its unchanged cells stay, and keep the focus.
 * Each cell gets the name of its column, which a phone shows beside it.
 */
export function fillTable(table, rows, keys = []) {
  const body = table.tBodies[0], columns = table.tHead.rows[0].cells;
  while (body.rows.length > rows.length) body.deleteRow(-1);
  rows.forEach((cells, i) => {
    const row = body.rows[i] ?? body.insertRow();
    if (row.key !== keys[i]) row.replaceChildren();
    row.key = keys[i];
    cells.forEach((content, k) => {
      const cell = row.cells[k] ?? row.insertCell();
      cell.dataset.column = columns[k].textContent;
      if (cell.textContent !== (content.textContent ?? content)) cell.replaceChildren(content);
    });
  });
  table.hidden = rows.length === 0;
}

export function toBase64(data) {
  let text = "";
  for (let at = 0; at < data.length; at += 8192) text += String.fromCharCode(...data.subarray(at, at + 8192));
  return btoa(text);
}

export function fromBase64(base64) {
  const text = atob(base64);
  return new Uint8Array(text.length).map((_, i) => text.charCodeAt(i));
}

// These do without Intl, whose first use delays the start of the web UI.
export const count = n => String(Math.round(n)).replace(/\B(?=(\d{3})+$)/g, ",");
const fourDigits = n => Number((n * (1 + Number.EPSILON)).toPrecision(4)); // in binary, 21.455 is slightly less than it looks
/** Rounds a reading to four digits, but keeps all digits before the point. */
export const rounded = n => Math.abs(n) >= 1e15 || (n !== 0 && Math.abs(n) < 1e-6) ? n.toExponential(2) : Math.abs(n) >= 999.95 ? count(n) : String(fourDigits(n));
/** "1 broker", "3 brokers". */
export const many = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

export const perSecond = n => `${n < 10 ? Number(n.toFixed(1)) : count(n)} / s`;

export function bytes(n) {
  if (n === 1) return "1 byte";
  const unit = ["bytes", "KB", "MB", "GB", "TB"];
  let i = 0;
  while (n >= 1000 && i < unit.length - 1) { n /= 1000; i++; }
  return `${i > 0 && n < 100 ? n.toFixed(1) : Math.round(n)} ${unit[i]}`;
}

/** No line breaks before an abbreviated unit. */
export function duration(seconds) {
  if (seconds < 100) return `${Math.round(seconds)}\xa0s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)}\xa0min`;
  if (seconds < 172800) return many(Math.round(seconds / 3600), "hour");
  if (seconds < 86400 * 730) return many(Math.round(seconds / 86400), "day");
  return many(Math.round(seconds / 86400 / 365), "year");
}

let clockErrorMs = 0;
/** Returns the time by the broker's clock. The clock of a wall display is often wrong. */
export const now = () => Date.now() - clockErrorMs;

/** Takes the header Date of an answer, which is too coarse to correct a few seconds. */
export function setClock(date) {
  const errorMs = Date.now() - Date.parse(date);
  clockErrorMs = Math.abs(errorMs) > 5000 ? errorMs : 0;
}

export const age = iso => duration(Math.max(0, now() - Date.parse(iso)) / 1000);

/** Returns "2026-01-02T15:04:05" in the browser's time zone, or "" for an invalid time. */
export function localTime(when) {
  const time = new Date(when);
  return new Date(time - time.getTimezoneOffset() * 60000).toJSON()?.slice(0, 19) ?? "";
}

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/** Returns the parts of the page's one format for dates, "2 Jan 2026, 15:04:05". The axis of a chart shows some of them. */
export function dateParts(when) {
  const time = new Date(when);
  return {day: time.getDate(), month: MONTHS[time.getMonth()], year: time.getFullYear(), time: localTime(when).slice(11)};
}

export function dateOf(when) {
  const {day, month, year} = dateParts(when);
  return `${day} ${month} ${year}`;
}

export const dateAndTime = when => `${dateOf(when)}, ${dateParts(when).time}`;

export const pause = ms => new Promise(done => setTimeout(done, ms));

/** Calls `task` until the signal ends, while somebody looks at the page. `task` may return another pause than `pauseMs`. */
export async function repeat(task, pauseMs, signal) {
  for (await seen(); !signal?.aborted; await seen()) await pause(await task() ?? pauseMs);
}

/** Resolves at once if somebody looks at the page, else when they do again. */
export function seen() {
  if (!document.hidden) return Promise.resolve();
  return new Promise(done => document.addEventListener("visibilitychange", done, {once: true}));
}
