// Draws the tracks of a chart (series.js) over one axis of time, and lets the user point at a time and drag a range.
//
// Lines share a panel, with an axis on the left for one quantity and one on the right for a second; further quantities get further
// panels. A line is the average of each step, and its band reaches from the minimum to the maximum. Meters have a panel of bars,
// and each state has a strip. All plots on the page show the same cursor.

import {tickText, timeTicks, valueTicks} from "./axes.js";
import {count, dateParts, draw, rounded} from "./words.js";

const TITLE = 28, STRIP = 16, TIME_AXIS = 24, LETTER_WIDTH = 6.5, LABEL_WIDTH = 54, LABELS_MAX = 13, DRAG_MIN = 6, BANDS_MAX = 4, KEY_STEPS = 100;
const HEADROOM = 1.08; // for the number above a bar
const plots = new Set();

const grouped = (list, keyOf) => [...list.reduce((map, one) => map.set(keyOf(one), [...map.get(keyOf(one)) ?? [], one]), new Map()).values()];

/** Returns "on", "off", or "mixed" for a step in which a state has changed. */
export const stateOf = ({min, max}) => min === 0 && max === 0 ? "off" : min >= 1 || max < 0 || min === max ? "on" : "mixed";

function newAxis(tracks, intervals, limits) {
  const [{kind, quantity, period, isEnergy}] = tracks;
  let min = kind === "meter" ? 0 : Infinity, max = -min;
  for (const {points} of tracks) for (const point of points) {
    min = Math.min(min, kind === "meter" ? point.value : point.min);
    max = Math.max(max, kind === "meter" ? point.value * HEADROOM : point.max);
  }
  const ticks = valueTicks(Math.min(min, ...limits), Math.max(max, ...limits), intervals, quantity?.isWhole), unit = tracks.find(track => track.unit.trim())?.unit.trim();
  const name = kind === "meter" ? `${isEnergy ? "energy" : "increase"} per ${period}` : ["other", "state"].includes(quantity.name) ? "" : quantity.name;
  return {tracks, ticks, title: [name, unit !== "°" && unit].filter(Boolean).join(", "), width: 10 + LETTER_WIDTH * Math.max(3, ...ticks.map(tick => tickText(tick).length))};
}

/** Returns the panels, each a list of one or two axes. */
function arrange(tracks, intervals, limits) {
  const axesOf = (kind, keyOf) => grouped(tracks.filter(track => track.kind === kind), keyOf).map(group => newAxis(group, intervals, limits));
  const lines = axesOf("line", track => track.quantity.name + track.unit.replace(" °C", "°")), panels = [];
  for (let i = 0; i < lines.length; i += 2) panels.push(lines.slice(i, i + 2));
  return [...panels, ...axesOf("meter", track => `${track.stepMs}${track.unit}`).map(axis => [axis])];
}

