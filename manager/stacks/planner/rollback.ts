/**
 * Checks a rollback with the same steps as a deployment. A rollback restores specs unchanged, so it can neither map a
 * volume to another name nor recreate a service to transfer its storage.
 */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { databaseFilesOf } from "../../../contract/database.ts";
import { secondServers } from "../../../contract/second-server.ts";
import { writableIn } from "../../../contract/views/changed-files.ts";
import { isStopped } from "../../../contract/views/stopped.ts";
import { closedSites, effectsOf, sharedBy, switchedBy } from "./effects.ts";
import { dataQuestions, questionText, type DataQuestion } from "./questions.ts";
import { findRenames } from "./renames.ts";
import { findStorageTransfers } from "./replacements.ts";
import {
  byName,
  contentOf,
  nameOf,
  sourcesOf,
  storageText,
  writesOf,
} from "../../../contract/views/storage.ts";
import { findDuplicateWriters, type DuplicateWriters } from "./duplicate-writers.ts";
import { type ErrorDetails } from "../../../lib/errors.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import { isDirectoryVolume } from "../../../contract/directory-volume.ts";

export interface RollbackFacts {
  readonly stack: string;
  readonly live: readonly ServiceSpec[];
  /** The specs that unfinished tasks still run, or that an update may roll back to. */
  readonly lagging: readonly ServiceSpec[];
  /** The volumes and directories that a started task has mounted, and so may have written to. */
  readonly used: ReadonlySet<string>;
  /** The earlier specs that are written. */
  readonly returning: readonly ServiceSpec[];
  /** Why removed services cannot come back, by their last specs. */
  readonly missing: ReadonlyMap<ServiceSpec, string>;
  /** The deployed services that the rollback removes. */
  readonly removed: readonly ServiceSpec[];
  /**
   * Whether the rollback skips failed deployments. It may then restore only some services, a combination that may
   * never have run.
   */
  readonly isMixed: boolean;
  readonly recordedVolumes: readonly RecordedVolume[];
  /** The swarm's volumes; undefined if they were not listed. */
  readonly volumes: readonly NodeVolume[] | undefined;
}

/** A cause for which a rollback is refused. */
export interface Obstacle {
  readonly text: string;
  readonly details: ErrorDetails;
}

export interface RollbackPlan {
  /** The reasons to refuse the rollback. */
  readonly obstacles: readonly Obstacle[];
  /** The sentences that even a script must confirm: mounts that turn empty or get older data, and duplicate writers. */
  readonly questions: readonly string[];
  /** The former spec of each service that gets its earlier name back. */
  readonly renames: ReadonlyMap<string, ServiceSpec>;
  readonly effects: readonly PlanEffect[];
}

export function specsAfter({
  live,
  returning,
  removed,
}: Pick<RollbackFacts, "live" | "returning" | "removed">): readonly ServiceSpec[] {
  return [...byName([...live.filter((spec) => !removed.includes(spec)), ...returning]).values()];
}

/** The pairs of services that would begin to run the same program on one storage, where at least one is being restored. */
function returningDuplicates(
  { live, returning }: RollbackFacts,
  wanted: readonly ServiceSpec[],
  predecessors: ReadonlyMap<string, ServiceSpec>,
): readonly DuplicateWriters[] {
  const [names, deployed] = [byName(returning), byName(live)];
  const servers = secondServers(
    wanted.map((spec) => ({ spec, before: deployed.get(nameOf(spec)), isRollback: true })),
  );
  // Stopped databases are left out, because the leader checks them when they are started.
  const active = wanted.filter((spec) => !isStopped(spec) || databaseFilesOf(spec).length === 0);
  return findDuplicateWriters(active, predecessors, servers).filter(
    ({ service, other }) => names.has(service) || names.has(other),
  );
}

/**
 * Whether duplicate writers forbid the rollback. Restoring only one of the pair could run a renamed service under both
 * its names.
 */
function isRefused({ returning, isMixed }: RollbackFacts, pair: DuplicateWriters): boolean {
  const returns = (name: string): boolean => returning.some((spec) => nameOf(spec) === name);
  return pair.isRefused || (isMixed && returns(pair.service) !== returns(pair.other));
}

function duplicateWriterObstacle({ service, other, source }: DuplicateWriters): Obstacle {
  const who = service === other ? `the replicas of ${service}` : `${service} and ${other}`;
  return {
    text: `${who} would run the same program on ${storageText(source)} at once`,
    details: { reason: "second-writer", name: source, service, other },
  };
}

