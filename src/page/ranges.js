// The range of time that a chart shows, and the buttons that choose it.
//
// A range is {since, until} as the URL has it. Each is a duration ago such as "7d", or a date. Without `until`, the range continues live.
// `since` may also name a period of the browser's calendar, such as "yesterday", which then has an end of its own.

import {button, localTime, make, now} from "./words.js";

export const MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS, DAY_MS = 24 * HOUR_MS;
const UNITS_MS = {ms: 1, s: 1000, m: MINUTE_MS, h: HOUR_MS, d: DAY_MS, y: 365 * DAY_MS};
const SPAN_MS_MIN = 1000, YEARS_MAX = 100;

const CHOICES = new Map([["1h", "1 hour"], ["1d", "24 hours"], ["7d", "7 days"], ["30d", "30 days"], ["1y", "1 year"], ["5y", "5 years"],
  ["yesterday", "Yesterday"], ["last-month", "Last month"], ["last-year", "Last year"]]);
// Each takes today's year, month and day, and returns the start of the period for i = -1, and its end for i = 0.
const PERIODS = new Map([["yesterday", (y, m, d, i) => new Date(y, m, d + i)], ["last-month", (y, m, _, i) => new Date(y, m + i)], ["last-year", (y, _, __, i) => new Date(y + i, 0)]]);

export const rangeIn = (query, since = "1d") => ({since: query.get("since") || since, until: query.get("until") || undefined});
/** Returns a range in the form that changed() of words.js takes. */
export const asChanges = ({since, until}) => ({since: since ? [since] : [], until: until ? [until] : []});
export const fixedRange = (sinceMs, untilMs) => ({since: new Date(sinceMs).toISOString(), until: new Date(Math.max(untilMs, sinceMs + SPAN_MS_MIN)).toISOString()});
export const isSameRange = (a, b) => a.since === b.since && a.until === b.until;

export const DURATION = /^(\d+)(ms|[smhdy])$/;

function timeOf(text) {
  const [, number, unit] = DURATION.exec(text) ?? [];
  if (unit) return now() - number * UNITS_MS[unit];
  if (/^\d+$/.test(text)) return Number(text);
  return text === "now" ? now() : /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text.length === 10 ? `${text}T00:00` : text) : NaN;
}

/** Returns {since, until, isLive} in milliseconds. It throws an error that says what is wrong with the range. */
export function resolve(range) {
  const today = new Date(now()), period = PERIODS.get(range.since);
  const [since, until] = period ? [-1, 0].map(i => period(today.getFullYear(), today.getMonth(), today.getDate(), i).getTime()) :
    [timeOf(range.since), range.until ? timeOf(range.until) : now()];
  for (const [time, text] of [[since, range.since], [until, range.until]])
    if (!(Math.abs(time - now()) <= YEARS_MAX * UNITS_MS.y)) throw new Error(`“${text}” is not a time that a chart can show. Enter a duration such as 7d, or a date such as 2026-01-02.`);
  if (until <= since) throw new Error("The range ends before it begins. Choose an earlier start.");
  return {since, until, isLive: !period && !range.until};
}

/** Returns the label of a range's button, or "". "Last year" could also mean the past 365 days, so the label is the year's number. */
export function nameOfRange(range) {
  const start = () => new Date(resolve(range).since);
  if (range.until) return "";
  if (range.since === "last-month") return start().toLocaleString("en", {month: "long"});
  return range.since === "last-year" ? String(start().getFullYear()) : CHOICES.get(range.since) ?? "";
}

/** Returns the start of the step that contains a time, by the local calendar. A week begins on Monday. */
export function stepStart(time, stepMs) {
  const date = new Date(time), offsetMs = date.getTimezoneOffset() * MINUTE_MS;
  if (stepMs < DAY_MS) return Math.floor((time - offsetMs) / stepMs) * stepMs + offsetMs;
  return new Date(date.getFullYear(), date.getMonth(), date.getDate() - (stepMs > DAY_MS ? (date.getDay() + 6) % 7 : 0)).getTime();
}

/** The row of buttons, and the form for any other range. */
export class RangePicker {
  constructor(onChoose) {
    const input = () => Object.assign(make("input"), {type: "datetime-local", step: 1, required: true});
    this.inputs = [input(), input()];
    this.form = make("form", "range", make("label", "", "From ", this.inputs[0]), make("label", "", "Until ", this.inputs[1]), make("button", "quiet", "Show"));
    this.form.addEventListener("submit", event => {
      event.preventDefault();
      onChoose(fixedRange(...this.inputs.map(one => Date.parse(one.value)).sort((a, b) => a - b)));
    });
    this.buttons = [...CHOICES].map(([since, text]) => Object.assign(button(text, () => onChoose({since})), {value: since}));
    this.buttons.push(button("Custom…", () => { this.form.hidden = !this.form.hidden; }));
    this.element = make("div", "", Object.assign(make("div", "spans", ...this.buttons), {role: "group", ariaLabel: "Time range"}), this.form);
  }

  /** `range` is undefined if none is chosen. */
  show(range) {
    const chosen = range && (!range.until && CHOICES.has(range.since) ? range.since : "");
    for (const one of this.buttons) Object.assign(one, {ariaPressed: one.value === chosen, textContent: nameOfRange({since: one.value}) || "Custom…"});
    this.form.hidden = chosen !== "";
    try {
      const {since, until} = resolve(range ?? {since: "1d"});
      [since, until].forEach((time, i) => { this.inputs[i].value = localTime(time); });
    } catch { /* the chart says what is wrong */ }
  }
}
