/** The init steps that run once for a service (docs/decisions/0032-steps-for-a-service.md). */
import { COMPOSE_LABEL, FILES_OF_LABEL, TEAM_LABEL } from "../contract/api/labels.ts";
import { fileOwner } from "../contract/file-volume.ts";
import { make } from "../proto/codec.ts";
import {
  EndpointSpecMode,
  RestartPolicyCondition,
  UpdateStatusState,
  type ExtraContainer,
  type Service,
  type TaskSpec,
} from "../proto/generated.ts";
import { containersOf, type MaybeSpec, stepContainer } from "./containers.ts";
import { plainEndpoint } from "./endpoint.ts";
import { labelOf, nameOf, ownerOf } from "./owner.ts";
import { registryAuthFor } from "./registry-logins.ts";
import { replicasOf } from "./scale.ts";
import { specDigest } from "./spec-digest.ts";
import { essence } from "./up-to-date.ts";

/** How much of the service's name goes into the name of a step's job, which may have at most 63 characters. */
const NAME_CHARS_MAX = 43;
const SUFFIX_CHARS = 6;

const digests = new WeakMap<TaskSpec, string>();

/** The steps without `per_replica`. They are the first of `pre_start`. */
export function serviceSteps(spec: MaybeSpec): readonly ExtraContainer[] {
  return spec?.preStart.filter(({ perReplica }) => !perReplica) ?? [];
}

/** Identifies the spec for which steps have run. Placement and credentials do not count. */
export function digestOf(spec: MaybeSpec): string {
  if (!spec) return "";
  const digest = digests.get(spec) ?? specDigest(essence(spec));
  digests.set(spec, digest);
  return digest;
}

/** Whether the steps of `spec` have ever succeeded, or it has none. */
export function hasPassed({ preStart }: Service, spec: MaybeSpec): boolean {
  return serviceSteps(spec).length === 0 || (preStart?.passed.includes(digestOf(spec)) ?? false);
}

/** Whether the current spec is the result of a rollback. */
export function isRolledBack({ updateStatus }: Service): boolean {
  const { ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED } = UpdateStatusState;
  return [ROLLBACK_STARTED, ROLLBACK_PAUSED, ROLLBACK_COMPLETED].some(
    (state) => state === updateStatus?.state,
  );
}

/**
 * Whether init steps have yet to succeed for the current spec. Normally they must be the last steps that succeeded.
 * After a rollback, any earlier success for that spec is enough.
 */
export function needsSteps(service: Service): boolean {
  const task = service.spec?.task;
  if (serviceSteps(task).length === 0) return false;
  return isRolledBack(service)
    ? !hasPassed(service, task)
    : service.preStart?.passed.at(-1) !== digestOf(task);
}

/** Whether tasks wait for steps. A service that is stopped or has no replicas runs its steps when it gets tasks. */
export function awaitsSteps(service: Service): boolean {
  if (service.spec?.stopped) return false;
  return needsSteps(service) && (service.spec?.mode !== "replicated" || replicasOf(service) > 0);
}

export function stepJobName({ spec }: Service, step: string, jobId: string): string {
  return `${spec?.annotations?.name.slice(0, NAME_CHARS_MAX)}-${step}-${jobId.slice(-SUFFIX_CHARS)}`;
}

/**
 * The job that runs a step. It has no ports, aliases, host name or labels that could bring it traffic. It reserves
 * nothing, because the service's own tasks may hold all the room.
 */
export function stepJob(service: Service, step: ExtraContainer, nowMs: number): Service {
  const { task, dependsOn } = service.spec ?? make("ServiceSpec");
  const [main = make("ContainerSpec")] = containersOf(task);
  const { resources, placement, logDriver, networks, dataTargets } = task ?? make("TaskSpec");
  const own = stepContainer(main, step);
  const id = specDigest([service.meta?.version, service.id]);
  const team = ownerOf(service.spec);
  const spec = make("ServiceSpec", {
    annotations: {
      name: stepJobName(service, step.name, id),
      labels: {
        ...(team && { [TEAM_LABEL]: team }),
        // The step reads and writes the mounted files of its service, and not copies of its own.
        ...(own.writableSecrets.length > 0 && {
          [FILES_OF_LABEL]: fileOwner(nameOf(service), service.spec?.annotations?.labels),
        }),
        // A leader of release 0.6.0 lets a job wait for its data only in Compose mode.
        ...(placement?.stickyVolumes &&
          labelOf(service.spec, COMPOSE_LABEL) === "true" && { [COMPOSE_LABEL]: "true" }),
      },
    },
    task: make("TaskSpec", {
      runtime: "container",
      container: { ...own, hostname: "", registryAuth: registryAuthFor(own.image, main) },
      resources: resources && { ...resources, reservations: null },
      restart: make("RestartPolicy", { condition: RestartPolicyCondition.NONE }),
      placement: placement && { ...placement, stickyVolumes: false },
      logDriver,
      dataTargets,
      networks: networks
        .filter(({ forSites }) => !forSites)
        .map((network) => ({ ...network, aliases: [], addresses: [] })),
    }),
    mode: "replicatedJob",
    replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
    endpoint: { mode: EndpointSpecMode.DNSRR, ports: [] },
    dependsOn,
  });
  return make("Service", {
    id,
    spec,
    specVersion: { index: 0 },
    endpoint: plainEndpoint(spec),
    jobStatus: make("JobStatus", { jobIteration: { index: 0 }, lastExecutionMs: nowMs }),
    volumeAccess: service.volumeAccess,
    stepOf: service.id,
  });
}
