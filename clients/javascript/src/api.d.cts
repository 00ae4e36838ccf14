// The interface of the package. The modules beside this file take their types from it, so tsc checks that they agree.

/** Milliseconds, or a text such as "10m". */
export type Duration = number | string;

/** A string is sent as UTF-8, an ArrayBuffer or a view of one as it is, and everything else as JSON. */
export type Body = string | number | boolean | object | null;

export interface ClientOptions {
  user?: string;
  password?: string;
  /** A user's secret or a JSON Web Token. The client calls a function again when a broker refuses its last result. */
  token?: string | (() => string | Promise<string>);
  /** Milliseconds for which the client tries to finish a call or to settle a job; 30,000 by default. */
  timeout?: number;
  /** The topic below which replies to requests arrive; "replies" by default. */
  replies?: string;
  /** Gets the errors that the client recovers from, such as a lost broker. By default, they go to the console. */
  onError?: (error: Error) => void;
  /** Carries all requests, for example to present a client certificate. It costs more than the default in Node.js. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
  /** The name under which operators see this client's workers. The default is HOST:PID, and none in a browser. */
  workerName?: string;
}

export interface Abortable {
  /** Rejects a call with its reason. Iterators end without an error, and so do workers, after they have drained. */
  signal?: AbortSignal;
}

export interface PublishOptions {
  /** Makes the publish safe to repeat, also after a restart of your program. The default is a random key. */
  key?: string;
  /** How many brokers must have the message on disk; 1 by default. */
  acks?: number | "majority" | "all";
  /** Makes the message the topic's retained value. An empty body clears that value. */
  retain?: boolean;
  /** The content type. */
  type?: string;
  /** Names and values to store with the message. */
  meta?: Record<string, string>;
  /** The lifetime of the message, which must be a multiple of one second, such as 60_000 or "1m". */
  expire?: Duration;
  /** The broker stores the message now, and publishes it after this time. */
  delay?: Duration;
}

/** A message that is to be published. */
export interface Draft extends PublishOptions {
  topic: string;
  body: Body;
}

export interface Receipt {
  /** Absent if the message was delivered without being stored. */
  id?: string;
  /** How many brokers have the message on disk. */
  copies: number;
  /** follow() and read() continue after this message if you pass them this cursor. */
  cursor: string;
  /** False if the broker lacked this client's previous message, so that readers may get the two out of order. */
  causal: boolean;
  /** The broker knew the key, and has stored nothing new. */
  duplicate?: boolean;
  /** When a delayed message will be published, such as "2026-01-02T15:04:05.000Z". */
  due?: string;
}

export interface Message {
  /** Absent if the message is not stored. */
  readonly id?: string;
  readonly topic: string;
  /** The body as it was sent. */
  readonly bytes: Uint8Array;
  /** The body as UTF-8, with U+FFFD for invalid bytes. */
  readonly text: string;
  /** Parses the body as JSON. */
  json<T = any>(): T;
  /** When a broker accepted the message. */
  readonly time: Date;
  /** The content type. */
  readonly type?: string;
  /** How the body is compressed, if the publisher has said so. */
  readonly encoding?: string;
  /** The names and values that were published with the message. */
  readonly meta: Record<string, string>;
  /** The message was published as its topic's retained value. */
  readonly retain: boolean;
  /** The message was published with `retain`, but it lost to an earlier one, which stays the topic's value. */
  readonly outranked: boolean;
  /** The message has arrived out of order, because of a crash or a lost message. */
  readonly late: boolean;
  /** How many messages of live topics the broker has dropped before this one. */
  readonly lost: number;
  /** Equal for both copies of a publish that was repeated on the other side of a partition. */
  readonly keyHash?: string;
  /** The publisher's login, if the topic has `sender = yes`. */
  readonly sender?: string;
  /** follow() and read() continue after this message if you pass them this cursor.
   * follow() and retained() always set it, and read() does for at least its last message. */
  readonly cursor?: string;
}

