/** What the files do not say, and would cost data if it were guessed wrongly. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { isJobSpec } from "../../calls/services.ts";
import type { Stack } from "../../compose/load.ts";
import {
  contentOf,
  isNamedBy,
  mayHaveData,
  nameOf,
  storageText,
  usesOf,
  writesOf,
  type Use,
} from "./storage.ts";
import { isOwnVolume, type Location } from "./volume-names.ts";

/** A service that the files no longer have would write to the storage of one that they have. */
export interface WriterQuestion {
  readonly kind: "writer";
  readonly service: string;
  readonly leftOver: string;
  readonly source: string;
  readonly isRename: boolean;
}

/** The files give a mount other storage than the one with its data. */
export interface DataQuestion {
  readonly kind: "data";
  readonly service: string;
  readonly from: Use;
  readonly to: Use;
  /** What the new name has to stand for, so that the data is kept; undefined if no name can do that. */
  readonly kept: Location | undefined;
}

export type Question = WriterQuestion | DataQuestion;

export type DataAnswer = "keep" | "leave";

/** The key of the answer that applies to every volume without one of its own. */
export const ALL_VOLUMES = "*";

function runs(spec: ServiceSpec): boolean {
  return !isJobSpec(spec) && spec.Mode?.Replicated?.Replicas !== 0;
}

/** The volumes with files that only the service's image declares. */
function imageVolumesOf(spec: ServiceSpec, volumes: readonly NodeVolume[]): readonly string[] {
  return volumes
    .filter(({ Users, IsEmpty }) => !IsEmpty && Users.some((one) => one.Service === spec.Name))
    .map(({ Name }) => Name)
    .filter((name) => !usesOf(spec).some(({ source }) => isNamedBy(source, name)));
}

/** Where a service begins to write to storage that one of `staying` writes to. */
export function writerQuestions(
  wanted: readonly ServiceSpec[],
  staying: readonly ServiceSpec[],
  facts: {
    readonly live: ReadonlyMap<string, ServiceSpec>;
    readonly renames: ReadonlyMap<string, ServiceSpec>;
    /** Only in Compose mode does a renamed service get the volumes of its image. */
    readonly imageVolumes: readonly NodeVolume[];
  },
): readonly WriterQuestion[] {
  const running = staying.filter(runs);
  const writers = groupBy(
    running.flatMap((spec) => writesOf(spec).map(({ source }) => ({ source, spec }))),
    ({ source }) => source,
  );
  const questions = wanted.filter(runs).flatMap((spec) => {
    const service = nameOf(spec);
    const before = facts.live.get(service);
    const had = new Set((before ? writesOf(before) : []).map(({ source }) => source));
    const former = running.find((one) => one === facts.renames.get(service));
    const inherited = former ? imageVolumesOf(former, facts.imageVolumes) : [];
    return [
      ...writesOf(spec).flatMap(({ source }) =>
        had.has(source) ? [] : (writers.get(source) ?? []),
      ),
      ...inherited.map((source) => ({ source, spec: former ?? spec })),
    ].map(({ source, spec: other }): WriterQuestion => {
      const isRename = other === former;
      return { kind: "writer", service, leftOver: nameOf(other), source, isRename };
    });
  });
  // One question for each service that has to go, by preference about its successor.
  return [...groupBy(questions, ({ leftOver }) => leftOver).values()].map(
    (own) => own.find(({ isRename }) => isRename) ?? own[0],
  );
}

/** The directory in `from`'s volume that the root of `to`'s would have to be. */
function keptLocation(stack: string, from: Use, to: Use): Location | undefined {
  if (from.isBind || to.isBind || from.source === to.source) return undefined;
  if (!isOwnVolume(stack, from.source)) return undefined;
  if (from.subpath === to.subpath) return { Volume: from.source };
  const inner = to.subpath === "" ? "" : `/${to.subpath}`;
  if (!from.subpath.endsWith(inner) || from.subpath === "") return undefined;
  return {
    Volume: from.source,
    Subpath: from.subpath.slice(0, from.subpath.length - inner.length),
  };
}

