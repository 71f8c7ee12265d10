/** Plans a rollback with the steps of a deployment. It restores specs as they were, so it cannot keep data under another name, or replace a service. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { databaseFilesOf } from "../../../contract/database.ts";
import { isStopped } from "../../views/stopped.ts";
import { effectsOf, switchedBy } from "./effects.ts";
import { isDirectoryVolume, isInComposeMode } from "./mode.ts";
import { dataQuestions, questionText, type DataQuestion } from "./questions.ts";
import { findRenames } from "./renames.ts";
import { findPassings } from "./replacements.ts";
import { byName, contentOf, nameOf, sourcesOf, storageText } from "./storage.ts";
import { findTwins } from "./twins.ts";

export interface RollbackFacts {
  readonly stack: string;
  readonly live: readonly ServiceSpec[];
  /** The specs that tasks have or may return to. */
  readonly lagging: readonly ServiceSpec[];
  /** The earlier specs that are written, and those of the removed services that cannot come back. */
  readonly returning: readonly ServiceSpec[];
  readonly missing: readonly ServiceSpec[];
  /** Those of `live` that are removed. */
  readonly removed: readonly ServiceSpec[];
  /** Whether it passes over failed deployments. It may then take only some services back, so its result need never have run. */
  readonly isMixed: boolean;
  readonly recordedVolumes: readonly RecordedVolume[];
  /** The swarm's volumes; undefined if they were not listed. */
  readonly volumes: readonly NodeVolume[] | undefined;
}

export interface RollbackPlan {
  /** Why it must not be carried out. */
  readonly obstacles: readonly string[];
  /** The mounts that would turn empty or get older data, as sentences. Even a script has to agree to those. */
  readonly switches: readonly string[];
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

function secondWriters(
  facts: RollbackFacts,
  wanted: readonly ServiceSpec[],
  predecessors: ReadonlyMap<string, ServiceSpec>,
): readonly string[] {
  const returning = byName(facts.returning);
  const isCompose = wanted.some(isInComposeMode);
  // The start of a database is checked by itself.
  const active = wanted.filter((spec) => !isStopped(spec) || databaseFilesOf(spec).length === 0);
  return findTwins(active, predecessors).flatMap(({ service, other, source, isLikelyWrong }) => {
    const [one, two] = [returning.has(service), returning.has(other)];
    // After renames, a mixed result can have a service under both its names.
    const isWrong = (isCompose && isLikelyWrong && (one || two)) || (facts.isMixed && one !== two);
    const who = service === other ? `the replicas of ${service}` : `${service} and ${other}`;
    return isWrong ? `${who} would run the same program on ${storageText(source)} at once` : [];
  });
}

function switchedMounts(
  { stack, live, removed, recordedVolumes, volumes }: RollbackFacts,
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
  // A release that failed before it ran must stay easy to undo.
  return questions.filter(({ from }) => contentOf(from.source, volumes) !== "missing");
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
    missing,
    removed.filter((spec) => !continued.has(spec)),
  );
  const obstacles = [
    // A service that gives up storage is only updated, so its old task would go on writing.
    ...findPassings(live, lagging, wanted).map(
      ({ from, effect: { Service: heir, Subject } }) =>
        `${heir} would begin to write to ${storageText(Subject)} before ${from} has stopped`,
    ),
    ...secondWriters(facts, wanted, predecessors),
    ...[...ended].map(
      ([name, spec]) => `${nameOf(spec)} would be removed, but cannot come back as ${name}`,
    ),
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
  return {
    obstacles,
    switches: [...new Set(switched.map(questionText))],
    renames,
    effects: [...untold.map(switchedBy), ...effects.filter((one) => !isOverruled(one))],
  };
}
