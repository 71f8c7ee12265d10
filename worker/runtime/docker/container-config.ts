import { CONTAINER_LABEL, containerKey } from "../../../contract/api/extra-containers.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import type { ContainerCreateOptions, HealthConfig as EngineHealth } from "dockerode";
import { NODE_ID_LABEL, TASK_ID_LABEL, SECRET_ENV_LABEL } from "../../../contract/api/labels.ts";
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import type { ContainerSpec, HealthConfig, Task } from "../../../proto/generated.ts";
import { composeLabels } from "../../../model/compose-names.ts";
import { slotOf, taskName } from "../../../model/task-name.ts";
import type { NodeInterfaces } from "../../network/port-addresses.ts";
import { resourceEnv } from "../env.ts";
import type { PlacedFile } from "../task-files.ts";
import { expand, type TemplateScope } from "../../../model/template.ts";
import { networkMode, UNJOINED, type ContainerNetworks } from "./container-networks.ts";
import { portBindings, toHostConfig } from "./host-config.ts";
import { toMounts, toTmpfs } from "./mounts.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { secretValue, targetOf, variableOf } from "../../../model/secret-env.ts";

/** The container spec of a task. Throws `failed-precondition` if the task is of another kind. */
export function containerSpec(task: Task): ContainerSpec {
  if (task.spec?.runtime === "container") return task.spec.container;
  throw failedPrecondition("the docker runtime runs containers only");
}

const extraName = (task: Task): string => task.annotations?.labels[CONTAINER_LABEL] ?? "";

/** `<service>.<slot or node>.<task id>`. A sidecar or init step has its name before the id. */
export function containerName(task: Task): string {
  const extra = extraName(task);
  return `${task.serviceAnnotations?.name ?? ""}.${slotOf(task)}.${extra && `${extra}.`}${task.id}`;
}

/** The name of the files that the node keeps for the container. */
export function keyOf(task: Task): string {
  return containerKey(task.id, extraName(task));
}

/** The entries with their values expanded. An entry without `=` tells the engine to unset the variable. */
function containerEnv(task: Task, spec: ContainerSpec, scope: TemplateScope): string[] {
  const own = spec.env.map((entry) => {
    const at = entry.indexOf("=");
    return at < 0 ? entry : `${entry.slice(0, at)}=${expand(entry.slice(at + 1), scope)}`;
  });
  return [...own, ...resourceEnv(task.assignedGenericResources)];
}

/** The variables for the secrets among `files`. Their values are not templates. */
function secretVariables({ secretEnv }: ContainerSpec, files: readonly PlacedFile[]): string[] {
  return secretEnv.flatMap((entry) =>
    files
      .filter(({ file }) => file.kind === "secret" && file.target.name === targetOf(entry))
      .map(({ file }) => `${variableOf(entry)}=${secretValue(entry, file.data)}`),
  );
}

function labelsOf(task: Task, spec: ContainerSpec): Record<string, string> {
  return {
    ...(extraName(task) === "" && composeLabels(task)),
    ...spec.labels,
    ...task.annotations?.labels,
    // The API hides the values of these variables.
    ...(spec.secretEnv.length > 0 && { [SECRET_ENV_LABEL]: spec.secretEnv.join(",") }),
    "com.docker.swarm.task": "",
    [TASK_ID_LABEL]: task.id,
    "com.docker.swarm.task.name": taskName(task),
    [NODE_ID_LABEL]: task.nodeId,
    "com.docker.swarm.service.id": task.serviceId,
    "com.docker.swarm.service.name": task.serviceAnnotations?.name ?? "",
  };
}

/** One empty word clears the image's entrypoint. The engine keeps the image's command only if it gets an empty list instead. */
function entrypointOf({ command, args }: ContainerSpec): string[] {
  return command.length === 1 && command[0] === "" && args.length === 0 ? [] : [...command];
}

/** From version 25 on, an engine checks only this often during the start period, unless it is told otherwise. */
const ENGINE_START_INTERVAL_NS = 5e9;

function toHealthcheck(health: HealthConfig): EngineHealth {
  // Compose mode gives every check a start period, which must not make a task slower to count as healthy.
  const isQuicker = health.startPeriodNs > 0 && health.intervalNs < ENGINE_START_INTERVAL_NS;
  const StartInterval = health.startIntervalNs || (isQuicker ? health.intervalNs : 0);
  return {
    Test: [...health.test],
    Interval: health.intervalNs,
    Timeout: health.timeoutNs,
    Retries: health.retries,
    StartPeriod: health.startPeriodNs,
    ...(StartInterval > 0 && { StartInterval }),
  };
}

/**
 * The engine's options for creating a task's container. `files` are its secrets, configs and network files with
 * their paths on the host. Throws `invalid` for what cannot be expanded or mounted.
 */
export function toContainer(
  task: Task,
  scope: TemplateScope,
  files: readonly PlacedFile[],
  networks: ContainerNetworks = UNJOINED,
  interfaces: () => NodeInterfaces = () => ({}),
): ContainerCreateOptions {
  const spec = containerSpec(task);
  if (spec.image === "") throw invalid("a container needs an image");
  const ports = portBindings(task, networks.joined.nodePorts, interfaces);
  return {
    name: containerName(task),
    Image: spec.image,
    Labels: labelsOf(task, spec),
    Env: [...containerEnv(task, spec, scope), ...secretVariables(spec, files)],
    Hostname: expand(spec.hostname, scope),
    User: spec.user,
    WorkingDir: spec.dir,
    Tty: spec.tty,
    OpenStdin: spec.openStdin,
    // EOF on the client's input closes the process's input.
    ...(spec.awaitsAttach && { StdinOnce: spec.openStdin }),
    ...(spec.command.length > 0 && { Entrypoint: entrypointOf(spec) }),
    ...(spec.args.length > 0 && { Cmd: [...spec.args] }),
    ...(spec.stopSignal !== "" && { StopSignal: spec.stopSignal }),
    ...(spec.stopGracePeriodNs && { StopTimeout: graceSeconds(spec) }),
    ...(spec.healthcheck && { Healthcheck: toHealthcheck(spec.healthcheck) }),
    ExposedPorts: Object.fromEntries(Object.keys(ports).map((port) => [port, {}])),
    HostConfig: {
      ...toHostConfig(task, spec),
      ...networkMode(task, networks),
      PortBindings: ports,
      Mounts: toMounts(spec.mounts, files, scope),
      ...toTmpfs(spec.mounts, scope),
    },
    ...(Object.keys(networks.created).length > 0 && {
      NetworkingConfig: { EndpointsConfig: { ...networks.created } },
    }),
  };
}

/** The grace period in whole seconds, the engine's unit. */
export function graceSeconds({ stopGracePeriodNs }: ContainerSpec): number {
  const ms = stopGracePeriodNs ? stopGracePeriodNs.value / NS_PER_MS : DEFAULTS.stopGraceMs;
  return Math.ceil(ms / 1e3);
}
