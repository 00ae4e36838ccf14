// An adapter for Socket.IO. socket-io-api.d.cts describes its options.
//
// A server applies its own broadcasts and commands when they come back in its subscription, like those of the other
// servers. So a socket has been sent everything before an event's offset, which would not hold for a receipt's cursor.
//
// Socket.IO saves a session only when its socket disconnects, which a killed server never sees. This adapter also saves
// it when the socket connects, when its rooms change, and at intervals.

/** @import * as api from "./api.js" */
/** @import {AdapterOptions} from "./socket-io-api.js" */
/** @import {Position, Session} from "./socket-io-history.js" */
// @ts-ignore: the package is an optional peer, which the type check does not install
import {Adapter, ClusterAdapterWithHeartbeat, MessageType} from "socket.io-adapter";
import {HearsayError} from "./errors.js";
import {warnOfUnknown} from "./options.js";
import {Channel, EMITTER, EVENT, isRecoverable} from "./socket-io-channel.js";
import {parseOffset} from "./socket-io-history.js";
import {checkTimeout, Timer} from "./time.js";
import {randomId} from "./wire.js";

const REFRESH_MS_MIN = 250;
const REFRESH_MS_MAX = 30_000;
const OUTAGE_MS = 60_000; // messages last this much longer than a recovery needs them
const CLOCK_SKEW_MS = 10_000;
const REQUEST_MS = 5000; // as in Socket.IO
const PAUSES_MAX = 4;
const LEADS_MAX = 4;

/**
 * @typedef {ReturnType<typeof deriveSettings>} Settings
 * @typedef {{rooms: Set<string>, except?: Set<string>, flags?: any}} Target Socket.IO's BroadcastOptions
 *
 * @typedef {object} Held the session of a socket of this server
 * @property {any} socket
 * @property {Omit<Session, "rooms">} session
 * @property {Map<string, string>} rooms
 * @property {string} last the offset of the last event that the socket was sent
 * @property {string} lastAtRefresh
 */

/** @param {api.Client} client @param {AdapterOptions} options */
export function createAdapter(client, options = {}) {
  warnOfUnknown("createAdapter()", options);
  if (typeof client?.follow !== "function")
    throw new TypeError('createAdapter() needs a client: pass new Client("http://127.0.0.1:3000")');
  deriveSettings(options, {});
  /** @type {WeakMap<object, Channel>} */
  const channels = new WeakMap();
  // Socket.IO calls this with `new`, which an arrow function does not allow.
  return function (/** @type {any} */ nsp) {
    const channel = channels.get(nsp.server) ?? new Channel(client, deriveSettings(options, nsp.server.opts));
    channels.set(nsp.server, channel);
    return new HearsayAdapter(nsp, channel);
  };
}

/** Throws if an option is invalid. @param {AdapterOptions} options @param {any} server the options of Socket.IO */
function deriveSettings(options, {connectionStateRecovery, pingInterval = 25_000, pingTimeout = 20_000}) {
  const {app = "default", acks = "majority", bufferSize = 64 * 2 ** 20, onError} = options;
  const {heartbeatInterval = 5000, heartbeatTimeout = 10_000} = options;
  if (typeof app !== "string" || !/^[\w.-]{1,64}$/.test(app))
    throw new TypeError(`app is ${JSON.stringify(app)}: give 1 to 64 letters, digits, ".", "-" or "_"`);
  if (!/^([1-9]|1[0-6]|majority|all)$/.test(String(acks)))
    throw new RangeError(`acks is ${acks}: give a number from 1 to 16, "majority" or "all"`);
  if (typeof bufferSize !== "number" || !(bufferSize > 0))
    throw new RangeError(`bufferSize is ${bufferSize}: give a positive number`);
  checkTimeout(heartbeatInterval, "heartbeatInterval");
  checkTimeout(heartbeatTimeout, "heartbeatTimeout");
  if (heartbeatTimeout <= heartbeatInterval)
    throw new RangeError(`heartbeatTimeout is ${heartbeatTimeout}: give more than heartbeatInterval`);

  /** @type {number} */
  const recoveryMs = connectionStateRecovery?.maxDisconnectionDuration ?? 0;
  const refreshMs = Math.max(REFRESH_MS_MIN, Math.min(recoveryMs / 4 || Infinity, REFRESH_MS_MAX));
  // A server notices a dead connection only at a ping, and a pause in a socket's events after two refreshes.
  const eventsMs = recoveryMs && recoveryMs + pingInterval + pingTimeout + 2 * refreshMs;
  const keepMs = eventsMs + heartbeatTimeout;
  const expire = 1000 * Math.ceil((keepMs + OUTAGE_MS) / 1000);
  const silenceMsMax = expire - CLOCK_SKEW_MS;

  /** @param {Error} error */
  function report(error) {
    try {
      if (onError) onError(error);
      else console.warn("hearsay:", error.message, error.cause ?? "");
    } catch {
      console.warn("hearsay: onError has thrown on this error:", error.message);
    }
  }
  const times = {heartbeatInterval, heartbeatTimeout, recoveryMs, refreshMs, keepMs, expire, silenceMsMax};
  return {topic: `$socket.io/${app}`, acks, bufferSize, report, ...times};
}

