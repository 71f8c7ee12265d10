/** Plans a deployment as a whole. README.md lists the steps. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import { FORMER_NAME_LABEL } from "../../../contract/api/labels.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedService, RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { invalid } from "../../../lib/errors.ts";
import type { Stack } from "../../compose/load.ts";
import { findAbsorbed } from "../absorbed.ts";
import { copyIn, effectsOf, keptUnder, movedTo } from "./effects.ts";
import { checkMode, isDirectoryVolume, isInComposeMode, mayMissVolumes } from "./mode.ts";
import { formerNamesOf, recordedVolumes } from "./next-record.ts";
import {
  ALL_VOLUMES,
  dataQuestions,
  OpenQuestions,
  writerQuestions,
  type DataAnswer,
  type DataQuestion,
} from "./questions.ts";
import { findSuccession, programOf, repositoryOf, type Succession } from "./renames.ts";
import { findPassings } from "./replacements.ts";
import {
  givenSites,
  isSetting,
  sitesIn,
  withGivenSites,
  withKeptSettings,
  type Source,
} from "./settings.ts";
import { contentOf, nameOf, sourcesOf, usesOf, writesOf } from "./storage.ts";
import {
  displacedNames,
  withVolumeNames,
  type Location,
  type VolumeNames,
} from "./volume-names.ts";

/** What the user has asked for, beyond the files. */
export interface Wishes {
  /** Removes the services that the files no longer name. @default false */
  readonly prune?: boolean | undefined;
  /** The services that may be removed because another one would write to their storage; `renamed` for all that have a new name. @default none */
  readonly handOver?: readonly string[] | "renamed" | undefined;
  /** The answers for mounts that get other storage, by the present volume, or `*` for all. @default none */
  readonly data?: Readonly<Record<string, DataAnswer>> | undefined;
  /** The user has named the mode, so the stack may enter or leave Compose mode. @default false */
  readonly changesMode?: boolean | undefined;
  /** Sites beside those in the files, like `web=shop.example.com:8000`. @default those of the last deployment */
  readonly https?: readonly string[] | undefined;
}

export interface Facts {
  /** The stack as its files describe it. */
  readonly loaded: Stack;
  /** What the names of its volumes stand for. */
  readonly names: VolumeNames;
  /** `loaded` with those volumes. After an edit, its services also have what was changed outside the files. */
  readonly stack: Stack;
  readonly live: readonly ServiceSpec[];
  /** The specs that tasks have or may return to; empty unless storage may pass from one service to another. */
  readonly lagging: readonly ServiceSpec[];
  /** From the stack's record. */
  readonly removed: readonly ServiceSpec[];
  readonly services: readonly RecordedService[];
  readonly recordedVolumes: readonly RecordedVolume[];
  readonly networkNames: ReadonlyMap<string, string>;
  /** The swarm's volumes; undefined unless {@link needsVolumes}, or if they cannot be listed. */
  readonly volumes: readonly NodeVolume[] | undefined;
  /** Of the client's machine: the project's directories that have files, and the volumes that Compose has left. */
  readonly filled: ReadonlySet<string>;
  readonly engineVolumes: ReadonlySet<string>;
}

export interface Plan {
  /** The services to write. */
  readonly stack: Stack;
  /** The names of the services that the files no longer have, and that are removed. Those that become sidecars are not among them. */
  readonly pruned: ReadonlySet<string>;
  /** The names of the deployed services that are removed and created again. */
  readonly replaced: ReadonlySet<string>;
  /** The nodes' directories to which the user has moved data. They are not created if they are missing. */
  readonly movedPaths: ReadonlySet<string>;
  /** The volumes of the client's machine to copy into the swarm. */
  readonly uploads: readonly string[];
  readonly effects: readonly PlanEffect[];
  /** The storage that the user has chosen to leave behind. */
  readonly answered: ReadonlySet<string>;
  /** For the stack's record. */
  readonly services: readonly RecordedService[];
  readonly volumes: readonly RecordedVolume[];
  readonly warnings: readonly string[];
}

const byName = (specs: readonly ServiceSpec[]): ReadonlyMap<string, ServiceSpec> =>
  new Map(specs.map((spec) => [nameOf(spec), spec]));

