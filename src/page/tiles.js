// The tiles of a board. A tile turns red while an alarm on its value is on, and fades while that value is stale: its
// device is offline, the announced `expire_after` has passed, or its regular messages have stopped.

import {watches} from "./alarm_states.js";
import {Chart, hashOfChart, nameOf, titleOf} from "./chart.js";
import {watchSilence} from "./devices.js";
import {meaningOf} from "./directory.js";
import {nameOfRange} from "./ranges.js";
import {headlineOf, inWords} from "./readings.js";
import {describe, isExpired, offlineSince} from "./values.js";
import {age, hashOf, link, make, setText, visible} from "./words.js";

/**
 * @typedef {import("./alarm_states.js").AlarmState} AlarmState
 * @typedef {import("./snapshot.js").Snapshot} Snapshot
 * @typedef {import("./values.js").Shown} Shown
 * @typedef {{topic: string, field: string, as?: string, per?: string, counter?: string}} Source
 * @typedef {{since: string, until?: string}} Range
 * @typedef {Partial<Source & Range> & {name?: string, unit?: string, series?: Source[]}} Item an item of a board
 */

const LETTERS_MIN = 7; // shorter values all get the same font size

class Tile {
  /** @param {Partial<Source>[]} sources */
  constructor(sources) {
    /** @type {Source[]} */
    this.sources = sources.map(({topic = "", field, as, per, counter}) => ({
      topic,
      field: field ?? "",
      as,
      per,
      counter,
    }));
    this.silences = this.sources.map(watchSilence);
    /** @type {HTMLElement} */
    this.element = make("div", "card tile");
    /** @type {HTMLAnchorElement} */
    this.title = link("", "");
    /** @type {HTMLElement} */
    this.alarm = make("p", "alarmed");
  }

  /** Returns the fields that the snapshot has to read for this tile. */
  needs() {
    return this.sources.flatMap(one => [one, ...(meaningOf(one.topic, one.field)?.device.availability ?? [])]);
  }

  /**
   * Sets the classes of the tile. Returns why its first value is stale if all its values are, and otherwise "".
   * @param {Snapshot} snapshot
   * @param {AlarmState[]} alarms
   */
  judge(snapshot, alarms) {
    const reasons = this.sources.map((source, i) => {
      const message = snapshot.messages.get(source.topic);
      const meaning = meaningOf(source.topic, source.field);
      if (!message) return "";
      const {time} = snapshot.readingOf(source) ?? message;
      if (meaning && offlineSince(meaning, snapshot)) return `offline · ${age(time)} ago`;
      return isExpired(meaning, time) ? `silent for ${age(time)}` : this.silences[i](message).split(";")[0];
    });
    const alarm = alarms.find(one => this.sources.some(source => watches(one, source)));
    const staleness = reasons.includes("") ? "" : reasons[0];
    setText(this.alarm, alarm ? `Alarm: ${visible(alarm.alarm)}` : "");
    this.alarm.title = alarm?.message ?? "";
    this.element.classList.toggle("trouble", alarm !== undefined);
    this.element.classList.toggle("stale", staleness !== "");
    return staleness;
  }

  close() {}
}

export class ValueTile extends Tile {
  /** @param {Item} item */
  constructor(item) {
    super([item]);
    const [{topic, field}] = this.sources;
    this.item = item;
    this.value = make("strong", "", "–");
    this.unit = make("span", "unit");
    this.remark = make("p", "note", "Loading…");
    this.title.href = hashOf("topic", topic, field ? [["field", field]] : []);
    this.title.textContent = this.name();
    this.element.append(
      make("h2", "", this.title),
      make("p", "reading", this.value, this.unit),
      this.alarm,
      this.remark,
    );
  }

  name() {
    return visible(this.item.name || nameOf(this.sources[0]));
  }

  /**
   * Only a number has a unit, so a relay whose topic ends in POWER shows "ON", and not "ON W".
   * @param {string} text
   * @returns {Shown}
   */
  describe(text) {
    const meaning = meaningOf(this.sources[0].topic, this.sources[0].field);
    const shown = meaning ? describe(meaning, text) : {text: inWords(text), unit: ""};
    return {...shown, unit: /^-?[\d.,]+(e[-+]\d+)?$/.test(shown.text) ? visible(this.item.unit || shown.unit) : ""};
  }

  /**
   * @param {Snapshot} snapshot
   * @param {AlarmState[]} alarms
   */
  paint(snapshot, alarms) {
    const [source] = this.sources;
    const message = snapshot.messages.get(source.topic);
    const reading = snapshot.readingOf(source);
    const whole = message && !source.field ? message : undefined;
    const {text, unit} = reading ? this.describe(reading.text) : {text: whole ? headlineOf(whole) : "–", unit: ""};
    const time = (reading ?? whole)?.time;
    const staleness = this.judge(snapshot, alarms);
    const lack = message ? "This field is not in the latest message." : "No message that you may read.";
    setText(this.title, this.name());
    setText(this.value, text);
    setText(this.unit, unit);
    setText(this.remark, time ? staleness || `${age(time)} ago` : lack);
    this.unit.classList.toggle("degree", unit === "°");
    this.element.style.setProperty("--letters", String(Math.max(text.length + unit.length, LETTERS_MIN)));
  }
}

export class ChartTile extends Tile {
  /**
   * @param {Item} item
   * @param {Range | undefined} chosenRange replaces the item's own
   */
  constructor(item, chosenRange) {
    super(item.series ?? []);
    this.item = item;
    this.range = chosenRange ?? {since: item.since || "1d", until: item.until || undefined};
    this.chart = new Chart(this.sources, this.range, {unit: item.unit});
    this.remark = make("span", "note", nameOfRange(this.range));
    this.title.href = hashOfChart(this.sources, this.range);
    this.title.textContent = this.name();
    this.element.classList.add("wide");
    this.element.append(make("div", "line", make("h2", "", this.title), this.alarm, this.remark), this.chart.element);
  }

  name() {
    const [first, second] = this.sources;
    const isAnnounced = !second && meaningOf(first.topic, first.field);
    return visible(this.item.name || (isAnnounced ? nameOf(first) : titleOf(this.sources)));
  }

  /**
   * @param {Snapshot} snapshot
   * @param {AlarmState[]} alarms
   */
  paint(snapshot, alarms) {
    setText(this.title, this.name());
    setText(this.remark, this.judge(snapshot, alarms) || nameOfRange(this.range));
  }

  close() {
    this.chart.close();
  }
}
