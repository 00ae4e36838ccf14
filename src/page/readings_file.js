// Downloads the single readings behind a chart. They come from GET /series, as the chart does, so they follow renames
// and removals, and need no statistics.

import {askJson, inPath} from "./broker.js";
import {csvOfReadings} from "./csv.js";
import {toast} from "./pin.js";
import {convert} from "./series.js";
import {count, many, saveFile} from "./words.js";

/**
 * @typedef {{time: string, min: number, mean: number, max: number, count: number}} Point
 * @typedef {{topic: string, field: string}} Track
 */

const ROWS_MAX = 1000000; // a spreadsheet holds 1,048,576

/**
 * Yields the points in parts. A range with too many readings for one answer is cut in half.
 * @param {Track} track
 * @param {number[]} range
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Point[]>}
 */
async function* readParts(track, [since, until], signal) {
  const times = `since=${new Date(since).toISOString()}&until=${new Date(until).toISOString()}`;
  const path = `series/${inPath(track.topic)}?step=none&${times}&field=${encodeURIComponent(track.field)}`;
  try {
    yield (await askJson(path, {signal, wait: 120})).series[0]?.points ?? [];
  } catch (problem) {
    if (!/too many readings/.test(String(problem))) throw problem;
    const middle = Math.floor((since + until) / 2);
    yield* readParts(track, [since, middle], signal);
    yield* readParts(track, [middle, until], signal);
  }
}

/**
 * @param {any} chart a Chart; closing it ends the download
 * @param {HTMLButtonElement} control is disabled meanwhile
 */
export async function saveReadings(chart, control) {
  const {tracks, since, until, run} = chart;
  const parts = [];
  let rowCount = 0;
  control.disabled = true;
  try {
    for (const track of tracks)
      for await (const points of readParts(track, [track.period ? track.from : since, until], run.signal)) {
        rowCount += points.length;
        if (rowCount > ROWS_MAX) throw new Error(`There are more than ${count(ROWS_MAX)}. Choose a shorter range.`);
        parts.push({...track, points: track.scale ? points.map(point => convert(point, track.scale, 0)) : points});
        toast(`${many(rowCount, "reading")} so far…`);
      }
    if (rowCount === 0) throw new Error("This range has none.");
    const hasSummaries = parts.some(part => part.points.some((/** @type {Point} */ point) => point.count > 1));
    saveFile(`${chart.fileName()} readings`, "csv", csvOfReadings(parts, hasSummaries));
    const remark = " Rows with a count above 1 summarise readings that are too old or too close to tell apart.";
    toast(`Saved ${many(rowCount, "row")}.${hasSummaries ? remark : ""}`);
  } catch (problem) {
    const reason = run.signal.aborted ? "The chart was closed." : /** @type {Error} */ (problem).message;
    toast(`The readings were not saved. ${reason}`);
  }
  control.disabled = false;
}
