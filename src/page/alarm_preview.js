// The chart of the last week in the dialog of an alarm, with the limit, and the times at which the alarm would have been on.

import {advise} from "./alarm_pace.js";
import {replay, statesOf} from "./alarm_rule.js";
import {askJson, inPath} from "./broker.js";
import {isFilter} from "./catalog.js";
import {Chart} from "./chart.js";
import {MINUTE_MS} from "./ranges.js";
import {age, duration, make, many, now} from "./words.js";

/**
 * @typedef {import("./alarm_rule.js").Rule} Rule
 * @typedef {import("./alarm_rule.js").Source} Source
 */

// The shortest round steps for a week of one topic, and of the 100 topics of a filter, within the limits of GET /series.
const STEP_MS = 2 * MINUTE_MS;
const FILTER_STEP_MS = 15 * MINUTE_MS;

export class Preview {
  /** @type {{points: import("./alarm_rule.js").Point[]}[] | undefined} */
  #series;
  /** @type {Rule | undefined} */
  #rule;
  #problem = "";

  /** @param {Source} source */
  constructor({topic, field}) {
    this.source = {topic, field};
    this.stepMs = isFilter(topic) ? FILTER_STEP_MS : STEP_MS;
    this.chart = new Chart([{topic, field, as: statesOf(this.source) ? "state" : "line"}], {since: "7d"});
    /** @type {HTMLElement} */
    this.verdict = Object.assign(make("p", "verdict"), {role: "status"});
    /** @type {HTMLElement} */
    this.element = make("div", "", this.chart.element, this.verdict);
    const loaded = this.#load().catch(problem => (this.#problem = problem.message));
    loaded.then(() => this.#rule && this.show(this.#rule));
    this.advice = loaded.then(() => advise(this.source, this.#series ?? []));
  }

  async #load() {
    const {topic, field} = this.source;
    const query = `early=1&since=7d&step=${this.stepMs}ms${field && `&field=${encodeURIComponent(field)}`}`;
    this.#series = (await askJson(`series/${inPath(topic)}?${query}`, {wait: 120})).series;
  }

  close() {
    this.#rule = undefined;
    this.chart.close();
    this.element.remove();
  }

  /** @param {Rule} rule */
  show(rule) {
    this.#rule = rule;
    const end = now();
    const isComplete = rule.kind === "silent" || !Number.isNaN(rule.limit);
    const spans = isComplete ? (this.#series ?? []).flatMap(one => replay(rule, one.points, this.stepMs, end)) : [];
    const hasLine = rule.kind !== "silent" && !statesOf(rule);
    this.chart.mark({spans, limits: hasLine ? [rule.limit, rule.release].filter(Number.isFinite) : []});
    const totalS = spans.reduce((sum, span) => sum + span.until - span.since, 0) / 1000;
    const total = `for about ${duration(Math.max(totalS, 60))}${spans.length > 1 ? " in all" : ""}`;
    const isOn = spans.some(span => span.until === end);
    const times = spans.length === 1 ? "once" : many(spans.length, "time");
    let words = `In the last 7 days, this alarm would have fired ${times}, ${total}.${isOn ? " It would be on now." : ""}`;
    const [first] = (this.#series ?? []).flatMap(one => one.points[0]?.time ?? []).sort();
    if (spans.length === 0) words = `In the last ${age(first)}, this alarm would not have fired.`;
    if (!isComplete) words = "Enter a limit to see when this alarm would have fired.";
    if (this.#series?.length === 0) words = "There are no readings from the last 7 days to test this alarm against.";
    this.verdict.textContent = this.#series ? words : this.#problem || "Reading the last 7 days…";
  }
}
