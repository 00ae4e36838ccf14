// The card of a device: its values, and what is wrong with it. The view Devices and a device's page both show it.

import {labelOfAlarm, watches} from "./alarm_states.js";
import {absenceAt} from "./devices.js";
import {hashOfDevice, meaningOf} from "./directory.js";
import {editNames} from "./name_form.js";
import {isMeter, rankOf} from "./readings.js";
import {
  connectionOf,
  describe,
  isExpired,
  isMeasured,
  isUnchecked,
  lacksReading,
  mayAlert,
  offlineSince,
} from "./values.js";
import {shortNameOf, statesAtZeroAndOne, withUnit} from "./values.js";
import {age, button, count, hashOf, inHash, link, make, setText, visible} from "./words.js";

/**
 * @typedef {import("./directory.js").Device} Device
 * @typedef {import("./directory.js").Value} Value
 * @typedef {import("./alarm_states.js").AlarmState} AlarmState
 * @typedef {{value: Value, link: HTMLAnchorElement, content: HTMLElement, look?: string}} Row
 */

const ROWS_OPEN = 10;
const STOPPED_MS = 3600000;
const LOW_BATTERY = "Low battery";
const EMPTY_ROW = make("a", "", make("span"), make("b")); // cloning is faster than building thousands of rows

/**
 * Returns the values that people look for first, with the battery last, and the other values.
 * @param {Device} device
 */
export function splitValues({values}) {
  const batteries = values.filter(value => value.quantity === "battery");
  const battery = batteries.find(value => value.unit === "%") ?? batteries[0];
  const ranked = values
    .filter(value => value !== battery)
    .map(value => ({
      value,
      isMinor: value.isMinor || (value.quantity === "battery" && !value.unit),
      rank: rankOf(value.topic, value.field),
    }))
    .sort((a, b) => Number(a.isMinor) - Number(b.isMinor) || a.rank - b.rank);
  const rest = ranked.map(({value}) => value);
  const main = rest.splice(0, Math.min(ranked.filter(one => !one.isMinor).length, ROWS_OPEN));
  return [battery ? [...main, battery] : main, rest];
}

/**
 * A number or a state leads to its chart, and any other value to its messages.
 * @param {Value} value
 * @param {boolean} isNumber
 */
function hrefOf(value, isNumber) {
  const {topic, field} = value;
  if (!isNumber && !statesAtZeroAndOne(value)) return hashOf("topic", topic);
  const range = isMeter(topic, field) ? "per=month&since=1y" : "since=1d";
  return `#charts?topic=${inHash(topic)}${field && `&field=${inHash(field)}`}&${range}`;
}

export class Card {
  /** @type {Row[]} */
  rows = [];
  /** @type {AlarmState[]} those that are on */
  alarms = [];
  /** @type {string[]} */
  alerts = [];
  /** Is 3 for an alarm, a leak or the like, 2 for a low battery, 1 for an absence, and otherwise 0. */
  trouble = 0;
  /** Is "offline", "silent", "partly offline", "partly silent", "no reading", "not checked" or "". */
  absence = "";
  /** The time of the newest message, or "". */
  time = "";
  /** @type {HTMLElement | undefined} */
  #element;
  #words = "";

  /**
   * @param {Device} device
   * @param {import("./snapshot.js").Snapshot} snapshot
   */
  constructor(device, snapshot) {
    this.device = device;
    this.snapshot = snapshot;
    this.topics = [...new Set(device.values.map(value => value.topic))];
  }

  /** @param {string} word in lower case */
  matches(word) {
    const {name, model, area, values} = this.device;
    this.#words ||= [name, model, area, ...this.topics, ...values.map(one => one.name)].join(" ").toLowerCase();
    return this.#words.includes(word);
  }

