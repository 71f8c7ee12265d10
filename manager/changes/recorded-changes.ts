import { isTree, type Tree } from "../../lib/json-tree.ts";
import { isSameData } from "../../lib/same-data.ts";
import { ChangeKind, type RecordedChange, type StackRelease } from "../../proto/generated.ts";
import { eachKind, SCHEMAS, type Kind, type Objects, type Schema } from "../store/schema.ts";
import type { StoreEvent } from "../store/tables.ts";
import { type Commit } from "../store/history.ts";
import { ownerOf, type Annotated } from "../../model/owner.ts";

const FIELDS_MAX = 16;

const isMessage = (value: unknown): value is Tree =>
  isTree(value) && !(value instanceof Uint8Array);

const keysOf = (a: Tree, b: Tree): readonly string[] =>
  [...new Set([...Object.keys(a), ...Object.keys(b)])].sort();

function* differences(before: unknown, after: unknown, path: string): Iterable<string> {
  if (isSameData(before, after)) return;
  if (!isMessage(before) || !isMessage(after)) {
    yield path;
    return;
  }
  for (const key of keysOf(before, after))
    yield* differences(before[key], after[key], path === "" ? key : `${path}.${key}`);
}

/**
 * The names of the fields in which two versions of a message differ, such as `task.container.image`, in
 * alphabetical order. A list counts as one field. Values are left out, so that no secret is recorded. After {@link
 * FIELDS_MAX} names, an ellipsis follows.
 */
function changedFields(before: unknown, after: unknown): readonly string[] {
  const fields: string[] = [];
  for (const field of differences(before, after, "")) {
    if (fields.length === FIELDS_MAX) return [...fields, "…"];
    fields.push(field);
  }
  return fields;
}

/** The fields that users change, by kind. The system writes all other fields and kinds. */
const USERS_FIELDS: Readonly<Partial<Record<Kind, readonly string[]>>> = {
  service: ["spec"],
  secret: ["spec"],
  config: ["spec"],
  network: ["spec", "pendingDelete"],
  volume: ["spec", "pendingDelete"],
  node: ["spec"],
  joinToken: ["spec"],
  receiver: ["spec"],
  identityProvider: ["spec"],
  offsite: ["spec"],
  proxy: ["spec"],
  stack: ["releases"],
  team: ["spec"],
  roleBinding: ["spec"],
  accessToken: ["spec"],
  cluster: ["spec", "rootCa", "accessPort", "unlockKey"],
};

const ACTIONS: Readonly<Record<ChangeKind, string>> = {
  [ChangeKind.UNSPECIFIED]: "",
  [ChangeKind.CREATE]: "create",
  [ChangeKind.UPDATE]: "update",
  [ChangeKind.REMOVE]: "remove",
};

/**
 * Whether an event may belong in the record. Must be fast, because it is called for every change of a task's
 * status.
 */
export function concernsUsers({ kind, change, object, old }: StoreEvent): boolean {
  const fields = USERS_FIELDS[kind];
  if (!fields) return false;
  if (change !== ChangeKind.UPDATE) return true;
  const after = object as unknown as Tree;
  const before = old as unknown as Tree;
  return fields.some((field) => after[field] !== before[field]);
}

function partOf(object: unknown, fields: readonly string[]): Tree {
  const all = object as Tree;
  const { spec, ...others } = Object.fromEntries(fields.map((field) => [field, all[field]]));
  // The leader adds a release's state once that is final, which no user has asked for.
  const releases = (others["releases"] as readonly StackRelease[] | undefined)?.map((one) => ({
    ...one,
    state: "",
    reason: "",
  }));
  return { ...others, ...(releases && { releases }), ...(spec as Tree | null) };
}

function nameOf({ kind, object }: StoreEvent): string {
  return (SCHEMAS[kind] as Schema<Objects[Kind]>).nameOf(object);
}

/** Kinds as shown to users, for example `join-token`. */
const KIND_NAMES = eachKind((kind) =>
  kind.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
);

/** The changes that a commit adds to the record. They are the same on every manager. */
export function recordedChanges(commit: Commit): readonly RecordedChange[] {
  const { version, timeMs, askedBy } = commit;
  return commit.events.filter(concernsUsers).flatMap((event) => {
    const { kind, change, object, old } = event;
    const users = USERS_FIELDS[kind] ?? [];
    const isUpdate = change === ChangeKind.UPDATE;
    const fields = isUpdate ? changedFields(partOf(old, users), partOf(object, users)) : [];
    if (isUpdate && fields.length === 0) return [];
    const action = ACTIONS[change];
    const common = { version, timeMs, askedBy, action, kind: KIND_NAMES[kind], fields };
    const team = ownerOf((object as { readonly spec?: Annotated }).spec);
    return [{ ...common, id: object.id, name: nameOf(event), team }];
  });
}
