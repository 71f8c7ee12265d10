/** Translates between the labels for sidecars and init steps and their fields. */
import type { Labels } from "../../contract/api/base-types.ts";
import {
  INIT_STEPS,
  PRE_START_LABEL,
  SIDECARS,
  SIDECARS_LABEL,
  stepName,
  type ExtraContainer as ExtraJson,
  MAIN_CONTAINER,
} from "../../contract/api/extra-containers.ts";
import { isContainerOption } from "../../contract/options/labels.ts";
import { SERVICE_OPTIONS } from "../../contract/options/table.ts";
import { containerNames } from "../../model/containers.ts";
import { make } from "../../proto/codec.ts";
import type { ExtraContainer, TaskSpec } from "../../proto/generated.ts";
import { JsonObject } from "../json-object.ts";
import { badRequest } from "../request-error.ts";
import { driverJson, some } from "./common.ts";
import { containerJson } from "./container.ts";
import { labelsJson, withOptions } from "./extensions.ts";
import { requirementsJson } from "./resources.ts";
import { readTaskSpec } from "./task-spec.ts";

const TEMPLATE_KEYS = new Set(["ContainerSpec", "Resources", "LogDriver"]);

function readExtra(label: string, given: ExtraJson): ExtraContainer {
  const json = new JsonObject(given, label);
  const labels = json.map("Labels");
  const foreign =
    Object.keys(given.TaskTemplate).find((key) => !TEMPLATE_KEYS.has(key)) ??
    Object.keys(labels).find((key) => !isContainerOption(SERVICE_OPTIONS, key));
  if (foreign !== undefined)
    throw badRequest(`invalid ${label}: ${foreign} is not a setting of a single container`);
  const plain = readTaskSpec(new JsonObject(given.TaskTemplate, label), false, "");
  const annotations = { name: "", labels };
  const { task } = withOptions("ServiceSpec", make("ServiceSpec", { annotations, task: plain }));
  return make("ExtraContainer", {
    name: json.text("Name"),
    container: task?.runtime === "container" ? task.container : null,
    resources: plain.resources,
    logDriver: plain.logDriver,
    perReplica: json.flag("PerReplica") ?? false,
    noVolumes: json.flag("NoVolumes") ?? false,
  });
}

/** `task` with the containers in `labels`, whose syntax `withOptions` has checked. Throws 400. */
export function withExtraContainers(task: TaskSpec, labels: Labels): TaskSpec {
  const sidecars = SIDECARS.parse(labels[SIDECARS_LABEL] || "[]");
  const steps = INIT_STEPS.parse(labels[PRE_START_LABEL] || "[]");
  return {
    ...task,
    sidecars: sidecars.map((one) => readExtra(SIDECARS_LABEL, one)),
    preStart: steps.map((one, at) => ({ ...readExtra(PRE_START_LABEL, one), name: stepName(at) })),
  };
}

function extraJson(extra: ExtraContainer): ExtraJson {
  const container = extra.container ?? make("ContainerSpec");
  const task = make("TaskSpec", { runtime: "container", container });
  return {
    Labels: some(labelsJson("ServiceSpec", make("ServiceSpec", { task }))),
    TaskTemplate: {
      ContainerSpec: { ...containerJson(container), Isolation: some(container.isolation) },
      Resources: requirementsJson(extra.resources),
      LogDriver: driverJson(extra.logDriver),
    },
    PerReplica: some(extra.perReplica),
    NoVolumes: some(extra.noVolumes),
  };
}

export function extraContainerLabels(task: TaskSpec | null): Labels {
  const sidecars = (task?.sidecars ?? []).map((one) => ({ Name: one.name, ...extraJson(one) }));
  const steps = (task?.preStart ?? []).map(extraJson);
  return {
    ...(sidecars.length > 0 && { [SIDECARS_LABEL]: SIDECARS.format(sidecars) }),
    ...(steps.length > 0 && { [PRE_START_LABEL]: INIT_STEPS.format(steps) }),
  };
}

/** The container that a request selects, as `containerNames` has it. Throws 400 if the task has no such container. */
export function selectedContainer(task: TaskSpec | null, given: string): string {
  const names = containerNames(task);
  const name = given === MAIN_CONTAINER ? "" : given;
  if (names.includes(name)) return name;
  const known = names.map((one) => one || MAIN_CONTAINER).join(", ");
  throw badRequest(`no container named "${given}" runs in the task: use one of ${known}`);
}