  /** A card gets its element only when it is shown. */
  build(tag = "li") {
    if (this.#element) return this.#element;
    const {device} = this;
    const [main, rest] = splitValues(device);
    const naming = button("Name…", () => editNames(device), `Name ${device.name}`);
    naming.hidden = device.values.length === 0;
    this.heard = make("span", "note heard");
    this.alarm = make("p", "alarmed");
    /** @type {HTMLElement} */
    const element = make(
      tag,
      "card device",
      make("div", "line", make("h2", "", link(hashOfDevice(device), device.name)), make("span", "changes", naming)),
      make(
        "p",
        "line",
        make("span", "note model", [device.area, device.model].filter(Boolean).join(" · ")),
        this.heard,
      ),
      this.alarm,
      make("div", "rows", ...main.map(value => this.#addRow(value))),
    );
    if (rest.length > 0) {
      // Some devices have a hundred settings, whose rows are made only when somebody wants to see them.
      const fold = make("details", "", make("summary", "", `${count(rest.length)} more`));
      const addRows = () => {
        fold.append(make("div", "rows", ...rest.map(value => this.#addRow(value))));
        this.paint();
      };
      fold.addEventListener("toggle", addRows, {once: true});
      element.append(fold);
    }
    return (this.#element = element);
  }

  /** @param {Value} value */
  #addRow(value) {
    const element = EMPTY_ROW.cloneNode(true);
    element.firstChild.textContent = shortNameOf(value);
    if (value.isRaw) element.firstChild.append(make("small", "", "raw"));
    if (value.quantity === "battery") element.className = "battery";
    this.rows.push({value, link: element, content: element.lastChild});
    return element;
  }

  /** @param {Value} value */
  describe(value) {
    const {text = "", time} = this.snapshot.readingOf(value) ?? {};
    return describe(value, text, time);
  }

  /** @param {AlarmState[]} alarms all that are on */
  judge(alarms) {
    const {device, snapshot} = this;
    const sources = [...device.values, ...device.availability];
    this.time = this.topics
      .map(topic => snapshot.messages.get(topic)?.time ?? "")
      .reduce((a, b) => (a > b ? a : b), "");
    this.connection = connectionOf(device, snapshot);
    // A field that is no device's value, such as a text, belongs to the devices of its topic.
    const isOwn = (/** @type {AlarmState} */ alarm, /** @type {{topic: string, field: string}} */ source) =>
      watches(alarm, source) || !alarm.fields.some(field => meaningOf(alarm.topic, field));
    this.alarms = alarms.filter(alarm => sources.some(one => one.topic === alarm.topic && isOwn(alarm, one)));
    this.alerts = device.values
      .filter(value => mayAlert(value) && this.describe(value).isTrouble)
      .map(value =>
        value.quantity === "battery" ? LOW_BATTERY : `${shortNameOf(value)}: ${this.describe(value).text}`,
      );
    this.absence = this.#judgeAbsence();
    const isUrgent = this.alarms.length > 0 || this.alerts.some(alert => alert !== LOW_BATTERY);
    this.trouble = isUrgent ? 3 : this.alerts.length > 0 ? 2 : this.absence ? 1 : 0;
  }

  /** @param {Value} value */
  #isExpired = value => value.expireMs < Infinity && isExpired(value, this.snapshot.readingOf(value)?.time ?? "");

  #judgeAbsence() {
    const {values, availability} = this.device;
    if (this.connection?.isOnline === false) return "offline";
    if (values.some(value => value.expireMs < Infinity && isExpired(value, this.time))) return "silent";
    if (availability.length > 1 && values.some(value => offlineSince(value, this.snapshot))) return "partly offline";
    const found = this.topics.map(absenceAt).filter(Boolean);
    if (found.length > 0) return (found.length < this.topics.length ? "partly " : "") + found[0].split(" ")[0];
    if (values.some(this.#isExpired)) return "partly silent";
    if (values.some(value => lacksReading(value, this.snapshot))) return "no reading";
    return values.some(isUnchecked) ? "not checked" : "";
  }

  /**
   * Returns the age of a reading that its topic's later messages lack, if it might be mistaken for a current one.
   * @param {Value} value
   */
  #ageIfStopped(value) {
    const time = this.snapshot.readingOf(value)?.time ?? "";
    const behindMs = Date.parse(this.snapshot.messages.get(value.topic)?.time ?? "") - Date.parse(time);
    const lacksData = this.alarms.some(alarm => alarm.lacksData && watches(alarm, value));
    return time && (lacksData || (isMeasured(value) && behindMs > STOPPED_MS)) ? `${age(time)} ago` : "";
  }

  /** @param {Row} row */
  #paintRow(row) {
    const {value} = row;
    const shown = this.describe(value);
    const isOffline = this.absence === "partly offline" && offlineSince(value, this.snapshot) !== "";
    const isStale = isOffline || this.#isExpired(value);
    const tone = shown.isTrouble || this.alarms.some(alarm => watches(alarm, value)) ? "bad" : shown.isOn ? "on" : "";
    const text = isOffline ? "offline" : withUnit(shown);
    const stopped = this.#ageIfStopped(value);
    if (row.look === text + tone + isStale + stopped) return;
    row.look = text + tone + isStale + stopped;
    row.content.textContent = text;
    if (stopped) row.content.append(make("small", "", stopped));
    if (row.content.className !== tone) row.content.className = tone;
    if (isStale || row.link.className) row.link.classList.toggle("stale", isStale);
    row.link.href = hrefOf(value, shown.number !== undefined || value.unit !== "");
    if (value.quantity === "battery")
      row.link.style.setProperty(
        "--level",
        `${shown.number ?? (shown.isTrouble ? 10 : shown.text === "–" ? 0 : 100)}%`,
      );
  }

  /** Shows the result of judge(), and returns the element. */
  paint() {
    const element = this.build();
    const {absence, time} = this;
    const heard = time ? `${age(time)} ago` : this.topics.length > 0 && !absence ? "no messages yet" : "";
    setText(
      this.heard,
      absence === "silent" ? `silent for ${age(time)}` : [absence, heard].filter(Boolean).join(" · "),
    );
    setText(
      this.alarm,
      [...new Set([...this.alarms.map(one => `Alarm: ${visible(labelOfAlarm(one))}`), ...this.alerts])].join(" · "),
    );
    element.classList.toggle("trouble", this.trouble >= 2);
    element.classList.toggle("mild", this.trouble === 2);
    element.classList.toggle("absent", absence !== "");
    element.classList.toggle("stale", absence === "offline" || absence === "silent");
    for (const row of this.rows) this.#paintRow(row);
    return element;
  }
}