export class Plot {
  /** `onPoint(time)` gets the cursor's time or undefined. `onDrag(since, until)`, which is optional, gets the dragged range. */
  constructor(onPoint, onDrag) {
    Object.assign(this, {onPoint, marks: {limits: [], spans: []}, drawing: draw("g", {}), marker: draw("rect", {class: "marker", y: 0, height: "100%", width: 0})});
    this.svg = draw("svg", {role: "img", tabindex: 0, "aria-label": "Chart. The arrow keys move its cursor."}, this.drawing, this.marker);
    this.resizes = new ResizeObserver(() => this.shown && this.svg.clientWidth !== this.width && this.show(this.shown));
    this.resizes.observe(this.svg);
    plots.add(this);

    const listen = (type, handle) => this.svg.addEventListener(type, event => {
      if (this.shown) handle(this.#timeAt(event.clientX - this.svg.getBoundingClientRect().left), event);
    });
    const pointAll = time => plots.forEach(plot => plot.pointAt(time));
    listen("pointerdown", (time, event) => {
      if (event.button === 0 && onDrag && event.pointerType === "mouse") {
        this.svg.setPointerCapture(event.pointerId);
        this.dragStart = time;
      }
      pointAll(time);
    });
    listen("pointermove", pointAll);
    listen("pointerup", time => {
      const start = this.dragStart ?? time;
      this.dragStart = undefined;
      if (Math.abs(this.x(time) - this.x(start)) >= DRAG_MIN) onDrag(Math.min(start, time), Math.max(start, time));
    });
    listen("pointerleave", (_, event) => event.pointerType === "mouse" && pointAll(undefined)); // a finger leaves its cursor behind
    listen("blur", () => pointAll(undefined));
    listen("keydown", (_, event) => {
      const direction = {ArrowLeft: -1, ArrowRight: 1}[event.key];
      if (direction) pointAll(this.#timeAt(this.x(this.time ?? this.shown.until) + direction * (this.right - this.left) / KEY_STEPS));
    });
  }

  close() {
    this.resizes.disconnect();
    plots.delete(this);
  }

  x(time) {
    const {since, until} = this.shown;
    return Math.round(10 * (this.left + Math.min(Math.max((time - since) / (until - since), 0), 1) * (this.right - this.left))) / 10;
  }

  #timeAt(x) {
    const {since, until} = this.shown;
    return Math.round(since + Math.min(Math.max((x - this.left) / (this.right - this.left), 0), 1) * (until - since - 1));
  }

  pointAt(time) {
    if (!this.shown) return;
    this.time = time >= this.shown.since && time <= this.shown.until ? time : undefined;
    const [from, to] = [this.dragStart ?? this.time ?? 0, this.time ?? 0].map(one => this.x(one));
    this.marker.setAttribute("x", Math.min(from, to));
    this.marker.setAttribute("width", this.time === undefined ? 0 : Math.abs(to - from) + 1.5);
    this.onPoint(this.time);
  }

  /** Dims all tracks but one, or none if `index` is undefined. */
  highlight(index) {
    this.lit = index;
    this.svg.classList.toggle("dimmed", index < this.shown.tracks.length);
    this.shown.tracks.forEach((track, i) => track.shape.classList.toggle("lit", i === index));
  }

  #drawLine(track, y) {
    const runs = [], read = track.points.filter(point => point.count > 0); // a step without a value interrupts the line
    track.points.forEach((point, i) => i > 0 && point.time === track.points[i - 1].end ? runs.at(-1).push(point) : runs.push([point]));
    const corners = (run, member) => run.map(point => `${this.x(point.time + track.stepMs / 2)} ${y(point[member])}`);
    const dots = read.length <= 40 ? read : runs.filter(run => run.length === 1).flat();
    return [
      draw("path", {class: "band", d: runs.map(run => `M${[...corners(run, "max"), ...corners(run, "min").reverse()].join("L")}Z`).join("")}),
      draw("path", {class: "curve", d: runs.map(run => `M${corners(run, "value").join("L")}`).join("")}),
      draw("path", {class: "dots", d: dots.map(dot => `M${corners([dot], dot.count === 1 ? "last" : "value")}h0`).join("")})];
  }