export interface DataFacts {
  /** The spec that each service continues, by its name. */
  readonly predecessors: ReadonlyMap<string, ServiceSpec>;
  readonly live: ReadonlyMap<string, ServiceSpec>;
  readonly volumes: readonly NodeVolume[] | undefined;
  /** The volumes that the stack has written to at some time. */
  readonly usedBefore: ReadonlySet<string>;
}

/** The mounts that would turn empty, or get older data. */
export function dataQuestions(stack: Stack, facts: DataFacts): readonly DataQuestion[] {
  const { predecessors, live, volumes, usedBefore } = facts;
  const directories = new Set(stack.compose?.directories.map(({ volume }) => volume));
  const pairs = stack.services.flatMap((spec) => {
    const before = predecessors.get(nameOf(spec));
    const uses = new Map(usesOf(spec).map((use) => [use.place, use]));
    const isDeployed = before !== undefined && live.get(nameOf(before)) === before;
    return (before ? writesOf(before) : []).flatMap((from) => {
      const to = uses.get(from.place);
      return to ? { service: nameOf(spec), from, to, isDeployed } : [];
    });
  });
  const isSame = (from: Use, to: Use): boolean =>
    from.source === to.source && (from.subpath === to.subpath || !directories.has(to.source));
  const steady = new Set(pairs.flatMap(({ from, to }) => (isSame(from, to) ? to.source : [])));
  /** Whether the new storage has data that the user has put there, or that another mount keeps current. */
  const isMeant = ({ source }: Use): boolean =>
    steady.has(source) ||
    (contentOf(source, volumes) === "data" && !usedBefore.has(source) && !directories.has(source));
  const changed = pairs.filter(
    ({ from, to, isDeployed }) =>
      !isSame(from, to) &&
      // Only a user knows whether a node's directory was moved there too.
      !(from.isBind && to.isBind) &&
      (from.source === to.source || !isMeant(to)) &&
      mayHaveData(contentOf(from.source, volumes), isDeployed),
  );
  const byTarget = groupBy(changed, ({ to }) => to.source);
  return changed.map(({ service, from, to }): DataQuestion => {
    const kept = keptLocation(stack.name, from, to);
    // A name cannot stand for two volumes.
    const isClear = byTarget
      .get(to.source)
      ?.every(
        (other) =>
          JSON.stringify(keptLocation(stack.name, other.from, other.to)) === JSON.stringify(kept),
      );
    return { kind: "data", service, from, to, kept: isClear ? kept : undefined };
  });
}

function useText({ source, subpath }: Use): string {
  return subpath === "" ? storageText(source) : `${subpath} in ${storageText(source)}`;
}

/** What is in doubt, as a sentence. */
export function questionText(question: Question): string {
  if (question.kind === "data") {
    const { service, from, to } = question;
    return `Service ${service} would get ${useText(to)} at ${to.target}, instead of its data in ${useText(from)}.`;
  }
  const { service, leftOver, source, isRename } = question;
  const relation = isRename ? `, and ${service} seems to be its new name` : "";
  return `Service ${leftOver} is not in the files${relation}. It writes to ${storageText(source)}, which ${service} would write to as well.`;
}

function adviceFor(question: Question): string {
  if (question.kind === "writer")
    return `To remove ${question.leftOver} first, add --prune. If both may write at once, keep it in the files.`;
  const { from, kept } = question;
  const flag = (answer: DataAnswer): string => `--data ${shellWord(`${from.source}=${answer}`)}`;
  const leave = `To leave the data behind, add ${flag("leave")}.`;
  return kept
    ? `To go on with the data, add ${flag("keep")}. ${leave}`
    : `To go on with the data, undo that edit, or save the data and restore it afterwards (swarm volume backup). ${leave}`;
}

/** The refusal of a deployment for which only the user has the answers. */
export class OpenQuestions extends SwarmError {
  readonly questions: readonly Question[];

  constructor(stack: string, questions: readonly Question[]) {
    const lines = new Set(questions.map((one) => `${questionText(one)} ${adviceFor(one)}`));
    super("failed-precondition", [`stack ${stack} was not deployed:`, ...lines].join("\n  "));
    this.questions = questions;
  }
}
