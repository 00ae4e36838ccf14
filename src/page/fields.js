// Splits a JSON body into lines, and finds the numbers that a chart can show.
//
// The lines are made from the tokens of the body, not from parsed values, so that 21.50 and a 64-bit id appear as they
// were sent. Paths and numbers follow the rules of GET /series (docs/reference/HISTORY.md), so that the web UI offers a chart
// only for fields that have one.

import {rights} from "./broker.js";

const DEPTH_MAX = 32, PATH_MAX = 256, CHARACTERS_MAX = 1 << 20;
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],]|[^\s{}[\],:"]+/g;

/**
 * Returns the lines of a JSON object or array, or null for any other text and for JSON that is too long or too deep.
 * A line has {depth, label, text, comma}. A line with a single value also has that value's `path`, unless it is too long.
 */
export function jsonLines(body = "") {
  if (body.length > CHARACTERS_MAX || !/^\s*[{[]/.test(body)) return null;
  try {
    JSON.parse(body);
  } catch {
    return null;
  }
  const lines = [], parents = [];
  let key = "";
  for (const [text] of body.matchAll(TOKEN)) {
    const parent = parents.at(-1), depth = parents.length;
    if (text === ",") {
      lines.at(-1).comma = ",";
    } else if (text === "}" || text === "]") {
      parents.pop();
      lines.push({depth: depth - 1, label: "", text, comma: ""});
    } else if (parent?.isObject && !key) {
      key = text;
    } else {
      let path = "";
      if (key) path = (depth > 1 ? `${parent.path}.` : "") + JSON.parse(key).replace(/[.[\\]/g, "\\$&");
      else if (parent) path = `${parent.path}[${parent.index++}]`;
      const opens = text === "{" || text === "[";
      lines.push({depth, label: key && `${key}: `, text, comma: "", path: opens || path.length > PATH_MAX ? undefined : path});
      if (opens && parents.push({path, isObject: text === "{", index: 0}) > DEPTH_MAX) return null;
      key = "";
    }
  }
  return lines;
}

/** Statistics count some more words, and numbers with a unit. The broker knows the units by name; this goes by their shape. */
function readingOf(word) {
  if (word === "open" || word === "online") return 1;
  if (word === "closed" || word === "offline") return 0;
  const [, number] = /^([-+]?(?:0|[1-9]\d{0,20})(?:\.\d+)?)\s*(?:[\p{L}%‰°℃℉€$/]{1,6}[23²³]?)?$/u.exec(word) ?? [];
  return number && Number(number);
}

/** Returns the number for which a JSON value or a plain body stands, or undefined. */
export function numberOf(text = "") {
  const word = text.trim().replace(/^"(.*)"$/, "$1").trim().toLowerCase();
  if (word === "true" || word === "on") return 1;
  if (word === "false" || word === "off") return 0;
  if (rights.statistics && !/^[-+.\de]+$/.test(word)) return readingOf(word.replace(/\0$/, ""));
  if (word.length > 63 || !/^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/.test(word)) return undefined;
  return Math.abs(word) <= 1e100 ? Number(word) : undefined;
}

/** Returns the number at a path of a body, or undefined. The path "" stands for the whole body. */
export const numberAt = (body, path) => numberOf(path === "" ? body : jsonLines(body)?.find(line => line.path === path)?.text);
