/** The requests that a visitor must send. */
export interface Visits {
  /** `host:port`, in turn. */
  readonly targets: readonly string[];
  readonly protocol: "http" | "udp";
  /** Minimum number of requests; it goes on until it is stopped. */
  readonly count: number;
  /** Concurrent requests, each over its own connection. */
  readonly parallel: number;
  /** Time from the start of a request to that of the next, milliseconds; 0 = none. */
  readonly everyMs: number;
  /** Number of failures after which the visitor stops: each may take until the timeout. */
  readonly failuresMax: number;
}

/** A request without an answer. */
export interface Failure {
  /** When it began, milliseconds since the epoch. */
  readonly at: number;
  /** `host:port`. */
  readonly target: string;
  readonly reason: string;
}

/** The result. */
export interface Tally {
  readonly asked: number;
  readonly failures: readonly Failure[];
  /** Number of answers, by host name of the task. */
  readonly hosts: Readonly<Record<string, number>>;
  /** Client addresses as seen by the application. */
  readonly sources: readonly string[];
  /** Services that answered. */
  readonly services: readonly string[];
  readonly slowestMs: number;
}
