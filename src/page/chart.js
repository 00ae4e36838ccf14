// A chart: it loads the series of its sources, keeps them current, and shows them as a plot with a legend.

import {csvOf} from "./csv.js";
import {longestPause, Plot} from "./plot.js";
import {asChanges, DAY_MS, fixedRange, resolve} from "./ranges.js";
import {nounOf, unitOf} from "./readings.js";
import {KINDS, Series} from "./series.js";
import {changed, count, dateAndTime, dateOf, hashOf, link, make, many, now, repeat, rounded, saveFile, visible} from "./words.js";

export const SOURCES_MAX = 16;
const COLORS = 8, UPDATE_MS_MIN = 1000, UPDATE_MS_MAX = 60000;

// ---- sources in a URL: topic=a&field=x&topic=b&field=y&as=meter ----

export function sourcesIn(query) {
  const sources = [];
  for (const [name, value] of query) {
    if (name === "topic") sources.push({topic: value, field: ""});
    else if (name === "field" && sources.length > 0) sources.at(-1).field = value;
    else if (name === "as" && sources.length > 0 && KINDS.has(value)) sources.at(-1).as = value;
  }
  return sources.slice(0, SOURCES_MAX);
}

export const hashOfChart = (sources, range) => hashOf("charts", "", changed(
  sources.flatMap(({topic, field, as}) => [["topic", topic], ["field", field], ["as", as]].filter(([, value]) => value)), asChanges(range)));

export const nameOf = ({topic, field}) => visible(field ? `${topic} › ${field}` : topic);

/** Returns a title such as "Temperature, humidity". */
export function titleOf(sources) {
  const words = [...new Set(sources.map(({topic, field}) => /energy/i.test(field) && /total/i.test(field) ? "energy" : nounOf(topic, field)))].join(", ");
  return visible(words.charAt(0).toUpperCase() + words.slice(1));
}

