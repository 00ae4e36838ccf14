// Chooses the round values and times that label the axes of a chart.

import {DAY_MS, MINUTE_MS, stepStart} from "./ranges.js";
import {dateParts} from "./words.js";

const STEPS_MS = [1000, 5000, 15000, ...[1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map(n => n * MINUTE_MS), DAY_MS, 2 * DAY_MS, 3 * DAY_MS, 7 * DAY_MS, 14 * DAY_MS];
const STEPS_MONTHS = [1, 2, 3, 6, 12, 24, 60, 120, 600];
let exact; // the first use of Intl is slow, so only a chart makes it

export const tickText = value => Math.abs(value) >= 1e12 ? value.toExponential(2) : (exact ??= new Intl.NumberFormat("en", {maximumSignificantDigits: 12})).format(value + 0);

/** Returns `intervals` + 1 round values that enclose the given ones. Two axes with as many intervals can share their grid lines. */
export function valueTicks(min, max, intervals, isWhole = false) {
  const margin = max - min <= Math.max(Math.abs(max) * 1e-9, 1e-100) ? Math.max(Math.abs(max) / 100, 1) : 0;
  const low = min >= 0 ? Math.max(min - margin, 0) : min - margin, high = max + margin;
  for (let power = 10 ** Math.floor(Math.log10((high - low) / intervals)); ; power *= 10)
    for (const step of [1, 1.5, 2, 2.5, 3, 4, 5].map(n => n * power)) {
      const first = Math.floor(low / step);
      if (isWhole && !Number.isInteger(step)) continue;
      if ((first + intervals) * step >= high) return Array.from({length: intervals + 1}, (_, i) => (first + i) * step);
    }
}

function monthTicks(since, until, months) {
  const ticks = [], year = new Date(since).getFullYear();
  for (let month = -(12 * year % months), time; (time = new Date(year, month).getTime()) < until; month += months)
    if (time >= since) ticks.push([time, String(month % 12 === 0 ? dateParts(time).year : dateParts(time).month)]);
  return ticks;
}

/** Returns up to about `most` pairs of a round local time and its label. */
export function timeTicks(since, until, most) {
  const rough = (until - since) / most, step = STEPS_MS.find(ms => ms >= rough), ticks = [];
  if (!step) return monthTicks(since, until, STEPS_MONTHS.find(months => months * 31 * DAY_MS >= rough) ?? 1200);
  // A day may have 23 or 25 hours, so each tick is rounded anew.
  const grid = step < 7 * DAY_MS ? Math.min(step, DAY_MS) : 7 * DAY_MS;
  for (let at = stepStart(since, grid); at < until; at = Math.max(stepStart(at + step + grid / 2, grid), at + step / 2)) {
    const {day, month, time} = dateParts(at);
    if (at >= since) ticks.push([at, time === "00:00:00" ? `${day} ${month}` : step < MINUTE_MS ? time : time.slice(0, 5)]);
  }
  return ticks;
}