export interface Job extends Message {
  /** The number of this attempt, from 1. */
  readonly attempt: number;
  /** Aborts when the worker is stopped, the lease is lost or the time is up. A long job may then give up by throwing. */
  readonly signal: AbortSignal;
  /** The worker has been stopped, and waits for this job. */
  readonly stopping?: boolean;
}

/** "settled" may mean finished, cancelled, discarded, or retried under a new id. */
export type JobState = "waiting" | "leased" | "retrying" | "dead" | "settled";

/** A job as an operator sees it. Properties that do not apply in its state are undefined. */
export interface JobInfo extends Message {
  readonly id: string;
  readonly state: JobState;
  /** How many attempts have begun. */
  readonly attempt?: number;
  /** The worker that has the job, or at which it has last failed. */
  readonly worker?: string;
  /** That worker's broker. */
  readonly broker?: string;
  /** When the running attempt began. */
  readonly leasedAt?: Date;
  /** When its lease expires, unless the worker extends it. */
  readonly leaseEnds?: Date;
  /** The earliest time for the next attempt. */
  readonly nextAttempt?: Date;
  /** Why the last attempt failed. */
  readonly reason?: string;
  /** When the last attempt failed. */
  readonly failedAt?: Date;
  /** The id of the job's dead letter. */
  readonly letterId?: string;
  /** The id of the dead job that was retried as this one. */
  readonly retryOf?: string;
  /** The size of a body that was cut short. message() returns all of it. */
  readonly wholeBytes?: number;
  /** A broker has not answered, so a leased job may seem to be waiting. */
  readonly partial: boolean;
}

export interface JobsOptions extends Abortable {
  /** The default is "unfinished", which means waiting, leased and retrying together. */
  state?: JobState | "unfinished";
  /** Only jobs with this text in the topic, the body or a dead letter's reason. */
  contains?: string;
}

/** What a call has done to one job. */
export interface JobChange {
  id: string;
  /** The job's state before the call. */
  was: JobState;
  /** False if the job's state did not suit the call. */
  changed: boolean;
  /** The id under which a dead job runs again. */
  newId?: string;
}

/** The messages `stream-from` to `stream-to` were removed or lost before the reader got them. */
export interface Gap {
  /** The first part of the missing messages' ids. */
  stream: string;
  /** The number of the first missing message. */
  from: number;
  /** The number of the last missing message. */
  to: number;
  /** Continues after the gap. */
  cursor: string;
}

export interface FollowOptions extends Abortable {
  /** The cursor of a message, or "earliest". A cursor overrides `since` and `last`. */
  cursor?: string;
  /** Begins this long ago, or at this time. */
  since?: Duration | Date;
  /** Begins with this many stored messages. */
  last?: number;
  /** Without this function, a gap ends the iteration with an error. */
  onGap?: (gap: Gap) => unknown;
  /**
   * Gets a new cursor when the log has advanced without a matching message, and you have handled all earlier ones.
   * Save it like a message's cursor, or your saved cursor may become older than the retention, and resuming then
   * reports a gap.
   */
  onProgress?: (cursor: string) => unknown;
}

export interface ReadOptions extends Omit<FollowOptions, "last" | "onProgress"> {
  /** Ends this long ago, or before this time. */
  until?: Duration | Date;
  /** Reads only this many messages from the end of the range. */
  last?: number;
}

export interface Update {
  /** The retained message of each topic. The watch may reuse this map for its next update. */
  values: ReadonlyMap<string, Message>;
  /** The topics that were set or cleared since the previous update. */
  changed: string[];
}

export interface GroupOptions extends Abortable {
  /** The filters with which the group is created. An existing group must have the same ones. */
  topic?: string | string[];
  /** Where a new group begins: "latest" by default, "earliest", this long ago, or at this time. */
  start?: Duration | Date;
  /** The time after which the jobs of a lost worker run again. */
  lease?: Duration;
  /** The delay before the second attempt. */
  retry?: Duration;
  /** How many attempts a job gets before it becomes a dead letter. */
  attempts?: number;
  /** Keeps jobs in order if their topics are equal in this many leading levels. */
  orderedBy?: number;
  /** The most jobs that all workers together hold; 1000 by default. */
  inFlight?: number;
  /** The most jobs that one connection holds; by default there is no limit. */
  perWorker?: number;
  /** Raises an alarm for new dead letters. */
  alarmDead?: boolean;
  /** Raises an alarm when a job has waited this long. */
  alarmAfter?: Duration;
}

