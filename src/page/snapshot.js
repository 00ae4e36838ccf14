// The newest content of some fields. A device may send its fields in different messages, so a snapshot remembers a
// field that the topic's newest message lacks.

import {isFilter} from "./catalog.js";
import {readingsOf, readNewest} from "./newest.js";

/**
 * @typedef {{topic: string, field: string}} Source
 * @typedef {import("./newest.js").Message} Message
 */

export class Snapshot {
  /** @type {Map<string, Message>} the newest message of each topic */
  messages = new Map();
  /** @type {Map<string, Map<string, {text: string, time: string}>>} by topic and field */
  #readings = new Map();

  /**
   * Reads these fields, and forgets all others. It skips filters.
   * @param {Source[]} sources
   * @param {AbortSignal} signal
   */
  async update(sources, signal) {
    /** @type {Map<string, Set<string>>} */
    const wanted = new Map();
    for (const {topic, field} of sources) wanted.set(topic, (wanted.get(topic) ?? new Set()).add(field));
    const topics = [...wanted.keys()].filter(topic => !isFilter(topic));
    this.messages = await readNewest(topics, signal);
    const before = this.#readings;
    this.#readings = new Map();
    for (const [topic, message] of this.messages) {
      const fields = wanted.get(topic);
      const readings = new Map([...(before.get(topic) ?? [])].filter(([field]) => fields?.has(field)));
      for (const {field, text, time} of readingsOf(message))
        if (fields?.has(field) && (time === message.time || time >= (readings.get(field)?.time ?? "")))
          readings.set(field, {text, time});
      this.#readings.set(topic, readings);
    }
  }

  /** @param {Source} source */
  readingOf = ({topic, field}) => this.#readings.get(topic)?.get(field);
}
