/** What the API adds and says when a service is written, so that its data is protected as its user expects. */
import { COMPOSE_LABEL, DATA_LABEL } from "../../contract/api/labels.ts";
import { isDeclaredData, isSystemPath, mayHoldData } from "../../contract/bind-mount.ts";
import { deletionNotice } from "../../contract/kept-backups.ts";
import { countsOf } from "../../model/backup-retention.ts";
import { backupRuleOf } from "../../model/backup-schedule.ts";
import { waitsBySwarmPolicy } from "../../model/data/volume-policy.ts";
import { labelOf } from "../../model/owner.ts";
import { hasLocalVolume, storageOf } from "../../model/data/task-storage.ts";
import { allOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import {
  MountType,
  type Cluster,
  type Mount,
  type Service,
  type ServiceSpec,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";

/** Files of the node that many services mount without `:ro`. */
const NODE_SETTINGS = /^\/etc\/(?:localtime|timezone|hosts|machine-id)$/;

const isCompose = (spec: ServiceSpec): boolean => labelOf(spec, COMPOSE_LABEL) === "true";

/** Makes a service in Compose mode sticky if an update gives it its first data, as a deployment would have. */
export function withComposeWait(
  request: ApiRequest,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): ServiceSpec {
  const { task } = spec;
  if (!task || !stored || spec.mode !== "replicated" || !isCompose(spec)) return spec;
  if (storageOf(stored.task).kind === "node" || storageOf(task).kind !== "node") return spec;
  if (request.body.object("Labels")?.has("skep.volume")) return spec;
  const placement = make("Placement", { ...task.placement, stickyVolumes: true });
  return { ...spec, task: { ...task, placement } };
}

/** The writable bind mounts that only the guess by their paths keeps from counting as data. */
function excludedMounts(spec: ServiceSpec | null): readonly Mount[] {
  const task = spec?.task;
  const isPlaced = spec?.mode !== "global" && spec?.mode !== "globalJob";
  if (!task || !isPlaced || task.placement?.sharedDirectories) return [];
  return allOf(task, "mounts").filter(
    ({ type, readOnly, source, target }) =>
      type === MountType.BIND &&
      !readOnly &&
      !isSystemPath(source) &&
      !NODE_SETTINGS.test(source) &&
      !mayHoldData(source, target) &&
      !isDeclaredData(target, task.dataTargets),
  );
}

/** Says what an update or rollback that keeps fewer backups will delete. */
export function retentionWarnings(
  spec: ServiceSpec | null,
  stored: Service,
  cluster?: Cluster,
): readonly string[] {
  const [rule, old] = [backupRuleOf({ ...stored, spec }, cluster), backupRuleOf(stored, cluster)];
  const mayHaveSets = stored.spec?.volumeBackup || stored.backupStatus;
  const notice = rule && mayHaveSets ? deletionNotice(countsOf(rule), old && countsOf(old)) : "";
  return notice ? [`service ${spec?.annotations?.name}: of its backups, ${notice}`] : [];
}

/** {@link retentionWarnings}, with the swarm's rule if the service comes under it or leaves it. */
export async function readRetentionWarnings(
  request: ApiRequest,
  spec: ServiceSpec | null,
  stored: Service,
): Promise<readonly string[]> {
  const isUnset = (one: ServiceSpec | null): boolean => !one?.volumeBackup && !one?.needsNoBackup;
  if (isUnset(spec) === isUnset(stored.spec)) return retentionWarnings(spec, stored);
  const { consistency, call } = request;
  const { cluster } = await request.control().getCluster({ consistency }, call);
  return retentionWarnings(spec, stored, cluster ?? undefined);
}

/** Compose mode accepts such a schedule, because only a node can tell whether the image declares a volume. */
export function scheduleWarnings(spec: ServiceSpec, stored: ServiceSpec | null): readonly string[] {
  const lacksVolume = (one: ServiceSpec | null): boolean =>
    Boolean(one?.volumeBackup) && !hasLocalVolume(one?.task);
  if (!lacksVolume(spec) || lacksVolume(stored)) return [];
  return [
    `service ${spec.annotations?.name} has no named local volume, so its schedule saves only volumes that its image declares, and fails if there are none. Bind mounts are not backed up`,
  ];
}

/** Warns where the policy `wait` does not cover a new mount, where it overrules the service's label, and where a label ends backups. */
export async function dataWarnings(
  request: ApiRequest,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): Promise<readonly string[]> {
  const known = new Set(excludedMounts(stored).map(({ target }) => target));
  const targets = excludedMounts(spec).flatMap(({ target }) => (known.has(target) ? [] : target));
  const { startsEmpty = false } = spec.task?.placement ?? {};
  const optsOut =
    spec.needsNoBackup &&
    stored?.needsNoBackup === false &&
    storageOf(spec.task).volumes.length > 0;
  if (targets.length === 0 && !startsEmpty && !optsOut) return [];
  const { consistency, call } = request;
  const { cluster } = await request.control().getCluster({ consistency }, call);
  const isSwarmWide = waitsBySwarmPolicy(spec, cluster ?? undefined);
  const name = `service ${spec.annotations?.name}`;
  const warnings: string[] = [];
  if (optsOut && !spec.volumeBackup && cluster?.spec?.volumeBackup)
    warnings.push(
      `${name}: with skep.backup.none=true, the swarm's schedule no longer backs up ${storageOf(spec.task).volumes.join(", ")}`,
    );
  if (startsEmpty && isSwarmWide)
    warnings.push(
      `${name}: skep.volume=start-empty has no effect while the swarm's volume policy is wait`,
    );
  if (targets.length > 0 && (isSwarmWide || (isCompose(spec) && !startsEmpty))) {
    const all = [...new Set([...(spec.task?.dataTargets ?? []), ...targets])].join(",");
    warnings.push(
      `${name}: ${targets.join(", ")} looks like logs or settings, so the service does not wait for the node with those files. ` +
        `If they are data, add the label ${DATA_LABEL}=${all}`,
    );
  }
  return warnings;
}