function switchedMounts(
  { stack, live, used, removed, recordedVolumes, volumes }: RollbackFacts,
  wanted: readonly ServiceSpec[],
  predecessors: ReadonlyMap<string, ServiceSpec>,
): readonly DataQuestion[] {
  if (!live.some(isInComposeMode)) return [];
  const sources = sourcesOf(wanted);
  const isDirectory = (name: string): boolean =>
    recordedVolumes.some(({ Volume, Path }) => Volume === name && Path) ||
    isDirectoryVolume(stack, name);
  const continued = new Set(predecessors.values());
  const questions = dataQuestions(
    { name: stack, services: wanted, directories: new Set([...sources].filter(isDirectory)) },
    {
      predecessors,
      unpaired: removed.filter((spec) => !continued.has(spec)),
      live: byName(live),
      volumes,
      usedBefore: sources,
    },
  );
  // Storage that no task has mounted needs no question, so that a release that failed before it ran stays easy to undo.
  const isUnused = ({ from, to }: DataQuestion): boolean => {
    const content = contentOf(from.source, volumes);
    // Storage of unknown content counts too if another path replaces it, since a user may have moved data there.
    const mayBeFilled = content === "data" || (content === "unknown" && to.source !== "");
    return !used.has(from.source) && !mayBeFilled;
  };
  return questions.filter((one) => !isUnused(one));
}

/** The volumes that the stack gets back, and that somebody has deleted since. */
function deletedVolumes({ live, returning, volumes }: RollbackFacts): readonly string[] {
  const mounted = sourcesOf(live);
  // A deleted volume stays listed for as long as a service may return to it.
  const present = volumes?.filter(({ DeletedAt }) => !DeletedAt);
  return returning.filter(isInComposeMode).flatMap((spec) =>
    writesOf(spec)
      .filter(({ source, kind }) => kind === "local" && !mounted.has(source))
      .filter(({ source }) => contentOf(source, present) === "missing")
      .map(
        ({ source }) =>
          `Service ${nameOf(spec)} would start empty, because no node has the volume ${source} any more.`,
      ),
  );
}

/** The files that tasks have changed, and that their services would no longer get. */
function leftFiles({ live, returning, volumes }: RollbackFacts): readonly string[] {
  const deployed = byName(live);
  return returning.flatMap((spec) => {
    const kept = writableIn(spec).map(({ volume }) => volume);
    return writableIn(deployed.get(nameOf(spec)) ?? spec)
      .filter(({ volume }) => volume !== "" && !kept.includes(volume))
      .filter(({ volume }) => contentOf(volume, volumes) === "data")
      .map(
        ({ target, volume }) =>
          `Service ${nameOf(spec)} would go on without what it has written to ${target}, which stays in the volume ${volume}.`,
      );
  });
}

export function planRollback(facts: RollbackFacts): RollbackPlan {
  const { live, lagging, returning, missing, removed, volumes } = facts;
  const wanted = specsAfter(facts);
  const deployed = byName(live);
  const created = returning.filter((spec) => !deployed.has(nameOf(spec)));
  const renames = findRenames(created, removed);
  const staying = live.filter((spec) => !removed.includes(spec));
  const predecessors = new Map([...byName(staying), ...renames]);
  const continued = new Set(renames.values());
  const ended = findRenames(
    [...missing.keys()],
    removed.filter((spec) => !continued.has(spec)),
  );
  const duplicates = returningDuplicates(facts, wanted, predecessors);
  const obstacles: readonly Obstacle[] = [
    // A rollback only updates a service that gives up storage, instead of removing and recreating it, so its old task
    // would go on writing.
    ...findStorageTransfers(live, lagging, wanted).map(
      ({ from, effect: { Service: writer, Subject } }): Obstacle => ({
        text: `${writer} would begin to write to ${storageText(Subject)} before ${from} has stopped`,
        details: { reason: "second-writer", name: Subject, service: writer, other: from },
      }),
    ),
    ...duplicates.filter((one) => isRefused(facts, one)).map(duplicateWriterObstacle),
    ...[...missing].flatMap(([former, why]): Obstacle | [] => {
      const spec = ended.get(nameOf(former));
      if (!spec) return [];
      return {
        text: `${nameOf(spec)} would be removed, but cannot come back as ${nameOf(former)} (${why})`,
        details: { reason: "cannot-return", service: nameOf(former) },
      };
    }),
  ];
  const switched = switchedMounts(facts, wanted, predecessors);
  const change = { live, removed: [], wanted, staying: [], renames, volumes };
  const effects = effectsOf({ ...change, isBesideFiles: () => false });
  const isTold = ({ from }: DataQuestion): boolean =>
    effects.some(({ Action, Subject }) => Action === "leave-behind" && Subject === from.source);
  const untold = switched.filter((one) => !isTold(one));
  const isOverruled = ({ Kind, Action, Service, Subject }: PlanEffect): boolean =>
    Kind === "data" &&
    Action === "keep" &&
    untold.some(({ service, from }) => service === Service && from.source === Subject);
  const copies = duplicates
    .filter(({ isLikelyWrong }) => isLikelyWrong && wanted.some(isInComposeMode))
    .map((one) => ({ kind: "duplicate-writer" as const, ...one }));
  return {
    obstacles,
    questions: [
      ...new Set([...[...switched, ...copies].map(questionText), ...deletedVolumes(facts)]),
      ...leftFiles(facts),
    ],
    renames,
    effects: [
      ...duplicates.map((one) => sharedBy(one, false)),
      ...untold.map(switchedBy),
      ...effects.filter((one) => !isOverruled(one)),
      ...closedSites(live, wanted),
    ],
  };
}
