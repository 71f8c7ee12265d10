/** Translates between `skep.` labels and the fields that contract/options/table.ts names. */
import type { Type } from "protobufjs";
import type { Labels } from "../../contract/api/base-types.ts";
import {
  AWAITED_NODE_LABEL,
  CHANGED_FILES_LABEL,
  SET_ASIDE_FILES_LABEL,
  DATA_LABEL,
  LEFT_DIRECTORIES_LABEL,
  LEFT_VOLUMES_LABEL,
  OUTDATED_VOLUMES_LABEL,
  TEAM_LABEL,
  COMPOSE_LABEL,
  WAITS_FOR_LABEL,
} from "../../contract/api/labels.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Tree } from "../../lib/json-tree.ts";
import {
  isSkepLabel,
  omittedLabels,
  optionOf,
  unknownLabel,
} from "../../contract/options/labels.ts";
import { SERVICE_OPTIONS, SWARM_OPTIONS, type OptionTable } from "../../contract/options/table.ts";
import { isSet, optionValue, pathOf } from "../../contract/options/option-value.ts";
import { refuse } from "../../contract/options/values.ts";
import { leftDirectoriesOf, leftVolumesOf } from "../../model/data/task-notes.ts";
import { make, messageType } from "../../proto/codec.ts";
import type { Messages, Task } from "../../proto/generated.ts";
import { typeName } from "../../proto/type-name.ts";
import { badRequest } from "../request-error.ts";
import { timeText } from "./common.ts";

/** Maximum total length of these labels on one object. Some are lists, whose entries cost as much as JSON values. */
const CHARS_MAX = 512 << 10;

const TABLES = { ServiceSpec: SERVICE_OPTIONS, ClusterSpec: SWARM_OPTIONS };
const ROWS = {
  ServiceSpec: Object.entries(SERVICE_OPTIONS),
  ClusterSpec: Object.entries(SWARM_OPTIONS),
};

type SpecName = keyof typeof TABLES;

/** A copy of `message` with `value` at `path`. Creates the messages on the way, and appends to a list. */
function withField(type: Type, message: unknown, path: readonly string[], value: unknown): unknown {
  const fields = (message ?? make(typeName(type) as keyof Messages)) as Tree;
  const [name = "", ...rest] = path;
  const key = type.oneofs?.[name] ? String(fields[name]) : name;
  const { partOf, resolvedType } = type.fields[key] ?? refuse(`${type.name} has no such setting`);
  const old = fields[key];
  if (partOf && !old)
    refuse(`it requires the ${partOf.name} ${key}, not ${String(fields[partOf.name])}`);
  if (rest.length === 0)
    return { ...fields, [key]: Array.isArray(old) ? old.concat(value) : value };
  return { ...fields, [key]: withField(resolvedType as Type, old, rest, value) };
}

/**
 * Advice on how to remove `label`. One with `explicitRemoval` is not cleared along with the label that it needs, so the
 * advice names the flags that clear it.
 */
function removalOf(table: OptionTable, labels: Labels, label: string): string {
  if (!table[label]?.explicitRemoval) return "remove this label";
  const flags = omittedLabels(table, labels, {})
    .filter((one) => table[one]?.needs === table[label]?.needs)
    .map((one) => `--${table[one]?.flag}=`);
  return `end it on purpose, with an empty label or: ${flags.join(" ")}`;
}

