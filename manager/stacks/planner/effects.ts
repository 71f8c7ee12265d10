/**
 * Compares a stack before and after a deployment or a rollback, and says what becomes of its data, backups and sites
 * (the domains that the proxy serves for it).
 */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import { isInComposeMode } from "../../../contract/views/mode.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import { HTTPS_LABEL, sitesIn } from "../../../contract/sites/site-option.ts";
import { entriesOf } from "../../../contract/api/host-access.ts";
import { mostReplicas } from "../../../contract/database.ts";
import { togetherNotice } from "../../../contract/lost-data.ts";
import { isSpread } from "../../../contract/spread.ts";
import { shellWord } from "../../../lib/words.ts";
import {
  hasSeveralCopies,
  localDirectories,
  localVolumes,
} from "../../../contract/views/volumes.ts";
import { questionText, type DataQuestion } from "./questions.ts";
import { BACKUP_LABEL, NO_BACKUP_LABEL, protectionOf } from "./settings.ts";
import {
  contentOf,
  imageOwnerOf,
  imageUsesOf,
  mayHaveData,
  nameOf,
  sourcesOf,
  storageText,
  usesOf,
  writesOf,
} from "../../../contract/views/storage.ts";
import type { DuplicateWriters } from "./duplicate-writers.ts";
import type { SwarmBackups } from "./facts.ts";

export interface Change {
  /** `live` are the deployed services. `removed` are the earlier removed ones that this change recreates or replaces. */
  readonly live: readonly ServiceSpec[];
  readonly removed: readonly ServiceSpec[];
  /**
   * `wanted` are the services that the change deploys, changed or not. `staying` are deployed services that are not in
   * the files and are not removed.
   */
  readonly wanted: readonly ServiceSpec[];
  readonly staying: readonly ServiceSpec[];
  /** The deployed services that the files have, but that are not part of the change. @default none */
  readonly unselected?: readonly ServiceSpec[];
  /** Whether the files have a service of `staying`, in a profile that is off. @default they have none */
  readonly isInactive?: (spec: ServiceSpec) => boolean;
  /** The former spec of each renamed service, by its new name. */
  readonly renames: ReadonlyMap<string, ServiceSpec>;
  /** The specs of `live` and `removed` whose names now belong to different services. @default none */
  readonly nameTaken?: ReadonlySet<ServiceSpec>;
  readonly volumes: readonly NodeVolume[] | undefined;
  /** @default the swarm has no schedule */
  readonly swarmBackups?: SwarmBackups | undefined;
  /** Whether a label of a wanted service was set outside the files. */
  readonly isBesideFiles: (service: string, label: string) => boolean;
}

type Scaling = Pick<Change, "live" | "wanted" | "renames">;

type Effect = (Service: string, Subject: string, Text: string) => PlanEffect;

const effect =
  (Kind: PlanEffect["Kind"], Action: PlanEffect["Action"], Weight: PlanEffect["Weight"]): Effect =>
  (Service, Subject, Text) => ({ Kind, Action, Service, Subject, Text, Weight });

export const copyIn = (Weight: PlanEffect["Weight"]): Effect => effect("data", "copy-in", Weight);

/** The effect of reusing the old `volume` for a mount that the files now call `name`. */
export function keptUnder(service: string, name: string, volume: string): PlanEffect {
  const text = `${service} goes on with its data in the volume ${volume}, instead of getting ${name}. Later deployments remember that`;
  return effect("data", "hand-over", "notable")(service, volume, text);
}

export function movedTo({ service, from, to }: DataQuestion): PlanEffect {
  const text = `${service} goes on with its data in ${to.source}, where you have moved it from ${from.source}`;
  return effect("data", "hand-over", "notable")(service, to.source, text);
}

/**
 * The effect of a mount that switches to other data while the stack still uses its old storage. The action is `keep`,
 * because nothing is left behind for `swarm doctor` to report.
 */
export function switchedBy(question: DataQuestion): PlanEffect {
  const { service, from } = question;
  return effect("data", "keep", "risky")(service, from.source, questionText(question).slice(0, -1));
}