/** A group's settings and figures. The figures describe the whole cluster, and lag by a second or two. */
export interface Group {
  name: string;
  /** The group's topic filters. */
  topics: string[];
  paused: boolean;
  /** Milliseconds after which the jobs of a lost worker run again. */
  lease: number;
  /** Milliseconds before the second attempt. */
  retry: number;
  /** How many attempts a job gets before it becomes a dead letter. */
  attempts: number;
  /** The most jobs that all workers together may hold. */
  inFlight: number;
  /** The most jobs that one connection may hold; 0 means no limit. */
  perWorker: number;
  /** Jobs stay in order if their topics are equal in this many leading levels; 0 means unordered. */
  orderedBy: number;
  /** The unfinished jobs: the sum of `waiting`, `leased` and `retrying`. */
  backlog: number;
  /** The jobs that wait for their first attempt. */
  waiting: number;
  /** The jobs that workers hold. */
  leased: number;
  /** The jobs that wait for a further attempt. */
  retrying: number;
  /** The dead letters that nobody has retried. */
  dead: number;
  /** The unfinished jobs that were lost to retention, expiry or deletion. */
  removed: number;
  /** The dead letters that were lost before anybody retried them. */
  deadRemoved: number;
  /** When the oldest unfinished job was published. */
  oldest?: Date;
  /** The figures are still incomplete, as they are in a new group. */
  counting: boolean;
  warnings: {code: string; text: string}[];
}

export interface WorkOptions extends GroupOptions {
  /** How many jobs run at once; 1 by default. */
  concurrency?: number;
  /** Milliseconds after which a job fails, its signal aborts, and its slot is free. By default, there is no limit. */
  jobTimeout?: number;
  /** Milliseconds after a stop at which running jobs go back without costing an attempt. By default, the worker waits. */
  stopTimeout?: number;
}

export interface RequestOptions extends Abortable, Pick<PublishOptions, "type" | "meta"> {
  /** Milliseconds; the client's timeout by default. */
  timeout?: number;
}

export interface ServeOptions extends Pick<WorkOptions, "concurrency" | "jobTimeout" | "stopTimeout" | "signal"> {
  /** The work group in which the servers share the requests. By default, its name is derived from the filter. */
  group?: string;
}

