/** Plans a deployment as a whole. README.md lists the steps. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedService, RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import { type PlanEffect, ALL_VOLUMES } from "../../../contract/api/stack-types.ts";
import {
  lastingSharers,
  secondServers,
  sharingWith,
  type SecondServer,
} from "../../../contract/second-server.ts";
import { groupBy } from "../../../lib/group-by.ts";
import type { Stack } from "../../../compose/load.ts";
import { isStopped } from "../../../contract/views/stopped.ts";
import { answerData, answerFor, checkAnswers } from "./answers.ts";
import { matchServices, settledRenames, unfinishedRenames } from "./matching.ts";
import { copyIn, effectsOf, keptUnder, movedTo, sharedBy } from "./effects.ts";
import type { Facts, DeployChoices } from "./facts.ts";
import { inherit } from "./inherit.ts";
import { checkMode } from "./mode.ts";
import { formerNamesOf, recordedVolumes } from "./next-record.ts";
import { writerQuestions, type Question } from "./questions.ts";
import { findStorageTransfers } from "./replacements.ts";
import { returningProtection } from "./returning-protection.ts";
import { checkNewVolumes, checkStorageTransfers, continuedLater } from "./selection.ts";
import { isSetting } from "../../../contract/stack-settings.ts";
import { byName, contentOf, nameOf, sourcesOf } from "../../../contract/views/storage.ts";
import { findDuplicateWriters } from "./duplicate-writers.ts";
import { withUpdateOrders } from "./update-order.ts";
import { withVolumeNames } from "../../../compose/volume-names.ts";
import { isDirectoryVolume } from "../../../contract/directory-volume.ts";

export interface Plan {
  /** The services to write. */
  readonly stack: Stack;
  /** The names of the services that the files no longer have, and that are removed. Those that become sidecars are not among them. */
  readonly pruned: ReadonlySet<string>;
  /** The names of the deployed services that are removed and created again. */
  readonly replaced: ReadonlySet<string>;
  /** The host directories to which the user says to have moved data. Nodes must not create them if they are missing. */
  readonly movedPaths: ReadonlySet<string>;
  /** The volumes of the client's machine to copy into the swarm. */
  readonly uploads: readonly string[];
  readonly effects: readonly PlanEffect[];
  /** The storage that the user has chosen to leave behind. */
  readonly answered: ReadonlySet<string>;
  /** The services that go on without data that they had. */
  readonly fresh: ReadonlySet<string>;
  /** The entries for the stack's record. */
  readonly services: readonly RecordedService[];
  readonly volumes: readonly RecordedVolume[];
  readonly warnings: readonly string[];
}

/** The result if the deployment cannot be planned until the user answers questions. */
export interface Unanswered {
  readonly questions: readonly Question[];
}

function userOf({ services }: Stack, volume: string): string {
  return services.find((spec) => sourcesOf([spec]).has(volume))?.Name ?? "";
}

