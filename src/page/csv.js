// Writes the tracks of a chart as a table that a spreadsheet opens with a double click: a row for each step or reading, in local time.

import {DAY_MS} from "./ranges.js";
import {unitOf} from "./readings.js";
import {localTime} from "./words.js";

// Where people write decimal commas, their spreadsheets expect semicolons between the cells.
let isComma;
const hasDecimalComma = () => isComma ??= (1.5).toLocaleString().includes(",");
const COLUMNS = {line: [["", "value"], [" min", "lowest"], [" max", "highest"]], meter: [[" increase", "value"], [" reading", "last"]],
  energy: [[" energy", "value"]], state: [["", "value"]]};

/** Anybody may have named a topic. A spreadsheet runs a cell that begins with =, +, - or @, and some begin a cell at any separator. */
const quoted = text => `"${text.replace(/[\0-\x1f]/g, " ").replace(/(^|[,;])(?=[\s"]*[-=+@])/g, "$1'").replaceAll('"', '""')}"`;

const exactTime = time => localTime(time).replace("T", " ") + new Date(time).toISOString().slice(19, 23);
/** A reading keeps its digits. Rounding to 15 only removes the noise that a scale adds. */
const numberText = (n, digits = 15) => typeof n !== "number" ? "" : String(Number.isInteger(n) ? n : Number(n.toPrecision(digits))).replace(".", hasDecimalComma() ? "," : ".");
const figureText = n => numberText(n, Math.max(8, String(Math.trunc(Math.abs(n))).length + 3));
const lineOf = cells => `${cells.join(hasDecimalComma() ? ";" : ",")}\r\n`;
const MARK = "\ufeff"; // tells Excel that the file is UTF-8

export function csvOf(tracks) {
  const times = [...new Set(tracks.flatMap(track => track.points.map(point => point.time)))].sort((a, b) => a - b);
  const stepMs = Math.min(...tracks.map(track => track.stepMs));
  const timeText = time => stepMs >= DAY_MS ? localTime(time).slice(0, 10) : exactTime(time).slice(0, stepMs < 1000 ? 23 : 19);
  const columns = tracks.flatMap(({topic, field, kind, isEnergy, points, unit}) => {
    const byTime = new Map(points.map(point => [point.time, point]));
    return COLUMNS[isEnergy ? "energy" : kind].map(([suffix, member]) => ({title: `${topic}${field && `#${field}`}${suffix}${unit.startsWith(" ") ? ` (${unit.trim()})` : ""}`, cell: time => (member === "value" ? figureText : numberText)(byTime.get(time)?.[member])}));
  });
  const rows = [["time", ...columns.map(column => quoted(column.title))], ...times.map(time => [timeText(time), ...columns.map(column => column.cell(time))])];
  return MARK + rows.map(lineOf).join("");
}

/** Takes tracks whose points are those of GET /series. With `hasSummaries`, some points stand for several readings. */
export function csvOfReadings(tracks, hasSummaries) {
  const more = hasSummaries ? ["count", "min", "max"] : [];
  return MARK + lineOf(["time", "topic", "field", "value", "unit", ...more]) + tracks.map(({topic, field, points}) => {
    const names = [topic, field].map(quoted), unit = quoted(unitOf(topic, field).trim());
    return points.map(point => lineOf([exactTime(point.time), ...names, numberText(point.mean), unit, ...more.map(key => numberText(point[key]))])).join("");
  }).join("");
}
