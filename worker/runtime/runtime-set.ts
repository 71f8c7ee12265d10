import type { BaseModules } from "../../lib/base-modules.ts";
import {
  failedPrecondition,
  isRetryable,
  isSwarmError,
  messageOf,
  SwarmError,
} from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import type { Task } from "../../proto/generated.ts";
import type { NodeData } from "./node-data.ts";
import type {
  Runtime,
  RuntimeDescription,
  TaskController,
  TaskFiles,
  TaskNetworking,
} from "./runtime.ts";
import { ProbeFaults } from "./probes/faults.ts";
import { ProbedController, type ProbeModules } from "./probes/probed-controller.ts";
import { Prober } from "./probes/prober.ts";

export interface RuntimesByKind {
  /** Null if the node has no container engine. */
  readonly container: Runtime | null;
  readonly process: Runtime;
}

/** Combines the runtimes of a node: each task goes to the one for its kind, and gets its probes here. */
export class RuntimeSet implements Runtime {
  readonly #kinds: RuntimesByKind;
  readonly #all: readonly Runtime[];
  readonly #log: Logger;
  readonly #probes: ProbeModules;
  readonly onEngine: Runtime["onEngine"];
  readonly onRunning: Runtime["onRunning"];
  readonly data: NodeData;
  readonly probeFaults: ProbeFaults = new ProbeFaults();
  readonly health: Runtime["health"];
  /** Why the node's engine offers no containers, so that each reason is logged once; empty if it does. */
  #refusal = "";

  constructor(kinds: RuntimesByKind, { clock, log }: Pick<BaseModules, "clock" | "log">) {
    this.#probes = { clock, faults: this.probeFaults, prober: new Prober(clock) };
    this.#kinds = kinds;
    this.#log = log;
    const { container } = kinds;
    this.health = container?.health;
    this.onEngine = container?.onEngine && ((listener) => container.onEngine!(listener));
    this.onRunning = container?.onRunning?.bind(container);
    this.#all = kinds.container ? [kinds.container, kinds.process] : [kinds.process];
    const volumes = this.#all.flatMap(({ data }) => data?.volumes ?? []);
    this.data = { images: container?.data?.images, volumes };
  }

  async describe(signal: AbortSignal): Promise<RuntimeDescription> {
    const described = this.#all.map((runtime) =>
      this.#unlessRefused(runtime, () => runtime.describe(signal)),
    );
    const all = (await Promise.all(described)).filter((one) => one !== undefined);
    // The engine's description takes precedence, because it is the one that users know.
    const [main, ...others] = all as [RuntimeDescription, ...RuntimeDescription[]];
    return {
      ...main,
      runtimes: all.flatMap(({ runtimes }) => runtimes),
      labels: Object.assign({}, ...others.map(({ labels }) => labels), main.labels),
      plugins: all.flatMap(({ plugins }) => plugins),
    };
  }

  async adopt(known: ReadonlySet<string>, signal: AbortSignal, mayDefer?: boolean): Promise<void> {
    const adopted = this.#all.map((runtime) =>
      this.#unlessRefused(runtime, () => runtime.adopt(known, signal, mayDefer)),
    );
    await Promise.all(adopted);
  }

  controller(task: Task, files: TaskFiles, network?: TaskNetworking): TaskController {
    const inner = this.#runtimeOf(task).controller(task, files, network);
    const hasProbes = task.spec?.readiness ?? task.spec?.liveness;
    return hasProbes ? new ProbedController(task, inner, this.#probes) : inner;
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((runtime) => runtime.close()));
  }

  /**
   * The result of `ask`; undefined if the engine refuses to answer, as it may behind a proxy that allows few
   * requests. The node can still run processes.
   */
  async #unlessRefused<T>(runtime: Runtime, ask: () => Promise<T>): Promise<T | undefined> {
    const isEngine = runtime === this.#kinds.container;
    try {
      const answer = await ask();
      if (isEngine) this.#refusal = "";
      return answer;
    } catch (error) {
      if (
        !isEngine ||
        !isSwarmError(error) ||
        isRetryable(error) ||
        isSwarmError(error, "cancelled")
      )
        throw error;
      const reason = messageOf(error);
      const hint = "configure the proxy in front of the engine to pass all requests";
      if (reason !== this.#refusal)
        this.#log.warn({ reason, hint }, "the engine refuses requests that containers need");
      this.#refusal = reason;
      return undefined;
    }
  }

  #runtimeOf(task: Task): Runtime {
    const kind = task.spec?.runtime;
    if (kind === "process") return this.#kinds.process;
    // A container that joins a network belongs to the engine as well.
    if (kind !== "container" && kind !== "attachment")
      throw new SwarmError("unimplemented", `this node cannot run tasks of kind ${kind ?? "none"}`);
    if (this.#kinds.container) return this.#kinds.container;
    throw failedPrecondition(
      "this node has only the process runtime and cannot run containers: " +
        "start its swarmd with a Docker Engine, or keep the service off this node",
      { details: { reason: "not-supported", kind: "container" } },
    );
  }
}