/** Returns a name such as "Temperature, room 3": the title, and the level that most likely names the device. */
export function suggestName(sources) {
  const levels = sources[0].topic.split("/"), device = levels[1] ?? levels[0], title = titleOf(sources);
  const isOneDevice = sources.every(one => one.topic === sources[0].topic) && !/[+#]/.test(device) && !title.toLowerCase().includes(device.toLowerCase());
  return (isOneDevice ? `${title}, ${device}` : title).slice(0, 80).toWellFormed();
}

// ---- the legend ----

function shareOn({points}, until) {
  const total = points.reduce((sum, point, i) => sum + (point.last !== 0) * ((points[i + 1]?.time ?? until) - point.time), 0);
  return Math.round(100 * total / Math.max(until - points[0].time, 1));
}

/** Returns the value and the remark for a whole track. */
function summarize(track, until) {
  const {points, kind, unit} = track, sum = member => points.reduce((total, point) => total + point[member], 0);
  if (kind === "meter") return [`${rounded(sum("increase"))}${unit}`, "in total"];
  if (kind === "state") return [points.at(-1).last !== 0 ? "on" : "off", `on for ${shareOn(track, until)} % of the time`];
  const min = Math.min(...points.map(point => point.min)), max = Math.max(...points.map(point => point.max));
  const mean = points.reduce((total, point) => total + point.mean * point.count, 0) / sum("count");
  return [`${rounded(points.at(-1).last)}${unit}`, `min ${rounded(min)} · mean ${rounded(mean)} · max ${rounded(max)}`, many(sum("count"), "reading")];
}

/** Returns the same for the point under the cursor. */
function describeAt(track, time) {
  const {points, kind, unit, stepMs} = track, before = points.findLast(point => point.time <= time);
  if (kind === "state") return [!before ? "–" : before.min !== before.max && time < before.time + stepMs ? "on and off" : before.last !== 0 ? "on" : "off", ""];
  if (kind === "meter") return before && time < before.time + 1.05 * stepMs ? [`${rounded(before.increase)}${unit}`, `meter at ${rounded(before.last)}`] : ["–", ""];
  const distance = point => Math.abs(point.time + stepMs / 2 - time);
  const nearest = points.reduce((best, point) => distance(point) < distance(best) ? point : best);
  if (distance(nearest) > (track.pauseMs ??= longestPause(track)) / 2) return ["–", "no readings"];
  return [`${rounded(nearest.mean)}${unit}`, nearest.min === nearest.max ? "" : `min ${rounded(nearest.min)} · max ${rounded(nearest.max)}`];
}

export class Chart {
  /** `onZoom(range)` gets a range that the user has dragged. `unit` replaces the units that the names suggest. Both are optional. */
  constructor(sources, range, {onZoom, unit} = {}) {
    Object.assign(this, {sources, range, unit, tracks: [], run: new AbortController()});
    this.series = sources.map(source => new Series(source, range, this.run.signal));
    this.plot = new Plot(time => this.paintValues(time), onZoom && ((since, until) => onZoom(fixedRange(since, until))));
    this.caption = make("p", "caption note");
    this.notes = make("p", "empty", "Loading…");
    this.legend = make("ul", "legend");
    this.element = make("div", "plot", this.plot.svg, this.caption, this.legend, this.notes);
    this.update().then(() => repeat(() => this.update(), 0, this.run.signal));
  }

  close() {
    this.run.abort();
    this.plot.close();
    this.element.remove();
  }

  /** Returns the pause until the next update, which is longer for longer steps. */
  async update() {
    await Promise.all(this.series.map(series => series.update()));
    if (!this.run.signal.aborted) this.paint();
    return Math.min(Math.max(Math.min(...this.series.map(series => series.stepMs ?? 0)) / 300, UPDATE_MS_MIN), UPDATE_MS_MAX);
  }

  paint() {
    this.notes.textContent = visible([...new Set(this.series.map(series => series.note))].filter(Boolean).join("\n"));
    if (this.series.every(series => series.stepMs === undefined)) return;
    const {since, until} = resolve(this.range), tracks = this.series.flatMap(series => series.tracks(since));
    const isOneField = tracks.length > 1 && tracks.every(track => track.field === tracks[0].field);
    const isOneTopic = tracks.length > 1 && tracks.every(track => track.topic === tracks[0].topic && track.field);
    tracks.forEach((track, i) => Object.assign(track, {color: `color-${i % COLORS}`,
      name: isOneField ? visible(track.topic) : isOneTopic ? visible(track.field) : nameOf(track),
      unit: this.unit ? ` ${visible(this.unit)}` : unitOf(track.topic, track.field)}));
    const names = JSON.stringify(tracks.map(track => [track.name, track.kind]));
    if (names !== this.names) this.legend.replaceChildren(...tracks.map((track, i) => this.legendRow(track, i)));
    Object.assign(this, {tracks, names, since, until});
    // A bar covers its whole step, so the axis reaches from the first one's start to the last one's end.
    const meters = tracks.filter(track => track.kind === "meter");
    this.plot.show({tracks, now: now(), since: Math.min(since, ...meters.map(track => track.points[0].time)),
      until: Math.max(until, ...meters.map(track => track.points.at(-1).time + track.stepMs))});
  }

  legendRow(track, index) {
    const name = link(hashOf("topic", track.topic, changed(track.field ? [["field", track.field]] : [], asChanges(this.range))), track.name);
    const row = make("li", `${track.color} as-${track.kind}`, name, make("b"), make("span", "note"), make("span", "note readings"));
    for (const type of ["pointerenter", "focusin"]) row.addEventListener(type, () => this.plot.highlight(index));
    for (const type of ["pointerleave", "focusout"]) row.addEventListener(type, () => this.plot.highlight(undefined));
    return row;
  }

  paintValues(time) {
    const stepMs = Math.min(...this.tracks.map(track => track.stepMs)), write = stepMs >= DAY_MS ? dateOf : dateAndTime;
    const ends = [this.since, this.until - 1].map(this.until - this.since > 2 * DAY_MS ? dateOf : ms => dateAndTime(ms).slice(0, -3));
    this.caption.textContent = this.tracks.length === 0 ? "" : time === undefined ? `${ends.join(" to ")}${this.tracks.length > COLORS ? `, ${count(this.tracks.length)} series` : ""}` : write(time);
    this.legend.classList.toggle("pointed", time !== undefined);
    this.tracks.forEach((track, i) => {
      const texts = time === undefined ? summarize(track, Math.min(this.until, now())) : describeAt(track, time);
      [...this.legend.children[i].children].slice(1).forEach((cell, k) => { cell.textContent = texts[k] ?? ""; });
    });
  }

  saveCsv() {
    if (this.tracks.length > 0) saveFile(`${suggestName(this.sources)} ${dateOf(this.since)} to ${dateOf(this.until - 1)}`, "csv", csvOf(this.tracks));
  }
}