/** Whether the plan depends on what is in the swarm's volumes. Listing them asks every node, which most deployments can do without. */
export function needsVolumes({
  stack,
  live,
  removed,
}: Pick<Facts, "stack" | "live" | "removed">): boolean {
  const [before, after] = [sourcesOf(live), sourcesOf(stack.services)];
  const isVolume = (source: string): boolean => !source.startsWith("/");
  const earlier = [...live, ...removed].flatMap(writesOf).map(({ source }) => source);
  if (earlier.some((source) => isVolume(source) && !after.has(source))) return true;
  // The volumes of images show only in the list. A service loses them with its name or mode, or to a new mount.
  const has = byName(stack.services);
  const mayLoseImageVolumes = (spec: ServiceSpec): boolean => {
    const next = has.get(nameOf(spec));
    if (!next || !stack.compose || programOf(next) !== programOf(spec)) return true;
    return usesOf(next).some(({ target }) => !usesOf(spec).some((use) => use.target === target));
  };
  if ((live.length > 0 ? live : removed).filter(isInComposeMode).some(mayLoseImageVolumes))
    return true;
  if (!stack.compose) return mayMissVolumes(stack, live);
  return [...after].some((source) => isVolume(source) && !before.has(source));
}

/** Who is who, before and after. */
interface Cast extends Succession {
  readonly live: ReadonlyMap<string, ServiceSpec>;
  /** The deployed services, and the removed ones whose names are free. */
  readonly earlier: ReadonlyMap<string, ServiceSpec>;
  /** The deployed services that the files do not name, except those that become sidecars. */
  readonly leftOver: readonly ServiceSpec[];
  /** Whether the files have the service, but not in an active profile. */
  readonly isInactive: (spec: ServiceSpec) => boolean;
  /** `earlier` without the displaced ones. */
  readonly namesakes: ReadonlyMap<string, ServiceSpec>;
  /** Those that have just left the files or given their name to another image, and that no service seems to continue. */
  readonly unpaired: readonly ServiceSpec[];
}

function castOf({ loaded, stack, live, removed }: Facts): Cast {
  const wanted = byName(stack.services);
  const earlier = byName([...removed, ...live]);
  const others = [...earlier.values()].filter((spec) => !wanted.has(nameOf(spec)));
  const absorbed = new Set(
    findAbsorbed(
      others.map((Spec) => ({ Spec })),
      loaded.services,
    ).map(({ service }) => service.Spec),
  );
  const isInactive = (spec: ServiceSpec): boolean => loaded.profiles?.has(nameOf(spec)) ?? false;
  const unnamed = others.filter((spec) => !absorbed.has(spec));
  const deployed = byName(live);
  // A service that was removed from a running stack was meant to end. Only its storage can show that it is back.
  const mounted = sourcesOf(stack.services);
  const mayGoOn = (spec: ServiceSpec): boolean =>
    live.length === 0 ||
    deployed.has(nameOf(spec)) ||
    writesOf(spec).some(({ source }) => mounted.has(source));
  const gone = unnamed.filter((spec) => !isInactive(spec) && mayGoOn(spec));
  const succession = findSuccession(stack.services, earlier, gone);
  const continued = new Set(succession.renames.values());
  const converted = live.filter((spec) => {
    const next = wanted.get(nameOf(spec));
    return next && repositoryOf(next) !== repositoryOf(spec);
  });
  return {
    live: deployed,
    earlier,
    leftOver: unnamed.filter((spec) => deployed.has(nameOf(spec))),
    isInactive,
    unpaired: [...gone, ...converted].filter((spec) => !continued.has(spec)),
    ...succession,
    namesakes: byName([...earlier.values()].filter((spec) => !succession.displaced.has(spec))),
  };
}

interface Answered {
  readonly open: readonly DataQuestion[];
  /** The volumes whose data is kept, by the volumes that the files lead to. */
  readonly kept: VolumeNames;
  /** The volumes that take the place of those, for other mounts whose names lead there. */
  readonly displaced: VolumeNames;
  /** The nodes' directories that the user has moved. */
  readonly moved: readonly DataQuestion[];
  /** The services whose data is left behind on purpose. */
  readonly fresh: ReadonlySet<string>;
  /** The volumes that were asked about. */
  readonly asked: ReadonlySet<string>;
}

