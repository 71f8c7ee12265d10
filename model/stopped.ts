/** Services that a user has stopped (docs/decisions/0038-stopped-services.md). */
import type { Service, ServiceSpec, Task } from "../proto/generated.ts";

type Stop = Pick<ServiceSpec, "stopped" | "stopTimeoutNs">;

const NOT_STOPPED: Stop = { stopped: false, stopTimeoutNs: null };

/**
 * `spec` with the stopped state of `source`. That state is not part of a release, so it survives a rollback to another
 * spec.
 */
export function withStopOf(spec: ServiceSpec, source: Stop | null): ServiceSpec {
  const { stopped, stopTimeoutNs } = source ?? NOT_STOPPED;
  return spec.stopped || stopped ? { ...spec, stopped, stopTimeoutNs } : spec;
}

/** `spec` without its stopped state, as it is stored in a previous spec or a revision. */
export function withoutStop(spec: ServiceSpec): ServiceSpec {
  return withStopOf(spec, null);
}

/** Whether the service was stopped and started again since `task` was created. */
export function precedesStart(task: Task, service: Service): boolean {
  return task.starts < service.starts;
}
