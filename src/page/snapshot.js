// The newest content of some fields. A device may send its fields in different messages, so a snapshot remembers a
// field that the topic's newest message lacks.

import {isFilter} from "./catalog.js";
import {readValues} from "./messages.js";
import {fieldsOf} from "./readings.js";

/**
 * @typedef {{topic: string, field: string}} Source
 * @typedef {{id: string, topic: string, time: string, body?: string, wholeBytes?: number, hasRetained: boolean}} Message
 */

export class Snapshot {
  /** @type {Map<string, Message>} the newest message of each topic */
  messages = new Map();
  /** @type {Map<string, {text: string, time: string}>} */
  #readings = new Map();

  /**
   * Reads these fields, and forgets all others. It skips filters.
   * @param {Source[]} sources
   * @param {AbortSignal} signal
   */
  async update(sources, signal) {
    const before = this.#readings;
    /** @type {Map<string, Map<string, string>>} */
    const parsed = new Map();
    this.messages = await readValues(
      sources.map(one => one.topic).filter(topic => !isFilter(topic)),
      signal,
    );
    this.#readings = new Map();
    for (const {topic, field} of sources) {
      const message = this.messages.get(topic);
      if (!message) continue;
      if (!parsed.has(topic)) parsed.set(topic, new Map(fieldsOf(message.body).map(one => [one.field, one.text])));
      const text = parsed.get(topic)?.get(field);
      const reading = text === undefined ? before.get(`${topic}#${field}`) : {text, time: message.time};
      if (reading) this.#readings.set(`${topic}#${field}`, reading);
    }
  }

  /** @param {Source} source */
  readingOf = ({topic, field}) => this.#readings.get(`${topic}#${field}`);

  /** @type {(topic: string, field: string) => string | undefined} */
  textAt = (topic, field) => this.readingOf({topic, field})?.text;
}
