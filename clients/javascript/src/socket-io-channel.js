// A Socket.IO server's connection to the other servers, which all its namespaces share.
//
// All servers publish to one topic, and follow it. Namespaces, rooms and sessions are named only in the bodies, so a
// name needs no escaping, and leaves no topic behind. Every message expires.
//
// A server begins to follow in the past, to learn of the other servers, the sessions and the recent events. It delivers
// nothing until its own first batch comes back; from then on, it is *current*.

/** @import * as api from "./api.js" */
/** @import {HearsayAdapter, Settings} from "./socket-io.js" */
/** @import {Position, Session} from "./socket-io-history.js" */
// @ts-ignore: the package is an optional peer, which the type check does not install
import {MessageType} from "socket.io-adapter";
import {HearsayError} from "./errors.js";
import {sleep} from "./scope.js";
import {coversMessage, hasReached, History, parseId, parseOffset} from "./socket-io-history.js";
import {decodeMessage, encodeMessage, Outbox, RETRY_MS} from "./socket-io-outbox.js";
import {now, Timer} from "./time.js";

/** Socket.IO does not count a sender with this uid as a server. */
export const EMITTER = "emitter";
const SYNC_MS = 30_000;
const CATCH_UP_MS_MAX = 2000;
const CATCH_UP_PAUSE_MS = 50;
const OFFSET_EXCESS_MAX = 500;
export const EVENT = 2; // the type of Socket.IO's packet

export class Channel {
  /** By namespace. @type {Map<string, HearsayAdapter>} */
  adapters = new Map();
  /** The sessions that have to be saved, each with a function that returns its record. @type {Map<object, () => Session>} */
  #changed = new Map();
  /** The sessions of all servers, by their secret ids. @type {Map<string, {session: Session, expires: number}>} */
  #sessions = new Map();
  /** For each namespace, when each server's adapter was last heard. @type {Map<string, Map<string, number>>} */
  #peers = new Map();
  /** The last batch of each server. @type {Map<string, {number: number, time: number}>} */
  #senders = new Map();
  /** The calls of sync() that wait. @type {Map<number, (hasSynced: boolean) => void>} */
  #syncs = new Map();
  #syncCount = 0;
  /** The position up to which this server has delivered. */
  offset = "";
  #cursor = "";
  /** The batch that this server is delivering, and the place in it. */
  #current = {key: "", ids: [parseId("")], index: 0};
  #heardAt = now();
  isCurrent = false;
  #stop = new AbortController();
  #sweeper = new Timer(() => this.#sweep(), false);

