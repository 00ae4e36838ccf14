// A chart: it loads the series of its sources, keeps them current, and shows them as a plot with a legend.

import {events} from "./broker.js";
import {isFilter} from "./catalog.js";
import {csvOf} from "./csv.js";
import {deviceAt, labelOf, meaningOf} from "./directory.js";
import {pathInWords} from "./guesses.js";
import {Plot, stateOf} from "./plot.js";
import {asChanges, DAY_MS, fixedRange, HOUR_MS, resolve} from "./ranges.js";
import {nounOf, unitOf} from "./readings.js";
import {COUNTERS, KINDS, PERIODS, Series} from "./series.js";
import {digitsOf} from "./values.js";
import {breakable, changed, count, dateAndTime, dateOf, hashOf, link, make, many, repeat, rounded, saveFile, visible} from "./words.js";

export const SOURCES_MAX = 16;
const COLORS = 8, DOUBTS_SHOWN = 3, UPDATE_MS_MIN = 1000, UPDATE_MS_MAX = 60000;

// ---- sources in a URL: topic=a&field=x&topic=b&field=y&as=meter&per=month ----

export function sourcesIn(query) {
  const sources = [];
  for (const [name, value] of query) {
    if (name === "topic") sources.push({topic: value, field: ""});
    else if (name === "field" && sources.length > 0) sources.at(-1).field = value;
    else if (name === "as" && sources.length > 0 && KINDS.has(value)) sources.at(-1).as = value;
    else if (name === "per" && sources.length > 0 && PERIODS.has(value)) sources.at(-1).per = value;
    else if (name === "counter" && sources.length > 0 && COUNTERS.has(value)) sources.at(-1).counter = value;
  }
  return sources.slice(0, SOURCES_MAX);
}

export function hashOfChart(sources, range) {
  const pairs = [];
  for (const {topic, field, as, per, counter} of sources) pairs.push(["topic", topic], ["field", field], ["as", as], ["per", per], ["counter", counter]);
  pairs.push(["since", range.since], ["until", range.until]);
  return hashOf("charts", "", pairs.filter(pair => pair[1]));
}

export function nameOf({topic, field}) {
  const device = field && deviceAt(topic), meaning = meaningOf(topic, field) ?? (device && {device, name: pathInWords(field)});
  return meaning ? labelOf(meaning) : visible(field ? `${topic} › ${field}` : topic);
}

/** Returns a title such as "Temperature, humidity". */
export function titleOf(sources) {
  const guess = (topic, field) => /energy/i.test(field) && /total/i.test(field) ? "energy" : nounOf(topic, field);
  const words = [...new Set(sources.map(({topic, field}) => meaningOf(topic, field)?.name ?? guess(topic, field)))].join(", ");
  return visible(words.charAt(0).toUpperCase() + words.slice(1));
}

