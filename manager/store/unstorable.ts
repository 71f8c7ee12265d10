import { isDeepStrictEqual } from "node:util";
import { failedPrecondition } from "../../lib/errors.ts";
import { codec } from "../../proto/codec.ts";
import {
  ChangeKind,
  type Messages,
  type StoreChange,
  type StoreTransaction,
} from "../../proto/generated.ts";
import {
  fieldsInside,
  unstorable,
  withoutFields,
  type FieldKey,
  type FoundField,
} from "../../proto/storable.ts";
import type { RaftStatus } from "../../raft/index.ts";
import { KINDS, nounOf, type Kind } from "./schema.ts";
import type { StoreView } from "./tables.ts";
import { fromProto, toStoreObject } from "./transaction.ts";

/** The fields and kinds of objects that some managers cannot store, with the names of those managers. */
export type Unstorable = ReadonlyMap<FieldKey, readonly string[]>;

/** `Task.stops_first`. While it is held back, no successor is prepared beside a task that has to stop first. */
export const STOPS_FIRST_FIELD: FieldKey = "Task.650";

/** `Task.lacks_room`. While it is held back, no trial is assigned to a full node, where it would then start. */
export const LACKS_ROOM_FIELD: FieldKey = "Task.651";

/** `ClusterSpec.volume_backup`. While it is held back, a manager may not know holds of global services, so none is taken. */
export const SWARM_BACKUP_FIELD: FieldKey = "ClusterSpec.1100";

/**
 * Fields that managers write into users' objects: `Service.revisions`, `VirtualIp.ipv6`, `Service.traceparent`,
 * `Task.traceparent`, `Service.load_scale`, `Service.volume_access`, `Service.backup_schedule_set_at_ms`,
 * `Service.backup_rule_changed_at_ms`, `BackupOperation.requested_by`, `Node.is_drain_forced`,
 * `UpdateStatus.is_changed_since`, `ProxyStatus.outdated_caddy`, `BackupStatus.keepers`, `Service.backup_damage`.
 * They are left out, never refused.
 */
const NOTED: ReadonlySet<FieldKey> = new Set([
  "Service.20",
  "VirtualIp.80",
  "Service.22",
  "Task.24",
  "Service.140",
  "Service.430",
  "Service.1030",
  "Service.1080",
  "BackupOperation.1080",
  "Node.650",
  "UpdateStatus.10",
  "ProxyStatus.3",
  "BackupStatus.1330",
  "Service.1331",
]);

/** `Service.starts` and `Task.starts`. They are compared, so one is never left out without the other. */
const STARTS: readonly FieldKey[] = ["Service.1010", "Task.1010"];

/**
 * Fields without which a setting cannot work: `Service.pre_start` and `Service.step_of` for `TaskSpec.pre_start`, and
 * `Node.is_drain_forced` for `ServiceSpec.min_available`, `Service.drill_status` for `VolumeBackup.check`, the accounts for
 * `ProxySpec.binding`, and the counts that end a request in `SiteCertificate.renewals_asked`.
 */
const PROGRESS: Readonly<Record<FieldKey, readonly FieldKey[]>> = {
  "TaskSpec.501": ["Service.560", "Service.561"],
  "ServiceSpec.650": ["Node.650"],
  "VolumeBackup.663": ["Service.670"],
  "ClusterSpec.1100": ["Cluster.1100", "Cluster.1101", "Service.1030"],
  "ProxySpec.1270": ["Proxy.1270", "Proxy.1271"],
  "SiteCertificate.1271": ["SiteCertificate.1272", "SiteCertificate.1273", "CertificateOrder.1270"],
  "ServiceSpec.1010": [...STARTS, "Service.1012"],
};

/** What this manager can store but others of `members` cannot, according to their descriptions in `view`. */
export function unstorableBy(
  { id, members }: Pick<RaftStatus, "id" | "members">,
  view: StoreView,
): Unstorable {
  const found = new Map<FieldKey, string[]>();
  for (const member of members) {
    if (member.id === id) continue;
    const { description } = view.node.get(member.nodeId) ?? {};
    for (const key of unstorable(description?.storable ?? "")) {
      const names = found.get(key) ?? [];
      found.set(key, [...names, description?.hostname || member.nodeId]);
    }
  }
  return found;
}

/**
 * What is not written yet because some member cannot store it. Fields already in use are still written: only a
 * manager that was downgraded does not know them.
 */