/** What is copied from the client's machine into volumes that the swarm does not have. */
function copiesOf(facts: Facts, stack: Stack, { data = {} }: DeployChoices): readonly PlanEffect[] {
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

/** Reconstructs the services of a removed stack that has no record, from the volumes that are named after its directories. */
function forgottenServices({ stack, live, removed, volumes = [] }: Facts): readonly ServiceSpec[] {
  if (live.length + removed.length > 0 || !stack.compose) return [];
  return volumes
    .filter(({ Name, Users }) => isDirectoryVolume(stack.name, Name) && Users.length > 0)
    .map(({ Name, Users }) => ({
      Name: Users[0]?.Service ?? "",
      TaskTemplate: { ContainerSpec: { Mounts: [{ Type: "volume", Source: Name }] } },
    }));
}

/**
 * Plans the deployment of a stack.
 * @throws SwarmError `failed-precondition` for a change of mode
 */
export function planDeployment(facts: Facts, choices: DeployChoices): Plan | Unanswered {
  const { loaded, live, volumes, files } = facts;
  const {
    prune = false,
    handOver = [],
    data = {},
    shared = [],
    https = [],
    httpsOptions = [],
  } = choices;
  checkAnswers(choices);
  checkMode(loaded, live, volumes, { isChosen: choices.changesMode ?? false, prune });
  const match = matchServices(facts);

  // Decide which data each mount gets.
  const answered = answerData(facts, match, choices);
  const { open, kept, moved, fresh, asked } = answered;
  const relocated = new Map([...kept, ...answered.substitutes]);
  const stack = withVolumeNames(facts.stack, relocated);
  const renamed = settledRenames(match, stack.services, fresh, prune);

  // Decide which services must be removed. Open data questions are assumed to be answered with `keep`.
  const assumed = new Map(
    open.flatMap(({ to, kept: one }) => (one ? [[to.source, one] as const] : [])),
  );
  const likely = withVolumeNames(stack, assumed);
  checkStorageTransfers(likely, match);
  checkNewVolumes(facts, likely, choices);
  const inactive = match.leftOver.filter(match.isInactive);
  const spared = choices.sparesInactive ? inactive : [];
  const untouched = [...(prune ? spared : inactive), ...match.unselected];
  const all = byName([...untouched, ...likely.services]);
  const sharersOf = (name: string): readonly string[] =>
    lastingSharers(all.get(name), match.namesakes.get(name), all);
  const serversBeside = (others: readonly ServiceSpec[]): readonly SecondServer[] =>
    secondServers([
      ...others.map((spec) => ({ spec, before: spec })),
      ...likely.services.map((spec) => ({
        spec: sharingWith(spec, sharersOf(nameOf(spec))),
        before: match.live.get(nameOf(spec)),
      })),
    ]);
  const unpruned = prune ? [] : match.leftOver.filter((spec) => !match.isInactive(spec));
  const writers = writerQuestions(likely.services, unpruned, {
    servers: serversBeside(unpruned).filter(({ isRefused }) => isRefused),
    live: byName(live.filter((spec) => !match.nameTaken.has(spec))),
    renames: renamed,
    imageVolumes: volumes ?? [],
  });
  const unanswered = writers.filter(
    ({ leftOver, isRename }) =>
      !handOver.includes(leftOver) && !(isRename && choices.handsOverRenamed),
  );
  const servers = serversBeside(untouched);
  const duplicates = findDuplicateWriters(
    [...untouched.filter((spec) => !isStopped(spec)), ...likely.services],
    new Map([...match.namesakes, ...renamed]),
    servers,
  );
  const isShared = ({ source, isAgreed }: SecondServer): boolean =>
    isAgreed || shared.includes(source) || shared.includes(ALL_VOLUMES);
  // Outside Compose mode, two services with one volume name may well have a copy each, on different nodes.
  const unconfirmed = duplicates.filter(
    (one) => stack.compose && one.isLikelyWrong && !isShared(one),
  );
  const questions = [
    ...open,
    ...files.open,
    ...unanswered,
    ...unconfirmed.map((one) => ({ kind: "duplicate-writer" as const, ...one })),
  ];
  if (questions.length > 0) return { questions };
  const orphans = match.leftOver.filter((spec) => !spared.includes(spec));
  const pruned = new Set(prune ? orphans.map(nameOf) : writers.map((one) => one.leftOver));
  const unselected = [...match.unselected, ...spared];
  const staying = orphans.filter((spec) => !pruned.has(nameOf(spec)));
  const nameTaken = live.filter((spec) => match.nameTaken.has(spec)).map(nameOf);
  const transfers = findStorageTransfers(live, facts.lagging, stack.services).filter(
    ({ from }) => !nameTaken.includes(from),
  );
  const replaced = new Set([...nameTaken, ...transfers.map(({ from }) => from)]);

  // Carry over the settings that are not in the files, and list the effects.
  const renames = new Map([...unfinishedRenames(facts, match), ...renamed]);
  const inherited = inherit(
    facts,
    match,
    { stack, renames, https, httpsOptions },
    (spec) => !staying.includes(spec) && !unselected.includes(spec),
  );
  // Consent to share a database's storage is stored in the spec, because the leader checks it now and at each later
  // start or scaling.
  const agreed = groupBy(
    servers.filter((one) => !one.isAgreed && isShared(one)),
    (one) => one.service,
  );
  const wanted = withUpdateOrders(facts, inherited).map((spec) => {
    const added = (agreed.get(nameOf(spec)) ?? []).map(({ other }) => other);
    return sharingWith(spec, [...sharersOf(nameOf(spec)), ...added]);
  });
  const inFiles = byName(loaded.services);
  const continued = new Set([...inFiles.keys(), ...[...renames.values()].map(nameOf)]);
  const later = continuedLater(facts);
  const isEnded = (name: string): boolean => live.length === 0 && !later.has(name);
  const removed = [...match.earlier.values()].filter(
    (spec) =>
      !match.live.has(nameOf(spec)) && (continued.has(nameOf(spec)) || isEnded(nameOf(spec))),
  );
  const copies = copiesOf(facts, stack, choices);
  const told = [...copies, ...moved.map(movedTo), ...transfers.map(({ effect }) => effect)];
  const others = effectsOf({
    live,
    removed: [...removed, ...forgottenServices(facts)],
    wanted,
    staying,
    unselected,
    isInactive: match.isInactive,
    renames,
    nameTaken: match.nameTaken,
    swarmBackups: facts.swarmBackups,
    volumes,
    isBesideFiles: (name, label) => inFiles.get(name)?.Labels?.[label] === undefined,
  }).filter(({ Kind, Action, Subject }) => {
    if (Kind !== "data") return true;
    if (Action === "leave-behind") return !moved.some(({ from }) => from.source === Subject);
    return !["create", "keep"].includes(Action) || !told.some((one) => one.Subject === Subject);
  });

  // Build the record that the next deployment reads.
  const entries = new Map(facts.services.map((one) => [one.Name, one]));
  const own = loaded.services.map(({ Name = "", Labels }): RecordedService => ({
    Name,
    Written: Object.keys(Labels ?? {}).filter(isSetting),
    Inferred: loaded.inferred?.get(Name) ?? [],
    FormerNames: formerNamesOf(Name, renamed.get(Name), entries),
  }));
  const rest = facts.services.filter(({ Name }) => !inFiles.has(Name) && match.earlier.has(Name));
  const names = new Map(
    [...sourcesOf(loaded.services)].flatMap((name) => {
      const before = facts.names.get(name);
      const location = relocated.get(before?.Volume ?? name) ?? before;
      return location ? [[name, location] as const] : [];
    }),
  );
  const known = new Set([
    ALL_VOLUMES,
    ...asked,
    ...files.volumes,
    ...facts.engineVolumes,
    ...sourcesOf(wanted),
  ]);
  return {
    stack: { ...stack, services: wanted },
    pruned,
    replaced,
    movedPaths: new Set(moved.map(({ to }) => to.source)),
    uploads: copies.flatMap(({ Weight, Subject }) => (Weight === "risky" ? Subject : [])),
    effects: [
      ...[...kept].map(([name, { Volume }]) => keptUnder(userOf(stack, Volume), name, Volume)),
      ...told,
      ...files.effects,
      ...duplicates.map((one) => sharedBy(one, isShared(one))),
      ...others,
      ...returningProtection(facts, wanted, httpsOptions),
    ],
    answered: new Set([
      ...[...asked].filter((source) => answerFor(source, choices) === "leave"),
      ...files.left,
    ]),
    fresh,
    services: [...own, ...rest],
    volumes: recordedVolumes(loaded, names, facts.recordedVolumes),
    warnings: [...Object.keys(data), ...shared]
      .filter((volume) => !known.has(volume))
      .map(
        (volume) =>
          `The answer for ${volume} has no effect: no service would leave or share that storage.`,
      ),
  };
}
