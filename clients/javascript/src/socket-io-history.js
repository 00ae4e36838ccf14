// The recent batches of all Socket.IO servers, from which a server finds the events that a browser has missed.
//
// They are kept in memory, because thousands of browsers return together, and each would otherwise read them all again.
//
// An *offset* is a position in a server's subscription: CURSOR between two batches, or CURSOR.BATCH.INDEX within one.
// A cursor means the same at every broker, so an offset tells any server which events came before it, even if that
// server has received them in another order. The *floor* covers the batches that this server has dropped or may have
// missed. A browser can recover only if its offset covers the floor.

import {decodeMarks} from "./cursor.js";

const EVERYONE = Symbol("the room of a broadcast that names none");
const OFFSET = /^([\w-]{1,65536})(?:\.([\w-]{1,40})\.(\d{1,9}))?$/;

/**
 * @typedef {object} Batch
 * @property {string} key the sender, and its number for the batch
 * @property {{stream: string, number: number}[]} ids of the batch's copies; a publish that was repeated may have two
 * @property {string} before the cursor before the batch
 * @property {number} time
 * @property {number} characters
 * @property {any[]} messages with nothing in place of those that a recovery does not need
 *
 * @typedef {object} Session
 * @property {string} nsp
 * @property {string} pid the secret id, with which the browser asks for the session
 * @property {string} sid the socket's id
 * @property {unknown} data
 * @property {number} epoch grows with each recovery, so that a former server's late record does not count
 * @property {"connected" | "away" | "ended"} state
 * @property {string} began the offset of the first connection
 * @property {string} saved the offset at which this record was true
 * @property {[room: string, joined: string][]} rooms "" stands for `began`
 * @property {[last: string, until: string][]} pauses after the event at `last`, the socket was sent none up to `until`
 * @property {string[]} leads the offsets with which the browser came to a server that lacked some of its events
 *
 * @typedef {{at: number, index: number, message: any}} Entry a message, its batch's place, and its place in that batch
 * @typedef {{marks: Map<string, number>, key?: string, index: number}} Position a parsed offset
 */

/** Returns nothing for any text that is not an offset. @param {string} text @returns {Position | undefined} */
export function parseOffset(text) {
  const [, cursor, key, index] = OFFSET.exec(text) ?? [];
  const marks = cursor ? decodeMarks(cursor) : undefined;
  return marks && {marks, key, index: Number(index)};
}

/** @param {string} id */
export function parseId(id) {
  const [stream, number] = id.split("-");
  return {stream, number: Number(number)};
}

/** Returns true if the position covers all that the cursor covers. @param {Position} position @param {string} cursor */
function coversCursor({marks}, cursor) {
  return [...(decodeMarks(cursor) ?? [])].every(([stream, number]) => (marks.get(stream) ?? 0) >= number);
}

/** Returns how many messages of the batch are at or before the position. @param {Position} position @param {Pick<Batch, "key" | "ids">} batch */
function countCovered({marks, key, index}, batch) {
  if (batch.ids.some(({stream, number}) => (marks.get(stream) ?? 0) >= number)) return Infinity;
  return key === batch.key ? index + 1 : 0;
}

/** @param {Position} position @param {Pick<Batch, "key" | "ids">} batch @param {number} index */
export function coversMessage(position, batch, index) {
  return index < countCovered(position, batch);
}

export class History {
  /** Oldest first. @type {Batch[]} */
  #batches = [];
  #characters = 0;
  /** @type {Map<string, {number: number, time: number}>} */
  #floor = new Map();
  /**
   * The messages of the first #indexedCount batches, by namespace and room. Only a recovery builds this index.
   * @type {Map<string, Map<unknown, Entry[]>>}
   */
  #index = new Map();
  #indexedCount = 0;
  #keepMs;
  #charactersMax;

  /** @param {number} keepMs @param {number} charactersMax */
  constructor(keepMs, charactersMax) {
    this.#keepMs = keepMs;
    this.#charactersMax = charactersMax;
  }

