// Numbers, times and elements, as this page writes them.  What comes from outside goes into textContent alone.

export const find = id => document.getElementById(id);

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

export const link = (href, text) => Object.assign(make("a", "", text), {href});

/** Returns the URL of a view, such as #topic/home/hall?field=lux. main.js takes it apart. */
export const hashOf = (view, subject, query = "") => `#${view}/${encodeURIComponent(subject).replaceAll("%2F", "/")}${String(query) && `?${query}`}`;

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

const whole = new Intl.NumberFormat("en");
export const count = n => whole.format(Math.round(n));
/** "1 broker", "3 brokers". */
export const many = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

export function bytes(n) {
  if (n === 1) return "1 byte";
  const unit = ["bytes", "KB", "MB", "GB", "TB"];
  let i = 0;
  while (n >= 1000 && i < unit.length - 1) { n /= 1000; i++; }
  return `${i > 0 && n < 100 ? n.toFixed(1) : Math.round(n)} ${unit[i]}`;
}

export function duration(seconds) {
  if (seconds < 100) return `${Math.round(seconds)} s`;
  if (seconds < 6000) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172800) return many(Math.round(seconds / 3600), "hour");
  return many(Math.round(seconds / 86400), "day");
}

/** Of an ISO time: today's without the date. */
export function clock(iso) {
  const time = new Date(iso);
  const pad = (n, width = 2) => String(n).padStart(width, "0");
  const day = time.toDateString() === new Date().toDateString() ? "" : `${pad(time.getMonth() + 1)}-${pad(time.getDate())} `;
  return `${day}${pad(time.getHours())}:${pad(time.getMinutes())}:${pad(time.getSeconds())}` + (day ? "" : `.${pad(time.getMilliseconds(), 3)}`);
}

export const age = iso => duration(Math.max(0, Date.now() - Date.parse(iso)) / 1000);

/** Returns "2026-01-02T15:04:05" in the browser's time zone, or "" for an invalid time. */
export function localTime(when) {
  const time = new Date(when);
  return new Date(time - time.getTimezoneOffset() * 60000).toJSON()?.slice(0, 19) ?? "";
}

const monthAndDay = new Intl.DateTimeFormat("en", {month: "short", day: "numeric"});
/** Returns "Jan 2, 15:04:05". */
export const dayAndTime = ms => `${monthAndDay.format(ms)}, ${localTime(ms).slice(11)}`;

export const pause = ms => new Promise(done => setTimeout(done, ms));

/** Resolves at once if somebody looks at the page, else when they do again. */
export function seen() {
  if (!document.hidden) return Promise.resolve();
  return new Promise(done => document.addEventListener("visibilitychange", done, {once: true}));
}
