import { Socket } from "node:net";
import type { Clock } from "../../../lib/clock.ts";
import { deadline } from "../../../lib/deadline.ts";
import { messageOf, unavailable } from "../../../lib/errors.ts";
import { Limit } from "../../../lib/limit.ts";
import { enterNetwork } from "../../network/fabric/run-script.ts";
import { socketsOf, type TableSocket } from "../listened-ports.ts";
import { namespaceOf, textOf } from "../proc.ts";
import type { NetworkLocation } from "../task-access.ts";
import { exchange, REFUSED } from "./exchange.ts";
import { findOwnListener, type OwnListener } from "./own-listener.ts";
import { closeSpares, openSpares, socketOf, type SpareSocket } from "./spare-sockets.ts";
import type { ProbePlan, ProbeResult } from "./probe-state.ts";

/**
 * Maximum spare sockets of one task, and of all tasks: unconnected sockets that a helper process has created in a
 * task's network namespace, one for each later probe. They also take at most a quarter of swarmd's file descriptors.
 */
const TASK_SPARES_MAX = 128;
const SPARES_MAX = 8_192;
const HELPER_MAX_MS = 10_000;

/** Asks the runtime where a task is now. Throws if it does not run. */
export type Locate = (signal: AbortSignal) => Promise<NetworkLocation>;

export interface TaskProber {
  /** Rejects only if `signal` aborts. */
  probe(plan: ProbePlan, signal: AbortSignal): Promise<ProbeResult>;
  /** The TCP sockets of the namespace that was last probed. None if the task has ended, or shares the node's network. */
  sockets(): Promise<readonly TableSocket[]>;
  /** Closes its sockets, which keep the task's network namespace alive. A later probe opens new ones. */
  release(): void;
}

interface Route {
  readonly locate: Locate;
  readonly turn: Limit;
  /** The process and the namespace that `spares` belong to. */
  pid: number;
  namespace: string;
  readonly spares: SpareSocket[];
  /** By the probe's port, if the task is in the node's namespace. */
  readonly listeners: Map<number, OwnListener>;
}

/** Probes the tasks of a node, each from inside its own network namespace. Runs at most one helper at a time. */
export class Prober {
  readonly #clock: Clock;
  readonly #helper = new Limit(1);
  readonly #routes = new Set<Route>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  of(locate: Locate): TaskProber {
    const route: Route = {
      locate,
      turn: new Limit(1),
      pid: 0,
      namespace: "",
      spares: [],
      listeners: new Map(),
    };
    return {
      probe: (plan, signal) => this.#probe(route, plan, signal),
      sockets: async () => {
        if (route.pid === 0 || namespaceOf(route.pid, "net") !== route.namespace) return [];
        return socketsOf(route.pid, "tcp").catch(() => []);
      },
      release: () => {
        this.#routes.delete(route);
        closeSpares(route.spares.splice(0));
      },
    };
  }

  async #probe(route: Route, plan: ProbePlan, signal: AbortSignal): Promise<ProbeResult> {
    try {
      const way = await route.turn.run(() => this.#open(route, plan.port, signal), signal);
      return way
        ? await exchange(way.socket, { ...plan, port: way.port }, this.#clock, signal)
        : REFUSED;
    } catch (error) {
      signal.throwIfAborted();
      return { kind: "unknown", reason: `the node cannot probe the task: ${messageOf(error)}` };
    }
  }

  /** An unconnected socket and the port at which it reaches the task; undefined if the task does not listen. */
  async #open(
    route: Route,
    port: number,
    signal: AbortSignal,
  ): Promise<{ readonly socket: Socket; readonly port: number } | undefined> {
    const known = route.listeners.get(port);
    if (known?.isOpen()) return { socket: new Socket(), port: known.port };
    // A container that was restarted externally has a new namespace.
    if (namespaceOf(route.pid, "net") !== route.namespace) closeSpares(route.spares.splice(0));
    if (route.spares.length === 0) {
      const location = await route.locate(signal);
      const namespace = namespaceOf(location.pid, "net");
      if (namespace === "")
        throw unavailable("its process has ended, or swarmd needs root to see it");
      if (namespace === namespaceOf("self", "net")) {
        const assigned = (location.ports ?? []).filter(({ targetPort }) => targetPort === port);
        const found = findOwnListener(location.pid, [
          ...assigned.map((one) => one.publishedPort),
          port,
        ]);
        if (found) route.listeners.set(port, found);
        return found && { socket: new Socket(), port: found.port };
      }
      await this.#refill(route, location, namespace, signal);
    }
    return { socket: socketOf(route.spares.pop()!), port };
  }

  async #refill(
    route: Route,
    { pid, enter }: NetworkLocation,
    namespace: string,
    signal: AbortSignal,
  ): Promise<void> {
    this.#routes.add(route);
    // The sockets are not used until the runtime has confirmed that the pid is still the task's.
    route.namespace = "unconfirmed";
    await this.#helper.run(async () => {
      using limit = deadline(this.#clock, HELPER_MAX_MS, signal);
      const prefix = enter ?? enterNetwork(`/proc/${pid}/ns/net`);
      route.spares.push(...(await openSpares(prefix, namespace, this.#share(), limit.signal)));
    }, signal);
    if ((await route.locate(signal)).pid !== pid) throw unavailable("it was restarted");
    route.pid = pid;
    route.namespace = namespace;
  }

  /** How many sockets a task gets now. Half of what is free at most, so that some remain for new tasks. */
  #share(): number {
    const files = Number(/^Max open files +(\d+)/m.exec(textOf("/proc/self/limits"))?.[1] ?? 0);
    const total = Math.min(SPARES_MAX, files / 4);
    const free = [...this.#routes].reduce((left, { spares }) => left - spares.length, total);
    return Math.max(1, Math.floor(Math.min(TASK_SPARES_MAX, total / this.#routes.size, free / 2)));
  }
}
