/// <reference lib="esnext.disposable" />

export interface BrokerOptions {
  /** The path of the broker's program. The default is the variable HEARSAY_PROGRAM, or `hearsay` from PATH. */
  program?: string;
  /** Further arguments for `hearsay broker`, such as ["--max-message", "4096"]. */
  args?: string[];
}

export interface Broker extends AsyncDisposable {
  /** The address to pass to `new Client()`. */
  url: string;
  port: number;
  /** Stops the broker, and removes its data. That also happens when the process ends or is killed. */
  stop(): Promise<void>;
}

/** Starts an empty broker on a free port of 127.0.0.1, and resolves when it is ready. */
export function startBroker(options?: BrokerOptions): Promise<Broker>;
