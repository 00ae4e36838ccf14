// The last hour of the shown work group, from GET /groups/NAME/rates: its backlog, and its finished and failed jobs.

import {askJson, inPath} from "./broker.js";
import {Plot} from "./plot.js";
import {count, dateParts, fill, findAs, make, repeat, setText} from "./words.js";

/**
 * @typedef {{finished: number, failed: number, backlog?: number}} Step
 * @typedef {{step_ms: number, time: string, steps: Step[], partial?: boolean}} Rates
 * @typedef {{key: keyof Step, name: string, color: string}} Line
 */

const REFRESH_MS = 5000;
const SPAN_MS_MIN = 300000;
const PARTIAL =
  "A broker is stopped, does not answer, or runs an older release. " +
  "The finished and failed jobs of its workers are missing from the whole chart.";

/**
 * Returns the points of one line, in the form that Plot takes. Their `min` shades the area below the line.
 * @param {Rates} rates
 * @param {keyof Step} key
 */
function pointsOf({step_ms: stepMs, time, steps}, key) {
  const last = Math.floor(Date.parse(time) / stepMs) * stepMs;
  return steps.flatMap(({[key]: value}, i) => {
    const start = last - (steps.length - 1 - i) * stepMs;
    return value === undefined
      ? []
      : {time: start, end: start + stepMs, value, last: value, min: 0, max: value, count: 1};
  });
}

class Panel {
  /** @type {Rates | undefined} */
  rates;
  legend = make("p", "key");
  plot = new Plot((/** @type {number | undefined} */ time) => this.paintLegend(time));

  /**
   * @param {string} title
   * @param {Line[]} lines
   */
  constructor(title, lines) {
    this.title = title;
    this.lines = lines;
    this.plot.svg.ariaLabel = `Chart of the ${title}. The arrow keys move its cursor.`;
  }

  /** @param {Rates} rates */
  show(rates) {
    this.rates = rates;
    const stepMs = rates.step_ms;
    const until = (Math.floor(Date.parse(rates.time) / stepMs) + 1) * stepMs;
    const quantity = {name: this.title, isWhole: true};
    const tracks = this.lines
      .map(line => ({...line, kind: "line", unit: "", quantity, stepMs, points: pointsOf(rates, line.key)}))
      .filter(track => track.points.length > 0); // an axis needs a value
    this.plot.show({since: until - Math.max(rates.steps.length * stepMs, SPAN_MS_MIN), until, tracks});
  }

  /** @param {number} [time] of the cursor; without one, the legend has the newest backlog and the sums of the counts */
  paintLegend(time) {
    const entries = this.lines.map(({key, name, color}) => {
      const all = this.rates ? pointsOf(this.rates, key) : [];
      const summed = key === "backlog" ? all.slice(-1) : all;
      const points = time === undefined ? summed : all.filter(point => point.time <= time && time < point.end);
      const figure = points.length > 0 ? count(points.reduce((sum, point) => sum + point.value, 0)) : "–";
      return make("span", color, `${name} `, make("b", "", figure));
    });
    const scope = this.lines[0].key === "backlog" ? "now" : "in this chart";
    fill(this.legend, [...entries, make("small", "note", time === undefined ? scope : `at ${dateParts(time).time}`)]);
  }
}

const note = findAs("group-chart-note", HTMLElement);
const plots = findAs("group-plots", HTMLElement);

/**
 * Keeps the charts current until the signal ends.
 * @param {string} name of the group
 * @param {AbortSignal} signal
 */
export function watchRates(name, signal) {
  const panels = [
    new Panel("backlog", [{key: "backlog", name: "Unfinished", color: "color-2"}]),
    new Panel("jobs per 10 s", [
      {key: "finished", name: "Finished", color: "color-0"},
      {key: "failed", name: "Failed attempts", color: "color-5"},
    ]),
  ];
  plots.append(...panels.map(({plot, legend}) => make("div", "plot", plot.svg, legend)));
  signal.addEventListener("abort", () => {
    for (const {plot} of panels) plot.close();
    plots.replaceChildren();
  });
  const look = async () => {
    try {
      /** @type {Rates} */
      const rates = await askJson(`groups/${inPath(name)}/rates`, {signal, wait: 5});
      signal.throwIfAborted();
      for (const panel of panels) panel.show(rates);
      setText(note, rates.partial ? PARTIAL : "");
    } catch (problem) {
      if (!signal.aborted) setText(note, `The charts could not be read: ${/** @type {Error} */ (problem).message}`);
    }
  };
  repeat(look, REFRESH_MS, signal);
}