export function sharedBy(
  { service, other, source }: DuplicateWriters,
  isAgreed: boolean,
): PlanEffect {
  const who = service === other ? `The replicas of ${service}` : `${service} and ${other}`;
  const text = `${who} run the same program on ${storageText(source)} at once`;
  const risk =
    ", which damages a database. To rename a service, take its old name out of the files";
  return effect("data", "keep", isAgreed ? "notable" : "risky")(
    service,
    source,
    isAgreed ? text : text + risk,
  );
}

/** The first service for each key. */
function holdersOf(
  specs: readonly ServiceSpec[],
  keysOf: (spec: ServiceSpec) => readonly string[],
): ReadonlyMap<string, ServiceSpec> {
  const holders = new Map<string, ServiceSpec>();
  for (const spec of specs)
    for (const key of keysOf(spec)) if (!holders.has(key)) holders.set(key, spec);
  return holders;
}

const writtenBy = (spec: ServiceSpec): readonly string[] =>
  writesOf(spec).map(({ source }) => source);

function* dataEffects(change: Change): Iterable<PlanEffect> {
  const { live, removed, wanted, staying, renames, nameTaken, volumes } = change;
  const before = holdersOf([...live, ...removed], writtenBy);
  const remaining = new Set([...wanted, ...staying].map(nameOf));
  const takeovers = new Map<string, PlanEffect>();
  for (const [name, former] of renames)
    for (const source of remaining.has(nameOf(former)) && !nameTaken?.has(former)
      ? []
      : writtenBy(former)) {
      const text = `${name} takes over ${storageText(source)} once ${nameOf(former)} has stopped`;
      takeovers.set(
        `${name} ${source}`,
        effect("data", "hand-over", "notable")(name, source, text),
      );
    }
  const handed = wanted.flatMap((spec) =>
    [...new Set(writtenBy(spec))].flatMap(
      (source) => takeovers.get(`${nameOf(spec)} ${source}`) ?? [],
    ),
  );
  yield* handed;
  for (const [source, spec] of holdersOf(wanted, writtenBy)) {
    if (handed.some(({ Subject }) => Subject === source)) continue;
    const name = nameOf(spec);
    const content = contentOf(source, volumes);
    if (before.has(source))
      yield effect("data", "keep", "routine")(name, source, `${name} keeps ${storageText(source)}`);
    else if (content === "data") {
      const text = `${name} gets ${storageText(source)}, with the data that is in it`;
      yield effect("data", "keep", live.length > 0 ? "notable" : "routine")(name, source, text);
    } else if (content === "missing") {
      const text = `${name} gets the new volume ${source}`;
      yield effect("data", "create", "routine")(name, source, text);
    }
  }
  const mounted = sourcesOf([...wanted, ...staying]);
  for (const [source, spec] of before) {
    if (mounted.has(source) || !mayHaveData(contentOf(source, volumes), live.includes(spec)))
      continue;
    const text = `The data of ${nameOf(spec)} stays behind in ${storageText(source)}, which the stack no longer uses`;
    yield effect("data", "leave-behind", "risky")(nameOf(spec), source, text);
  }
}

/**
 * Volumes that an image declares pass to the service with the same first name (its name before any rename), unless a
 * new mount hides them.
 */
function* imageEffects({ live, removed, wanted, staying, volumes }: Change): Iterable<PlanEffect> {
  const nextOwners = holdersOf([...wanted, ...staying], (spec) => [imageOwnerOf(spec)]);
  for (const [owner, spec] of holdersOf([...live, ...removed], (one) => [imageOwnerOf(one)]))
    for (const { source, target } of imageUsesOf(spec, volumes)) {
      const [name, successor] = [nameOf(spec), nextOwners.get(owner)];
      if (!successor || usesOf(successor).some((use) => use.target === target)) {
        const text = `The files of ${name}${target && ` at ${target}`} stay behind in the volume ${source}, which the stack no longer uses`;
        yield effect("data", "leave-behind", "risky")(name, source, text);
      } else if (nameOf(successor) !== name) {
        const text = `${nameOf(successor)} takes over the volume ${source} once ${name} has stopped`;
        yield effect("data", "hand-over", "notable")(nameOf(successor), source, text);
      }
    }
}

/**
 * Reports a service whose replicas begin to have a separate volume on each node. Users of Compose expect replicas to
 * share a volume.
 */
