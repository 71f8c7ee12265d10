/** The questions that a deployment asks when the files are ambiguous and a wrong guess would lose data. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { keepsRunning } from "../../../contract/database.ts";
import { replicaInName } from "../../../contract/image-volume.ts";
import type { SecondServer } from "../../../contract/second-server.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { shellWord } from "../../../lib/words.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import type { Stack } from "../../../compose/load.ts";
import { mountPairs, type MountPair, type Predecessors } from "./mount-pairs.ts";
import { BACKUP_LABEL } from "./settings.ts";
import {
  contentOf,
  imageUsesOf,
  mayHaveData,
  nameOf,
  storageText,
  writesOf,
  type Use,
} from "../../../contract/views/storage.ts";
import type { DuplicateWriters } from "./duplicate-writers.ts";
import { isOwnVolume, type Location } from "../../../compose/volume-names.ts";
import type { StackQuestion } from "../../../contract/api/stack-types.ts";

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
  /** The earlier service that has the data, if it is unclear whether `service` is its new name; otherwise empty. */
  readonly possiblePredecessor: string;
  readonly from: Use;
  readonly to: Use;
  /** Whether a database is led to another directory of the same storage. Only a user can move its files there. */
  readonly isWithin: boolean;
  /**
   * The location that the new volume name must map to, so that the data is reused; undefined if no mapping can do
   * that. For a bind mount it is the new path.
   */
  readonly kept: Location | undefined;
  /** Whether `from` is a mounted file that a task has changed, and `to` what the files would put in its place. @default false */
  readonly isFile?: boolean;
}

/** Two services of the files would run one program on the same storage. */
export interface DuplicateWriterQuestion extends DuplicateWriters {
  readonly kind: "duplicate-writer";
}

export type Question = WriterQuestion | DataQuestion | DuplicateWriterQuestion;

export type DataAnswer = "keep" | "leave";

/** The storage whose data or backups pass to a renamed service only if `former` is removed, even if `former` is stopped. */
function handedOn(
  former: ServiceSpec,
  begun: readonly string[],
  volumes: readonly NodeVolume[],
): readonly string[] {
  const saved = former.Labels?.[BACKUP_LABEL] ? writesOf(former) : [];
  const uses = saved.filter(({ source }) => begun.includes(source));
  return [...uses, ...imageUsesOf(former, volumes)].map(({ source }) => source);
}

/** One question for each service of `staying` whose storage a service of `wanted` begins to write to. */
export function writerQuestions(
  wanted: readonly ServiceSpec[],
  staying: readonly ServiceSpec[],
  facts: {
    /** The deployed specs, except those whose names go to different services: such a service is a new writer of the storage. */
    readonly live: ReadonlyMap<string, ServiceSpec>;
    readonly renames: ReadonlyMap<string, ServiceSpec>;
    /** The swarm's volumes, to find those that images declare. Only in Compose mode does a renamed service get them. */
    readonly imageVolumes: readonly NodeVolume[];
    /** Second database servers on one storage. A stopped database that starts counts too, although it is no new writer. */
    readonly servers: readonly SecondServer[];
  },
): readonly WriterQuestion[] {
  const writers = groupBy(
    staying
      .filter(keepsRunning)
      .flatMap((spec) => writesOf(spec).map(({ source }) => ({ source, spec }))),
    ({ source }) => source,
  );
  const questions = wanted.flatMap((spec) => {
    const service = nameOf(spec);
    const before = facts.live.get(service);
    const had = new Set((before ? writesOf(before) : []).map(({ source }) => source));
    const begun = writesOf(spec).flatMap(({ source }) => (had.has(source) ? [] : source));
    const shared = keepsRunning(spec) ? begun.flatMap((source) => writers.get(source) ?? []) : [];
    const former = staying.find((one) => one === facts.renames.get(service) && !isJobSpec(one));
    const inherited = former ? handedOn(former, begun, facts.imageVolumes) : [];
    const servers = facts.servers.flatMap(({ service: name, other, source }) =>
      name === service
        ? (writers.get(source) ?? []).filter((one) => nameOf(one.spec) === other)
        : [],
    );
    return [
      ...shared,
      ...servers,
      ...inherited.map((source) => ({ source, spec: former ?? spec })),
    ].map(({ source, spec: other }): WriterQuestion => {
      const isRename = other === former;
      return { kind: "writer", service, leftOver: nameOf(other), source, isRename };
    });
  });
  // Ask once for each service that must be removed, preferably about its renamed successor.
  return [...groupBy(questions, ({ leftOver }) => leftOver).values()].map(
    (own) => own.find(({ isRename }) => isRename) ?? own[0],
  );
}

