/**
 * The fields that a build can store are derived from its compiled messages: every field that a Raft entry or a
 * snapshot can contain. Managers report them to each other, so that nothing is written that one of them would lose
 * (docs/decisions/0014).
 */
import protobuf from "protobufjs";
import type { Tree } from "../lib/json-tree.ts";
import { BASELINE_FIELDS, HIGHEST_UNREPORTED, type FieldKey } from "./baseline-fields.ts";
import { messageType } from "./codec.ts";
import type { Messages } from "./generated.ts";
import { typeName } from "./type-name.ts";

/** The messages that managers write to disk. All others are stored as part of them. */
const STORED: readonly (keyof Messages)[] = ["StoreTransaction", "StoreSnapshotChunk"];

const keyOf = (field: protobuf.Field): FieldKey => `${typeName(field.parent!)}.${field.id}`;

/**
 * Each node sends its whole description again to each new leader. A manager that drops parts of it loses nothing, so
 * all its fields are always written.
 */
const SAID_ANEW: keyof Messages = "NodeDescription";

/** The fields of the stored messages `roots`, at any depth. */
function fieldsBelow(roots: readonly protobuf.Type[]): readonly protobuf.Field[] {
  const seen = new Set([messageType(SAID_ANEW)]);
  const visit = (type: protobuf.Type): void => {
    if (seen.has(type)) return;
    seen.add(type);
    for (const { resolvedType } of type.fieldsArray)
      if (resolvedType instanceof protobuf.Type) visit(resolvedType);
  };
  for (const root of roots) visit(root);
  seen.delete(messageType(SAID_ANEW));
  return [...seen].flatMap((type) => type.fieldsArray);
}

/** The fields of the message in the field `key`, at any depth; none if it holds no message. */
export function fieldsInside(key: FieldKey): readonly FieldKey[] {
  const [message = "", id] = key.split(".");
  const type = messageType(message).fieldsById[Number(id)]?.resolvedType;
  return type instanceof protobuf.Type ? fieldsBelow([type]).map(keyOf) : [];
}

function reportedFields(): readonly FieldKey[] {
  return fieldsBelow(STORED.map((name) => messageType(name)))
    .filter((field) => field.id > (HIGHEST_UNREPORTED.get(typeName(field.parent!)) ?? 0))
    .map(keyOf)
    .toSorted();
}

const OWN = reportedFields();

/** The fields that this build can store, as managers report them. */
export const STORABLE: string = OWN.join(" ");

/**
 * The fields of this build that a manager cannot store if it reports `storable`. Those of the `baseline` (the oldest
 * supported release) are never among them: a report that lacks one was stored before that manager's upgrade, or the
 * manager is refused.
 */
export function unstorable(
  storable: string,
  baseline: ReadonlySet<FieldKey> = BASELINE_FIELDS,
): readonly FieldKey[] {
  if (storable === STORABLE) return [];
  const known = new Set(storable.split(" "));
  return OWN.filter((key) => !known.has(key) && !baseline.has(key));
}

/** Whether a manager that reports `storable` can store all fields of the baseline. */
export function storesBaseline(
  storable: string,
  baseline: ReadonlySet<FieldKey> = BASELINE_FIELDS,
): boolean {
  const known = new Set(storable.split(" "));
  return [...baseline].every((key) => known.has(key));
}

export interface FoundField {
  readonly key: FieldKey;
  /** Human-readable name, such as `ContainerSpec.ownEngineSocket`. */
  readonly name: string;
}

/** Whether the value of a field is the same as an absent one. */
function isUnset(value: unknown): boolean {
  if (value === null || typeof value !== "object") return !value;
  if (Array.isArray(value) || value instanceof Uint8Array) return value.length === 0;
  return false;
}

/**
 * Removes the fields `keys` from message `name`, at any depth, and calls `onFound` for each one that was set.
 * Returns the same object if there were none.
 */
export function withoutFields<T extends object>(
  name: keyof Messages,
  message: T,
  keys: ReadonlySet<FieldKey>,
  onFound: (field: FoundField) => void,
): T {
  const messageWithout = (type: protobuf.Type, values: Tree): Tree => {
    let copy: Record<string, unknown> | undefined;
    for (const field of type.fieldsArray) {
      const before = values[field.name];
      if (isUnset(before)) continue;
      const key = keyOf(field);
      if (!keys.has(key)) {
        const after = valueWithout(field, before);
        if (after !== before) (copy ??= { ...values })[field.name] = after;
        continue;
      }
      onFound({ key, name: `${typeName(type)}.${field.name}` });
      copy ??= { ...values };
      delete copy[field.name];
      if (field.partOf) delete copy[field.partOf.name];
    }
    return copy ?? values;
  };
  const valueWithout = (field: protobuf.Field, value: unknown): unknown => {
    const { resolvedType: type } = field;
    if (!(type instanceof protobuf.Type)) return value;
    if (field.repeated) {
      const items = value as readonly Tree[];
      const after = items.map((item) => messageWithout(type, item));
      return after.some((item, at) => item !== items[at]) ? after : items;
    }
    if (!field.map) return messageWithout(type, value as Tree);
    const items = Object.entries(value as Readonly<Record<string, Tree>>);
    const after = items.map(([key, item]) => [key, messageWithout(type, item)] as const);
    return after.some(([, item], at) => item !== items[at]?.[1])
      ? Object.fromEntries(after)
      : value;
  };
  return messageWithout(messageType(name), message as Tree) as T;
}
