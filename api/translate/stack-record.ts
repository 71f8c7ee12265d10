import type {
  ReleaseState,
  StackNotice,
  StackRecord,
  StackRecordSpec,
  StackWriter,
} from "../../contract/api/stack-record-types.ts";
import { make } from "../../proto/codec.ts";
import type { Stack, StackSpec, StackWriter as Writer } from "../../proto/generated.ts";
import type { Decoded } from "../route-input.ts";
import { some, timeText } from "./common.ts";
import { serviceSpecJson } from "./service-spec.ts";

/**
 * A stack's record without what may contain passwords: its files, and the specs of removed services.
 * @param mayReadFiles whether to include the files' digests, against which one could test guesses of a password
 */
export function stackSummaryJson(
  { id, meta, spec, releases }: Stack,
  mayReadFiles: boolean,
): StackRecord {
  const { isCompose, services, volumes, notices, folders } = spec ?? make("StackSpec");
  const good = releases.findLast(({ state }) => state === "done" || state === "unknown");
  // `good` is not serving if a later release is unfinished or has failed, since that may have replaced its tasks.
  const isServing = good === releases.findLast(({ state }) => state !== "rolled-back");
  return {
    Name: id,
    Version: meta?.version?.index ?? 0,
    IsCompose: isCompose,
    Releases: releases.map((one) => ({
      Number: one.number,
      At: timeText(one.timeMs),
      Person: one.person,
      Images: one.images,
      Files: mayReadFiles ? some(one.files) : undefined,
      State: (one.state || "unknown") as ReleaseState,
      Reason: some(one.reason),
      IsServing: some(isServing && one === good),
      ReturnsTo: some(one.returnsTo),
    })),
    Services: services.map(({ name, written, inferred, formerNames }) => ({
      Name: name,
      Written: some(written),
      Inferred: some(inferred),
      FormerNames: some(formerNames),
    })),
    Volumes: volumes.map(({ name, volume, subpath, path }) => ({
      Name: name,
      Volume: volume,
      Subpath: some(subpath),
      Path: some(path),
    })),
    Notices: notices.map(({ kind, subject, service, isConfirmed, timeMs }) => ({
      Kind: kind as StackNotice["Kind"],
      Subject: some(subject),
      Service: service,
      IsConfirmed: isConfirmed,
      At: timeText(timeMs),
    })),
    Folders: folders.map(({ path, identity }) => ({ Path: path, Identity: identity })),
  };
}

function writerJson({ timeMs, person, configId, configName }: Writer): StackWriter {
  const config = configId !== "" && { ConfigID: configId, ConfigName: configName };
  return { At: timeText(timeMs), ...(config || { Person: person }) };
}

export function stackRecordJson(stack: Stack): StackRecord {
  const { spec, removed, previousWriter: writer } = stack;
  return {
    ...stackSummaryJson(stack, true),
    Files: some(spec?.files),
    Removed: removed.map((one) => serviceSpecJson(one)),
    Previous: some(spec?.previous),
    Told: spec?.told.length ? spec.told : undefined,
    PreviousWriter: writer ? writerJson(writer) : undefined,
  };
}

export function readStackSpec(record: StackRecordSpec | Decoded<StackRecordSpec>): StackSpec {
  const { Files = "", Previous = "", Services = [], Volumes = [], Notices = [] } = record;
  const { Told = [], Folders = [] } = record;
  return make("StackSpec", {
    files: Files,
    previous: Previous,
    services: Services.map(({ Name, Written = [], Inferred = [], FormerNames = [] }) => ({
      name: Name,
      written: Written,
      inferred: Inferred,
      formerNames: FormerNames,
    })),
    volumes: Volumes.map(({ Name, Volume, Subpath = "", Path = "" }) => ({
      name: Name,
      volume: Volume,
      subpath: Subpath,
      path: Path,
    })),
    notices: Notices.map(({ Kind, Subject = "", Service, IsConfirmed = false, At = "" }) => ({
      kind: Kind,
      subject: Subject,
      service: Service,
      isConfirmed: IsConfirmed,
      timeMs: Date.parse(At) || 0,
    })),
    told: Told,
    folders: Folders.map(({ Path, Identity }) => ({ path: Path, identity: Identity })),
  });
}
