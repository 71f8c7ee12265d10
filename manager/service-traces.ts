import type { Clock } from "../lib/clock.ts";
import { SwarmError } from "../lib/errors.ts";
import type { Tracer } from "../lib/tracer.ts";
import { isAllocated } from "../model/endpoint.ts";
import {
  allocateSpan,
  commitSpan,
  controlSpan,
  orchestrateSpan,
  stepSpan,
  taskSpan,
} from "../model/service-trace.ts";
import { stateOf } from "../model/task-state.ts";
import type { Call } from "../proto/call.ts";
import {
  ChangeKind,
  TaskState,
  type ControlApi,
  type Service,
  type Task,
} from "../proto/generated.ts";
import type { Commit } from "./store/history.ts";

export interface ServiceTracesModules {
  readonly tracer: Tracer;
  readonly clock: Pick<Clock, "now">;
  readonly isLeading: () => boolean;
}

/** The leader's spans in service traces. It is stateless: a new leader continues from the store. */
export class ServiceTraces {
  readonly #modules: ServiceTracesModules;

  constructor(modules: ServiceTracesModules) {
    this.#modules = modules;
  }

  /** The leader's control API, with a span for each traced call that changes a service. */
  traced(api: ControlApi): ControlApi {
    return {
      ...api,
      createService: this.#timed("createService", (request, call) =>
        api.createService(request, call),
      ),
      updateService: this.#timed("updateService", (request, call) =>
        api.updateService(request, call),
      ),
    };
  }

  #timed<Q, R extends { readonly service: Service | null }>(
    name: string,
    method: (request: Q, call: Call) => Promise<R>,
  ): (request: Q, call: Call) => Promise<R> {
    const { tracer, clock, isLeading } = this.#modules;
    return async (request, call) => {
      const { traceparent } = call.caller;
      if (traceparent === undefined) return method(request, call);
      const startMs = clock.now();
      const end = (outcome: Service | string): void => {
        const times = { startMs, endMs: clock.now() };
        // A call that lost its leader is retried by the manager that received it.
        if (isLeading()) tracer.add(controlSpan(traceparent, name, times, outcome));
      };
      try {
        const response = await method(request, call);
        if (response.service) end(response.service);
        return response;
      } catch (error) {
        end(error instanceof SwarmError ? error.code : "internal");
        throw error;
      }
    };
  }

  /** Writes the spans that end with a commit, while it is applied. */
  note({ events, timeMs, version }: Commit): void {
    const { tracer, clock, isLeading } = this.#modules;
    // A commit without a time stands for a Raft snapshot, which does not tell when its changes happened.
    if (timeMs === 0 || !isLeading()) return;
    const endMs = clock.now();
    /** The requests that already have a span for the tasks created by this commit. */
    const planned = new Set<string>();
    for (const event of events) {
      if (event.change === ChangeKind.REMOVE) continue;
      if (event.kind === "service") {
        if (event.object.traceparent === "") continue;
        if (event.object.traceparent !== event.old?.traceparent)
          tracer.add(commitSpan(event.object, { startMs: Math.min(timeMs, endMs), endMs }));
        else if (event.old && isAllocated(event.object) && !isAllocated(event.old)) {
          const startMs = Math.min(event.old.meta?.updatedAtMs ?? endMs, endMs);
          tracer.add(allocateSpan(event.object, { startMs, endMs }));
        }
      } else if (event.kind === "task" && event.object.traceparent !== "") {
        if (event.old) {
          this.#noteProgress(event.object, event.old);
          continue;
        }
        const { traceparent } = event.object;
        if (!planned.has(traceparent)) tracer.add(orchestrateSpan(event.object, version, endMs));
        planned.add(traceparent);
      }
    }
  }

  #noteProgress(task: Task, old: Task): void {
    const { tracer } = this.#modules;
    // Only the steps up to ASSIGNED get their spans here. From then on, the task's agent knows the times.
    if (old.status && task.status && stateOf(old) < TaskState.ASSIGNED) {
      const step = stepSpan(task, old.status, task.status);
      if (step) tracer.add(step);
    }
    if (stateOf(old) < TaskState.RUNNING && stateOf(task) >= TaskState.RUNNING)
      tracer.add(taskSpan(task));
  }
}
