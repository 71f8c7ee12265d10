import { make } from "../../proto/codec.ts";
import {
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  type ServiceSpec,
  type UpdateConfig,
} from "../../proto/generated.ts";
import { badRequest } from "../request-error.ts";
import { JsonObject } from "../json-object.ts";
import { optional, some, type Docker } from "./common.ts";
import { endpointSpecJson, labelsWithPorts, readEndpointSpec, withAddresses } from "./endpoint.ts";
import { labelsJson, withOptions } from "./extensions.ts";
import { extraContainerLabels, withExtraContainers } from "./extra-containers.ts";
import { Names } from "./names.ts";
import { readNetworkTarget, readTaskSpec, runtimeWord, taskSpecJson } from "./task-spec.ts";

const FAILURE_ACTIONS = new Names<UpdateConfigFailureAction>(
  "FailureAction",
  {
    pause: UpdateConfigFailureAction.PAUSE,
    continue: UpdateConfigFailureAction.CONTINUE,
    rollback: UpdateConfigFailureAction.ROLLBACK,
  },
  (word) => `unrecognized update failure action ${word}`,
);
const ORDERS = new Names<UpdateConfigOrder>(
  "Order",
  {
    "stop-first": UpdateConfigOrder.STOP_FIRST,
    "start-first": UpdateConfigOrder.START_FIRST,
  },
  (word) => `unrecognized update order ${word}`,
);

/** A service without `Mode` or `Replicas` has one replica, unless it is scaled by load. */
const DEFAULT_REPLICAS = 1;

function updateConfigJson(config: UpdateConfig | null): Docker.UpdateConfig | undefined {
  if (!config) return undefined;
  return {
    Parallelism: config.parallelism,
    Delay: some(config.delayNs),
    FailureAction: FAILURE_ACTIONS.word(config.failureAction),
    Monitor: config.monitorNs?.value,
    MaxFailureRatio: config.maxFailureRatio,
    Order: ORDERS.word(config.order),
  };
}

function readUpdateConfig(json: JsonObject | undefined): UpdateConfig | null {
  if (!json) return null;
  const action = json.text("FailureAction");
  return make("UpdateConfig", {
    parallelism: json.unsigned("Parallelism"),
    delayNs: json.integer("Delay"),
    failureAction: FAILURE_ACTIONS.parse(action, UpdateConfigFailureAction.PAUSE),
    monitorNs: optional(json.integerOf("Monitor") || undefined),
    maxFailureRatio: json.number("MaxFailureRatio"),
    order: ORDERS.parse(json.text("Order"), UpdateConfigOrder.STOP_FIRST),
  });
}

function modeJson(spec: ServiceSpec): Docker.ServiceMode {
  switch (spec.mode) {
    case "replicated":
      return { Replicated: { Replicas: spec.replicated.replicas } };
    case "global":
      return { Global: {} };
    case "replicatedJob": {
      const { maxConcurrent, totalCompletions } = spec.replicatedJob;
      return {
        ReplicatedJob: { MaxConcurrent: maxConcurrent, TotalCompletions: totalCompletions },
      };
    }
    case "globalJob":
      return { GlobalJob: {} };
    case undefined:
      return {};
  }
}

function readMode(json: JsonObject, defaultReplicas: number) {
  const replicated = json.object("Replicated");
  const job = json.object("ReplicatedJob");
  const given = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"].filter((m) => json.has(m));
  if (given.length > 1) throw badRequest("must specify only one service mode");
  if (json.has("Global")) return { mode: "global", global: {} } as const;
  if (json.has("GlobalJob")) return { mode: "globalJob", globalJob: {} } as const;
  if (job) {
    const maxConcurrent = job.unsignedOf("MaxConcurrent") ?? 1;
    const totalCompletions = job.unsignedOf("TotalCompletions") ?? maxConcurrent;
    return { mode: "replicatedJob", replicatedJob: { maxConcurrent, totalCompletions } } as const;
  }
  const replicas = replicated?.unsignedOf("Replicas") ?? defaultReplicas;
  return { mode: "replicated", replicated: { replicas } } as const;
}

export function serviceSpecJson(spec: ServiceSpec): Docker.ServiceSpec {
  const { task, networksBesideTask: isBeside } = spec;
  const { Networks, ...template } = task ? taskSpecJson(task) : {};
  const runtime = task?.runtime === "process" && { "skep.runtime": "process" };
  return {
    Name: some(spec.annotations?.name ?? ""),
    Labels: labelsWithPorts(
      { ...labelsJson("ServiceSpec", spec), ...runtime, ...extraContainerLabels(task) },
      spec.endpoint,
    ),
    TaskTemplate: task
      ? { ...template, Networks: isBeside ? undefined : Networks, Runtime: runtimeWord(task) }
      : {},
    Mode: modeJson(spec),
    UpdateConfig: updateConfigJson(spec.update),
    RollbackConfig: updateConfigJson(spec.rollback),
    Networks: isBeside ? Networks : undefined,
    EndpointSpec: endpointSpecJson(spec.endpoint),
  };
}

/** For readers that need neither the ports nor their labels, of which a service can have thousands. */
export function specJsonWithoutPorts(spec: ServiceSpec): Docker.ServiceSpec {
  return serviceSpecJson({ ...spec, endpoint: null });
}

/**
 * Reads `Spec` of a service. `registryAuth` is the X-Registry-Auth header, empty when absent. `replicas` is the current
 * count, which an autoscaled service keeps if the spec has none. Throws 400 in Docker's words.
 */
export function readServiceSpec(
  json: JsonObject,
  registryAuth: string,
  replicas?: number,
): ServiceSpec {
  const labels = json.map("Labels");
  const template = json.object("TaskTemplate") ?? new JsonObject({});
  const task = readTaskSpec(template, labels["skep.runtime"] === "process", registryAuth);
  // Before API 1.44, networks could also be given outside the template.
  const beside = json.list("Networks").map(readNetworkTarget);
  const networksBesideTask = task.networks.length === 0 && beside.length > 0;
  const labelled = make("ServiceSpec", {
    annotations: { name: json.text("Name"), labels },
    task: networksBesideTask ? { ...task, networks: beside } : task,
    networksBesideTask,
    update: readUpdateConfig(json.object("UpdateConfig")),
    rollback: readUpdateConfig(json.object("RollbackConfig")),
    endpoint: withAddresses(readEndpointSpec(json.object("EndpointSpec")), labels),
  });
  const spec = withOptions("ServiceSpec", labelled);
  const defaultReplicas = spec.autoscale
    ? (replicas ?? Math.max(1, spec.autoscale.replicasMin))
    : DEFAULT_REPLICAS;
  return {
    ...spec,
    task: spec.task && withExtraContainers(spec.task, labels),
    ...readMode(json.object("Mode") ?? new JsonObject({}), defaultReplicas),
  };
}
