import { isDeepStrictEqual } from "node:util";
import { BACKUPS_ON_COMMAND } from "../../contract/options/backup-schedule.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { FieldKey } from "../../proto/baseline-fields.ts";
import { codec } from "../../proto/codec.ts";
import {
  ChangeKind,
  type Messages,
  type StoreChange,
  type StoreTransaction,
} from "../../proto/generated.ts";
import { fieldsInside, unstorable, withoutFields, type FoundField } from "../../proto/storable.ts";
import type { RaftStatus } from "../../raft/index.ts";
import { KINDS, nounOf, type Kind } from "./schema.ts";
import type { StoreView } from "./tables.ts";
import { fromProto, toStoreObject } from "./transaction.ts";

/** The fields and kinds of objects that some managers cannot store, with the names of those managers. */
export type Unstorable = ReadonlyMap<FieldKey, readonly string[]>;

/**
 * Messages and fields that the leader adds to a user's request. The user has not asked for them, so if a manager cannot
 * store them, they are left out instead of causing a refusal.
 */
const LEADERS_OWN: ReadonlySet<string> = new Set([
  "AccessToken.creator",
  "TokenCreator",
  "Directory.lastUse",
  "DirectoryUse",
  "StackRelease",
  "Cluster.damagedBackups",
  "DamagedCopy",
  "FormerSite",
  "Service.sharedBackupAtMs",
  "SiteCertificate.formerSites",
  "Stack.areSitesRecorded",
  "VolumeCopy.unstartedReplicas",
  "VolumeCopy.imageVolumesBeside",
  "VolumeCopy.formerUsers",
  "FormerUsers",
]);

/** What this manager can store but others of `members` cannot, according to their descriptions in `view`. */
export function unstorableBy(
  { id, members }: Pick<RaftStatus, "id" | "members">,
  view: StoreView,
  baseline?: ReadonlySet<FieldKey>,
): Unstorable {
  const found = new Map<FieldKey, string[]>();
  for (const member of members) {
    if (member.id === id) continue;
    const { description } = view.node.get(member.nodeId) ?? {};
    for (const key of unstorable(description?.storable ?? "", baseline)) {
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
export function unstorableFields(
  status: RaftStatus,
  view: StoreView,
  baseline?: ReadonlySet<FieldKey>,
): Unstorable {
  const missing = unstorableBy(status, view, baseline);
  if (missing.size === 0) return missing;
  const needed = [...inUse(new Set(missing.keys()), view).keys()];
  // A message that is written needs all of its fields: an object its id, a sidecar its container.
  const used = new Set(needed.flatMap((key) => [key, ...fieldsInside(key)]));
  return new Map([...missing].filter(([key]) => !used.has(key)));
}

/**
 * The `keys` that are in use in a specification or as a kind of object, each with an example. The swarm's encryption counts
 * too: without that field, the nodes would return to plain text.
 * @param except the name of a field that does not count
 */
export function inUse(
  keys: ReadonlySet<FieldKey>,
  view: StoreView,
  except: string = "",
): ReadonlyMap<FieldKey, string> {
  const used = new Map<FieldKey, string>();
  // Tasks only contain copies of their services' specifications.
  for (const kind of KINDS.filter((one) => one !== "task"))
    for (const object of view[kind].all()) {
      // These records do not count as in use, since losing one is harmless: the leader records a directory's use again
      // when the task next starts.
      if ("lastUse" in object && object.lastUse) continue;
      const specified = "spec" in object ? { spec: object.spec } : object;
      const kept = "overlayEncryption" in object && { overlayEncryption: object.overlayEncryption };
      withoutFields(
        "StoreObject",
        toStoreObject(kind, { ...specified, ...kept } as typeof object),
        keys,
        ({ key, name }) => {
          if (name !== except) used.set(key, `${nounOf(kind)} ${object.id}`);
        },
      );
    }
  return used;
}

/** Wording and further advice for the refusal of certain fields, which older scripts may set too. */
const REMARKS: Readonly<Record<string, { readonly what: string; readonly advice: string }>> = {
  "ClusterSpec.makesNoBackups": {
    what: "switching the swarm's backups off",
    advice: `. The default backups wait for that upgrade too. To end a schedule of your own until then: ${BACKUPS_ON_COMMAND}`,
  },
};

function refuse({ key, name }: FoundField, missing: Unstorable): never {
  const [message, field] = name.split(".");
  const noun = message === "StoreObject" ? `a ${nounOf(field as Kind)}` : name;
  const { what = noun, advice = "" } = REMARKS[name] ?? {};
  const managers = (missing.get(key) ?? []).join(", ");
  throw failedPrecondition(
    `${what} cannot be stored yet: ${managers} would lose it, as an older version of swarmd runs there. Upgrade all ` +
      `managers, then try again${advice}`,
    { details: { reason: "not-storable-yet", field: name, managers } },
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
    const isOwn = [field.name, field.name.split(".")[0] ?? ""].some((one) => LEADERS_OWN.has(one));
    if (isAsked && !isOwn) refuse(field, missing);
  };
  const kept = changes.flatMap((change) => {
    const part = withoutFields("StoreChange", change, keys, onFound);
    const isLeft = part === change || (part.object?.object && !changesNothing(part, view));
    return isLeft ? [part] : [];
  });
  const rest = withoutFields("StoreTransaction", { ...envelope, changes: [] }, keys, () => {});
  return { ...rest, changes: kept };
}
