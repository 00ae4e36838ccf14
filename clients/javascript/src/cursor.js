// Merges cursors, because a publish has room for only one, and tells which messages a cursor covers.
// The broker's src/codec/cursor.h describes their format.

import {fromBase64, toBase64} from "./wire.js";

const VERSION = 1;
const PREFIX_BYTES = 5; // the version and the cluster
const STREAM_BYTES = 8;
const CHECKSUM_BYTES = 4;

/** @typedef {{prefix: string, stamp: bigint, marks: Map<string, bigint>}} Cursor its strings have a character for each byte */

/** Returns a cursor that covers all of these. If they cannot be merged, the last one counts. @param {string[]} texts */
export function mergeCursors(texts) {
  const last = texts[texts.length - 1];
  const merged = texts.length > 1 && decode(last);
  if (!merged) return last;
  for (const cursor of texts.slice(0, -1).map(decode)) {
    if (cursor?.prefix !== merged.prefix) continue;
    if (cursor.stamp > merged.stamp) merged.stamp = cursor.stamp;
    for (const [stream, number] of cursor.marks)
      if (number > (merged.marks.get(stream) ?? -1n)) merged.marks.set(stream, number);
  }
  return encode(merged);
}

/**
 * Returns the highest number that a cursor covers in each stream, whose name is written as in a message's id.
 * @param {string} text @returns {Map<string, number> | undefined} nothing if the text is not a cursor
 */
export function decodeMarks(text) {
  const toHex = (/** @type {string} */ stream) =>
    Array.from(stream, byte => byte.charCodeAt(0).toString(16).padStart(2, "0")).join("");
  const marks = decode(text)?.marks;
  return marks && new Map(Array.from(marks, ([stream, number]) => [toHex(stream), Number(number)]));
}

/** Returns nothing for a format that this client does not know. @param {string} text @returns {Cursor | undefined} */
function decode(text) {
  if (!/^([\w-]{4})*([\w-]{2,3})?$/.test(text)) return;
  const bytes = fromBase64(text.replaceAll("-", "+").replaceAll("_", "/"));
  const end = bytes.length - CHECKSUM_BYTES;
  if (bytes[0] !== VERSION || checksum(bytes.subarray(0, end)).join() !== bytes.subarray(end).join()) return;
  let at = 0;
  const takeBytes = (/** @type {number} */ count) => String.fromCharCode(...bytes.subarray(at, (at += count)));
  const takeNumber = () => {
    let number = 0n;
    for (let shift = 0n; at < end && shift < 64n; shift += 7n) {
      number |= BigInt(bytes[at] & 0x7f) << shift;
      if (bytes[at++] < 0x80) break;
    }
    return number;
  };
  const cursor = {prefix: takeBytes(PREFIX_BYTES), stamp: takeNumber(), marks: new Map()};
  for (let count = takeNumber(); count > 0 && at < end; count--)
    cursor.marks.set(takeBytes(STREAM_BYTES), takeNumber());
  return at === end ? cursor : undefined;
}

/** @param {Cursor} cursor */
function encode({prefix, stamp, marks}) {
  /** @type {number[]} */
  const bytes = [];
  const addBytes = (/** @type {string} */ text) => bytes.push(...Array.from(text, byte => byte.charCodeAt(0)));
  const addNumber = (/** @type {bigint} */ number) => {
    for (; number >= 0x80n; number >>= 7n) bytes.push(Number(number & 0x7fn) | 0x80);
    bytes.push(Number(number));
  };
  addBytes(prefix);
  addNumber(stamp);
  addNumber(BigInt(marks.size));
  for (const [stream, number] of [...marks].sort(([a], [b]) => (a < b ? -1 : 1))) {
    addBytes(stream);
    addNumber(number);
  }
  const base64 = toBase64(new Uint8Array([...bytes, ...checksum(bytes)]));
  return base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Returns the bytes of the CRC-32. @param {Iterable<number>} bytes */
function checksum(bytes) {
  let crc = -1;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0xedb88320 : 0);
  }
  return [24, 16, 8, 0].map(shift => (~crc >>> shift) & 0xff);
}