/** @param {Target} target */
function encodeTarget({rooms, except = new Set(), flags}) {
  return {rooms: [...rooms], except: [...except], flags};
}

/** Drops a socket as a network fault would, so that its browser reconnects and tries to recover. @param {any} socket */
function interrupt(socket) {
  socket._onclose("forced server close");
  socket.conn.close();
}

/** @type {any} */
const BaseAdapter = ClusterAdapterWithHeartbeat;

export class HearsayAdapter extends BaseAdapter {
  #channel;
  #isClosed = false;
  /** By socket id. @type {Map<string, Held>} */
  #held = new Map();
  /** The sockets that have had events which this server still lacks, as after a partition. @type {Map<string, Position[]>} */
  #leading = new Map();
  /** The restored sessions whose sockets are in a middleware. @type {Map<string, {session: Session, offset: string, events: {data: unknown[], offset: string}[]}>} */
  #restoring = new Map();
  /** The broadcasts that wait for acknowledgements. @type {Map<string, {packet: any, onCount: Function, onAck: Function, timer: Timer}>} */
  #requests = new Map();

  /** @param {any} nsp @param {Channel} channel */
  constructor(nsp, channel) {
    const {heartbeatInterval, heartbeatTimeout} = channel.settings;
    super(nsp, {heartbeatInterval, heartbeatTimeout});
    this.#channel = channel;
    channel.attach(this, nsp.name);
    super.init();
    // A socket that connected before the server is current would miss events.
    nsp.use((/** @type {any} */ socket, /** @type {() => void} */ next) => {
      if (channel.isCurrent) return next();
      channel.sync().then(hasSynced => {
        if (!hasSynced) socket.conn.close();
        next();
      });
    });
  }

  /** Older releases of Socket.IO do not call this, so the constructor does its work. */
  init() {}