export function heldBack(status: RaftStatus, view: StoreView): Unstorable {
  const missing = unstorableBy(status, view);
  if (missing.size === 0) return missing;
  const found = [...inUse(new Set(missing.keys()), view).keys()];
  const needed = found.flatMap((key) => [key, ...(PROGRESS[key] ?? [])]);
  if ([...view.service.all()].some(({ starts }) => starts > 0)) needed.push(...STARTS);
  // A message that is written needs all of its fields: an object its id, a sidecar its container.
  const used = new Set(needed.flatMap((key) => [key, ...fieldsInside(key)]));
  return new Map([...missing].filter(([key]) => !used.has(key)));
}

/**
 * These keep no older manager out. The generations of volumes only add checks, and nodes report them again, like the paths of images' volumes. The name
 * beside a login's subject decides nothing. The leader calls sites again. Without the times of a site's certificates, early renewals only wait longer.
 */
const DISPENSABLE =
  /^(VolumeCopy\.(67[0-3]|1100)|RestoreOperation\.1100|AccessTokenSpec\.680|(SiteCertificate|SiteProblem)\.1220|SiteVisit\.\d+|SiteCertificate\.1270)$/;

/** The `keys` that are in use in a specification or as a kind of object, each with an example. */
export function inUse(keys: ReadonlySet<FieldKey>, view: StoreView): ReadonlyMap<FieldKey, string> {
  const used = new Map<FieldKey, string>();
  // Tasks only contain copies of their services' specifications.
  for (const kind of KINDS.filter((one) => one !== "task"))
    for (const object of view[kind].all()) {
      // A service's ended protection is a user's setting too.
      const ended = "endedProtection" in object && { endedProtection: object.endedProtection };
      const specified = "spec" in object ? { spec: object.spec, ...ended } : object;
      withoutFields(
        "StoreObject",
        toStoreObject(kind, specified as typeof object),
        keys,
        ({ key }) => DISPENSABLE.test(key) || used.set(key, `${nounOf(kind)} ${object.id}`),
      );
    }
  return used;
}

function refuse({ key, name }: FoundField, missing: Unstorable): never {
  const [message, field] = name.split(".");
  const setting = ["ServiceSpec.1010", "Service.1010"].includes(key) ? "a stopped service" : name;
  const what = message === "StoreObject" ? `a ${nounOf(field as Kind)}` : setting;
  const managers = (missing.get(key) ?? []).join(", ");
  throw failedPrecondition(
    `${what} cannot be stored yet: ${managers} would lose it, as an older version of swarmd runs there. Upgrade all ` +
      "managers, then try again",
  );
}

/**
 * Refuses a user's message with fields that some managers cannot store.
 * @throws SwarmError `failed-precondition` with their names
 */
export function mustBeStorable(name: keyof Messages, message: object, missing: Unstorable): void {
  const keys = new Set(missing.keys());
  if (keys.size > 0) withoutFields(name, message, keys, (field) => refuse(field, missing));
}

function changesNothing(change: StoreChange, view: StoreView): boolean {
  if (change.kind !== ChangeKind.UPDATE) return false;
  const kind = codec("StoreChange");
  const after = fromProto(kind.decode(kind.encode(change)), view);
  return (
    "object" in after && isDeepStrictEqual(after.object, view[after.kind].get(after.object.id))
  );
}

/**
 * The part of a transaction, built on `view`, that all managers can store. Updates that no longer change anything
 * are left out, because a controller that repeats them would wake itself each time.
 * @param isAsked whether a user asked for it: fields that would be left out are refused instead
 * @throws SwarmError `failed-precondition` with the names of the managers that need an upgrade
 */
export function storablePart(
  { changes, ...envelope }: StoreTransaction,
  missing: Unstorable,
  view: StoreView,
  isAsked: boolean,
): StoreTransaction {
  const keys = new Set(missing.keys());
  const onFound = (field: FoundField): void => {
    if (isAsked && !NOTED.has(field.key)) refuse(field, missing);
  };
  const kept = changes.flatMap((change) => {
    const part = withoutFields("StoreChange", change, keys, onFound);
    const isLeft = part === change || (part.object?.object && !changesNothing(part, view));
    return isLeft ? [part] : [];
  });
  const rest = withoutFields("StoreTransaction", { ...envelope, changes: [] }, keys, () => {});
  return { ...rest, changes: kept };
}
