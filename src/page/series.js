// The numbers of one source of a chart. A source is {topic, field, as}; its topic may be a filter, which gives a track for each topic.
//
// A series begins with the answer of GET /series, and adds the messages that follow that answer's cursor, so each value counts once.
// A browser opens only six connections to a host. A series therefore has no long poll, and only a few load at a time.

import {askJson, inPath} from "./broker.js";
import {isFilter, sortKey} from "./catalog.js";
import {numberAt} from "./fields.js";
import {readAfter} from "./messages.js";
import {DAY_MS, HOUR_MS, MINUTE_MS, resolve, stepStart} from "./ranges.js";
import {isMeter, quantityOf} from "./readings.js";
import {now} from "./words.js";

/** The ways to draw a source. Without `as`, its name and its values decide. */
export const KINDS = new Map([["line", "Line"], ["meter", "Daily increase"], ["state", "On and off"]]);

const STEPS_MS = [100, 1000, 2000, 5000, 10000, 30000, ...[1, 5, 10, 30, 60, 120, 360, 720].map(n => n * MINUTE_MS), DAY_MS];
const POINTS = 400, TRACKS_MAX = 100, MESSAGES_MAX = 1000, LOADS_MAX = 4;
const RELOAD_MS = 5 * MINUTE_MS, BUSY_RELOAD_MS = 5000; // a reload also brings the readings that arrived late

let zone = Intl.DateTimeFormat().resolvedOptions().timeZone, loads = 0;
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
  const tried = zone;
  try {
    return await askJson(`${path}&tz=${encodeURIComponent(tried)}`, {signal, wait: 120});
  } catch (problem) {
    if (!problem.message.startsWith("tz must") || /^[-+]/.test(tried)) throw problem;
    const minutes = -new Date().getTimezoneOffset();
    zone = (minutes < 0 ? "-" : "+") + new Date(Math.abs(minutes) * MINUTE_MS).toISOString().slice(11, 16);
    return askInZone(path, signal);
  }
}

/** A meter has a bar for each day, unless the range is too short for that, or the days would exceed the broker's limit of points. */
function chooseStep(spanMs, isDrawnAsMeter, topic) {
  if (!isDrawnAsMeter) return STEPS_MS.find(ms => spanMs / ms <= POINTS) ?? 7 * DAY_MS;
  if (spanMs <= 2 * DAY_MS) return spanMs <= 3 * HOUR_MS ? 5 * MINUTE_MS : HOUR_MS;
  return spanMs / DAY_MS <= (isFilter(topic) ? 990 : 9900) ? DAY_MS : 7 * DAY_MS;
}

/** Gives each point the meter's increase since the point before. A meter that goes back was reset, and counts on from its minimum. */
function withIncreases(points) {
  return points.map((point, i) => {
    const before = points[i - 1]?.last ?? point.min;
    const increase = point.last >= before ? point.last - before : Math.max(0, point.max - before) + point.last - point.min;
    return {...point, increase: Number(increase.toPrecision(10))};
  });
}

export class Series {
  constructor(source, range, signal) {
    Object.assign(this, {source, range, signal, pointsOf: new Map(), reloadAt: 0, note: "Loading…"});
    this.isMeter = source.as ? source.as === "meter" : isMeter(source.topic, source.field);
  }

  /** Fetches what is new. It does not throw: `note` then says what went wrong. */
  async update() {
    try {
      if (performance.now() >= this.reloadAt) await inTurn(() => this.load());
      else if (this.cursor) await this.addNewMessages();
    } catch (problem) {
      this.note = problem.message;
      this.cursor = undefined;
      this.reloadAt = performance.now() + (problem.status >= 400 && problem.status < 500 ? RELOAD_MS : BUSY_RELOAD_MS);
    }
  }

  async load() {
    const {topic, field} = this.source, {since, until, isLive} = resolve(this.range);
    const stepMs = chooseStep(until - since, this.isMeter, topic);
    const from = this.isMeter ? stepStart(stepStart(since, stepMs) - 1, stepMs) : since; // the first bar needs the reading before it
    const query = `early=1&step=${stepMs}ms&since=${new Date(from).toISOString()}${isLive ? "" : `&until=${new Date(until).toISOString()}`}${field && `&field=${encodeURIComponent(field)}`}`;
    const answer = await askInZone(`series/${inPath(topic)}?${query}`, this.signal);
    const fields = answer.fields?.map(one => one || "the whole body").join(", ");
    Object.assign(this, {stepMs, from, until: isLive ? Infinity : until, cursor: answer.cursor, reloadAt: performance.now() + RELOAD_MS,
      note: answer.series.length > 0 ? "" : `${topic} has no values${field && ` of ${field}`} in this range.${fields ? ` These fields have some: ${fields}.` : ""}`});
    this.pointsOf = new Map(answer.series.map(one => [one.topic, new Map(one.points.map(point => [point.time = Date.parse(point.time), point]))]));
  }

  /** The first call gets the messages that were not on disk yet. A range that has ended needs no further one. */
  async addNewMessages() {
    const page = await readAfter(this.source.topic, this.cursor, MESSAGES_MAX, 0, this.signal);
    this.cursor = this.until > now() ? page.cursor : undefined;
    for (const message of page.messages) this.addValue(message.topic, Date.parse(message.time), numberAt(message.body, this.source.field));
    if (page.skipped === 0) return;
    this.cursor = undefined; // the broker sums up a busy topic faster than it could send it
    this.reloadAt = performance.now() + BUSY_RELOAD_MS;
  }

  addValue(topic, at, value) {
    if (value === undefined || at < this.from || at >= Math.min(this.until, now() + HOUR_MS)) return;
    if (!this.pointsOf.has(topic) && this.pointsOf.size < TRACKS_MAX) this.pointsOf.set(topic, new Map());
    const points = this.pointsOf.get(topic), time = stepStart(at, this.stepMs);
    const {min = value, max = value, mean = 0, count = 0} = points?.get(time) ?? {};
    points?.set(time, {time, min: Math.min(min, value), max: Math.max(max, value), mean: mean + (value - mean) / (count + 1), last: value, count: count + 1});
    this.note = "";
  }

  /** Returns a track {topic, field, kind, quantity, stepMs, points} for each topic, with the sorted points whose steps end after `since`. */
  tracks(since) {
    const {stepMs, source: {field, as}} = this;
    return [...this.pointsOf].sort(([a], [b]) => sortKey(a) < sortKey(b) ? -1 : 1).map(([topic, byTime]) => {
      const all = [...byTime.values()].sort((a, b) => a.time - b.time), quantity = quantityOf(topic, field);
      const points = (this.isMeter ? withIncreases(all) : all).filter(point => point.time >= stepStart(since, stepMs));
      const isSwitch = ["state", "other"].includes(quantity.name) || !points.every(point => point.max === 0); // an idle plug has 0 W
      const kind = as || (this.isMeter ? "meter" : isSwitch && points.every(({min, max}) => [min, max].every(n => n === 0 || n === 1)) ? "state" : "line");
      return {topic, field, kind, quantity, stepMs, points};
    }).filter(track => track.points.length > 0);
  }
}