  /** The meters of a panel stand side by side within each step. */
  #drawBars(track, y, tracks) {
    const bars = track.points.map(point => {
      const from = this.x(point.time), room = this.x(point.end) - from, gap = room > 5 ? room * 0.2 : 0, width = (room - gap) / tracks.length;
      return `M${from + gap / 2 + tracks.indexOf(track) * width} ${y(0)}V${y(point.value)}h${width.toFixed(2)}V${y(0)}Z`;
    });
    const write = track.points.some(point => Math.abs(point.value) >= 100) ? count : rounded;
    const hasRoom = tracks.length === 1 && track.points.every(point => this.x(point.end) - this.x(point.time) > LETTER_WIDTH * write(point.value).length);
    const label = point => draw("text", {class: "sum", x: this.x((point.time + point.end) / 2), y: y(Math.max(point.value, 0)) - 4, "text-anchor": "middle"}, write(point.value));
    return [draw("path", {class: "bars", d: bars.join("")}), ...hasRoom ? track.points.map(label) : []];
  }

  /** A step in which the state has changed is drawn paler. */
  #drawStrip(track, top) {
    const paths = {on: "", mixed: "", off: ""};
    for (const point of track.points) paths[stateOf(point)] += `M${this.x(point.time)} ${top}H${this.x(point.end)}v${STRIP}H${this.x(point.time)}Z`;
    return [draw("text", {x: this.left, y: top - 6}, track.name), ...Object.entries(paths).map(([name, d]) => draw("path", {class: name, d}))];
  }

  #addTrack(track, shapes) {
    this.drawing.append(track.shape = draw("g", {class: track.color}, ...shapes));
  }

  #drawPanel(axes, top, bottom) {
    axes.forEach(({tracks, ticks, title}, side) => {
      const y = value => (bottom - (value - ticks[0]) / (ticks.at(-1) - ticks[0]) * (bottom - top)).toFixed(1);
      const ink = axes.length > 1 && tracks.length === 1 ? `${tracks[0].color} tinted` : "";
      this.drawing.append(draw("text", {class: ink, x: side ? this.width : 0, y: top - 12, "text-anchor": side ? "end" : "start"}, title));
      for (const tick of ticks) this.drawing.append(...side ? [] : [draw("line", {x1: this.left, x2: this.right, y1: y(tick), y2: y(tick)})],
        draw("text", {class: ink, x: side ? this.right + 8 : this.left - 8, y: Number(y(tick)) + 4, "text-anchor": side ? "start" : "end"}, tickText(tick)));
      for (const track of tracks) this.#addTrack(track, track.kind === "meter" ? this.#drawBars(track, y, tracks) : this.#drawLine(track, y));
      for (const limit of this.marks.limits) this.drawing.append(draw("line", {class: "limit", x1: this.left, x2: this.right, y1: y(limit), y2: y(limit)}));
    });
  }

  /** `shown` has {since, until, tracks}. Each track also has a `name`, a `unit` and the class of its `color`. */
  show(shown) {
    const {since, until, tracks} = this.shown = shown, strips = tracks.filter(track => track.kind === "state");
    const room = parseFloat(getComputedStyle(this.svg).getPropertyValue("--panel")) || 200, panels = arrange(tracks, room < 200 ? 3 : 5, this.marks.limits);
    const height = panels.length > 1 ? Math.max(room * 0.6, Math.min(room, 140)) : room;
    this.width = this.svg.clientWidth;
    this.left = Math.max(0, ...panels.map(axes => axes[0].width));
    this.right = Math.max(this.width - Math.max(0, ...panels.map(axes => axes[1]?.width ?? 0)), this.left + LABEL_WIDTH);
    this.svg.classList.toggle("crowded", tracks.filter(track => track.kind === "line").length > BANDS_MAX);
    this.drawing.replaceChildren();
    let y = -12;
    for (const axes of panels) this.#drawPanel(axes, y + TITLE + 8, y += TITLE + 8 + height);
    for (const track of strips) this.#addTrack(track, this.#drawStrip(track, (y += TITLE + STRIP) - STRIP));
    const top = panels.length > 0 ? TITLE - 4 : y - STRIP;
    const shade = span => `M${Math.min(this.x(span.since), this.right - 2)} ${top}h${Math.max(this.x(span.until) - this.x(span.since), 2)}V${y}H${Math.min(this.x(span.since), this.right - 2)}Z`;
    if (this.marks.spans.length > 0) this.drawing.append(draw("path", {class: "fired", d: this.marks.spans.map(shade).join("")}));
    const ticks = tracks.length > 0 ? timeTicks(since, until, Math.min((this.right - this.left) / LABEL_WIDTH, LABELS_MAX)) : [];
    // The name of a month or year stands below the middle of its bar, and not between two bars.
    const bars = tracks.find(track => ["month", "year"].includes(track.period))?.points ?? [], middles = new Map(bars.map(bar => [bar.time, (bar.time + bar.end) / 2]));
    const hasMonths = ticks.some(([, text]) => isNaN(text));
    for (const [time, label] of ticks.map(([start, text]) => middles.has(start) ? [middles.get(start), hasMonths ? dateParts(start).month : text] : [start, text]))
      if (this.x(time) > 18 && this.x(time) < this.width - 18) this.drawing.append(draw("line", {x1: this.x(time), x2: this.x(time), y1: y, y2: y + 5}),
        draw("text", {x: this.x(time), y: y + TIME_AXIS - 5, "text-anchor": "middle"}, label));
    this.svg.setAttribute("height", tracks.length > 0 ? y + TIME_AXIS : 0);
    this.highlight(this.lit);
    this.pointAt(this.time);
  }
}