  /** @param {Batch} batch */
  add(batch) {
    this.#batches.push(batch);
    this.#characters += batch.characters;
    if (this.#characters > this.#charactersMax) this.trim(batch.time);
  }

  /** @param {string} key @param {string} id */
  addCopy(key, id) {
    this.#batches.findLast(batch => batch.key === key)?.ids.push(parseId(id));
  }

  /** Notes that batches before this cursor may be missing. @param {string} cursor @param {number} time */
  raiseFloor(cursor, time) {
    for (const [stream, number] of decodeMarks(cursor) ?? []) this.#raiseMark({stream, number}, time);
  }

  /** @param {{stream: string, number: number}} id @param {number} time */
  #raiseMark({stream, number}, time) {
    if (number > (this.#floor.get(stream)?.number ?? 0)) this.#floor.set(stream, {number, time});
  }

  /** Drops the old batches, and enough others that the next few fit. @param {number} time */
  trim(time) {
    let count = 0;
    for (const {ids, characters, time: added} of this.#batches) {
      if (added > time - this.#keepMs && this.#characters < 0.9 * this.#charactersMax) break;
      this.#raiseMark(ids[ids.length - 1], time);
      this.#characters -= characters;
      count++;
    }
    this.#batches.splice(0, count);
    this.#index.clear();
    this.#indexedCount = 0;
    // Cursors forget a stream in the end. By now, the marks of later batches refuse the offsets that this one did.
    for (const [stream, mark] of this.#floor) if (mark.time < time - 2 * this.#keepMs) this.#floor.delete(stream);
  }

  /**
   * Returns the events after the browser's offset, and the session's rooms after the commands that it has missed.
   * Returns nothing if events are no longer here, or if a command has disconnected the session.
   * The browser chooses its offset, so an event also has to come after the socket's joining of the event's room.
   * @param {Session} session @param {string} offset
   */
  findMissed(session, offset) {
    const seen = parseOffset(session.pauses.find(([last]) => last === offset)?.[1] ?? offset);
    const [saved, began] = [parseOffset(session.saved), parseOffset(session.began)];
    if (!seen || !saved || !began || !this.#isComplete(seen) || !this.#isComplete(saved)) return;
    const rooms = new Map(session.rooms);
    /** @type {Map<string, Position | undefined>} */
    const positions = new Map();
    const locate = (text = "") => {
      if (!positions.has(text)) positions.set(text, parseOffset(text));
      return positions.get(text) ?? began;
    };
    /** @type {{data: unknown[], offset: string}[]} */
    const events = [];
    let hasChangedRooms = false;

    const start = Math.min(this.#findStart(seen), this.#findStart(saved));
    for (const {at, index, message} of this.#findCandidates(session, start)) {
      const batch = this.#batches[at];
      const isAfter = (/** @type {Position} */ position) => !coversMessage(position, batch, index);
      const isMember = (/** @type {string} */ room) => rooms.has(room) && isAfter(locate(rooms.get(room)));
      const isAddressed = message.to.length > 0 ? message.to.some(isMember) : isAfter(began);
      if (!isAddressed || message.except.some(isMember) || !isAfter(message.packet ? seen : saved)) continue;

      const here = `${batch.before}.${batch.key}.${index}`;
      if (message.disconnects) return;
      if (!message.packet) hasChangedRooms = true;
      else if (session.leads.map(locate).every(isAfter)) events.push({data: message.packet.data, offset: here});
      for (const room of message.joins ?? []) if (!rooms.has(room)) rooms.set(room, here);
      for (const room of message.leaves ?? []) rooms.delete(room);
    }
    return {events, rooms: [...rooms], hasChangedRooms};
  }

  /**
   * Returns the messages from this batch on that go to everyone, or to a room that the session has or may be given.
   * @param {Session} session @param {number} start
   */
  #findCandidates({nsp, rooms}, start) {
    this.#extendIndex();
    const wanted = new Set([EVERYONE, ...rooms.map(([room]) => room)]);
    /** @type {Set<Entry>} */
    const found = new Set();
    for (const room of wanted) {
      const entries = this.#index.get(nsp)?.get(room) ?? [];
      for (const entry of entries.slice(entries.findLastIndex(({at}) => at < start) + 1)) {
        found.add(entry);
        for (const joined of entry.message.joins ?? []) wanted.add(joined);
      }
    }
    return [...found].sort((a, b) => a.at - b.at || a.index - b.index);
  }

  #extendIndex() {
    for (; this.#indexedCount < this.#batches.length; this.#indexedCount++) {
      const at = this.#indexedCount;
      this.#batches[at].messages.forEach((message, index) => {
        if (!message) return;
        const entry = {at, index, message};
        const byRoom = this.#index.get(message.nsp) ?? new Map();
        this.#index.set(message.nsp, byRoom);
        for (const room of message.to.length > 0 ? message.to : [EVERYONE]) {
          if (!byRoom.has(room)) byRoom.set(room, []);
          byRoom.get(room).push(entry);
        }
      });
    }
  }

  /** @param {Position} position */
  #isComplete({marks}) {
    return [...this.#floor].every(([stream, {number}]) => (marks.get(stream) ?? 0) >= number);
  }

  /** Returns an index before which the position covers all batches. @param {Position} position */
  #findStart(position) {
    let [low, high] = [0, this.#batches.length - 1];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (coversCursor(position, this.#batches[middle].before)) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

/** Returns true if a server at this cursor has all that came before the position. @param {string} cursor @param {Position} position */
export function hasReached(cursor, {marks}) {
  const own = decodeMarks(cursor);
  return [...marks].every(([stream, number]) => (own?.get(stream) ?? 0) >= number);
}
