/**
 * The fields that a build can store are derived from its compiled messages: every field that a Raft entry or a
 * snapshot can contain. Managers report them to each other, so that nothing is written that one of them would lose
 * (docs/decisions/0014).
 */
import protobuf from "protobufjs";
import type { Tree } from "../lib/json-tree.ts";
import { messageType } from "./codec.ts";
import type { Messages } from "./generated.ts";
import { typeName } from "./type-name.ts";

/** A field as `Message.number`. Both must never change as long as there is stored data. */
export type FieldKey = string;

/** The messages that managers write to disk. All others are stored as part of them. */
const STORED: readonly (keyof Messages)[] = ["StoreTransaction", "StoreSnapshotChunk"];

/**
 * The messages that version 0.1.0 could store, each with its highest field number. Managers of that version do
 * not report their fields, so this list never changes.
 */
const FIRST = new Map(
  `
  Affinity 2, Annotations 2, AttachmentSpec 1, BlacklistedCertificate 1, CaConfig 5, CapacityRange 2, Certificate 6,
  Cluster 12, ClusterSpec 8, Config 3, ConfigReference 4, ConfigSpec 3, ContainerSpec 31, ContainerStatus 3,
  CsiNodeInfo 4, DispatcherConfig 1, DnsConfig 3, Driver 2, EncryptionConfig 1, EncryptionKey 4, Endpoint 3,
  EndpointSpec 2, EngineDescription 3, EngineDescriptionPlugin 2, Extension 4, ExternalCa 4, FileTarget 4,
  GenericResource 2, GenericResourceDiscrete 2, GenericResourceNamed 2, GenericRuntimeSpec 3, HealthConfig 6,
  IpamConfig 4, IpamOptions 2, JobStatus 2, JoinTokens 2, ManagerStatus 4, Meta 3, Mount 8, MountBindOptions 5,
  MountTmpfsOption 1, MountTmpfsOptions 3, MountVolumeOptions 4, MoveRefusal 2, Network 6, NetworkAttachment 4,
  NetworkAttachmentConfig 5, NetworkSpec 8, Node 10, NodeDescription 8, NodeSpec 4, NodeStatus 4, NodeTlsInfo 3,
  OptionalBool 1, OptionalInt64 1, OrchestrationConfig 1, Placement 8, PlacementPreference 1, Platform 2, PortConfig 5,
  Privileges 5, PrivilegesAppArmor 1, PrivilegesCredentialSpec 3, PrivilegesSeLinuxContext 5, PrivilegesSeccomp 2,
  ProcessSpec 23, RaftConfig 5, RebalanceConfig 3, ReplicatedJobMode 2, ReplicatedMode 1, Resource 5,
  ResourceRequirements 4, Resources 4, RestartPolicy 4, RootCa 6, RootRotation 3, Schedule 4, Secret 4,
  SecretReference 3, SecretSpec 4, Service 10, ServiceDependency 2, ServiceSpec 11, StoreChange 6, StoreObject 10,
  StoreSnapshotChunk 5, StoreTransaction 3, Task 21, TaskDefaults 2, TaskMove 2, TaskOrigin 9, TaskSpec 11,
  TaskStatus 8, Topology 1, TopologyRequirement 2, Ulimit 3, UpdateConfig 7, UpdateStatus 4, Version 1, VirtualIp 2,
  Volume 8, VolumeAccessMode 4, VolumeAccessModeMountAccess 2, VolumeAttachment 3, VolumeInfo 4,
  VolumePublishStatus 5, VolumeSecret 2, VolumeSpec 8`
    .split(",")
    .map((entry) => entry.trim().split(" "))
    .map(([message = "", highest]) => [message, Number(highest)]),
);

const keyOf = (field: protobuf.Field): FieldKey => `${typeName(field.parent!)}.${field.id}`;

/**
 * Each node sends its description, including this field, again to each new leader. A manager that drops parts of it
 * loses nothing, so it is always written.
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

function fieldsSinceFirstRelease(): readonly FieldKey[] {
  return fieldsBelow(STORED.map((name) => messageType(name)))
    .filter((field) => field.id > (FIRST.get(typeName(field.parent!)) ?? 0))
    .map(keyOf)
    .toSorted();
}

const OWN = fieldsSinceFirstRelease();

/** The fields that this build can store and 0.1.0 could not, as managers report them. */
export const STORABLE: string = OWN.join(" ");

/** The fields of this build that a manager cannot store if it reports `storable`. */
export function unstorable(storable: string): readonly FieldKey[] {
  if (storable === STORABLE) return [];
  const known = new Set(storable.split(" "));
  return OWN.filter((key) => !known.has(key));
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