export function answerFor(source: string, { data = {} }: Wishes): DataAnswer | undefined {
  return Object.hasOwn(data, source) ? data[source] : data[ALL_VOLUMES];
}

function answerData(facts: Facts, cast: Cast, wishes: Wishes): Answered {
  const { stack, volumes } = facts;
  const { live, namesakes, renames, unpaired } = cast;
  const predecessors = new Map([...namesakes, ...renames]);
  const usedBefore = new Set([
    ...facts.recordedVolumes.map(({ Volume }) => Volume),
    ...[...cast.earlier.values()].flatMap(writesOf).map(({ source }) => source),
  ]);
  const questions = dataQuestions(stack, { predecessors, unpaired, live, volumes, usedBefore });
  // Other stacks switch volumes as they do with Docker. So does a removed one that was told to return outside Compose mode.
  const mustAnswer = Boolean(stack.compose) || facts.live.some(isInComposeMode);
  const open: DataQuestion[] = [];
  const kept = new Map<string, Location>();
  const moved: DataQuestion[] = [];
  const fresh = new Set<string>();
  for (const question of questions) {
    const answer = answerFor(question.from.source, wishes);
    if (answer === "keep" && question.kept && question.to.isBind) moved.push(question);
    else if (answer === "keep" && question.kept) kept.set(question.to.source, question.kept);
    else if (answer === "leave" || (!answer && !mustAnswer)) fresh.add(question.service);
    else open.push(question);
  }
  const displaced = displacedNames(stack, kept, predecessors, facts.recordedVolumes);
  const asked = new Set(questions.map(({ from }) => from.source));
  return { open, kept, displaced, moved, fresh, asked };
}

/** The renames, now that it is known which services start with `fresh` data. */
function settledRenames(
  { renames, namesakes, leftOver }: Cast,
  wanted: readonly ServiceSpec[],
  fresh: ReadonlySet<string>,
  prune: boolean,
): Cast["renames"] {
  const added = wanted.filter((spec) => !namesakes.has(nameOf(spec)) && !renames.has(nameOf(spec)));
  return new Map(
    [...renames].flatMap(([name, former]) => {
      if (!fresh.has(name)) return [[name, former] as const];
      // Backups and sites follow the data, if another new service has that.
      const data = new Set(writesOf(former).map(({ source }) => source));
      const heirs = added.filter((spec) => writesOf(spec).some(({ source }) => data.has(source)));
      if (heirs.length === 1) return heirs.map((heir) => [nameOf(heir), former] as const);
      // A service that stays beside one with fresh data was not renamed.
      return !prune && leftOver.includes(former) ? [] : [[name, former] as const];
    }),
  );
}

/** The volumes of a service's image are named after its first name, which no other service may then use for its own. */
function withFormerName(
  spec: ServiceSpec,
  before: ServiceSpec | undefined,
  others: readonly ServiceSpec[],
): ServiceSpec {
  const name = nameOf(spec);
  const firstNameOf = (one: ServiceSpec): string => one.Labels?.[FORMER_NAME_LABEL] ?? nameOf(one);
  let first = before ? firstNameOf(before) : name;
  const taken = new Set(before ? [] : others.map(firstNameOf));
  for (let number = 2; taken.has(first); number++) first = `${name}-${number}`;
  return first === name
    ? spec
    : { ...spec, Labels: { ...spec.Labels, [FORMER_NAME_LABEL]: first } };
}

/** The services with what their predecessors hand on to them. `isGone` tells which services are not there afterwards. */
function inherit(
  facts: Facts,
  { earlier, namesakes, displaced }: Cast,
  { stack, renames, https }: { stack: Stack; renames: Cast["renames"]; https: readonly string[] },
  isGone: (spec: ServiceSpec) => boolean,
): readonly ServiceSpec[] {
  const entries = new Map(facts.services.map((one) => [one.Name, one]));
  const sourceOf = (spec: ServiceSpec): Source => ({
    spec,
    written: entries.get(nameOf(spec))?.Written ?? [],
  });
  const given = givenSites(facts.loaded, https);
  const specs = stack.services.map((spec) => withGivenSites(spec, given.get(nameOf(spec))));
  const claimed = new Set(specs.flatMap(sitesIn));
  const around = { isCompose: Boolean(stack.compose), claimed, networkNames: facts.networkNames };
  const withFirstName = [...earlier.values()].filter(
    (spec) => spec.Labels?.[FORMER_NAME_LABEL] ?? displaced.has(spec),
  );
  return specs.map((spec) => {
    const name = nameOf(spec);
    const own = namesakes.get(name);
    const former = renames.get(name);
    const ended = former && isGone(former) ? [former] : [];
    const sources = [...(own ? [own] : []), ...ended].map(sourceOf);
    const next = withKeptSettings(spec, sources, given.has(name), around);
    return stack.compose ? withFormerName(next, own ?? ended[0], withFirstName) : next;
  });
}

