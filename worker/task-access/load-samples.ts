import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { onCode } from "../../lib/errors.ts";
import type { HeartbeatRequest, HeartbeatResponse } from "../../proto/generated.ts";
import type { TaskRunner } from "../agent/task-runner.ts";
import type { NodeNetwork } from "../network/node-network.ts";
import type { AccessibleTasks } from "./answer.ts";
import { measureTasks } from "./measure-tasks.ts";

const MEASURE_LIMIT_MS = 5_000;

type Measured = Pick<HeartbeatRequest, "samples" | "connections">;
type Asked = Pick<HeartbeatResponse, "measuredTaskIds" | "countsConnections">;

const NOTHING: Measured = { samples: [], connections: null };

export interface LoadModules {
  readonly tasks: AccessibleTasks;
  readonly network: Pick<NodeNetwork, "connections">;
  readonly clock: Clock;
}

/** Measures the requested load in the background between heartbeats, which never wait for it. */
export class LoadSamples {
  readonly #modules: LoadModules;
  #isMeasuring = false;
  #measured = NOTHING;

  constructor(modules: LoadModules) {
    this.#modules = modules;
  }

  /** What was measured since the last call. */
  take(): Measured {
    const measured = this.#measured;
    this.#measured = NOTHING;
    return measured;
  }

  /** Measures, unless it is still busy with an earlier request. What cannot be measured is left out. */
  async measure({ measuredTaskIds, countsConnections }: Asked, signal: AbortSignal): Promise<void> {
    if (this.#isMeasuring || (measuredTaskIds.length === 0 && !countsConnections)) return;
    this.#isMeasuring = true;
    const samples = await this.#samples(measuredTaskIds, signal);
    // Counters that cannot be read are asked for again soon.
    const connections = countsConnections ? await this.#connections().catch(onCode(null)) : null;
    this.#measured = { samples, connections };
    this.#isMeasuring = false;
  }

  async #samples(ids: readonly string[], signal: AbortSignal): Promise<Measured["samples"]> {
    const { tasks, clock } = this.#modules;
    const runners = ids.map((id) => tasks.get(id));
    using limit = deadline(clock, MEASURE_LIMIT_MS, signal);
    const { measured } = await measureTasks(
      runners.filter((runner): runner is TaskRunner => runner !== undefined),
      limit.signal,
    );
    return measured.map(({ task, usage }) => ({
      taskId: task.id,
      atMs: Math.round(usage.atMs),
      cpuNs: Math.round(usage.cpuNs),
      memoryBytes: usage.memoryBytes,
    }));
  }

  async #connections(): Promise<Measured["connections"]> {
    const counts = [...(await this.#modules.network.connections())];
    return {
      services: counts.flatMap(([serviceId, count]) => (count ? [{ serviceId, count }] : [])),
      unknownServiceIds: counts.flatMap(([id, count]) => (count === undefined ? [id] : [])),
    };
  }
}
