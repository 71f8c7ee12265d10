import { MAIN_CONTAINER } from "../../../contract/api/extra-containers.ts";
import { invalid, isSwarmError } from "../../../lib/errors.ts";
import { extrasOf, stepContainer } from "../../../model/containers.ts";
import { serviceSteps } from "../../../model/pre-start.ts";
import { isLocalMount } from "../../../model/data/task-storage.ts";
import { isJob } from "../../../model/workload.ts";
import { codec, make } from "../../../proto/codec.ts";
import type {
  ContainerSpec,
  Driver,
  ExtraContainer,
  TaskSpec,
  ServiceSpec,
} from "../../../proto/generated.ts";
import { duplicate } from "./check.ts";
import { checkContainer, checkSecretEnv } from "./container.ts";
import { checkRequirements, checkSwap } from "./resources.ts";

/** The characters of a service's name in a Compose file. */
const NAME = /^[\w.-]{1,63}$/;

/** The fields that `stepContainer` takes from a step. */
const STEP_FIELDS: readonly string[] = [
  "image",
  "command",
  "args",
  "user",
  "dir",
  "privileged",
  "env",
  "secretEnv",
  "mounts",
  "secrets",
  "configs",
  "writableSecrets",
  "readOnlyDirectories",
] satisfies (keyof ContainerSpec)[];

function fieldsSet(container: ContainerSpec): readonly string[] {
  return Object.entries(container)
    .filter(
      ([key, value]) =>
        codec("ContainerSpec").encode(make("ContainerSpec", { [key]: value })).length > 0,
    )
    .map(([key]) => key);
}

function checkStep(step: ExtraContainer, main: ContainerSpec, log: Driver | null): void {
  const own = step.container ?? make("ContainerSpec");
  const ignored =
    fieldsSet(own).find((key) => !STEP_FIELDS.includes(key)) ??
    (["resources", "logDriver"] as const).find((key) => step[key]);
  if (ignored) throw invalid(`it cannot set ${ignored}, only ${STEP_FIELDS.join(", ")}`);
  if (own.image === "" && own.command.length + own.args.length === 0)
    throw invalid("it needs a command or an image");
  checkContainer({ ...own, image: own.image || main.image });
  checkSecretEnv(stepContainer(main, step), log);
}

function checkSidecar(
  { container, resources, logDriver }: ExtraContainer,
  log: Driver | null,
): void {
  const own = container ?? make("ContainerSpec");
  checkContainer(own);
  checkSecretEnv(own, logDriver ?? log);
  checkRequirements(resources);
  checkSwap(resources);
  const ofTask = Object.entries({
    "a hostname": own.hostname !== "",
    "DNS settings": Object.values(own.dnsConfig ?? {}).flat().length > 0,
    hosts: own.hosts.length > 0,
    "net. sysctls": Object.keys(own.sysctls).some((key) => /^net[./]/.test(key)),
    "generic resources": resources?.reservations?.generic.length,
  }).find(([, isSet]) => isSet);
  if (ofTask)
    throw invalid(`only the main container can have ${ofTask[0]}: move the setting there`);
}

function checkNames(sidecars: readonly ExtraContainer[]): void {
  for (const { name } of sidecars) {
    if (!NAME.test(name))
      throw invalid('each sidecar needs a name of up to 63 letters, digits or "_.-"');
    if (name === MAIN_CONTAINER || /^pre-start-\d+$/.test(name))
      throw invalid(`the name ${name} is reserved: give the sidecar another one`);
  }
  const clash = duplicate(sidecars, ({ name }) => name);
  if (clash) throw invalid(`two sidecars are named ${clash[0].name}: rename one`);
}

/** Checks sidecars and init steps. Errors name the container. */
export function checkExtraContainers(task: TaskSpec): void {
  checkNames(task.sidecars);
  if (
    task.runtime === "container" &&
    (task.container.sidecarStop || task.container.sidecarEssential)
  )
    throw invalid(
      "skep.sidecar.stop and skep.sidecar.essential are settings of a sidecar: move them to its labels",
    );
  for (const extra of extrasOf(task)) {
    if (task.runtime !== "container")
      throw invalid(
        "only containers can have sidecars and init steps: remove them, or use an image",
      );
    const isStep = task.preStart.includes(extra);
    try {
      if (isStep) checkStep(extra, task.container, task.logDriver);
      else checkSidecar(extra, task.logDriver);
    } catch (error) {
      if (!isSwarmError(error, "invalid")) throw error;
      throw invalid(`${isStep ? "init step" : "sidecar"} ${extra.name}: ${error.message}`);
    }
  }
}

/** Checks the init steps that run once for the service, on any node and while its old tasks still run. */
export function checkServiceSteps(spec: ServiceSpec): void {
  const { task } = spec;
  if (task?.runtime !== "container") return;
  for (const [at, step] of serviceSteps(task).entries()) {
    const what = `init step ${step.name} runs once for the service`;
    if (isJob(spec)) throw invalid(`${what}, which a job does not support: set per_replica: true`);
    if (task.preStart[at] !== step)
      throw invalid(`${what}, before any step with per_replica: list it before those`);
    const volume = stepContainer(task.container, step).mounts.find(isLocalMount);
    if (volume)
      throw invalid(
        `${what}, on any node, so it cannot use the local volume ${volume.source}. ` +
          "If it needs the volume, set per_replica: true. If not, give the step volumes: []",
      );
  }
}
