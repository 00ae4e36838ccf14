// The interface of hearsay-client/socket.io.

import type {Client} from "./api.cjs";

export interface AdapterOptions {
  /** The servers with the same name work together, over the topic `$socket.io/APP`. The default is "default". */
  app?: string;
  /** How many brokers must have an event before the next ones are sent; "majority" by default. */
  acks?: number | "majority" | "all";
  /** The characters of JSON that a server keeps for recovery, and also that may wait for a broker; 64 Mi by default. */
  bufferSize?: number;
  /** Milliseconds between a server's heartbeats; 5000 by default. */
  heartbeatInterval?: number;
  /** Milliseconds of silence after which the other servers stop waiting for a server's answers; 10,000 by default. */
  heartbeatTimeout?: number;
  /** Gets the adapter's errors, such as a refused login or lost events. By default, they go to the console. */
  onError?: (error: Error) => void;
}

/**
 * Returns the value for Socket.IO's option `adapter`, or for `io.adapter()`.
 * The client determines the brokers, the login and the certificates. `io.close()` stops all that the adapter has begun.
 */
export function createAdapter(client: Client, options?: AdapterOptions): (namespace: any) => any;
