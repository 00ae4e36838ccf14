// Draws the points of a series with axes, shows the values under the pointer, and lets the user drag a range of time.
// The line is the mean of each step, and the band around it reaches from the minimum to the maximum.

import {dayAndTime, draw, make, many} from "./words.js";

const HEIGHT = 180, TOP = 10, BOTTOM = HEIGHT - 24, LETTER_WIDTH = 7, LABEL_WIDTH = 64, DRAG_MIN = 6;
const MINUTE_MS = 60000, DAY_MS = 1440 * MINUTE_MS;
const TICKS_MS = [1000, 5000, 15000, ...[1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map(n => n * MINUTE_MS)];

const rounded = (n, digits) => Math.abs(n) >= 1e12 ? n.toExponential(3) : String(Number(n.toPrecision(digits)));

/** Returns round values that enclose the given ones. */
function valueTicks(min, max) {
  const isFlat = max - min <= Math.max(Math.abs(max) * 1e-9, 1e-100);
  const margin = isFlat ? Math.max(Math.abs(max) / 100, 1) : 0;
  const rough = (max - min + 2 * margin) / 4, power = 10 ** Math.floor(Math.log10(rough));
  const step = power * ([1, 2, 5].find(n => n * power >= rough) ?? 10);
  const first = Math.floor((min - margin) / step), last = Math.ceil((max + margin) / step);
  return Array.from({length: last - first + 1}, (_, i) => (first + i) * step);
}

/** Returns up to `most` pairs of a round local time and its label. */
function timeTicks(since, until, most) {
  const rough = (until - since) / most, step = TICKS_MS.find(ms => ms >= rough) ?? Math.ceil(rough / DAY_MS) * DAY_MS;
  const zone = time => new Date(time).getTimezoneOffset() * MINUTE_MS, ticks = [];
  for (let local = Math.ceil((since - zone(since)) / step) * step; local + zone(since) < until; local += step) {
    const time = local + zone(step >= DAY_MS ? local : since), [day, clock] = dayAndTime(time).split(", ");
    ticks.push([time, step >= DAY_MS || clock === "00:00:00" ? day : step < MINUTE_MS ? clock : clock.slice(0, 5)]);
  }
  return ticks;
}

export class Plot {
  /** `onDrag(since, until)` gets the range that the user has dragged, in milliseconds. */
  constructor(name, onDrag) {
    this.drawing = draw("g", {});
    this.marker = draw("rect", {class: "marker", y: TOP, height: BOTTOM - TOP, width: 0});
    this.svg = draw("svg", {role: "img", "aria-label": `Chart of ${name}`, height: HEIGHT}, this.drawing, this.marker);
    this.caption = make("p", "note", "Loading…");
    this.resizes = new ResizeObserver(() => this.series && this.show(this.series));
    this.resizes.observe(this.svg);

    const listen = (type, handle) => this.svg.addEventListener(type, event => {
      if (this.series) handle(Math.min(Math.max(event.clientX - this.svg.getBoundingClientRect().left, this.left), this.right), event);
    });
    listen("pointerdown", (x, event) => {
      if (event.button !== 0) return;
      this.svg.setPointerCapture(event.pointerId);
      this.dragStart = x;
      this.pointAt(x);
    });
    listen("pointermove", x => this.pointAt(x));
    listen("pointerup", x => {
      const start = this.dragStart ?? x;
      this.dragStart = undefined;
      if (Math.abs(x - start) >= DRAG_MIN) onDrag(this.timeAt(Math.min(start, x)), this.timeAt(Math.max(start, x)));
    });
    listen("pointerleave", () => {
      this.dragStart = undefined;
      this.pointAt(undefined);
    });
  }

  close() {
    this.resizes.disconnect();
  }

  timeAt(x) {
    const {since, until} = this.series;
    return Math.round(since + (x - this.left) / (this.right - this.left) * (until - since));
  }

  /** Describes the point that is nearest to `x`, or the whole series if `x` is undefined. */
  pointAt(x) {
    const {points, stepMs} = this.series, start = this.dragStart ?? x;
    this.pointerX = x;
    this.marker.setAttribute("width", x === undefined ? 0 : Math.abs(x - start) + 1);
    this.caption.textContent = this.summary;
    if (x === undefined) return;
    this.marker.setAttribute("x", Math.min(start, x));
    if (points.length === 0) return;
    const distance = point => Math.abs(point.time + stepMs / 2 - this.timeAt(x));
    const {time, min, mean, max} = points.reduce((best, point) => distance(point) < distance(best) ? point : best);
    this.caption.textContent = `${dayAndTime(time)} · ` + (min === max ? rounded(min, 12) : `mean ${rounded(mean, 6)}, from ${rounded(min, 12)} to ${rounded(max, 12)}`);
  }

  /** `series` has {since, until, stepMs, points, emptyText}. Its times are in milliseconds, and its points are sorted. */
  show(series) {
    const {since, until, stepMs, points} = this.series = series;
    const min = Math.min(...points.map(point => point.min)), max = Math.max(...points.map(point => point.max));
    const values = points.length > 0 ? valueTicks(min, max) : [0, 1];
    this.left = 8 + LETTER_WIDTH * Math.max(4, ...values.map(value => rounded(value, 12).length));
    this.right = Math.max(this.svg.clientWidth - 4, this.left + LABEL_WIDTH);
    const x = time => this.left + Math.min(Math.max((time - since) / (until - since), 0), 1) * (this.right - this.left);
    const y = value => BOTTOM - (value - values[0]) / (values.at(-1) - values[0]) * (BOTTOM - TOP);
    const corners = member => points.map(point => `${x(point.time + stepMs / 2).toFixed(1)} ${y(point[member]).toFixed(1)}`);

    this.drawing.replaceChildren();
    for (const value of values) this.drawing.append(
      draw("line", {x1: this.left, x2: this.right, y1: y(value), y2: y(value)}),
      draw("text", {x: this.left - 8, y: y(value) + 4, "text-anchor": "end"}, rounded(value, 12)));
    for (const [time, label] of timeTicks(since, until, (this.right - this.left) / LABEL_WIDTH))
      if (x(time) < this.right - 24) this.drawing.append(draw("text", {x: x(time), y: HEIGHT - 5, "text-anchor": "middle"}, label));
    this.summary = series.emptyText;
    if (points.length > 0) {
      const means = corners("mean"), total = points.reduce((sum, point) => sum + point.count, 0);
      // A switch keeps its state until the next message, so its line has steps instead of slopes.
      const isSwitch = points.every(point => [point.min, point.max].every(value => value === 0 || value === 1));
      const steps = corners("last").map((corner, i) => `${i === 0 ? `M${corner}` : `H${corner.split(" ")[0]}`}V${y(points[i].min)}V${y(points[i].max)}L${corner}`);
      this.drawing.append(
        draw("path", {class: "band", d: isSwitch ? "" : `M${[...corners("max"), ...corners("min").reverse()].join("L")}Z`}),
        draw("path", {class: "curve", d: isSwitch ? steps.join("") : `M${means.join("L")}`}),
        draw("path", {class: "dots", d: (isSwitch ? corners("last") : means).slice(points.length > 40 ? -1 : 0).map(corner => `M${corner}h0`).join("")}));
      this.summary = `last ${rounded(points.at(-1).last, 12)} · min ${rounded(min, 12)} · max ${rounded(max, 12)} · ${many(total, "value")}`;
    }
    this.pointAt(this.pointerX);
  }
}
