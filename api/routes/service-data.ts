/** What the API adds and says when a service is written, so that its data is protected as its user expects. */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { mostReplicas } from "../../contract/database.ts";
import { deletionNotice } from "../../contract/kept-backups.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { serverSpecOf, servesDatabase } from "../../model/data/database-servers.ts";
import { countsOf } from "../../model/backup-retention.ts";
import { backupRuleOf, swarmRuleOf } from "../../model/backup-schedule.ts";
import { hasWaitPolicy, managersWaitByDefault } from "../../model/data/volume-policy.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { hasLocalVolume, storageOf } from "../../model/data/task-storage.ts";
import { make } from "../../proto/codec.ts";
import type { Cluster, Service, ServiceSpec } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";

/** Whether a manager runs release 0.6.0, and so could become the leader with it. */
async function hasOldManager({ control, consistency, call }: ApiRequest): Promise<boolean> {
  const { nodes } = await control().listNodes({ filter: null, page: null, consistency }, call);
  return !managersWaitByDefault(nodes);
}

/**
 * Sets `stickyVolumes` (a replica returns to the node with its volumes) if an update gives its first data to a service
 * of `swarm up` while a manager of release 0.6.0 can lead. Such a leader lets only sticky services wait for that node.
 */
export async function withWaitForOldLeader(
  request: ApiRequest,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): Promise<ServiceSpec> {
  const { task } = spec;
  if (!task || !stored || spec.mode !== "replicated") return spec;
  if (labelOf(spec, COMPOSE_LABEL) !== "true") return spec;
  if (storageOf(stored.task).holdsReplica || !storageOf(task).holdsReplica) return spec;
  if (request.body.object("Labels")?.has("skep.volume")) return spec;
  if (!(await hasOldManager(request))) return spec;
  const placement = make("Placement", { ...task.placement, stickyVolumes: true });
  return { ...spec, task: { ...task, placement } };
}

/**
 * Refuses to start another server of a database that `swarm up` has deployed, while a manager of release 0.6.0 can
 * lead. Such a leader does not check for a second server on the same files.
 */
export async function checkLeaderGuards(
  request: ApiRequest,
  spec: ServiceSpec | null,
  stored: ServiceSpec | null,
): Promise<void> {
  const countOf = (one: ServiceSpec | null): number =>
    one && !one.stopped && servesDatabase({ spec: one }) ? mostReplicas(serverSpecOf(one)) : 0;
  if (labelOf(spec, COMPOSE_LABEL) !== "true" || countOf(spec) <= countOf(stored)) return;
  if (await hasOldManager(request))
    throw failedPrecondition(
      `a server of ${nameOf({ spec })} cannot be started while a manager runs Skep 0.6.0, which as leader would not notice a second one. Next: swarm upgrade`,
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

/**
 * {@link retentionWarnings}, which also considers the swarm's backup schedule if the change puts the service under that
 * schedule or takes it out.
 */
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

/**
 * Warns of a backup schedule on a service without a named local volume. That is accepted in stacks of `swarm up`,
 * because only a node can tell whether the image declares a volume.
 */
export function scheduleWarnings(spec: ServiceSpec, stored: ServiceSpec | null): readonly string[] {
  const lacksVolume = (one: ServiceSpec | null): boolean =>
    Boolean(one?.volumeBackup) && !hasLocalVolume(one?.task);
  if (!lacksVolume(spec) || lacksVolume(stored)) return [];
  return [
    `service ${spec.annotations?.name} has no named local volume, so its schedule saves only volumes that its image declares, and fails if there are none. Bind mounts are not backed up`,
  ];
}

/**
 * Warns if the swarm's volume policy `wait` overrules the service's `skep.volume=start-empty`, and if
 * `skep.backup.none` ends its backups.
 */
export async function dataWarnings(
  request: ApiRequest,
  spec: ServiceSpec,
  stored: ServiceSpec | null,
): Promise<readonly string[]> {
  const { startsEmpty = false } = spec.task?.placement ?? {};
  const optsOut =
    spec.needsNoBackup &&
    stored?.needsNoBackup === false &&
    storageOf(spec.task).volumes.length > 0;
  if (!startsEmpty && !optsOut) return [];
  const { consistency, call } = request;
  const { cluster } = await request.control().getCluster({ consistency }, call);
  const isSwarmWide = hasWaitPolicy(spec, cluster ?? undefined);
  const name = `service ${spec.annotations?.name}`;
  const warnings: string[] = [];
  if (optsOut && !spec.volumeBackup && swarmRuleOf(cluster?.spec))
    warnings.push(
      `${name}: with skep.backup.none=true, the swarm's schedule no longer backs up ${storageOf(spec.task).volumes.join(", ")}`,
    );
  if (startsEmpty && isSwarmWide)
    warnings.push(
      `${name}: skep.volume=start-empty has no effect while the swarm's volume policy is wait`,
    );
  return warnings;
}
