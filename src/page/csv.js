// Writes the tracks of a chart as a table that a spreadsheet opens with a double click: a row for each step, in local time.

import {DAY_MS} from "./ranges.js";
import {localTime} from "./words.js";

// Where people write decimal commas, their spreadsheets expect semicolons between the cells.
const hasDecimalComma = (1.5).toLocaleString().includes(",");
const COLUMNS = {line: [["", "value"], [" min", "min"], [" max", "max"]], meter: [[" increase", "value"], [" reading", "last"]],
  energy: [[" energy", "value"]], state: [["", "value"]]};

/** Anybody may have named a topic. A spreadsheet runs a cell that begins with =, +, - or @, and some begin a cell at any separator. */
const quoted = text => `"${text.replace(/[\0-\x1f]/g, " ").replace(/(^|[,;])(?=[\s"]*[-=+@])/g, "$1'").replaceAll('"', '""')}"`;

export function csvOf(tracks) {
  const times = [...new Set(tracks.flatMap(track => track.points.map(point => point.time)))].sort((a, b) => a - b);
  const stepMs = Math.min(...tracks.map(track => track.stepMs));
  const timeText = time => stepMs >= DAY_MS ? localTime(time).slice(0, 10) : localTime(time).replace("T", " ") + (stepMs < 1000 ? new Date(time).toISOString().slice(19, 23) : "");
  const numberText = n => typeof n !== "number" ? "" : String(Number(n.toPrecision(Math.max(8, String(Math.trunc(Math.abs(n))).length + 3)))).replace(".", hasDecimalComma ? "," : ".");
  const columns = tracks.flatMap(({topic, field, kind, isEnergy, points, unit}) => {
    const byTime = new Map(points.map(point => [point.time, point]));
    return COLUMNS[isEnergy ? "energy" : kind].map(([suffix, member]) => ({title: `${topic}${field && `#${field}`}${suffix}${unit.startsWith(" ") ? ` (${unit.trim()})` : ""}`, cell: time => numberText(byTime.get(time)?.[member])}));
  });
  const rows = [["time", ...columns.map(column => quoted(column.title))], ...times.map(time => [timeText(time), ...columns.map(column => column.cell(time))])];
  return `\ufeff${rows.map(row => `${row.join(hasDecimalComma ? ";" : ",")}\r\n`).join("")}`; // the mark tells Excel that this is UTF-8
}
