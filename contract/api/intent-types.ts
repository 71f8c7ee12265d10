export interface IntentRequest {
  readonly Action: "stop" | "start" | "restart" | "remove";
  /** IDs or names. Without the field, all services of `Stack`, and for `remove` also its detached runs. */
  readonly Services?: readonly string[] | undefined;
  /** With `remove`, its networks, secrets and configs go too, unless one of its services stays. */
  readonly Stack?: string | undefined;
  /** Seconds that replace the stop grace period of each service, up to 999,999. With 0, the tasks are killed. @minimum 0 */
  readonly Timeout?: number | undefined;
  /** With `start`, a program that ends with an error has failed even if no other service waits for it. */
  readonly MustRun?: boolean | undefined;
  /** With `remove`, everything goes at once, and nothing is stopped first. */
  readonly Immediately?: boolean | undefined;
  /** One of the `Fingerprints` of each service. The request is refused if a service has changed, or is not among them. */
  readonly Seen?: readonly string[] | undefined;
}

export interface IntentTarget {
  readonly Kind: "service" | "network" | "secret" | "config";
  readonly Name: string;
  readonly ID: string;
}

export interface RecordedIntent {
  /** The `Intent.ID` of its services. */
  readonly ID: number;
  /** In the order in which they are handled. */
  readonly Targets: readonly IntentTarget[];
  readonly Warnings: readonly string[];
  /** A sentence for each network, secret and config that a removal leaves, because it is in use. */
  readonly Leftovers: readonly string[];
}

/** A service's part in the last stop, start, restart or removal. A later request, update or deployment replaces it. */
export interface ServiceIntent {
  readonly ID: number;
  /** `wait` if a start has found the service running. */
  readonly Action: IntentRequest["Action"] | "wait";
  /** A service that is to be removed is `done` when its tasks have ended. */
  readonly Phase: "waiting" | "begun" | "done";
  /** Why it cannot go on. It still does if the cause ends. */
  readonly Error?: string;
  readonly Warning?: string;
}
