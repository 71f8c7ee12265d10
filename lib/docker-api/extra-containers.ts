/** Docker's spec has one container. Sidecars and init steps are JSON arrays in two labels. */
import { jsonObjects, refuse, type ValueType } from "../options/values.ts";
import type { ServiceSpec } from "./service-types.ts";

export const SIDECARS_LABEL = "skep.sidecars";
export const PRE_START_LABEL = "skep.pre-start";

/** The name of a task's main container where containers are listed or selected. */
export const MAIN_CONTAINER = "main";

/** The name of the init step at `index`. */
export const stepName = (index: number): string => `pre-start-${index + 1}`;

/**
 * A sidecar or an init step. It has the shape of a service, so that code for the main container applies to it too.
 * `Labels` holds `skep.` options of containers, and `TaskTemplate` only `ContainerSpec`, `Resources` and `LogDriver`.
 */
export interface ExtraContainer extends Pick<ServiceSpec, "Name" | "Labels" | "TaskTemplate"> {
  /** The step runs in each task, instead of once for the service. */
  readonly PerReplica?: boolean;
  /** The step does not inherit the volumes of the main container. */
  readonly NoVolumes?: boolean;
}

function containerList(...keys: readonly string[]): ValueType<readonly ExtraContainer[]> {
  const parse = (text: string): readonly ExtraContainer[] =>
    jsonObjects(text, ["Labels", "TaskTemplate", ...keys]).map((entry) => {
      const one = entry as Partial<ExtraContainer>;
      if (!one.TaskTemplate?.ContainerSpec) refuse("each entry needs TaskTemplate.ContainerSpec");
      return { ...one, TaskTemplate: one.TaskTemplate };
    });
  return { kind: "string", parse, format: (list) => JSON.stringify(list) };
}

export const SIDECARS = containerList("Name");
export const INIT_STEPS = containerList("PerReplica", "NoVolumes");