/** The renames of earlier deployments that had left the former service running. Its name may have gone to another one since. */
function unfinishedRenames(
  { services, stack }: Facts,
  { earlier, namesakes, renames }: Cast,
): Cast["renames"] {
  const wanted = byName(stack.services);
  const continued = new Set(renames.values());
  return new Map(
    services.flatMap(({ Name, FormerNames = [] }) => {
      const name = FormerNames.at(-1) ?? "";
      const own = wanted.has(Name) && namesakes.get(Name);
      const former = !wanted.has(name) && earlier.get(name);
      if (!own || !former || continued.has(former)) return [];
      return programOf(former) === programOf(own) ? [[Name, former] as const] : [];
    }),
  );
}

function userOf({ services }: Stack, volume: string): string {
  return services.find((spec) => sourcesOf([spec]).has(volume))?.Name ?? "";
}

/** What is copied from the client's machine into volumes that the swarm does not have. */
function copiesOf(facts: Facts, stack: Stack, { data = {} }: Wishes): readonly PlanEffect[] {
  const isNew = (volume: string): boolean => contentOf(volume, facts.volumes) === "missing";
  const mounted = sourcesOf(stack.services);
  const directories = (stack.compose?.directories ?? [])
    .filter(({ path, volume }) => facts.filled.has(path) && isNew(volume))
    .map(({ path, volume }) =>
      copyIn("notable")(
        userOf(stack, volume),
        volume,
        `${path} is copied into the volume ${volume}, once`,
      ),
    );
  const uploads = [...facts.engineVolumes]
    .filter((volume) => mounted.has(volume) && isNew(volume) && data[volume] !== "leave")
    .map((volume) => {
      const text = `The volume ${volume} of this machine is copied into the swarm, once. To start empty instead, add --data ${volume}=leave`;
      return copyIn("risky")(userOf(stack, volume), volume, text);
    });
  return [...directories, ...uploads];
}

/** A stack that an earlier version has removed has no record, but its directories' volumes show by their names. */
function forgottenServices({ stack, live, removed, volumes = [] }: Facts): readonly ServiceSpec[] {
  if (live.length + removed.length > 0 || !stack.compose) return [];
  return volumes
    .filter(({ Name, Users }) => isDirectoryVolume(stack.name, Name) && Users.length > 0)
    .map(({ Name, Users }) => ({
      Name: Users[0]?.Service ?? "",
      TaskTemplate: { ContainerSpec: { Mounts: [{ Type: "volume", Source: Name }] } },
    }));
}

function checkAnswers({ data = {} }: Wishes): void {
  for (const [volume, answer] of Object.entries<string>(data))
    if (answer !== "keep" && answer !== "leave")
      throw invalid(`"${answer}" is no answer for the data in ${volume}: use keep or leave`);
}

/**
 * Plans the deployment of a stack.
 * @throws OpenQuestions if only the user can say what is meant; SwarmError `failed-precondition` for a change of mode
 */