function* spreadEffects({ live, wanted, renames }: Scaling): Iterable<PlanEffect> {
  const written = new Set(wanted.flatMap(writtenBy));
  const dividedBy = (spec: ServiceSpec | undefined): readonly string[] =>
    spec && hasSeveralCopies(spec) ? localVolumes(spec) : [];
  for (const spec of wanted.filter(isInComposeMode)) {
    const name = nameOf(spec);
    const known = dividedBy(renames.get(name) ?? live.find((one) => nameOf(one) === name));
    for (const volume of dividedBy(spec)) {
      if (!written.has(volume) || volume.includes("{{") || known.includes(volume)) continue;
      const text = `${name} is set to spread over the nodes, so each node has its own volume ${volume}. Replicas on different nodes do not see each other's files`;
      yield effect("data", "create", "notable")(name, volume, text);
    }
  }
}

/**
 * Reports a service whose replicas begin to be bound to one node by shared storage. Users expect several replicas to
 * survive the loss of a node.
 */
function* togetherEffects({ live, wanted, renames }: Scaling): Iterable<PlanEffect> {
  const tieOf = (spec: ServiceSpec | undefined): string | undefined =>
    spec && isInComposeMode(spec) && mostReplicas(spec) > 1 && !isSpread(spec)
      ? [...localVolumes(spec), ...localDirectories(spec)].find((one) => !one.includes("{{"))
      : undefined;
  for (const spec of wanted) {
    const [name, source] = [nameOf(spec), tieOf(spec)];
    const before = renames.get(name) ?? live.find((one) => nameOf(one) === name);
    // Replicas that were spread over the nodes keep their separate copies of the storage, so they are not bound to one
    // node.
    if (
      !source ||
      tieOf(before) ||
      (before && hasSeveralCopies(before) && sourcesOf([before]).has(source))
    )
      continue;
    const text = togetherNotice(name, storageText(source));
    yield effect("data", "keep", "notable")(name, source, text);
  }
}

/** The effects that another number of replicas can have by itself. */
export function scalingEffects(change: Scaling): readonly PlanEffect[] {
  return [...spreadEffects(change), ...togetherEffects(change)];
}

const scheduleOf = ({ Labels }: ServiceSpec): string => Labels?.[BACKUP_LABEL] ?? "";