/** Moves the `skep.` labels of `spec` into their fields. Throws 400. */
export function withOptions<K extends SpecName>(name: K, spec: Messages[K]): Messages[K] {
  const labels = spec.annotations?.labels ?? {};
  // For thousands of keys, this is much faster than `Object.entries`.
  const entries = Object.keys(labels).map((label) => [label, labels[label] ?? ""] as const);
  const ours = entries.filter(([label]) => isSkepLabel(label));
  if (ours.reduce((sum, [, text]) => sum + text.length, 0) > CHARS_MAX)
    throw badRequest(`the skep. labels exceed ${CHARS_MAX >> 10} KiB: shorten them`);
  for (const [label] of ours)
    if (!optionOf(TABLES[name], label)) throw badRequest(unknownLabel(TABLES[name], label));
  const own = Object.fromEntries(
    entries.filter(
      ([label, value]) =>
        !isSkepLabel(label) || label === TEAM_LABEL || (label === COMPOSE_LABEL && value !== ""),
    ),
  );
  let result: unknown = { ...spec, annotations: { ...spec.annotations, labels: own } };
  for (const [label, { field, type, needs, falseNeeds }] of ROWS[name]) {
    if (!labels[label]) continue;
    try {
      const value = type.parse(labels[label]);
      if (needs && !labels[needs] && value !== false)
        refuse(`it needs ${needs}. Set that, or ${removalOf(TABLES[name], labels, label)}`);
      const isOn = (other: string): boolean => !["", "false"].includes(labels[other] ?? "");
      if (value === false && falseNeeds && !falseNeeds.some(isOn))
        refuse(`false needs ${falseNeeds.join(" or ")}. Set one of those, or remove this label`);
      if (field === undefined || !isSet(value)) continue;
      const parts = type.isPartial ? Object.entries(value as Tree) : [[undefined, value] as const];
      for (const [key, part] of parts)
        result = withField(messageType(name), result, pathOf(field).concat(key ?? []), part);
    } catch (error) {
      throw isSwarmError(error)
        ? badRequest(`invalid ${label}: ${error.message}`, {
            reason: "invalid-value",
            field: label,
          })
        : error;
    }
  }
  return result as Messages[K];
}

/** The labels of `spec` as clients see them: the user's own, then the options that are set. */
export function labelsJson<K extends SpecName>(name: K, spec: Messages[K] | null): Labels {
  const labels = { ...spec?.annotations?.labels };
  for (const [label, option] of ROWS[name]) {
    const value = optionValue(spec, option);
    const text = value ? option.type.format(value) : "";
    if (text !== "") labels[label] = text;
  }
  return labels;
}

/** Read-only labels of a task that explain why it exists, waits, moves or stays. */
export function taskExtensionLabels(task: Task): Labels {
  const { origin, move, moveRefusal } = task;
  const left = leftVolumesOf(task);
  const { changedFiles = [], setAsideFiles = [] } = task.status?.container ?? {};
  const isRefused = move !== null && moveRefusal?.requestedAtMs === move.requestedAtMs;
  const all: Labels = {
    "skep.reason": origin?.reason ?? "",
    [WAITS_FOR_LABEL]: origin?.waitsFor ?? "",
    [AWAITED_NODE_LABEL]: task.nodeId === "" ? task.volumeNodeId : "",
    [DATA_LABEL]: task.spec?.dataTargets.join(",") ?? "",
    "skep.restarts": origin?.restarts ? String(origin.restarts) : "",
    "skep.not-before": origin?.notBeforeMs ? timeText(origin.notBeforeMs) : "",
    "skep.move-to": isRefused ? "" : (move?.nodeId ?? ""),
    "skep.move-refused": isRefused ? moveRefusal.reason : "",
    "skep.stands-in-for": origin?.standsInFor ?? "",
    [OUTDATED_VOLUMES_LABEL]: task.status?.container?.outdatedVolumes.join(",") ?? "",
    [CHANGED_FILES_LABEL]: changedFiles.length > 0 ? JSON.stringify(changedFiles) : "",
    [SET_ASIDE_FILES_LABEL]: setAsideFiles.length > 0 ? JSON.stringify(setAsideFiles) : "",
    [LEFT_VOLUMES_LABEL]: left ? left.hostname || left.nodeId : "",
    [LEFT_DIRECTORIES_LABEL]: leftDirectoriesOf(task)
      .map(({ hostname }) => hostname)
      .join(","),
  };
  // Lists do this for every task, and `Object.entries` is much slower.
  const labels: Record<string, string> = {};
  for (const label in all) if (all[label]) labels[label] = all[label];
  return labels;
}