/** Returns a name such as "Temperature, room 3": the title, and the level that most likely names the device. */
export function suggestName(sources) {
  const levels = sources[0].topic.split("/"), announced = meaningOf(sources[0].topic, sources[0].field);
  if (announced && sources.length === 1) return labelOf(announced).slice(0, 80).toWellFormed();
  const device = announced?.device.name ?? levels[1] ?? levels[0], title = titleOf(sources);
  const isOneDevice = sources.every(one => one.topic === sources[0].topic) && !/[+#]/.test(device) && !title.toLowerCase().includes(device.toLowerCase());
  return (isOneDevice ? `${title}, ${device}` : title).slice(0, 80).toWellFormed();
}

// ---- the legend ----

/** The broker gives the value times hours. People count the energy of watts in kWh, unless it is small. */
function energyUnitOf({unit, whole}) {
  if (unit === " W" && Math.abs(whole.integral) >= 1000) return [" kWh", 1000];
  return [/^ [kM]?(W|VA|A)$/.test(unit) ? `${unit}h` : /h$/.test(unit) ? unit : `${unit} × h`, 1];
}

function asEnergy(track) {
  const [unit, divisor] = energyUnitOf(track);
  return {unit, whole: {...track.whole, increase: track.whole.integral / divisor}, points: track.points.map(point => ({...point, value: point.value / divisor}))};
}

/** Returns the value and the remarks for a whole track. Only the average of a switch is a share of time. */
function summarize(track) {
  const {points, kind, unit, isBinary, words: [off, on], whole: {average, increase, integral, leaps, ignored_readings: hasIgnored, approximate, doubtful}} = track, {last} = points.at(-1);
  const remark = (...parts) => [...parts, approximate && "approximate", doubtful && "doubtful"].filter(Boolean).join(" · ");
  if (kind === "meter") return [`${rounded(increase)}${unit}`, remark("in total", leaps && `without ${many(leaps, "leap")}`, hasIgnored && "without odd readings")];
  if (kind === "state") return [last !== 0 ? on : off, remark(isBinary && average !== null && `${on.toLowerCase()} for ${Number((100 * average).toPrecision(3))} % of the time`)];
  const min = Math.min(...points.map(point => point.lowest)), max = Math.max(...points.map(point => point.highest)), [energyUnit, divisor] = energyUnitOf(track);
  const energy = /^ [kM]?W$/.test(unit) && integral !== null && `${rounded(integral / divisor)}${energyUnit} in total`;
  return [`${digitsOf(track.meaning, last)}${unit}`, remark(`min ${rounded(min)}`, average !== null && `average ${rounded(average)}`, `max ${rounded(max)}`, energy),
    many(points.reduce((sum, point) => sum + point.count, 0), "reading")];
}

/** Returns the same for the point under the cursor. */
function describeAt({points, kind, unit, isEnergy, words: [off, on]}, time) {
  const point = points.find(one => one.time <= time && time < one.end);
  if (!point) return ["–", "no value"];
  if (kind === "state") return [{on, off, mixed: `${on} and ${off.toLowerCase()}`}[stateOf(point)], ""];
  if (kind === "meter") return [`${rounded(point.value)}${unit}`, isEnergy || point.count === 0 ? "" : `meter at ${rounded(point.last)}`];
  return [`${rounded(point.value)}${unit}`, point.count === 0 ? "no new reading" : point.min === point.max ? "" : `min ${rounded(point.lowest)} · max ${rounded(point.highest)}`];
}

export class Chart {
  /** `onZoom(range)` gets a range that the user has dragged. `unit` replaces the units that the names suggest. Both are optional. */
  constructor(sources, range, {onZoom, unit} = {}) {
    Object.assign(this, {sources, range, unit, tracks: [], run: new AbortController()});
    this.series = sources.map(source => new Series(source, range, this.run.signal));
    this.plot = new Plot(time => this.#paintValues(time), onZoom && ((since, until) => onZoom(fixedRange(since, until))));
    this.caption = make("p", "caption note");
    this.notes = make("p", "empty", "Loading…");
    this.doubts = make("div", "doubts");
    this.legend = make("ul", "legend");
    this.element = make("div", "plot", this.plot.svg, this.caption, this.legend, this.doubts, this.notes);
    events.addEventListener("announced", () => this.series.forEach(series => series.reload()), {signal: this.run.signal});
    this.update().then(() => repeat(() => this.update(), 0, this.run.signal));
  }

  /** Draws `limits` as lines across the chart, and shades the `spans` of time. */
  mark(marks) {
    this.plot.marks = marks;
    if (this.plot.shown) this.plot.show(this.plot.shown);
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
    this.notes.textContent = visible([...new Set(this.series.map(series => series.isForbidden && this.element.closest(".tile") ? "No message that you may read." : series.note))].filter(Boolean).join("\n"));
    if (this.series.every(series => series.stepMs === undefined)) return;
    const {since: asked, until} = resolve(this.range), tracks = this.series.flatMap(series => series.tracks(asked));
    const since = tracks.length > 0 ? Math.min(...tracks.map(track => track.period ? Math.max(track.from, asked) : asked)) : asked;
    const deviceOf = track => track.meaning?.device.name ?? visible(track.topic);
    const isOneField = tracks.length > 1 && tracks.every(track => track.field === tracks[0].field && titleOf([track]) === titleOf([tracks[0]])) && new Set(tracks.map(deviceOf)).size === tracks.length;
    const isOneTopic = tracks.length > 1 && tracks.every(track => track.topic === tracks[0].topic && track.field);
    tracks.forEach((track, i) => Object.assign(track, {color: `color-${i % COLORS}`,
      name: isOneField ? deviceOf(track) : isOneTopic ? track.meaning?.name ?? visible(track.field) : nameOf(track),
      unit: this.unit ? ` ${visible(this.unit)}` : unitOf(track.topic, track.field)}));
    for (const track of tracks) if (track.isEnergy) Object.assign(track, asEnergy(track));
    const names = JSON.stringify(tracks.map(track => [track.name, track.kind]));
    if (names !== this.names) this.legend.replaceChildren(...tracks.map((track, i) => this.#legendRow(track, i)));
    Object.assign(this, {tracks, names, since, until});
    this.#paintDoubts();
    // A bar covers its whole step, so the axis reaches from the first one's start to the last one's end.
    const meters = tracks.filter(track => track.kind === "meter");
    this.plot.show({tracks, since: Math.min(since, ...meters.map(track => track.points[0].time)),
      until: Math.max(until, ...meters.map(track => track.points.at(-1).end))});
  }

  /** Names the remedy for each doubtful figure. A tile shows no figure of a line or a strip, and so no doubt about it. */
  #paintDoubts() {
    const doubtful = this.tracks.filter(track => track.whole.doubtful && (track.kind === "meter" || !this.element.closest(".tile")));
    const notes = doubtful.slice(0, DOUBTS_SHOWN).map(track => make("p", "warning", ...this.#describeDoubt(track)));
    if (doubtful.length > DOUBTS_SHOWN) notes.push(make("p", "warning", `${count(doubtful.length)} series are doubtful in all.`));
    if (notes.map(note => note.textContent).join("") !== this.doubts.textContent) this.doubts.replaceChildren(...notes); // a link keeps its focus
  }

  #describeDoubt({source, name, unit, whole: {likely_counter: counter, likely_increase: increase, held_ms: heldMs, left_out_increase: leftOut}}) {
    if (leftOut) {
      return [`The total of ${name} is doubtful: a rename leaves out an advance of ${rounded(leftOut)}${unit}. If both names are the same meter, run “hearsay rename OLD NEW --same-meter”.`];
    }
    if (!counter) {
      const held = heldMs < 2 * DAY_MS ? many(Math.ceil(heldMs / HOUR_MS), "hour") : many(Math.round(heldMs / DAY_MS), "day");
      return [`The figures of ${name} are doubtful: one value counts for about ${held} without a new reading. If the device was off, set “stale-after” in its [topic] section.`];
    }
    const declared = hashOfChart(this.sources.map(one => one === source ? {...one, counter} : one), this.range);
    return [`The total of ${name} is doubtful: it looks like a ${counter} counter, which would give ${rounded(increase)}${unit}. `,
      link(declared, `Show it as a ${counter} counter`), `, or set “counter = ${source.field && `${visible(source.field)}:`}${counter}” in its [topic] section.`];
  }

  #legendRow(track, index) {
    const name = link(hashOf("topic", track.topic, changed(track.field ? [["field", track.field]] : [], asChanges(this.range))), track.name);
    if (!this.element.closest(".tile")) name.replaceChildren(...breakable(track.name)); // a tile keeps each name on one line
    const row = make("li", `${track.color} as-${track.kind}`, name, make("b"), make("span", "note"), make("span", "note readings"));
    for (const type of ["pointerenter", "focusin"]) row.addEventListener(type, () => this.plot.highlight(index));
    for (const type of ["pointerleave", "focusout"]) row.addEventListener(type, () => this.plot.highlight(undefined));
    return row;
  }

  #paintValues(time) {
    const stepMs = Math.min(...this.tracks.map(track => track.stepMs)), write = stepMs >= DAY_MS ? dateOf : dateAndTime;
    const since = Math.min(this.since, ...this.tracks.filter(track => track.period).map(track => track.from));
    const ends = [since, this.until - 1].map(this.until - since > 2 * DAY_MS ? dateOf : ms => dateAndTime(ms).slice(0, -3));
    this.caption.textContent = this.tracks.length === 0 ? "" : time === undefined ? `${ends.join(" to ")}${this.tracks.length > COLORS ? `, ${count(this.tracks.length)} series` : ""}` : write(time);
    this.legend.classList.toggle("pointed", time !== undefined);
    this.tracks.forEach((track, i) => {
      const texts = time === undefined ? summarize(track) : describeAt(track, time);
      [...this.legend.children[i].children].slice(1).forEach((cell, k) => { cell.textContent = texts[k] ?? ""; });
    });
  }

  /** Returns the sources, with the drawn topics instead of each filter. */
  values() {
    return this.sources.flatMap(source => isFilter(source.topic) ? this.tracks.filter(track => track.source === source) : [source]);
  }

  fileName() {
    return `${suggestName(this.sources)} ${dateOf(this.since)} to ${dateOf(this.until - 1)}`;
  }

  saveCsv() {
    if (this.tracks.length > 0) saveFile(this.fileName(), "csv", csvOf(this.tracks));
  }
}
