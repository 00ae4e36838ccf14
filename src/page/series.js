// The numbers of one source of a chart. A source is {topic, field, as, per, counter}; its topic may be a filter, which gives a track for each topic.
//
// GET /series computes all numbers. A series asks for them again when a message follows the answer's cursor, or a step has passed.
// A browser opens only six connections to a host. A series therefore has no long poll, and only a few load at a time.

import {askJson, inPath} from "./broker.js";
import {fits, isFilter, sortKey} from "./catalog.js";
import {devices, meaningOf} from "./directory.js";
import {readAfter} from "./messages.js";
import {DAY_MS, DURATION, HOUR_MS, MINUTE_MS, resolve, stepStart} from "./ranges.js";
import {isMeter, quantityOf} from "./readings.js";
import {statesAtZeroAndOne} from "./values.js";
import {now} from "./words.js";

/** The ways to draw a source. Without `as`, its name and its values decide. */
export const KINDS = new Map([["line", "Line"], ["meter", "Meter increase"], ["energy", "Energy from power"], ["state", "On and off"]]);
/** What a bar may cover. Without `per`, the range decides. */
export const PERIODS = new Map([["hour", {text: "1h", ms: HOUR_MS}], ["day", {text: "1d", ms: DAY_MS}],
  ["month", {text: "1mo", ms: 30 * DAY_MS, months: 1}], ["year", {text: "1y", ms: 365 * DAY_MS, months: 12}]]);
/** The kinds of counters. Without `counter`, the owner's choice decides, then the topic's section, and then the device's announcement. */
export const COUNTERS = new Map([["lifetime", "Lifetime counter"], ["restarting", "Restarting counter"], ["net", "Net counter"]]);

/** A filter follows its topics if all or none of them are meters. */
export function hasBars({topic, field, as}) {
  if (as) return as === "meter" || as === "energy";
  const values = isFilter(topic) ? devices.flatMap(device => device.values).filter(one => one.field === field && fits(topic, one.topic)) : [];
  const verdicts = new Set(values.map(one => isMeter(one.topic, field)));
  return verdicts.size === 1 ? verdicts.has(true) : isMeter(topic, field);
}

const STEPS_MS = [100, 1000, 2000, 5000, 10000, 30000, ...[1, 5, 10, 30, 60, 120, 360, 720].map(n => n * MINUTE_MS), DAY_MS];
const POINTS = 400, LOADS_MAX = 4;
const REST_FACTOR = 5; // after a load, a series rests this many times as long, which leaves the broker time for other work
const RELOAD_MS = 5 * MINUTE_MS, BUSY_RELOAD_MS = 5000; // a reload also brings the readings that arrived late

let zone, loads = 0;
const waiting = [];

async function inTurn(task) {
  if (loads < LOADS_MAX) loads += 1;
  else await new Promise(start => waiting.push(start));
  try {
    return await task();
  } finally {
    if (waiting.length > 0) waiting.shift()();
    else loads -= 1;
  }
}

/** A broker without the package tzdata knows no names of zones, and gets today's offset instead. */
async function askInZone(path, signal) {
  const tried = zone ??= Intl.DateTimeFormat().resolvedOptions().timeZone; // the first call is slow, so only a chart makes it
  try {
    return await askJson(`${path}&tz=${encodeURIComponent(tried)}`, {signal, wait: 120});
  } catch (problem) {
    if (!problem.message.startsWith("tz must") || /^[-+]/.test(tried)) throw problem;
    const minutes = -new Date().getTimezoneOffset();
    zone = (minutes < 0 ? "-" : "+") + new Date(Math.abs(minutes) * MINUTE_MS).toISOString().slice(11, 16);
    return askInZone(path, signal);
  }
}

