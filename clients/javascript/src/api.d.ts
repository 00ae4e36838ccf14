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
  /** Milliseconds for which the client tries to publish, to settle a job, or to get a reply; 30,000 by default. */
  timeout?: number;
  /** The topic below which replies to requests arrive; "replies" by default. */
  replies?: string;
  /** Gets the errors that the client recovers from, such as a lost broker. By default, they go to the console. */
  onError?: (error: Error) => void;
  /** Replaces the global fetch, for example to present a client certificate. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

export interface Abortable {
  /** Rejects a publish or a request with its reason. Iterators and workers end without an error. */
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
  meta?: Record<string, string>;
  /** The lifetime of the message, in whole seconds. */
  expire?: Duration;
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
  copies: number;
  cursor: string;
  /** False if the broker lacked this client's previous message, so that readers may get the two out of order. */
  causal: boolean;
  /** The broker knew the key, and has stored nothing new. */
  duplicate?: boolean;
}

export interface Message {
  /** Absent if the message is not stored. */
  readonly id?: string;
  readonly topic: string;
  readonly bytes: Uint8Array;
  /** The body as UTF-8, with U+FFFD for invalid bytes. */
  readonly text: string;
  json<T = any>(): T;
  readonly time: Date;
  readonly type?: string;
  readonly encoding?: string;
  readonly meta: Record<string, string>;
  readonly retain: boolean;
  /** The message is retained, but has lost against one that came earlier. */
  readonly outranked: boolean;
  /** The message has arrived after one that may depend on it. */
  readonly late: boolean;
  /** How many messages of live topics the broker has dropped before this one. */
  readonly lost: number;
  /** Equal for both copies of a publish that was repeated on the other side of a partition. */
  readonly keyHash?: string;
  /** The publisher's login, if the topic has `sender = yes`. */
  readonly sender?: string;
  /** Set by follow(), which continues after this message if you pass it this cursor. */
  readonly cursor?: string;
}

export interface Job extends Message {
  /** Counts from 1. */
  readonly attempt: number;
  /** Aborts when the worker is stopped or the lease is lost. A long job may then give up by throwing. */
  readonly signal: AbortSignal;
}

/** The messages `stream-from` to `stream-to` were removed or lost before the reader got them. */
export interface Gap {
  stream: string;
  from: number;
  to: number;
  /** Continues after the gap. */
  cursor: string;
}

export interface FollowOptions extends Abortable {
  /** The cursor of a message, or "earliest". A cursor overrides `since` and `last`. */
  cursor?: string;
  /** Begins this long ago. */
  since?: Duration;
  /** Begins with this many stored messages. */
  last?: number;
  /** Without this function, a gap ends the iteration with an error. */
  onGap?: (gap: Gap) => unknown;
}

export interface Update {
  /** The retained message of each topic. The watch may reuse this map for its next update. */
  values: ReadonlyMap<string, Message>;
  /** The topics that were set or cleared since the previous update. */
  changed: string[];
}

export interface WorkOptions extends Abortable {
  /** How many jobs run at once; 1 by default. */
  concurrency?: number;
  /** Creates the group with these filters, unless it exists. */
  topic?: string | string[];
  /** Where a new group begins: "latest" by default, "earliest", or this long ago. */
  start?: Duration;
  /** The time after which the jobs of a lost worker run again. */
  lease?: Duration;
  /** The delay before the second attempt. */
  retry?: Duration;
  attempts?: number;
  /** Keeps jobs in order if their topics share this many levels. */
  orderedBy?: number;
}

export interface RequestOptions extends Abortable, Pick<PublishOptions, "type" | "meta"> {
  /** Milliseconds; the client's timeout by default. */
  timeout?: number;
}

export interface ServeOptions extends Pick<WorkOptions, "concurrency" | "signal"> {
  /** The work group in which the servers share the requests. By default, its name is derived from the filter. */
  group?: string;
}

/** A client of a cluster. The client stays with one broker until that broker fails, and then moves to the next. */
export class Client {
  /** @param brokers one or more URLs; "http://127.0.0.1:3000" by default */
  constructor(brokers?: string | URL | (string | URL)[], options?: ClientOptions);
  /** Resolves when the message is stored. If the outcome is unknown, the client repeats the publish with its key. */
  publish(topic: string, body: Body, options?: PublishOptions & Abortable): Promise<Receipt>;
  /** Publishes many messages with few requests. A batch is not atomic: see HearsayError.unconfirmed. */
  publishBatch(drafts: Iterable<Draft>, options?: Abortable): Promise<Receipt[]>;
  /** Yields each message once, whichever brokers fail. By default, it begins when the iteration reaches a broker. */
  follow(filter: string | string[], options?: FollowOptions): AsyncGenerator<Message, void>;
  /** Yields the retained values as soon as all of them are known, and again after each change. */
  watch(filter: string, options?: Abortable): AsyncGenerator<Update, void>;
  /** Runs the group's jobs, and extends their leases. A job is done if the handler returns, and fails if it throws. */
  work(group: string, handler: (job: Job) => unknown, options?: WorkOptions): Promise<void>;
  /** Publishes a request, and resolves with the first reply. */
  request(topic: string, body: Body, options?: RequestOptions): Promise<Message>;
  /** Replies to requests with the handler's result, or with the message of the error that it throws. */
  serve(filter: string, handler: (request: Job) => unknown, options?: ServeOptions): Promise<void>;
}

export class HearsayError extends Error {
  constructor(code: string, message: string, details?: {status?: number; cause?: unknown});
  /** A code of the broker, or "unavailable", "too_few_copies", "gap", "no_reply" or "request_failed". */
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
  delay?: Duration;
}
