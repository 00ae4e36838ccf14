// What the three transports have in common: socket.js, fetch.js and websocket.js each carry one request.

export interface Request {
  method: string;
  /** Begins with a slash, and follows the broker's URL. */
  path: string;
  headers: Record<string, string>;
  body?: string;
  /** The body continues with Link.write(). Only a socket can do that. */
  staysOpen?: boolean;
  /** The request does not keep a Node.js process alive, if the transport can arrange that. */
  isBackground?: boolean;
  followsRedirects?: boolean;
}

/** A transport never calls its receiver before it has returned the link, or after close(). */
export interface Receiver {
  onHead(status: number, contentType: string): void;
  /** Gets the next piece of the answer, which may end anywhere in a line. */
  onText(text: string): void;
  /** `wasIdle` means that the other side closed a connection that had been idle, without a byte of an answer. */
  onEnd(cause?: unknown, wasIdle?: boolean): void;
}

export interface Link {
  close(): void;
  /** Holds back the answer while its consumer is busy. */
  pause(isPaused: boolean): void;
  /** Continues an open request. An empty text ends it. */
  write?(text: string): void;
}