/** A request's kind of counter overrides the section of each topic, so an announced kind, or a filter's several kinds, need further requests. */
async function askForIncrease(path, {topic, field, counter}, signal) {
  const ask = kind => askInZone(kind ? `${path}&counter=${kind}` : path, signal);
  const chosen = counter || meaningOf(topic, field)?.counter, answer = await ask(chosen);
  const kinds = chosen ? [] : answer.series.map(one => meaningOf(one.topic, field)?.counter || (!one.counter && meaningOf(one.topic, field)?.isNet && "net"));
  for (const kind of new Set(kinds.filter(Boolean))) {
    const {series} = await ask(kind);
    answer.series = answer.series.map((one, i) => (kinds[i] === kind && series.find(other => other.topic === one.topic)) || one);
  }
  return answer;
}

/** Returns {text, ms}, and for bars their `period`. Bars that would exceed the broker's limit of points get a longer period. */
function chooseStep(spanMs, source) {
  const ms = STEPS_MS.find(one => spanMs / one <= POINTS) ?? 7 * DAY_MS;
  if (!hasBars(source)) return {text: `${ms}ms`, ms};
  if (!source.per && spanMs <= 3 * HOUR_MS) return {text: "5m", ms: 5 * MINUTE_MS, period: "5 minutes"};
  const wanted = PERIODS.get(source.per || (spanMs <= 2 * DAY_MS ? "hour" : spanMs <= POINTS * DAY_MS ? "day" : "month"));
  const [period, step] = [...PERIODS].find(([, one]) => one.ms >= wanted.ms && spanMs / one.ms <= (isFilter(source.topic) ? 990 : 9900));
  return {...step, period};
}

/** Returns the start of the step that contains a time, or of the one that is `later` steps away. */
function startOf(time, {ms, months}, later = 0) {
  const date = new Date(time);
  if (!months) return stepStart(later ? time + (later + 0.5) * ms : time, ms);
  return new Date(date.getFullYear(), (Math.floor(date.getMonth() / months) + later) * months).getTime();
}

/** Returns the start of the first bar of a live range. The unfinished last bar counts, so "1 year" has 12 months, and "7 days" has 7 days. */
function firstBarOf(range, step) {
  const {since, until} = resolve(range), bars = Math.round((until - since) / (step.months ? step.months * 365 / 12 * DAY_MS : step.ms));
  return DURATION.test(range.since) && bars > 1 ? startOf(startOf(until, step), step, 1 - bars) : startOf(since, step);
}

/** Applies an announced scale to a point, or to the figures of a whole range. `spanMs` is the time in which its values held. */
export function convert(figures, {factor, offset}, spanMs) {
  const converted = {...figures}, has = name => typeof figures[name] === "number";
  for (const name of ["min", "mean", "max", "last", "average"].filter(has)) converted[name] = figures[name] * factor + offset;
  if (factor < 0) [converted.min, converted.max] = [converted.max, converted.min];
  for (const name of ["increase", "likely_increase", "left_out_increase"].filter(has)) converted[name] *= factor;
  if (has("integral")) converted.integral = figures.integral * factor + offset * (figures.average ? figures.integral / figures.average : spanMs / HOUR_MS);
  return converted;
}

export class Series {
  constructor(source, range, signal) {
    Object.assign(this, {source, range, signal, found: [], reloadAt: 0, restUntil: 0, note: "Loading…"});
  }

  /** Fetches what is new. It does not throw: `note` then says what went wrong. */
  async update() {
    try {
      if (performance.now() < this.restUntil) return;
      if (performance.now() >= this.reloadAt || await this.#hasNews()) await inTurn(() => this.load());
    } catch (problem) {
      this.note = problem.message;
      this.isForbidden = problem.status === 403;
      this.cursor = undefined;
      this.reloadAt = performance.now() + (problem.status >= 400 && problem.status < 500 ? RELOAD_MS : BUSY_RELOAD_MS);
    }
  }

  reload() {
    this.reloadAt = 0;
  }

  async #hasNews() {
    if (!this.cursor) return false;
    const page = await readAfter(this.source.topic, this.cursor, 1, 0, this.signal);
    this.cursor = page.cursor;
    return page.messages.length > 0 || page.skipped > 0;
  }