/** Whether the storage stays the same, and only its target changes. */
export function isRetargeted({ from, to }: Pick<DataQuestion, "from" | "to">): boolean {
  return from.source === to.source && from.subpath === to.subpath && from.target !== to.target;
}

/**
 * The location that the volume name of `to` must map to, so that the mount gets the data of `from`; undefined if there
 * is none.
 */
function keptLocation(stack: string, { from, to, isCertain }: MountPair): Location | undefined {
  if (isRetargeted({ from, to })) return { Volume: to.source };
  if (!isCertain || from.kind !== to.kind || from.source === to.source) return undefined;
  // The swarm cannot map a bind mount to another path: the user has to move the directory.
  if (to.isBind) return { Volume: to.source };
  if (!isOwnVolume(stack, from.source)) return undefined;
  if (from.subpath === to.subpath) return { Volume: from.source };
  const inner = to.subpath === "" ? "" : `/${to.subpath}`;
  if (!from.subpath.endsWith(inner) || from.subpath === "") return undefined;
  return {
    Volume: from.source,
    Subpath: from.subpath.slice(0, from.subpath.length - inner.length),
  };
}

export interface DataFacts extends Predecessors {
  readonly live: ReadonlyMap<string, ServiceSpec>;
  /** The volumes that the stack has written to at some time. */
  readonly usedBefore: ReadonlySet<string>;
}

/** The mounts that would turn empty, or get older data. */
export function dataQuestions(
  stack: Pick<Stack, "name" | "services"> & { readonly directories: ReadonlySet<string> },
  facts: DataFacts,
): readonly DataQuestion[] {
  const { predecessors, live, volumes, usedBefore } = facts;
  const { directories } = stack;
  const pairs = mountPairs(stack.services, facts);
  const isSame = (from: Use, to: Use): boolean =>
    from.source === to.source && (from.subpath === to.subpath || !directories.has(to.source));
  const steady = new Set(pairs.flatMap(({ from, to }) => (isSame(from, to) ? to.source : [])));
  /**
   * Whether the switch to this storage looks intended: it has data that the user has put there, or that another mount
   * keeps current.
   */
  const isMeant = ({ source }: Use): boolean =>
    steady.has(source) ||
    (contentOf(source, volumes) === "data" && !usedBefore.has(source) && !directories.has(source));
  const changed = pairs.filter(
    ({ before, from, to, isDatabase }) =>
      (isDatabase || !isSame(from, to) || isRetargeted({ from, to })) &&
      (from.source === to.source || !isMeant(to)) &&
      mayHaveData(contentOf(from.source, volumes), live.get(nameOf(before)) === before),
  );
  // One volume name cannot map to two locations, so mounts that disagree cannot reuse their data.
  const unclear = new Set(
    [...groupBy(changed, ({ to }) => to.source)].flatMap(([source, own]) => {
      const locations = own.map((pair) => JSON.stringify(keptLocation(stack.name, pair)));
      return new Set(locations).size > 1 ? source : [];
    }),
  );
  const questions = changed.map((pair): DataQuestion => {
    const { service, before, from, to, isDatabase = false } = pair;
    const kept = unclear.has(to.source) ? undefined : keptLocation(stack.name, pair);
    const possiblePredecessor = predecessors.has(service) ? "" : nameOf(before);
    const isWithin = isDatabase && from.source === to.source;
    return { kind: "data", service, possiblePredecessor, from, to, isWithin, kept };
  });
  // Several new services may resemble one old service. The answer is the same for all, so only the first is asked about.
  const byStorage = groupBy(
    questions.filter(({ possiblePredecessor }) => possiblePredecessor),
    ({ from }) => from.source,
  );
  return questions.filter(
    (one) => !one.possiblePredecessor || byStorage.get(one.from.source)?.[0] === one,
  );
}

function useText({ source, subpath }: Use): string {
  if (source === "") return "an empty directory";
  return subpath === "" ? storageText(source) : `${subpath} in ${storageText(source)}`;
}

