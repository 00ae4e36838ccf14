// The tiles of a board. A tile turns red while an alarm on its value is on, and fades while that value is stale: its
// device is offline, the announced `expire_after` has passed, or its regular messages have stopped. It says so in
// words, and also names what its device reports, such as a low battery.

import {labelOfAlarm} from "./alarm_states.js";
import {alarmsOf} from "./attention.js";
import {seesAll} from "./broker.js";
import {Chart, hashOfChart, nameOf, titleOf} from "./chart.js";
import {conditionOf, watchSilence} from "./devices.js";
import {meaningOf} from "./directory.js";
import {nameOfRange} from "./ranges.js";
import {headlineOf, inWords} from "./readings.js";
import {describe, isExpired} from "./values.js";
import {age, hashOf, link, make, setText, visible} from "./words.js";

/**
 * @typedef {import("./snapshot.js").Snapshot} Snapshot
 * @typedef {import("./values.js").Shown} Shown
 * @typedef {{topic: string, field: string, as?: string, per?: string, counter?: string}} Source
 * @typedef {{since: string, until?: string}} Range
 * @typedef {Partial<Source & Range> & {name?: string, unit?: string, series?: Source[]}} Item an item of a board
 */

const LETTERS_MIN = 7; // shorter values all get the same font size
const TROUBLES_SHOWN = 3;
const UNNAMED = "–"; // the title of a tile whose topics the user may not be allowed to read

/** @param {string[]} troubles */
function listOf(troubles) {
  const distinct = [...new Set(troubles)];
  const rest = distinct.splice(TROUBLES_SHOWN).length;
  return visible([...distinct, ...(rest > 0 ? [`and ${rest} more`] : [])].join("; "));
}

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
    /** @type {HTMLElement} */
    this.ailment = make("p", "ailment");
  }

  /**
   * Returns why a value is stale, or "".
   * @param {Snapshot} snapshot
   * @param {Source} source
   */
  #stalenessOf(snapshot, source) {
    const message = snapshot.messages.get(source.topic);
    const {absence} = conditionOf(source);
    if (absence || !message) return absence;
    const {time} = snapshot.readingOf(source) ?? message;
    if (isExpired(meaningOf(source.topic, source.field), time)) return `silent for ${age(time)}`;
    return this.silences[this.sources.indexOf(source)]?.(message).split(";")[0] ?? "";
  }

  /**
   * Shows the troubles of these values. Returns why the first is stale if all of them are, and otherwise "".
   * @param {Snapshot} snapshot
   * @param {Source[]} values
   */
  judge(snapshot, values) {
    const reasons = values.map(value => this.#stalenessOf(snapshot, value));
    const staleness = reasons.includes("") ? "" : (reasons[0] ?? "");
    const ailments = values.flatMap((value, i) => {
      const words = [conditionOf(value).alert, !staleness && reasons[i]].filter(Boolean).join(", ");
      const device = meaningOf(value.topic, value.field)?.device.name ?? value.topic;
      return !words ? [] : values.length > 1 ? `${device} · ${words}` : words;
    });
    const alarms = alarmsOf(this.sources);
    setText(this.alarm, alarms.length > 0 ? `Alarm: ${listOf(alarms.map(labelOfAlarm))}` : "");
    setText(this.ailment, listOf(ailments));
    this.alarm.title = alarms[0]?.message ?? "";
    this.element.classList.toggle("trouble", alarms.length > 0);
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
    this.title.textContent = seesAll() ? this.name() : "Loading…";
    this.element.append(
      make("h2", "", this.title),
      make("p", "reading", this.value, this.unit),
      this.alarm,
      this.ailment,
      this.remark,
    );
  }

  name() {
    return visible(this.item.name || nameOf(this.sources[0]));
  }

  /**
   * Only a number has a unit, so a relay whose topic ends in POWER shows "ON", and not "ON W".
   * @param {{text: string, time: string}} reading
   * @returns {Shown}
   */
  describe({text, time}) {
    const meaning = meaningOf(this.sources[0].topic, this.sources[0].field);
    const shown = meaning ? describe(meaning, text, time) : {text: inWords(text), unit: ""};
    return {...shown, unit: /^-?[\d.,]+(e[-+]\d+)?$/.test(shown.text) ? visible(this.item.unit || shown.unit) : ""};
  }

  /** @param {Snapshot} snapshot */
  paint(snapshot) {
    const [source] = this.sources;
    const message = snapshot.messages.get(source.topic);
    const reading = snapshot.readingOf(source);
    const whole = message && !source.field ? message : undefined;
    const {text, unit} = reading ? this.describe(reading) : {text: whole ? headlineOf(whole) : "–", unit: ""};
    const time = (reading ?? whole)?.time;
    const staleness = this.judge(snapshot, this.sources);
    const lack = message ? "This field is not in the latest message." : "No message that you may read.";
    setText(this.title, seesAll() || message ? this.name() : UNNAMED);
    setText(this.value, text);
    setText(this.unit, unit);
    setText(this.remark, staleness || (time ? `${age(time)} ago` : lack));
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
    this.title.textContent = seesAll() ? this.name() : "Loading…";
    this.element.classList.add("wide");
    this.element.append(
      make("div", "line", make("h2", "", this.title), this.alarm, this.remark),
      this.ailment,
      this.chart.element,
    );
  }

  name() {
    const [first, second] = this.sources;
    const isAnnounced = !second && meaningOf(first.topic, first.field);
    return visible(this.item.name || (isAnnounced ? nameOf(first) : titleOf(this.sources)));
  }

  /** @param {Snapshot} snapshot */
  paint(snapshot) {
    const isReadable = this.chart.series.some((/** @type {any} */ one) => one.isForbidden === false);
    setText(this.title, seesAll() || isReadable ? this.name() : UNNAMED);
    setText(this.remark, this.judge(snapshot, this.chart.values()) || nameOfRange(this.range));
  }

  close() {
    this.chart.close();
  }
}
