// The chart of one field of a topic. It begins with the answer of GET /series, and adds the messages that follow that
// answer's cursor, so each value counts once.
//
// A browser opens only six connections to a host. A chart therefore has no long poll of its own: the topic's view calls
// update() whenever its poll returns.

import {askJson, inPath} from "./broker.js";
import {numberAt} from "./fields.js";
import {readAfter} from "./messages.js";
import {Plot} from "./plot.js";
import {button, make, pause} from "./words.js";

const MESSAGES_MAX = 1000, RELOAD_MS = 5000, AHEAD_STEPS_MAX = 300;

export class Series {
  /** `range` has `since`, and also `until` unless the chart continues live. */
  constructor(topic, field, range, {onDrag, onClose}) {
    Object.assign(this, {topic, field, range, run: new AbortController()});
    const name = field || "value";
    this.plot = new Plot(name, onDrag);
    this.element = make("div", "plot", make("div", "line", make("h3", "", name), button("Close", onClose, `Close the chart of ${name}`)), this.plot.caption, this.plot.svg);
    this.update();
  }

  close() {
    this.run.abort();
    this.plot.close();
    this.element.remove();
  }

  /** Fetches what is new. A call during a fetch causes one more fetch after it. */
  async update() {
    this.isStale = true;
    if (this.isBusy) return;
    this.isBusy = true;
    try {
      while (this.isStale) {
        this.isStale = false;
        await (this.cursor ? this.addNewMessages() : this.load());
        this.paint();
      }
    } catch (problem) {
      this.plot.caption.textContent = problem.message;
    }
    this.isBusy = false;
  }

  async load() {
    const query = Object.entries({...this.range, field: this.field}).filter(([, value]) => value).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
    const answer = await askJson(`series/${inPath(this.topic)}?early=1&${query.join("&")}`, {signal: this.run.signal, wait: 120});
    const points = (answer.series[0]?.points ?? []).map(point => ({...point, time: Date.parse(point.time)}));
    const fields = answer.fields?.map(field => field || "the whole body").join(", ");
    Object.assign(this, {
      since: Date.parse(answer.since), until: Date.parse(answer.until), stepMs: answer.step_ms, cursor: answer.cursor, loadedAt: Date.now(),
      points: new Map(points.map(point => [point.time, point])),
      emptyText: `No values in this range.${fields ? ` These fields have some: ${fields}.` : ""}`,
      isStale: true, // messages that are not on disk yet follow the cursor
    });
  }

  async addNewMessages() {
    if (this.isComplete) return;
    const page = await readAfter(this.topic, this.cursor, MESSAGES_MAX, 0, this.run.signal);
    this.cursor = page.cursor;
    this.isComplete = Boolean(this.range.until);
    for (const message of page.messages) this.addValue(Date.parse(message.time), numberAt(message.body, this.field));
    if (page.skipped > 0 && !this.isComplete) { // the broker sums up a busy topic faster than it could send it
      await pause(RELOAD_MS);
      await this.load();
    }
  }

  addValue(at, value) {
    if (value === undefined || at < this.since || (this.range.until && at >= this.until)) return;
    const time = at - at % this.stepMs, {min = value, max = value, mean = 0, count = 0} = this.points.get(time) ?? {};
    this.points.set(time, {time, min: Math.min(min, value), max: Math.max(max, value), mean: mean + (value - mean) / (count + 1), last: value, count: count + 1});
  }

  paint() {
    const {stepMs, emptyText} = this, passed = this.range.until ? 0 : Date.now() - this.loadedAt;
    const since = this.since + passed, until = Math.max(this.until + passed, since + 1);
    for (const time of this.points.keys()) if (time + stepMs <= since || time > until + AHEAD_STEPS_MAX * stepMs) this.points.delete(time);
    this.plot.show({since, until, stepMs, emptyText, points: [...this.points.values()].sort((a, b) => a.time - b.time)});
  }
}
