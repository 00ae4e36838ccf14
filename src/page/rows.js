// Rows of messages.  A row is used again for later messages, so that a busy topic leaves no garbage behind.

import {openWhole, shorten, summaryOf} from "./body.js";
import {breakable, button, dateAndTime, hashOf, make, visible} from "./words.js";

const BREAKS_MAX = 30;

/** Compact JSON has no spaces. Its first fields, which are all that a closed row shows, get a place to break after each. */
function withBreaks(text) {
  const fields = text.split(/(?<=,)(?=")/);
  return [...fields.splice(0, Math.min(BREAKS_MAX, fields.length - 1)).flatMap(field => [field, make("wbr")]), fields.join("")];
}

function more(row) {
  const {time, origin, id, lamport, type, meta, retain, late} = row.message;
  const said = [`${dateAndTime(time)}${time.slice(19, 23)} at ${origin}`, id ? `id ${id}` : "not stored", `Lamport time ${lamport}`, type, retain && "retained", late && "arrived before a message on which it may depend",
    ...Object.entries(meta ?? {}).map(([name, value]) => `${name}: ${value}`)];
  return said.filter(Boolean).join("\n");
}

function paint(row) {
  const isOpen = row.classList.contains("open");
  row.button.replaceChildren(...withBreaks(visible(isOpen ? `${row.body}\n\n${more(row)}` : row.body)));
  row.button.setAttribute("aria-expanded", isOpen);
  row.button.nextSibling?.remove();
  if (isOpen) row.button.after(button("Full message", () => openWhole(row.message)));
}

export function newRow() {
  const row = make("tr");
  row.cells4 = [make("td"), make("td"), make("td"), make("td")];
  row.button = make("button", "body");
  row.link = make("a");
  row.button.type = "button";
  row.button.addEventListener("click", () => {
    row.classList.toggle("open");
    paint(row);
  });
  row.append(...row.cells4);
  return row;
}

export function showMessage(row, message) {
  const [time, topic, body, origin] = row.cells4;
  row.className = "";
  row.message = shorten(message);
  row.body = summaryOf(row.message);
  time.textContent = dateAndTime(message.time);
  row.link.replaceChildren(...breakable(visible(message.topic)));
  row.link.href = hashOf("topic", message.topic);
  if (row.link.parentNode !== topic) topic.replaceChildren(row.link);
  if (row.button.parentNode !== body) body.replaceChildren(row.button);
  paint(row);
  origin.textContent = origin.title = message.origin;
  return row;
}

/** Something that is no message: kind is a class. */
export function showNote(row, kind, words) {
  const [time, topic, body, origin] = row.cells4;
  row.className = kind;
  row.message = undefined;
  time.textContent = topic.textContent = origin.textContent = origin.title = "";
  body.textContent = words;
  return row;
}

export function gapWords(gap) {
  const n = gap.to - gap.from + 1;
  return `${n === 1 ? "A message" : `${n} messages`} of ${gap.origin || "a broker"} ${n === 1 ? "is" : "are"} gone: removed by retention, or lost with a disk`;
}