  async close() {
    if (this.#isClosed) return;
    super.close();
    this.#isClosed = true;
    for (const {timer} of this.#requests.values()) timer.stop();
    // Sockets remain only if another adapter has replaced this one, and they would get no further event.
    for (const socket of [...this.nsp.sockets.values()]) interrupt(socket);
    await this.#channel.detach(this, this.nsp.name);
  }

  // Sending

  /** A namespace that was removed with its last socket may still broadcast. @param {number} type @param {object} data */
  #send(type, data) {
    this.#channel.outbox.send({uid: this.#isClosed ? EMITTER : this.uid, nsp: this.nsp.name, type, data});
  }

  /** @param {{type: number, data: object}} message */
  async doPublish({type, data}) {
    try {
      this.#send(type, data);
    } catch (cause) {
      const problem = "cannot send a value that is not JSON to the other servers";
      this.#channel.settings.report(new HearsayError("not_json", problem, {cause}));
    }
    return "";
  }

  /** @param {string} _requester @param {{type: number, data: object}} response */
  async doPublishResponse(_requester, response) {
    await this.doPublish(response);
  }

  /** @param {any} packet @param {Target} target */
  broadcast(packet, target) {
    if (target.flags?.local) this.#emit(packet, target);
    else this.#send(MessageType.BROADCAST, {packet, opts: encodeTarget(target)});
  }

  /** @param {any} packet @param {Target} target @param {Function} onCount @param {Function} onAck */
  broadcastWithAck(packet, target, onCount, onAck) {
    if (target.flags?.local) {
      super.broadcastWithAck(packet, target, onCount, onAck);
      // Socket.IO waits for a count from each server, although the others never see this broadcast.
      this.serverCount().then(count => {
        for (let other = 1; other < count; other++) onCount(0);
      });
      return;
    }
    const requestId = randomId();
    this.#send(MessageType.BROADCAST, {packet, requestId, opts: encodeTarget(target)});
    const timer = new Timer(() => this.#requests.delete(requestId), false).start(target.flags?.timeout ?? 0);
    this.#requests.set(requestId, {packet, onCount, onAck, timer});
  }

  /** @param {Target} target @param {string[]} rooms */
  addSockets(target, rooms) {
    if (target.flags?.local) super.addSockets(target, rooms);
    else this.#send(MessageType.SOCKETS_JOIN, {opts: encodeTarget(target), rooms});
  }

  /** @param {Target} target @param {string[]} rooms */
  delSockets(target, rooms) {
    if (target.flags?.local) super.delSockets(target, rooms);
    else this.#send(MessageType.SOCKETS_LEAVE, {opts: encodeTarget(target), rooms});
  }

  /** @param {Target} target @param {boolean} close */
  disconnectSockets(target, close) {
    if (target.flags?.local) super.disconnectSockets(target, close);
    else this.#send(MessageType.DISCONNECT_SOCKETS, {opts: encodeTarget(target), close});
  }

  /** @returns {Promise<number>} */
  async serverCount() {
    if (!this.#channel.isCurrent) await this.#channel.sync();
    return super.serverCount();
  }

  /** @param {Target} target */
  async fetchSockets(target) {
    if (target.flags?.local) return this.#findLocal(target);
    // The answer includes the effects of this server's earlier commands, such as socketsJoin().
    if (!(await this.#channel.sync(target.flags?.timeout ?? REQUEST_MS)))
      throw new Error("timeout reached: no broker has answered");
    return super.fetchSockets(target);
  }

  /** @param {unknown[]} packet */
  async serverSideEmit(packet) {
    const ack = packet.at(-1);
    if (typeof ack === "function" && !this.#channel.isCurrent && !(await this.#channel.sync()))
      return ack(new Error("timeout reached: no broker has answered"), []);
    return super.serverSideEmit(packet);
  }

  // Receiving

  /** Handles a message from the subscription. @param {{type: number, nsp: string, uid: string, data?: any}} message */
  deliver(message) {
    const {type, uid, data} = message;
    const request = data?.requestId && this.#requests.get(data.requestId);
    const isCommand = [MessageType.SOCKETS_JOIN, MessageType.SOCKETS_LEAVE, MessageType.DISCONNECT_SOCKETS].includes(
      type,
    );
    if (type === MessageType.BROADCAST && (!data.requestId || uid === this.uid)) {
      const {rooms, except, flags} = data.opts;
      const target = {rooms: new Set(rooms), except: new Set(except), flags};
      for (const [id, leads] of this.#leading)
        if (leads.some(lead => this.#channel.isDeliveringBefore(lead))) target.except.add(id);
      if (!data.requestId) return this.#emit(data.packet, target);
      const {packet = {}, onCount = () => {}, onAck = () => {}} = request ?? {};
      super.broadcastWithAck(data.packet, {...target, flags: {...flags, local: true}}, onCount, onAck);
      packet.id = data.packet.id; // with which Socket.IO forgets the callbacks after a timeout
    } else if (type === MessageType.BROADCAST_CLIENT_COUNT) {
      request?.onCount(data.clientCount);
    } else if (type === MessageType.BROADCAST_ACK) {
      request?.onAck(data.packet);
    } else {
      // Socket.IO ignores a server's own messages.
      this.onMessage(isCommand ? {...message, uid: EMITTER} : message);
    }
  }

  /** Sends an event to the sockets of this server. @param {any} packet @param {Target} target */
  #emit(packet, target) {
    const {offset, settings} = this.#channel;
    // A browser takes any string at the end of an event for its offset, unless the event has an acknowledgement.
    const endsInText = packet.id === undefined && typeof packet.data?.at(-1) === "string";
    if (settings.recoveryMs && (endsInText || isRecoverable(packet, target.flags))) {
      packet = {...packet, data: [...packet.data, offset]};
      for (const {id} of this.#findLocal(target)) {
        const held = this.#held.get(id);
        if (held) held.last = offset;
      }
    }
    Adapter.prototype.broadcast.call(this, packet, target);
  }

  /** @param {Target} target */
  #findLocal(target) {
    /** @type {any[]} */
    const sockets = [];
    this.apply(target, (/** @type {unknown} */ socket) => sockets.push(socket));
    return sockets;
  }

  // Sessions

  /** Socket.IO also calls this at the moment at which a socket connects. @param {string} id @param {Set<string>} rooms */
  addAll(id, rooms) {
    const socket = this.nsp.sockets.get(id);
    if (socket && this.#isClosed)
      queueMicrotask(() => interrupt(socket)); // its namespace was removed meanwhile
    else if (socket?.pid && !this.#held.has(id)) this.#hold(socket);
    const held = this.#held.get(id);
    if (held) {
      for (const room of rooms) if (!held.rooms.has(room)) held.rooms.set(room, this.#markJoin(held));
      this.#save(held);
    }
    super.addAll(id, rooms);
  }

  /** @param {string} id @param {string} room */
  del(id, room) {
    const held = this.#held.get(id);
    if (held?.rooms.delete(room)) this.#save(held);
    super.del(id, room);
  }

  /** @param {string} id */
  delAll(id) {
    this.#release(id, "ended");
    this.#restoring.delete(id);
    super.delAll(id);
  }

  /** Socket.IO calls this before delAll() if the socket may return. @param {{sid: string}} session */
  persistSession({sid}) {
    this.#release(sid, "away");
  }

  /** Both arguments come from the browser. @param {string} pid @param {string} offset */
  async restoreSession(pid, offset) {
    const channel = this.#channel;
    let session = await channel.findSession(pid, offset);
    const former = session && this.#held.get(session.sid);
    if (former) {
      // The browser has noticed the end of its connection before this server has.
      interrupt(former.socket);
      session = await channel.findSession(pid, offset);
    }
    if (!session || session.nsp !== this.nsp.name || this.#held.has(session.sid) || this.#restoring.has(session.sid))
      return null;
    const missed = channel.history.findMissed(session, offset);
    if (!missed) return null;
    const {rooms, events} = missed;
    const leads = this.#findUnreached([offset]).length ? [...session.leads, offset].slice(-LEADS_MAX) : session.leads;
    this.#restoring.set(session.sid, {session: {...session, rooms, leads, saved: channel.offset}, offset, events});
    // The events follow when the socket connects, so a socket that a middleware refuses gets none.
    return {sid: session.sid, pid, rooms: rooms.map(([room]) => room), data: session.data, missedPackets: []};
  }

  /** Begins to keep the session of a socket that connects, and sends it what it has missed. @param {any} socket */
  #hold(socket) {
    const {id: sid, pid} = socket;
    const {offset, history} = this.#channel;
    const restored = this.#restoring.get(sid);
    const meanwhile = restored && history.findMissed(restored.session, restored.session.saved);
    if (restored && (!meanwhile || meanwhile.hasChangedRooms)) return queueMicrotask(() => interrupt(socket));
    this.#restoring.delete(sid);

    const events = [...(restored?.events ?? []), ...(meanwhile?.events ?? [])];
    for (const {data, offset} of events) socket.packet({type: EVENT, data: [...data, offset]});
    const last = events.at(-1)?.offset ?? restored?.offset ?? "";
    const {began = offset, epoch = 0, pauses = [], leads = [], rooms = []} = restored?.session ?? {};
    /** @type {Held["session"]} */
    const session = {
      nsp: this.nsp.name,
      pid,
      sid,
      data: undefined,
      epoch: epoch + 1 + Math.random(), // the fraction decides between two servers that restore the session at once
      state: "connected",
      began,
      saved: offset,
      pauses,
      leads,
    };
    /** @type {Held} */
    const held = {socket, session, rooms: new Map(), last, lastAtRefresh: ""};
    const joined = new Map(rooms);
    for (const room of socket.rooms) held.rooms.set(room, joined.get(room) ?? this.#markJoin(held));
    this.#notePause(held);
    this.#held.set(sid, held);
    this.#noteLeads(held);
  }

  /** @param {string[]} offsets */
  #findUnreached(offsets) {
    return offsets.flatMap(offset => parseOffset(offset) ?? []).filter(lead => !this.#channel.hasReached(lead));
  }

  /** @param {Held} held */
  #noteLeads({session}) {
    const leads = this.#findUnreached(session.leads);
    if (leads.length > 0) this.#leading.set(session.sid, leads);
    else this.#leading.delete(session.sid);
  }

  /** @param {Held} held */
  #markJoin({session}) {
    return this.#channel.offset === session.began ? "" : this.#channel.offset;
  }

  /** Lets a socket recover whose last event is older than the history. @param {Held} held */
  #notePause({session, last}) {
    const others = session.pauses.filter(([offset]) => offset !== last).slice(1 - PAUSES_MAX);
    if (last) session.pauses = [...others, [last, this.#channel.offset]];
  }

  /** @param {Held} held */
  #save(held) {
    const {session, socket, rooms} = held;
    this.#channel.saveSoon(held, () => {
      if (session.state === "connected") session.saved = this.#channel.offset;
      if (session.state === "ended") return {...session, rooms: [], pauses: [], leads: []};
      return {...session, data: socket.data, rooms: [...rooms]};
    });
  }

  /** @param {string} id @param {"away" | "ended"} state */
  #release(id, state) {
    const held = this.#held.get(id);
    if (!held) return;
    this.#held.delete(id);
    this.#leading.delete(id);
    this.#notePause(held);
    Object.assign(held.session, {state, saved: this.#channel.offset});
    this.#save(held);
  }

  refreshSessions() {
    for (const held of this.#held.values()) {
      if (held.last === held.lastAtRefresh) this.#notePause(held);
      held.lastAtRefresh = held.last;
      this.#noteLeads(held);
      this.#save(held);
    }
  }

  interruptSessions() {
    for (const {socket} of [...this.#held.values()]) interrupt(socket);
  }

  /** Drops the socket of a session that another server has restored. @param {Session} session */
  yieldSession({sid, epoch}) {
    const held = this.#held.get(sid);
    if (held && held.session.epoch < epoch) interrupt(held.socket);
  }
}
