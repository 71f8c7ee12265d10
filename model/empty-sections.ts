import { isDeepStrictEqual } from "node:util";
import { make } from "../proto/codec.ts";
import type { ServiceSpec } from "../proto/generated.ts";

/** Null in place of a section that is empty and was absent before. */
function unlessNew<T>(section: T | null, before: T | null | undefined, empty: T): T | null {
  return !before && isDeepStrictEqual(section, empty) ? null : section;
}

/**
 * `spec` without the empty sections that Docker's client adds to every update. They equal absent ones, but the change
 * record would list them. The record cannot filter them: managers of all versions must write the same lines.
 */
export function withoutNewEmptySections(
  spec: ServiceSpec,
  before: ServiceSpec | null,
): ServiceSpec {
  const { task } = spec;
  if (!task) return spec;
  const had = before?.task?.resources;
  const none = make("Resources", {});
  const resources = task.resources && {
    ...task.resources,
    limits: unlessNew(task.resources.limits, had?.limits, none),
    reservations: unlessNew(task.resources.reservations, had?.reservations, none),
  };
  return {
    ...spec,
    task: {
      ...task,
      resources: unlessNew(resources, had, make("ResourceRequirements", {})),
      placement: unlessNew(task.placement, before?.task?.placement, make("Placement", {})),
    },
  };
}
