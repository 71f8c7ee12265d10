import type { Clock } from "../../lib/clock.ts";
import { replicasOf } from "../../model/scale.ts";
import { keepsRunning } from "../../model/task-state.ts";
import type { Service, LoadSample } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { resourceLoad, type Load } from "./load.ts";

/** Minimum interval between a node's samples. It reports them with its next heartbeat. */
export const SAMPLE_PERIOD_MS = 15_000;
/** Older samples say nothing about the present load. */
export const SAMPLE_AGE_MAX_MS = 4 * SAMPLE_PERIOD_MS;
/** Maximum number of tasks that one node measures. Services with more tasks there are not scaled down. */
const NODE_TASKS_MAX = 200;

interface Measured {
  readonly sample: LoadSample;
  /** CPUs used since the previous sample; undefined for the first one. */
  readonly cpus: number | undefined;
  readonly receivedMs: number;
}

/** The CPUs that a task has used between two samples; undefined without an earlier one. */
export function cpusBetween(before: LoadSample | undefined, after: LoadSample): number | undefined {
  const ms = after.atMs - (before?.atMs ?? after.atMs);
  return before && ms > 0 ? Math.max(0, after.cpuNs - before.cpuNs) / (ms * 1e6) : undefined;
}

/** Resource usage of the tasks of autoscaled services. Kept in the leader's memory only. */
export class Samples {
  readonly #clock: Clock;
  readonly #tasks = new Map<string, Measured>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records the samples of a node's own tasks. */
  note(nodeId: string, samples: readonly LoadSample[], view: StoreView): void {
    const receivedMs = this.#clock.monotonic();
    for (const sample of samples.slice(0, NODE_TASKS_MAX)) {
      if (view.task.get(sample.taskId)?.nodeId !== nodeId) continue;
      const cpus = cpusBetween(this.#tasks.get(sample.taskId)?.sample, sample);
      this.#tasks.set(sample.taskId, { sample, cpus, receivedMs });
    }
  }

  /** The tasks that the node should measure. */
  due(nodeId: string, view: StoreView): readonly string[] {
    const ids: string[] = [];
    for (const task of view.task.by("node", nodeId)) {
      if (ids.length === NODE_TASKS_MAX) break;
      const { cpuPerCent = 0, memoryPerCent = 0 } =
        view.service.get(task.serviceId)?.spec?.autoscale ?? {};
      if (cpuPerCent + memoryPerCent > 0 && keepsRunning(task)) ids.push(task.id);
    }
    return ids;
  }

  prune(): void {
    const oldest = this.#clock.monotonic() - SAMPLE_AGE_MAX_MS;
    for (const [id, { receivedMs }] of this.#tasks) if (receivedMs < oldest) this.#tasks.delete(id);
  }

  loadsOf(service: Service, view: StoreView): readonly Load[] {
    const { cpuPerCent = 0, memoryPerCent = 0 } = service.spec?.autoscale ?? {};
    const cpu: number[] = [];
    const memory: number[] = [];
    for (const task of view.task.by("service", service.id)) {
      const measured = this.#tasks.get(task.id);
      if (!measured || !keepsRunning(task)) continue;
      const { nanoCpus = 0, memoryBytes = 0 } = task.spec?.resources?.limits ?? {};
      if (measured.cpus !== undefined) cpu.push((100 * measured.cpus) / (nanoCpus / 1e9 || 1));
      if (memoryBytes > 0) memory.push((100 * measured.sample.memoryBytes) / memoryBytes);
    }
    const replicas = replicasOf(service);
    const loads: Load[] = [];
    if (cpuPerCent > 0) loads.push(resourceLoad("CPU", cpuPerCent, cpu, replicas));
    if (memoryPerCent > 0) loads.push(resourceLoad("memory", memoryPerCent, memory, replicas));
    return loads;
  }
}