  /** @param {api.Client} client @param {Settings} settings */
  constructor(client, settings) {
    this.settings = settings;
    this.history = new History(settings.keepMs, settings.bufferSize);
    this.outbox = new Outbox(client, settings, () => this.#takeChanged());
    this.#sweeper.start(settings.refreshMs);
    this.#follow(client);
  }

  /** @param {HearsayAdapter} adapter @param {string} name */
  attach(adapter, name) {
    const former = this.adapters.get(name);
    this.adapters.set(name, adapter);
    former?.close();
    if (this.isCurrent) this.#introducePeers(adapter, name);
  }

  /** Closes the channel with its last namespace. @param {HearsayAdapter} adapter @param {string} name */
  async detach(adapter, name) {
    if (this.adapters.get(name) === adapter) this.adapters.delete(name);
    if (this.adapters.size > 0) return;
    this.#stop.abort();
    this.#sweeper.stop();
    for (const resolve of this.#syncs.values()) resolve(false);
    await this.outbox.close();
  }

  /** Saves a session before the messages that are sent from now on. @param {object} owner @param {() => Session} describe */
  saveSoon(owner, describe) {
    this.#changed.set(owner, describe);
    this.outbox.flushSoon();
  }

  /** Resolves with true once this server has received all that its broker has now. @returns {Promise<boolean>} */
  async sync(timeoutMs = SYNC_MS) {
    if (this.#stop.signal.aborted) return false;
    const sync = ++this.#syncCount;
    const timer = new Timer(() => this.#syncs.get(sync)?.(false)).start(timeoutMs);
    this.outbox.send({sync});
    const hasSynced = await new Promise(resolve => this.#syncs.set(sync, resolve));
    timer.stop();
    this.#syncs.delete(sync);
    return hasSynced;
  }

  /**
   * Returns the session with this id, once this server has caught up with the browser's former server. That wait has a
   * limit, because the offset may be forged, or cover messages that only a lost broker has.
   * @param {string} pid @param {string} offset
   */
  async findSession(pid, offset) {
    const position = parseOffset(offset);
    if (!position || !(await this.sync())) return;
    // The session will keep the offset, so a browser must not be able to make it large.
    if (offset.length > this.#cursor.length + OFFSET_EXCESS_MAX) return;
    const deadline = now() + CATCH_UP_MS_MAX;
    for (let pauseMs = CATCH_UP_PAUSE_MS; !hasReached(this.#cursor, position) && now() < deadline; pauseMs *= 2) {
      await sleep(Math.min(pauseMs, deadline - now()), this.#stop.signal);
      if (!(await this.sync())) return;
    }
    const {session, expires = 0} = this.#sessions.get(pid) ?? {};
    return expires > now() && session?.state !== "ended" ? session : undefined;
  }

  /** Returns true if this server has received the position, and all before it. @param {Position} position */
  hasReached(position) {
    const [, sender, number] = /^(.*)-(\d+)$/.exec(position.key ?? "") ?? [];
    const hasBatch = !sender || (this.#senders.get(sender)?.number ?? 0) >= Number(number);
    return hasBatch && hasReached(this.#cursor, position);
  }

  /** Returns true if the message that is being delivered came before the position. @param {Position} position */
  isDeliveringBefore(position) {
    return coversMessage(position, this.#current, this.#current.index);
  }

  #takeChanged() {
    const texts = [];
    for (const describe of this.#changed.values()) {
      const session = describe();
      try {
        texts.push(encodeMessage({session}));
      } catch (cause) {
        this.settings.report(
          new HearsayError("not_json", `the socket ${session.sid} cannot recover: its data is not JSON`, {cause}),
        );
        texts.push(encodeMessage({session: {...session, data: undefined, state: "ended"}}));
      }
    }
    this.#changed.clear();
    return texts;
  }

  /** @param {api.Client} client */
  async #follow(client) {
    const {topic, keepMs, report} = this.settings;
    const {signal} = this.#stop;
    const onGap = (/** @type {api.Gap} */ gap) => this.#onLoss(gap.cursor, "the broker has removed unread messages");
    const onProgress = (/** @type {string} */ cursor) => this.#advance(cursor);
    while (!signal.aborted) {
      try {
        const options = {cursor: this.#cursor || undefined, since: keepMs, onGap, onProgress, signal};
        for await (const message of client.follow(topic, options)) {
          const cursor = /** @type {string} */ (message.cursor);
          this.#checkSilence(cursor);
          if (message.text) this.#reportErrors(() => this.#onBatch(message, cursor));
          this.#advance(cursor);
        }
      } catch (/** @type {any} */ error) {
        report(error);
        await sleep(RETRY_MS, signal);
      }
    }
  }

  /** Neither a listener that throws nor a stranger's message may end the subscription. @param {() => void} step */
  #reportErrors(step) {
    try {
      step();
    } catch (cause) {
      const problem = `a listener has thrown, or a message of "${this.settings.topic}" is invalid`;
      this.settings.report(new HearsayError("not_handled", problem, {cause}));
    }
  }

  /** @param {string} cursor */
  #advance(cursor) {
    if (this.#cursor) this.#checkSilence(cursor);
    else this.history.raiseFloor(cursor, now());
    this.offset = this.#cursor = cursor;
  }

  /** If all batches of a server have expired unread, no number shows it. @param {string} cursor */
  #checkSilence(cursor) {
    const silentMs = now() - this.#heardAt;
    this.#heardAt += silentMs;
    if (this.isCurrent && silentMs > this.settings.silenceMsMax)
      this.#onLoss(cursor, `this server has had no broker for ${Math.round(silentMs / 1000)} s`);
  }

  /** The browsers reconnect before they get a later offset, and so learn what they lack. @param {string} cursor @param {string} reason */
  #onLoss(cursor, reason) {
    this.history.raiseFloor(cursor, now());
    if (!this.isCurrent) return;
    this.settings.report(new HearsayError("gap", `events may be lost, because ${reason}`));
    for (const adapter of [...this.adapters.values()]) this.#reportErrors(() => adapter.interruptSessions());
  }

  /** @param {api.Message} stored @param {string} cursor */
  #onBatch(stored, cursor) {
    const {sender, number, messages} = stored.json();
    if (typeof sender !== "string" || !Number.isInteger(number) || !Array.isArray(messages) || !stored.id)
      throw new TypeError("the message is not from an adapter: let nothing else publish to this topic");
    const key = `${sender}-${number}`;
    const previous = this.#senders.get(sender)?.number ?? 0;
    if (number <= previous) return this.history.addCopy(key, stored.id);
    if (number > previous + 1) this.#onLoss(cursor, "a server's messages have not all arrived");
    this.#senders.set(sender, {number, time: now()});

    const isOwn = sender === this.outbox.sender;
    if (isOwn && !this.isCurrent) {
      this.isCurrent = true;
      for (const [name, adapter] of this.adapters) this.#introducePeers(adapter, name);
    }
    const time = this.isCurrent ? now() : now() - Math.max(0, Date.now() - stored.time.getTime());
    const [before, ids] = [this.#cursor, [parseId(stored.id)]];
    /** @type {unknown[]} */
    const kept = [];
    messages.forEach((value, index) =>
      this.#reportErrors(() => {
        const message = decodeMessage(value);
        this.offset = `${before}.${key}.${index}`;
        this.#current = {key, ids, index};
        if (message.sync) return void (isOwn && this.#syncs.get(message.sync)?.(true));
        if (message.session) return this.#onSession(message.session, time);
        if (this.settings.recoveryMs) kept[index] = extractForRecovery(message);
        this.#notePeer(message, time);
        if (this.isCurrent) this.adapters.get(message.nsp)?.deliver(message);
      }),
    );
    if (this.settings.recoveryMs)
      this.history.add({key, ids, before, time, characters: stored.text.length, messages: kept});
  }

  /** @param {Session} session @param {number} time */
  #onSession(session, time) {
    const {recoveryMs, refreshMs} = this.settings;
    if (!recoveryMs || session.epoch < (this.#sessions.get(session.pid)?.session.epoch ?? 0)) return;
    // A server that is killed may have saved the session a whole interval before.
    const expires = time + recoveryMs + (session.state === "connected" ? refreshMs : 0);
    this.#sessions.set(session.pid, {session, expires});
    this.adapters.get(session.nsp)?.yieldSession(session);
  }

  /** @param {{type: number, nsp: string, uid: string}} message @param {number} time */
  #notePeer({type, nsp, uid}, time) {
    const peers = this.#peers.get(nsp) ?? new Map();
    this.#peers.set(nsp, peers);
    if (type === MessageType.ADAPTER_CLOSE) peers.delete(uid);
    else peers.set(uid, time);
  }

  /** Lets a new namespace's first request wait for the right servers. @param {HearsayAdapter} adapter @param {string} nsp */
  #introducePeers(adapter, nsp) {
    for (const [uid, time] of this.#peers.get(nsp) ?? [])
      if (time > now() - this.settings.heartbeatTimeout) adapter.deliver({type: MessageType.HEARTBEAT, nsp, uid});
  }

  #sweep() {
    const {refreshMs, heartbeatTimeout, expire} = this.settings;
    const time = now();
    this.#sweeper.start(refreshMs);
    this.history.trim(time);
    for (const [pid, {expires}] of this.#sessions) if (expires < time) this.#sessions.delete(pid);
    for (const [sender, last] of this.#senders) if (last.time < time - 2 * expire) this.#senders.delete(sender);
    for (const [nsp, peers] of this.#peers) {
      for (const [uid, heardAt] of peers) if (heardAt < time - heartbeatTimeout) peers.delete(uid);
      if (peers.size === 0) this.#peers.delete(nsp);
    }
    for (const adapter of this.adapters.values()) adapter.refreshSessions();
  }
}

/** The callback of an event with an acknowledgement cannot move to another server. @param {any} packet @param {any} flags */
export function isRecoverable(packet, flags) {
  return packet.type === EVENT && packet.id === undefined && !flags?.volatile && !flags?.local;
}

/** Returns the part of a message that matters to a socket that is away, if any. @param {any} message */
function extractForRecovery({type, nsp, data}) {
  if (!data?.opts || data.requestId) return;
  const target = {nsp, to: [...data.opts.rooms], except: [...data.opts.except]};
  switch (type) {
    case MessageType.BROADCAST:
      return isRecoverable(data.packet, data.opts.flags) ? {...target, packet: data.packet} : undefined;
    case MessageType.SOCKETS_JOIN:
      return {...target, joins: data.rooms};
    case MessageType.SOCKETS_LEAVE:
      return {...target, leaves: data.rooms};
    case MessageType.DISCONNECT_SOCKETS:
      return {...target, disconnects: true};
  }
}