/** A client of a cluster. The client stays with one broker until that broker fails, and then moves to the next. */
export class Client {
  /** Takes the URLs of one or more brokers; the default is "http://127.0.0.1:3000". */
  constructor(brokers?: string | URL | (string | URL)[], options?: ClientOptions);
  /**
   * Resolves when the message is stored. If the outcome is unknown, the client repeats the publish with its key.
   * Messages with the same `acks` are stored in the order of their calls, even if you do not await each.
   */
  publish(topic: string, body: Body, options?: PublishOptions & Abortable): Promise<Receipt>;
  /** Publishes many messages with few requests. A batch is not atomic: see HearsayError.unconfirmed. */
  publishBatch(drafts: Iterable<Draft>, options?: Abortable): Promise<Receipt[]>;
  /** Cancels a delayed message by the id of its receipt. Rejects with "not_found" or "too_late" if it is not waiting. */
  cancelDelayed(id: string, options?: Abortable): Promise<void>;
  /**
   * Yields each message once, whichever brokers fail.
   * By default, it yields only messages that arrive after your loop has started and has connected to a broker.
   */
  follow(filter: string | string[], options?: FollowOptions): AsyncGenerator<Message, void>;
  /** Yields stored messages, by default all of them, and then ends. With `last`, it reports no gaps. */
  read(filter: string | string[], options?: ReadOptions): AsyncGenerator<Message, void>;
  /** Resolves with the topic's retained message, if it has one. */
  retained(topic: string, options?: Abortable): Promise<Message | undefined>;
  /** Resolves with the stored message that has this id, or rejects with "no_message". */
  message(id: string, options?: Abortable): Promise<Message>;
  /** Yields the retained values as soon as all of them are known, and again after each change. */
  watch(filter: string, options?: Abortable): AsyncGenerator<Update, void>;
  /**
   * Runs the group's jobs, and extends their leases. A job is done if the handler returns, and fails if it throws.
   * When the signal aborts, the worker takes no further job, awaits its handlers, settles their jobs, and resolves.
   * If you give a setting such as `lease`, the worker changes it for the whole group when it starts.
   */
  work(group: string, handler: (job: Job) => unknown, options?: WorkOptions): Promise<void>;
  /** Publishes a request, and resolves with the first reply. */
  request(topic: string, body: Body, options?: RequestOptions): Promise<Message>;
  /** Replies to requests with the handler's result, or with the message of the error that it throws. */
  serve(filter: string, handler: (request: Job) => unknown, options?: ServeOptions): Promise<void>;
  /**
   * Creates a work group, or changes the settings that you name. An existing group keeps its `start`. A different `topic`
   * or `orderedBy` is rejected with "other_topic" or "other_order".
   */
  createGroup(name: string, options?: GroupOptions): Promise<Group>;
  /** Resolves with a group's settings and figures, or rejects with "no_group". */
  group(name: string, options?: Abortable): Promise<Group>;
  /** Resolves with the groups that this login may see. */
  groups(options?: Abortable): Promise<Group[]>;
  /** The group hands out no jobs until it is resumed. Workers can still settle theirs. */
  pauseGroup(name: string, options?: Abortable): Promise<void>;
  /** Makes a paused group hand out jobs again. */
  resumeGroup(name: string, options?: Abortable): Promise<void>;
  /** Removes the group and its progress, which ends its workers with "no_group". */
  removeGroup(name: string, options?: Abortable): Promise<void>;
  /** Yields the group's jobs, and then ends. Bodies are cut at 4 KiB. */
  jobs(group: string, options?: JobsOptions): AsyncGenerator<JobInfo, void>;
  /** Resolves with the job that has the id of a receipt, or rejects with "no_job". */
  job(group: string, id: string, options?: Abortable): Promise<JobInfo>;
  /**
   * Keeps unfinished jobs from running. A worker that has one of them already may still finish it.
   * A job in another state stays as it is, so check `changed`. An unknown id rejects with "no_job".
   */
  cancelJobs(group: string, ids: string | Iterable<string>, options?: Abortable): Promise<JobChange[]>;
  /** Ends the delay of retrying jobs, and sends dead ones back under new ids. See also cancelJobs(). */
  retryJobs(group: string, ids: string | Iterable<string>, options?: Abortable): Promise<JobChange[]>;
  /** Gives up dead jobs, so that no retry sends them back. See also cancelJobs(). */
  discardJobs(group: string, ids: string | Iterable<string>, options?: Abortable): Promise<JobChange[]>;
  /** Sends all present dead letters back to the group, and resolves with their number. */
  retryDead(group: string, options?: Abortable): Promise<number>;
  /** Gives up all present dead letters, and resolves with their number. */
  discardDead(group: string, options?: Abortable): Promise<number>;
}

/** A call has failed, and the client will not repeat it. */
export class HearsayError extends Error {
  constructor(code: string, message: string, details?: {status?: number; cause?: unknown});
  /** A code of the broker, or "unavailable", "too_few_copies", "gap", "no_reply", "request_failed" or "http_error". */
  code: string;
  /** The HTTP status, if a broker has answered. */
  status?: number;
  /** The messages of a failed publish that have no receipt. They have their keys, so publishBatch() can repeat them. */
  unconfirmed: Draft[];
}

/** A handler throws this error if no retry will help. The job becomes a dead letter at once. */
export class FinalFailure extends Error {}

/** A handler throws this error to give its job back without counting an attempt. */
export class RetryLater extends Error {
  constructor(delay?: Duration);
  /** The time until the job runs again. By default, the group's `retry` decides. */
  delay?: Duration;
}