export function planDeployment(facts: Facts, wishes: Wishes): Plan {
  const { loaded, live, volumes } = facts;
  const { prune = false, handOver = [], data = {}, https = [] } = wishes;
  checkAnswers(wishes);
  checkMode(loaded, live, volumes, { isChosen: wishes.changesMode ?? false, prune });
  const cast = castOf(facts);

  // Which data does each mount get?
  const answered = answerData(facts, cast, wishes);
  const { open, kept, moved, fresh, asked } = answered;
  const relocated = new Map([...kept, ...answered.displaced]);
  const stack = withVolumeNames(facts.stack, relocated);
  const renamed = settledRenames(cast, stack.services, fresh, prune);

  // Which services have to go? An answer that is still open may well be to keep the data, so that is assumed.
  const assumed = new Map(
    open.flatMap(({ to, kept: one }) => (one ? [[to.source, one] as const] : [])),
  );
  const writers = writerQuestions(
    withVolumeNames(stack, assumed).services,
    prune ? [] : cast.leftOver.filter((spec) => !cast.isInactive(spec)),
    { live: cast.live, renames: renamed, imageVolumes: (stack.compose && volumes) ?? [] },
  );
  const unanswered = writers.filter(({ leftOver, isRename }) =>
    handOver === "renamed" ? !isRename : !handOver.includes(leftOver),
  );
  if (open.length + unanswered.length > 0)
    throw new OpenQuestions(stack.name, [...open, ...unanswered]);
  const pruned = new Set(prune ? cast.leftOver.map(nameOf) : writers.map((one) => one.leftOver));
  const staying = cast.leftOver.filter((spec) => !pruned.has(nameOf(spec)));
  const displaced = live.filter((spec) => cast.displaced.has(spec)).map(nameOf);
  const passings = findPassings(live, facts.lagging, stack.services).filter(
    ({ from }) => !displaced.includes(from),
  );
  const replaced = new Set([...displaced, ...passings.map(({ from }) => from)]);

  // What goes on, and what does not?
  const renames = new Map([...unfinishedRenames(facts, cast), ...renamed]);
  const wanted = inherit(facts, cast, { stack, renames, https }, (spec) => !staying.includes(spec));
  const inFiles = byName(loaded.services);
  const continued = new Set([...inFiles.keys(), ...[...renames.values()].map(nameOf)]);
  const removed = [...cast.earlier.values()].filter(
    (spec) => !cast.live.has(nameOf(spec)) && (live.length === 0 || continued.has(nameOf(spec))),
  );
  const copies = copiesOf(facts, stack, wishes);
  const told = [...copies, ...moved.map(movedTo), ...passings.map(({ effect }) => effect)];
  const others = effectsOf({
    live,
    removed: [...removed, ...forgottenServices(facts)],
    wanted,
    staying,
    renames,
    displaced: cast.displaced,
    volumes,
    isBesideFiles: (name, label) => inFiles.get(name)?.Labels?.[label] === undefined,
  }).filter(({ Kind, Action, Subject }) => {
    if (Kind !== "data") return true;
    if (Action === "leave-behind") return !moved.some(({ from }) => from.source === Subject);
    return !["create", "keep"].includes(Action) || !told.some((one) => one.Subject === Subject);
  });

  // What does the next deployment have to know?
  const entries = new Map(facts.services.map((one) => [one.Name, one]));
  const own = loaded.services.map(({ Name = "", Labels }): RecordedService => ({
    Name,
    Written: Object.keys(Labels ?? {}).filter(isSetting),
    Inferred: loaded.inferred?.get(Name) ?? [],
    FormerNames: formerNamesOf(Name, renamed.get(Name), entries),
  }));
  const rest = facts.services.filter(({ Name }) => !inFiles.has(Name) && cast.earlier.has(Name));
  const names = new Map(
    [...sourcesOf(loaded.services)].flatMap((name) => {
      const before = facts.names.get(name);
      const location = relocated.get(before?.Volume ?? name) ?? before;
      return location ? [[name, location] as const] : [];
    }),
  );
  const known = new Set([ALL_VOLUMES, ...asked, ...facts.engineVolumes, ...sourcesOf(wanted)]);
  return {
    stack: { ...stack, services: wanted },
    pruned,
    replaced,
    movedPaths: new Set(moved.map(({ to }) => to.source)),
    uploads: copies.flatMap(({ Weight, Subject }) => (Weight === "risky" ? Subject : [])),
    effects: [
      ...[...kept].map(([name, { Volume }]) => keptUnder(userOf(stack, Volume), name, Volume)),
      ...told,
      ...others,
    ],
    answered: new Set([...asked].filter((source) => answerFor(source, wishes) === "leave")),
    services: [...own, ...rest],
    volumes: recordedVolumes(loaded, names, facts.recordedVolumes),
    warnings: Object.keys(data)
      .filter((volume) => !known.has(volume))
      .map(
        (volume) => `The answer for ${volume} has no effect: no service would leave that storage.`,
      ),
  };
}
