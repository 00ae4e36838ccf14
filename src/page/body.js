// Shows the body of a message: as one line, as formatted JSON, as text, as a picture or as a hex dump.
//
// Anybody may have written a body and its Content-Type. A body therefore counts as a picture only if it begins like a
// PNG, JPEG, GIF or WebP file. SVG and HTML are text, and a download never has a type or a name that a browser would run.

import {jsonLines, numberOf} from "./fields.js";
import {readWhole} from "./messages.js";
import {breakable, button, bytes, dateAndTime, find, fromBase64, make, saveFile, visible} from "./words.js";

const KEPT_CHARACTERS = 4000; // a multiple of 4, so that cut base64 stays valid
const PINNED_CHARACTERS = 20; // a longer text is no value for a board
const PREVIEW = {lines: 200, characters: 4000, hexBytes: 256};
const PART = {characters: 200000, hexBytes: 32768}; // the dialog adds this much at a time
const PICTURES = {png: /^\x89PNG\r\n/, jpeg: /^\xff\xd8\xff/, gif: /^GIF8[79]a/, webp: /^RIFF....WEBP/s};

const dataOf = message => message.body === undefined ? fromBase64(message.body_base64) : new TextEncoder().encode(message.body);
/** Binary data can be valid UTF-8 by chance. Control characters that text does not use give it away. */
const isBinary = message => message.body === undefined || /[\0-\x06\x0e-\x1a]/.test(message.body.slice(0, KEPT_CHARACTERS));
const hex = data => Array.from(data, byte => byte.toString(16).padStart(2, "0")).join(" ");

export function sizeOf({wholeBytes, body, body_base64: base64}) {
  if (wholeBytes) return wholeBytes;
  return body === undefined ? base64.length / 4 * 3 - base64.endsWith("=") - base64.endsWith("==") : new TextEncoder().encode(body).length;
}

function pictureFormat(message) {
  const start = atob(message.body_base64?.slice(0, 16) ?? "");
  return Object.keys(PICTURES).find(format => PICTURES[format].test(start));
}

/** Returns the message with at most the start of a long body, which is all that lists keep. */
export function shorten(message) {
  const member = message.body === undefined ? "body_base64" : "body";
  if (message[member].length <= KEPT_CHARACTERS) return message;
  // A slice alone would keep the whole string alive.
  return {...message, wholeBytes: sizeOf(message), [member]: structuredClone(message[member].slice(0, KEPT_CHARACTERS))};
}

/** Returns the text that stands for a shortened message in a list. */
export function summaryOf(message) {
  if (!isBinary(message)) return message.wholeBytes ? `${message.body}… (${bytes(message.wholeBytes)})` : message.body || "(empty)";
  const format = pictureFormat(message), size = sizeOf(message);
  if (format) return `${format.toUpperCase()} picture, ${bytes(size)}`;
  return `${bytes(size)}: ${hex(dataOf(message).subarray(0, 8))}${size > 8 ? "…" : ""}`;
}

function hexDump(data, from, to) {
  const width = innerWidth < 1100 ? 8 : 16;
  let dump = "";
  for (let at = from; at < Math.min(to, data.length); at += width) {
    const row = data.subarray(at, at + width), letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    dump += `${at.toString(16).padStart(6, "0")}  ${hex(row).padEnd(3 * width)} ${letters}\n`;
  }
  return dump;
}

const cutNote = () => make("p", "note", "This is only the beginning. “Full message” shows the rest.");

function hexPreview(message) {
  const dump = make("pre", "hex", hexDump(dataOf(shorten(message)), 0, PREVIEW.hexBytes));
  return sizeOf(message) > PREVIEW.hexBytes ? [dump, cutNote()] : [dump];
}

/** If the picture turns out to be damaged, the elements that `fallback` returns replace it. */
function pictureOf(message, fallback) {
  const image = make("img");
  image.alt = `Picture in ${message.topic}`;
  image.addEventListener("error", () => image.replaceWith(...fallback(message)));
  image.src = `data:image/${pictureFormat(message)};base64,${message.body_base64}`;
  return image;
}

/** Returns the elements that show a value. Fields that differ from `previous` are marked, and each field gets `buttonsOf(path, isNumber, text)`. */
export function previewOf(message, previous, buttonsOf) {
  if (pictureFormat(message)) return [pictureOf(message, hexPreview)];
  if (isBinary(message)) return hexPreview(message);
  const lines = jsonLines(message.body) ?? [{depth: 0, label: "", text: message.body || "(empty)", comma: "", path: ""}];
  const oldLines = lines.length > 1 && jsonLines(previous?.body);
  const oldValues = oldLines && new Map(oldLines.map(line => [line.path, line.text]));
  let isCut = lines.length > PREVIEW.lines;
  const cut = text => {
    isCut ||= text.length > PREVIEW.characters;
    return visible(text.slice(0, PREVIEW.characters));
  };
  const elements = lines.slice(0, PREVIEW.lines).map(({depth, label, text, comma, path}) => {
    const isChanged = oldValues && path !== undefined && oldValues.get(path) !== text;
    const value = make(isChanged ? "mark" : "span", "", cut(text));
    if (isChanged) value.title = oldValues.has(path) ? `was ${oldValues.get(path).slice(0, 100)}` : "new field";
    const line = make("div", "json", make("span", "", make("span", "key", cut(label)), value, comma));
    line.style.paddingLeft = `${Math.min(depth, 8) * 2}ch`;
    const isNumber = numberOf(text) !== undefined;
    if (path !== undefined && (isNumber || text.length <= PINNED_CHARACTERS)) line.append(...buttonsOf(path, isNumber, text));
    return line;
  });
  return isCut ? [...elements, cutNote()] : elements;
}

export function download(message) {
  const extension = pictureFormat(message) ?? (isBinary(message) ? "bin" : jsonLines(message.body) ? "json" : "txt");
  saveFile(message.topic, extension, dataOf(message));
}

// ---- the dialog with a whole body ----

const dialog = find("whole");
let opened; // the message that the dialog shows or waits for

/** Laying out megabytes at once would freeze the page, so a button adds one part after another. */
function textInParts(message) {
  const data = isBinary(message) && dataOf(message);
  const text = jsonLines(message.body)?.map(line => "  ".repeat(line.depth) + line.label + line.text + line.comma).join("\n") ?? message.body;
  const block = make("pre", data ? "hex" : "");
  let to = 0;
  const more = button("Show more", () => {
    const from = to;
    to += data ? PART.hexBytes : PART.characters;
    block.append(data ? hexDump(data, from, to) : visible(text.slice(from, to)));
    more.hidden = to >= (data || text).length;
  });
  more.click();
  return [block, more];
}

export async function openWhole(message) {
  opened = message;
  find("whole-name").replaceChildren(...breakable(message.topic));
  find("whole-facts").textContent = `${dateAndTime(message.time)} · ${bytes(sizeOf(message))}`;
  find("whole-body").textContent = "Loading…";
  find("whole-download").disabled = true;
  dialog.showModal();
  try {
    const whole = await readWhole(message);
    if (opened !== message) return;
    opened = whole;
    find("whole-body").replaceChildren(...pictureFormat(whole) ? [pictureOf(whole, textInParts)] : textInParts(whole));
    find("whole-download").disabled = false;
  } catch (problem) {
    if (opened === message) find("whole-body").textContent = problem.message;
  }
}

find("whole-download").addEventListener("click", () => download(opened));
dialog.addEventListener("close", () => {
  if (dialog.open) return; // the event comes late, and the dialog already has another message
  opened = undefined;
  find("whole-body").replaceChildren();
});
