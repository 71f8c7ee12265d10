/**
 * What the swarm knows of a stack beyond its objects. That is its record, except for what an earlier version has written
 * since: that is in configs, and the next deployment takes it over.
 */
import { resolve } from "node:path/posix";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import {
  ORDER_FIELDS,
  type FoundStack,
  type RecordedService,
  type RecordedVolume,
  type StackRecord,
  type StackWriter,
} from "../../contract/api/stack-record-types.ts";
import { NO_REVISION } from "../../contract/api/stack-types.ts";
import { HTTPS_LABEL } from "../../contract/sites/site-option.ts";
import { ifFound, send, type Api } from "../api.ts";
import { volumeNameOf } from "../compose/project-paths.ts";
import { parseKept } from "./kept-files.ts";
import { filesIn, previousIn, textOf } from "./older-configs.ts";
import { isInComposeMode } from "./planner/mode.ts";
import { GIVEN_SITES_LABEL, isSetting } from "./planner/settings.ts";
import { sourcesOf } from "./planner/storage.ts";
import { readStackObjects, type StackObjects } from "./stack-objects.ts";
import { writtenIn } from "./written-settings.ts";

export interface Recorded {
  /** Undefined if the stack has none. */
  readonly record: StackRecord | undefined;
  /** The team that had the project at its last deployment; undefined if the caller acts for a team. */
  readonly team: string | undefined;
  /** False while some manager is older than 0.6.0, and with Docker's own swarm mode. */
  readonly canStore: boolean;
  /** The JSON with the kept files; empty if there are none. */
  readonly files: string;
  /** Identifies those files in an edit. A stack without services has none to edit. */
  readonly revision: string;
  /** The JSON with what a rollback returns to; empty if there is none. */
  readonly previous: string;
  readonly previousWriter: StackWriter | undefined;
  readonly services: readonly RecordedService[];
  readonly volumes: readonly RecordedVolume[];
}

/** The entries for services that an earlier version has deployed from the kept `files`. */
export function adoptedServices(
  specs: readonly ServiceSpec[],
  files: string,
): readonly RecordedService[] {
  if (specs.length === 0) return [];
  const { Files = [], Inputs } = parseKept(files) ?? {};
  const texts = Files.map(({ Data }) => Buffer.from(Data, "base64").toString());
  const others = Object.values(Inputs?.Texts ?? {});
  const isInFiles = writtenIn(texts, others);
  const isOrderChosen = [...texts, ...others].some((text) => text.includes("start-first"));
  const Inferred = isOrderChosen ? [] : Object.values(ORDER_FIELDS);
  return specs.map((spec) => {
    const { Name = "", Labels } = spec;
    const isWritten = (label: string): boolean =>
      isSetting(label) &&
      !(label === HTTPS_LABEL && Labels?.[GIVEN_SITES_LABEL]) &&
      isInFiles(Name.slice(`${Labels?.[STACK_LABEL]}_`.length), label);
    const Written = Object.keys(Labels ?? {}).filter(isWritten);
    return { Name, Written, Inferred: isInComposeMode(spec) ? Inferred : [] };
  });
}

/** The project's directories, as the kept files of an earlier version show them. */
function adoptedVolumes(stack: string, files: string): readonly RecordedVolume[] {
  const { Directory = "/", Paths = {} } = parseKept(files)?.Inputs ?? {};
  return Object.entries(Paths).flatMap(([path, { Kind, Files }]) => {
    const Name = volumeNameOf(stack, path);
    const isVolume = !Files && (Kind === "directory" || Kind === "missing");
    return isVolume ? { Name, Volume: Name, Path: resolve(Directory, path) } : [];
  });
}

function revisionOf({ Releases, Files }: StackRecord): string {
  const last = Releases.at(-1);
  return last && Files ? `${last.Number}-${Date.parse(last.At)}` : NO_REVISION;
}

function recordedOf(
  name: string,
  found: FoundStack | undefined,
  { services: live, configs }: StackObjects,
): Recorded {
  const record = found?.Record;
  const [filesConfig] = filesIn(configs);
  const [previousConfig] = previousIn(name, configs);
  const files = filesConfig ? textOf(filesConfig) : (record?.Files ?? "");
  const entries = new Map(record?.Services?.map((one) => [one.Name, one]));
  const unknown = live
    .map(({ Spec }) => Spec)
    .filter(({ Name = "" }) => filesConfig ?? !entries.has(Name));
  for (const one of adoptedServices(unknown, files))
    entries.set(one.Name, { ...entries.get(one.Name), ...one });
  const mounted = sourcesOf(live.map(({ Spec }) => Spec));
  const adopted = adoptedVolumes(name, record ? "" : files).filter(({ Name }) => mounted.has(Name));
  const ownRevision = record && live.length > 0 ? revisionOf(record) : NO_REVISION;
  return {
    record,
    team: found?.Team,
    canStore: found?.CanStore ?? false,
    files,
    revision: filesConfig?.ID ?? ownRevision,
    previous: previousConfig ? textOf(previousConfig) : (record?.Previous ?? ""),
    previousWriter: previousConfig
      ? {
          At: previousConfig.CreatedAt,
          ConfigID: previousConfig.ID,
          ConfigName: previousConfig.Spec.Name,
        }
      : record?.PreviousWriter,
    services: [...entries.values()],
    volumes: record?.Volumes ?? adopted,
  };
}

/**
 * Reads a stack's objects and its record. The record comes first: if a deployment happens in between, its version is the
 * outdated one, and whatever is planned on these objects is refused.
 */
export async function readDeployed(
  api: Api,
  name: string,
): Promise<{ readonly present: StackObjects; readonly recorded: Recorded }> {
  const found = await ifFound(send(api, "GET /skep/v1/stacks/:name", { name }));
  const present = await readStackObjects(api, name);
  return { present, recorded: recordedOf(name, found, present) };
}