/** The problem that a question is about, as a sentence. */
export function questionText(question: Question): string {
  if (question.kind === "duplicate-writer" && question.service === question.other)
    return `The replicas of ${question.service} would each run a database server on ${storageText(question.source)}, which damages it.`;
  if (question.kind === "duplicate-writer")
    return `Services ${question.service} and ${question.other} would run the same program on ${storageText(question.source)} at once, which damages a database.`;
  if (question.kind === "data") {
    const { service, possiblePredecessor, from, to } = question;
    if (question.isFile)
      return `Service ${service} has changed ${from.target}, which is now in ${storageText(from.source)}, and the files put something else there.`;
    if (isRetargeted(question))
      return `Service ${service} would have its data in ${useText(from)} at ${to.target}, and no longer at ${from.target}.`;
    const data = possiblePredecessor ? `the data of ${possiblePredecessor}` : "its data";
    return `Service ${service} would get ${useText(to)}${to.target && ` at ${to.target}`}, instead of ${data} in ${useText(from)}.`;
  }
  const { service, leftOver, source, isRename } = question;
  const relation = isRename ? `, and ${service} seems to be its new name` : "";
  return `Service ${leftOver} is not in the files${relation}. It writes to ${storageText(source)}, which ${service} would write to as well.`;
}

function adviceFor(question: Question): string {
  if (question.kind === "duplicate-writer") {
    const [fix, who] =
      question.service === question.other
        ? ["Run one replica, or give each a volume of its own", "all"]
        : ["To rename a service, take its old name out of the files", "both"];
    return `${fix}. If ${who} may write at once, add --data ${shellWord(`${question.source}=share`)}.`;
  }
  if (question.kind === "writer")
    return `To remove ${question.leftOver} first, add --prune (or --remove-orphans). Keep it in the files only if both may write at once, which databases must not.`;
  const { service, possiblePredecessor, from, to, isWithin, kept } = question;
  const flag = (answer: DataAnswer): string => `--data ${shellWord(`${from.source}=${answer}`)}`;
  const leave = `To leave the data behind, add ${flag("leave")}.`;
  if (question.isFile)
    return (
      `To see the changed file: swarm service exec ${shellWord(service)} cat ${shellWord(from.target)}. ` +
      `${kept ? `To go on with it instead of yours, add ${flag("keep")}. ` : ""}To replace it with yours, add ${flag("leave")}.`
    );
  if (possiblePredecessor)
    return `If ${service} is the new name of ${possiblePredecessor}, deploy that change alone first. ${leave}`;
  if (isRetargeted(question))
    return `If it looks for its data there, add ${flag("keep")}. Otherwise undo that edit.`;
  if (isWithin || (kept && to.isBind))
    return `If you have moved the data there, add ${flag("keep")}. ${leave}`;
  if (kept) return `To go on with the data, add ${flag("keep")}. ${leave}`;
  // A mount without a source gets a volume for each slot, with a template in its name. The name of the old volume,
  // which the image declared, tells which slot to fill in.
  const slot = replicaInName(from.source).split(".").at(-1);
  const into = slot ? to.source.replaceAll("{{.Task.Slot}}", slot) : to.source;
  const canCopy =
    ![from, to].some(({ isBind, subpath }) => isBind || subpath) &&
    into !== "" &&
    !(from.source + into).includes("{{");
  const copy = canCopy
    ? `, or first copy it (swarm backup volume save --stop ${shellWord(from.source)} data.tar, then swarm backup volume restore ${shellWord(into)} data.tar, in a swarm of several nodes with --node)`
    : "";
  return `That data cannot be kept in this place: undo that edit${copy}. To go on without that storage, add ${flag("leave")}.`;
}

function kindOf(question: DataQuestion): StackQuestion["Kind"] {
  const { kept, to, isWithin } = question;
  if (isRetargeted(question)) return "keep";
  if (!kept && !isWithin) return "leave";
  return to.isBind || isWithin ? "moved" : "choose";
}

export function questionJson(question: Question): StackQuestion {
  const texts = { Text: questionText(question), Advice: adviceFor(question) };
  if (question.kind === "data")
    return { Kind: kindOf(question), Subject: question.from.source, ...texts };
  if (question.kind === "writer") return { Kind: "remove", Subject: question.leftOver, ...texts };
  return { Kind: "share", Subject: question.source, ...texts };
}