function* backupEffects(change: Change): Iterable<PlanEffect> {
  const { live, removed, wanted, staying, renames, nameTaken, isBesideFiles } = change;
  const after = new Map([...wanted, ...staying].map((spec) => [nameOf(spec), spec]));
  const successors = new Map([...renames].map(([name, former]) => [nameOf(former), name]));
  const coveringServices = holdersOf([...after.values()].filter(scheduleOf), localVolumes);
  const users = holdersOf([...after.values()], localVolumes);
  const { schedule: ofSwarm = "", services: covered = [] } = change.swarmBackups ?? {};
  const isLeftToSwarm = (spec: ServiceSpec): boolean =>
    ofSwarm !== "" && !scheduleOf(spec) && spec.Labels?.[NO_BACKUP_LABEL] !== "true";
  for (const name of covered) {
    const next = after.get(name) ?? after.get(successors.get(name) ?? "");
    if (!next || scheduleOf(next) || isLeftToSwarm(next)) continue;
    const text = `The backups of ${name} (${ofSwarm}) end, because of ${NO_BACKUP_LABEL}. Those that were made stay`;
    yield effect("backups", "end", "risky")(nameOf(next), ofSwarm, text);
  }
  for (const spec of [...live, ...removed].filter(scheduleOf)) {
    const name = nameOf(spec);
    const own = nameTaken?.has(spec) ? undefined : after.get(name);
    const next = own ?? after.get(successors.get(name) ?? "");
    const others = localVolumes(spec).map((volume) => coveringServices.get(volume));
    const coveringService =
      next && scheduleOf(next) ? next : others.every(Boolean) ? others[0] : undefined;
    if (!coveringService) {
      // The effect becomes a finding of `swarm doctor`, whose advice has to name a service that still exists.
      const volume =
        localVolumes(spec).find((one) => users.has(one) && !coveringServices.has(one)) ?? "";
      const user = next ? undefined : users.get(volume);
      const successor = next ?? user;
      if (successor && isLeftToSwarm(successor)) {
        const text = `The swarm's schedule (${ofSwarm}) takes over the backups of ${name} (${scheduleOf(spec)}), with its own retention`;
        yield effect("backups", "hand-over", "risky")(nameOf(successor), ofSwarm, text);
        continue;
      }
      const rest = user ? `, although ${nameOf(user)} still uses the volume ${volume}` : "";
      const text = `The backups of ${name} (${scheduleOf(spec)}) end${rest}. Those that were made stay`;
      yield effect("backups", "end", "risky")(nameOf(next ?? user ?? spec), scheduleOf(spec), text);
      continue;
    }
    for (const volume of localVolumes(spec).filter((one) => !coveringServices.has(one))) {
      const user = users.get(volume);
      if (!user || isLeftToSwarm(user)) continue;
      const text = `The backups of the volume ${volume} (${scheduleOf(spec)}) end, because ${nameOf(user)} has no schedule. Those that were made stay`;
      yield effect("backups", "end", "risky")(nameOf(user), scheduleOf(spec), text);
    }
    const [successor, schedule] = [nameOf(coveringService), scheduleOf(coveringService)];
    const isBeside = isBesideFiles(successor, BACKUP_LABEL);
    if (successor !== name) {
      const text = `${successor} takes over the backups of ${name} (${schedule})`;
      yield effect("backups", "hand-over", "notable")(successor, schedule, text);
    } else {
      const text = `${name} keeps its backups (${schedule})${isBeside ? ", which are not in the files" : ""}`;
      yield effect("backups", "keep", isBeside ? "notable" : "routine")(name, schedule, text);
    }
  }
  const had = new Set([...live, ...removed].filter(scheduleOf).map(nameOf));
  for (const spec of wanted.filter(scheduleOf)) {
    const [name, schedule] = [nameOf(spec), scheduleOf(spec)];
    if (!had.has(name) && !had.has(nameOf(renames.get(name) ?? spec)))
      yield effect("backups", "create", "routine")(
        name,
        schedule,
        `${name} gets backups (${schedule})`,
      );
  }
}

/**
 * Says what becomes of a removed site's password or allowlist. It is remembered for the site's address, but does not
 * cover a service that gets the site's requests instead.
 */
function protectionRemark(spec: ServiceSpec, hasSuccessor: boolean): string {
  const labels = protectionOf(spec).join(" and ");
  if (labels === "") return "";
  return hasSuccessor
    ? `. Its protection ends too: give ${labels} again with the site`
    : `. It returns only with ${labels}`;
}

type Holders = ReadonlyMap<string, ServiceSpec>;

/** The services that serve `site` or one of its parent paths, the nearest first. */
function holdersAbove(site: string, holders: Holders): readonly ServiceSpec[] {
  const parts = site.split("/");
  return parts.flatMap(
    (_, less) => holders.get(parts.slice(0, parts.length - less).join("/")) ?? [],
  );
}

/** The service whose `label` protects the site: the site's own service, or that of the nearest parent path with this label. */
function protectorOf(site: string, holders: Holders, label: string): ServiceSpec | undefined {
  return holdersAbove(site, holders).find((spec) => protectionOf(spec).includes(label));
}

/**
 * Names the service that gets the requests of a removed site: that of the nearest parent path, or of a wildcard if the
 * host name has no site left.
 */
function successorRemark(site: string, after: Holders): string {
  const nameIn = (url: string): string => url.replace(/\/.*/, "");
  const isNameServed = after.keys().some((url) => nameIn(url) === nameIn(site));
  const [successor] = holdersAbove(isNameServed ? site : site.replace(/^[^.]*/, "*"), after);
  return successor ? `, and ${nameOf(successor)} gets its requests` : "";
}