  async load() {
    const {topic, field, as} = this.source, {since, until, isLive} = resolve(this.range), began = performance.now();
    const step = chooseStep(until - since, this.source), from = step.period && isLive ? firstBarOf(this.range, step) : since, isOpen = isLive || until > now();
    const figures = step.period && as !== "energy" ? "increase" : "average,integral";
    const query = `early=1&with=${figures}&step=${step.text}&since=${new Date(from).toISOString()}${isLive ? "" : `&until=${new Date(until).toISOString()}`}${field && `&field=${encodeURIComponent(field)}`}`;
    const path = `series/${inPath(topic)}?${query}`;
    const answer = await (figures === "increase" ? askForIncrease(path, this.source, this.signal) : askInZone(path, this.signal)), ended = performance.now();
    const fields = answer.fields?.map(one => one || "the whole body").join(", ");
    const omitted = answer.omitted ? `${topic} matches too many topics, so the chart leaves out ${answer.omitted} without a reading in this range.` : "";
    const empty = `${topic} has no values${field && ` of ${field}`} in this range.${fields ? ` These fields have some: ${fields}.` : ""}`;
    Object.assign(this, {isForbidden: false, stepMs: step.ms, cursor: isOpen ? answer.cursor : undefined, restUntil: ended + REST_FACTOR * (ended - began),
      reloadAt: ended + (isOpen ? Math.min(Math.max(step.ms, BUSY_RELOAD_MS), RELOAD_MS) : RELOAD_MS),
      note: answer.warning ? `Warning: ${answer.warning}.` : answer.series.length > 0 ? omitted : empty});
    this.found = answer.series.sort((a, b) => sortKey(a.topic) < sortKey(b.topic) ? -1 : 1).map(one => this.#trackOf(one, step, from));
  }

  /**
   * Each point gets the `value` that is drawn, and the `end` of its step. `lowest` and `highest` are readings: the step's own, or else
   * the one that has held. `min` and `max` bound the shaded band, which also has to contain the average.
   */
  #trackOf({topic, points: raw, ...figures}, step, from) {
    const {field, as} = this.source, quantity = quantityOf(topic, field), isEnergy = as === "energy", meaning = meaningOf(topic, field);
    const isBinary = raw.every(({min, max, average}) => [min ?? average, max ?? average].every(n => !n || n === 1));
    // The strip of a door is coloured while the door is open, even if its contact then reports 0.
    const states = isBinary && (!as || as === "state") ? statesAtZeroAndOne(meaning) : undefined;
    const scale = states?.[0].isOn ? {factor: -1, offset: 1} : meaning?.scale;
    const all = scale ? raw.map(point => convert(point, scale, step.ms)) : raw, whole = scale ? convert(figures, scale, figures.covered_ms) : figures;
    const words = states?.toSorted((a, b) => a.isOn - b.isOn).map(state => state.word) ?? ["off", "on"];
    const points = all.map((point, i) => {
      const time = Date.parse(point.time), level = point.average ?? point.mean;
      const value = !step.period ? level : isEnergy ? point.integral : point.increase;
      return {time, end: all[i + 1] ? Date.parse(all[i + 1].time) : startOf(time, step, 1), value, count: point.count, last: point.last ?? level,
        lowest: point.min ?? level, highest: point.max ?? level, min: Math.min(point.min ?? level, level), max: Math.max(point.max ?? level, level)};
    }).filter(point => point.value !== null);
    const isSwitch = ["state", "other"].includes(quantity.name) || !points.every(point => point.max === 0); // an idle plug has 0 W
    const kind = step.period ? "meter" : as || (isSwitch && isBinary && !meaning?.unit && !meaning?.scale ? "state" : "line");
    return {source: this.source, topic, field, kind, isEnergy, isBinary, meaning, scale, words, quantity, stepMs: step.ms, period: step.period, from, whole, points};
  }

  /** Returns a track for each topic, with the points whose steps end after `since`. Its `whole` has the figures of the range. */
  tracks(since) {
    return this.found.map(track => ({...track, points: track.points.filter(point => point.end > since)})).filter(track => track.points.length > 0);
  }
}