function* siteEffects({ live, removed, wanted, staying }: Change): Iterable<PlanEffect> {
  const before = holdersOf([...live, ...removed], sitesIn);
  const after = holdersOf([...wanted, ...staying], sitesIn);
  for (const [site, spec] of after) {
    const name = nameOf(spec);
    const former = before.get(site);
    if (!former)
      yield effect("site", "create", "routine")(name, site, `${name} gets the site ${site}`);
    else if (nameOf(former) !== name) {
      const text = `${name} takes over the site ${site} from ${nameOf(former)}`;
      yield effect("site", "hand-over", "notable")(name, site, text);
    } else if (live.includes(former))
      yield effect("site", "keep", "routine")(name, site, `${name} keeps the site ${site}`);
    else yield effect("site", "keep", "notable")(name, site, `${name} gets its site ${site} back`);
  }
  for (const [site, spec] of before) {
    if (after.has(site)) continue;
    const entry = entriesOf(spec.Labels?.[HTTPS_LABEL])[sitesIn(spec).indexOf(site)];
    const successor = successorRemark(site, after);
    const text = `The site ${site} of ${nameOf(spec)} ends${successor}. To go on serving it, give a service the label ${HTTPS_LABEL}=${shellWord(entry ?? site)}${protectionRemark(spec, successor !== "")}`;
    yield effect("site", "end", "risky")(nameOf(spec), site, text);
  }
}

/**
 * Reports sites that lose their password or allowlist, or inherit that of a parent path instead. A careless merge of
 * the file can delete such a label.
 */
function* openedSites({ live, removed, wanted, staying }: Change): Iterable<PlanEffect> {
  const before = holdersOf([...live, ...removed], (spec) => [nameOf(spec)]);
  const after = holdersOf([...wanted, ...staying], sitesIn);
  for (const spec of wanted) {
    const name = nameOf(spec);
    const ended = protectionOf(before.get(name)).filter((one) => !protectionOf(spec).includes(one));
    for (const site of sitesIn(spec))
      for (const [above, labels] of Map.groupBy(ended, (one) => protectorOf(site, after, one))) {
        const what = labels.join(" and ");
        const text = above
          ? `The site ${site} inherits the ${what} of ${nameOf(above)}, in place of what ${name} had`
          : `The site ${site} is served without the ${what} that ${name} had`;
        yield effect("site", "keep", "notable")(name, site, text);
      }
  }
}

/**
 * Reports sites to which a rollback adds a password or allowlist, locking out their present visitors. That happens
 * when a site returns to a protected service.
 */
export function* closedSites(
  live: readonly ServiceSpec[],
  wanted: readonly ServiceSpec[],
): Iterable<PlanEffect> {
  const before = holdersOf(live, sitesIn);
  for (const [site, spec] of holdersOf(wanted, sitesIn)) {
    const gained = protectionOf(spec).filter((label) => !protectorOf(site, before, label));
    if (!before.has(site) || gained.length === 0) continue;
    const name = nameOf(spec);
    const flags = gained.map((label) => `--https-${label.slice(HTTPS_LABEL.length + 1)}=`);
    const text = `The site ${site} gets the ${gained.join(" and ")} of ${name}, which it does not have now. To end that afterwards: swarm service update ${flags.join(" ")} ${name}`;
    yield effect("site", "keep", "risky")(name, site, text);
  }
}

function* leftOverEffects({ staying, renames, isInactive }: Change): Iterable<PlanEffect> {
  const successors = new Map([...renames].map(([name, former]) => [nameOf(former), name]));
  for (const spec of staying) {
    const name = nameOf(spec);
    const sites = sitesIn(spec).join(", ");
    const successor = successors.get(name);
    const site =
      sites && `, and ${successor ? `hands its site to ${successor}` : "ends its site"} (${sites})`;
    // Only the action `leave-behind` becomes a finding of `swarm doctor`.
    const [action, state] = isInactive?.(spec)
      ? (["keep", "stays as it is, because its profile is off"] as const)
      : (["leave-behind", "is not in the files"] as const);
    const text = `service ${name} ${state}; --prune removes it${site}`;
    yield effect("service", action, "notable")(name, name, text);
  }
}

export function effectsOf(change: Change): readonly PlanEffect[] {
  const all = { ...change, staying: [...change.staying, ...(change.unselected ?? [])] };
  const finders = [
    dataEffects,
    scalingEffects,
    imageEffects,
    backupEffects,
    siteEffects,
    openedSites,
  ];
  return [...finders.flatMap((find) => [...find(all)]), ...leftOverEffects(change)];
}
