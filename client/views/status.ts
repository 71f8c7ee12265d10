/**
 * The rows of `swarm status` and the dashboard, with the fields of `swarm status --format json`. Only the findings of
 * the managers' health checks say that something is wrong; the lists say what there is, and what is starting or
 * stopped.
 */
import { NODES_AND_SERVICES } from "../../contract/api/finding-codes.ts";
import { FILES_OF_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Finding, Health } from "../../contract/api/skep-types.ts";
import type { StackRecord, StackRelease } from "../../contract/api/stack-record-types.ts";
import type { Node } from "../../contract/api/types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { byName } from "../../lib/by-name.ts";
import { counted, namesText } from "../../lib/counted.ts";
import { groupBy } from "../../lib/group-by.ts";
import { completedOf } from "../../contract/views/completion.ts";
import { releaseStateText } from "../../contract/views/rollout.ts";
import { byLevel, findingsBySubject } from "../../contract/views/findings.ts";
import { lastBackups, type LastBackup, type OffsiteReach } from "./last-backup.ts";
import { lastStateBackup, type LastStateBackup } from "./state-backup.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { wantsNoTasks } from "../../contract/views/stopped.ts";
import { isJob, nodeName, serviceName } from "../../contract/views/swarm.ts";
import { localVolumes } from "../../contract/views/volumes.ts";

/** What the API has answered. Undefined means that it could not be read. */
export interface StatusFacts {
  /** With their status. */
  readonly services: readonly Service[] | undefined;
  readonly nodes: readonly Node[] | undefined;
  readonly sites: readonly Site[] | undefined;
  /**
   * The health report, requested with `grouped`: findings that follow from another are folded into it as its `Effects`.
   */
  readonly health: Health | undefined;
  readonly stacks: readonly StackRecord[] | undefined;
  readonly offsite: OffsiteReach | undefined;
  /** Why lists are missing. @default no reason is known */
  readonly failure?: string | undefined;
  /** Whether the lists could not be refreshed. @default false */
  readonly isOutdated?: boolean;
}

/** The worst first. `changing`: it starts or is being updated. `note`: it works, and a note concerns it. */
const STATES = ["broken", "warning", "unknown", "changing", "note", "stopped", "healthy"] as const;

export interface Verdict {
  readonly State: (typeof STATES)[number];
  /** A few words for people, such as `down` or `rolled back`. */
  readonly Text: string;
}

/** A project, or a service outside projects. */
export interface ProjectStatus {
  readonly Name: string;
  readonly Health: Verdict;
  readonly Sites: readonly Pick<Site, "URL" | "State">[];
  /** Its published ports. */
  readonly Ports: readonly number[];
  /** Absent for a service outside projects, and for a project whose record has no release. */
  readonly Release?: StackRelease | undefined;
  /** Such as `failed`, or `rolled-back, last good: 3`. Absent if that release serves. */
  readonly ReleaseNote?: string | undefined;
  readonly Backup: LastBackup;
  readonly Services: readonly ServiceHealth[];
  /** Those of {@link Status.Attention} that concern it. */
  readonly Findings: readonly Finding[];
}

export interface ServiceHealth {
  readonly Name: string;
  readonly Health: Verdict;
  /** Its ready and its wanted tasks. Both are 0 for a job. */
  readonly Ready: number;
  readonly Wanted: number;
}

export interface NodeStatus {
  readonly ID: string;
  readonly Name: string;
  readonly Role: "leader" | "manager" | "worker";
  readonly Health: Verdict;
}

/** Each list has the worst first. */
export interface Status {
  /** Whether everything was read, and nothing needs attention. */
  readonly IsWell: boolean;
  /** One sentence, without a full stop. */
  readonly Summary: string;
  readonly Projects: readonly ProjectStatus[];
  /** The services outside projects. */
  readonly Services: readonly ProjectStatus[];
  /** The Compose projects without services that the swarm still remembers, because of their data, sites or team. */
  readonly TakenDown: readonly string[];
  readonly Nodes: readonly NodeStatus[];
  /** Absent if no manager has reported a scheduled backup of the swarm's state. */
  readonly StateBackup?: LastStateBackup | undefined;
  /** Set if the swarm's backup schedule is switched off. */
  readonly AreBackupsOff?: boolean | undefined;
  readonly Attention: readonly Finding[];
  /** What was not checked or could not be read. */
  readonly Unknown: readonly string[];
}

/** The service of the swarm's own proxy, which is listed only while something is wrong with it. */
const PROXY_NAME = "skep-proxy";

/** A release and the services that it creates get their timestamps separately, so those may differ by this margin. */
const SAME_COMMIT_MS = 1_000;

const NOTICE_CODES = {
  data: "stack-left-data",
  backups: "stack-ended-backups",
  site: "stack-ended-site",
  service: "service-not-in-files",
} as const;

const HEALTHY: Verdict = { State: "healthy", Text: "healthy" };
const UNKNOWN: Verdict = { State: "unknown", Text: "unknown" };
const NOTED: Verdict = { State: "note", Text: "running" };
const PARTLY_STOPPED: Verdict = { State: "note", Text: "partly stopped" };
const WARNED: Verdict = { State: "warning", Text: "needs attention" };

const byState = (a: Verdict, b: Verdict): number =>
  STATES.indexOf(a.State) - STATES.indexOf(b.State);

/** The first of the worst. */
function worstOf(verdicts: readonly (Verdict | false | undefined)[]): Verdict {
  return verdicts.flatMap((one) => one || []).toSorted(byState)[0] ?? HEALTHY;
}

function worstFirst<T extends Pick<NodeStatus, "Name" | "Health">>(all: readonly T[]): T[] {
  return all.toSorted((a, b) => byState(a.Health, b.Health) || byName(a.Name, b.Name));
}

function verdictOn({ Code, Level }: Pick<Finding, "Code" | "Level">): Verdict {
  if (Level === "broken") return { State: "broken", Text: "broken" };
  if (Code === "update-paused") return { State: "warning", Text: "update paused" };
  if (Code === "site-maintenance") return { State: "warning", Text: "maintenance" };
  if (Level === "warning") return WARNED;
  return Code === "update-rolled-back" ? { State: "note", Text: "rolled back" } : NOTED;
}

interface Known {
  /** Whether the state of services is known and current. */
  readonly isCurrent: boolean;
  /** The findings about each service or node, by its ID, also those that were folded into others. */
  readonly about: ReadonlyMap<string, readonly Pick<Finding, "Code" | "Level">[]>;
  readonly sites: ReadonlyMap<string, readonly Site[]>;
}

function serviceHealth(service: Service, { isCurrent, about, sites }: Known): ServiceHealth {
  const { RunningTasks = 0, NotReadyTasks = 0, DesiredTasks = 0 } = service.ServiceStatus ?? {};
  const isStopped = wantsNoTasks(service.Spec);
  const isCounted = !isJob(service) && !isStopped;
  const Ready = isCounted ? RunningTasks - NotReadyTasks : 0;
  const Wanted = isCounted ? DesiredTasks - completedOf(service) : 0;
  const found = (about.get(service.ID) ?? []).map(verdictOn);
  const isBroken = found.some(({ State }) => State === "broken");
  const isFailing = isBroken || found.some(({ State }) => State === "warning");
  const states = new Set(sites.get(service.ID)?.map(({ State }) => State));
  const update = service.UpdateStatus?.State;
  // The number of ready tasks changes with every crash, so the verdict must not depend on it.
  const crashLoop = about.get(service.ID)?.find(({ Code }) => Code === "tasks-failing");
  const Health = worstOf([
    crashLoop && { State: verdictOn(crashLoop).State, Text: "failing" },
    isBroken && Ready === 0 && Wanted > 0 && { State: "broken", Text: "down" },
    isBroken && states.has("failing") && { State: "broken", Text: "site failing" },
    isFailing && Ready < Wanted && { State: "warning", Text: "degraded" },
    ...found.filter((one) => one !== NOTED),
    !isCurrent && UNKNOWN,
    !isStopped && update === "updating" && { State: "changing", Text: "updating" },
    !isStopped && update === "rollback_started" && { State: "changing", Text: "rolling back" },
    !isStopped &&
      (Ready < Wanted || states.has("down") || states.has("pending")) && {
        State: "changing",
        Text: service.HeldSlots?.length ? "copying data" : "starting",
      },
    isStopped ? { State: "stopped", Text: "stopped" } : found.length > 0 && NOTED,
  ]);
  return { Name: serviceName(service), Health, Ready, Wanted };
}

function nodeStatus(node: Node, { isCurrent, about }: Known): NodeStatus {
  const { ID, Spec, Status, ManagerStatus } = node;
  const found = (about.get(ID) ?? []).map(verdictOn).filter(({ State }) => State !== "note");
  const isJoining = about.get(ID)?.some(({ Code }) => Code === "node-joining");
  const Health = worstOf([
    Status.State !== "ready" &&
      (isJoining
        ? { State: "changing", Text: "joining" }
        : { State: "broken", Text: Status.State }),
    ...found,
    !isCurrent && UNKNOWN,
    Spec.Availability === "drain" && { State: "stopped", Text: "drained" },
    Spec.Availability === "pause" && { State: "stopped", Text: "paused" },
    { State: "healthy", Text: "ready" },
  ]);
  const Role = ManagerStatus?.Leader ? "leader" : Spec.Role === "manager" ? "manager" : "worker";
  return { ID, Name: nodeName(node), Role, Health };
}

/** Whether a finding about the whole swarm is about this project's data or deployments. */
function isAmong({ Code, Cause }: Finding, backup: LastBackup, record?: StackRecord): boolean {
  if (Code === "volumes-without-backup") return backup.Unsaved.length > 0;
  if (Code === "not-off-site")
    return backup.State !== "not-needed" && (backup.State !== "saved" || !backup.IsOffsite);
  if (Code.startsWith("offsite-")) return backup.At !== undefined;
  return (record?.Notices ?? []).some(
    ({ Kind, Service, Subject = Service }) =>
      NOTICE_CODES[Kind] === Code && [Service, Subject].some((name) => Cause.includes(name)),
  );
}

/**
 * Marks a project without backups as possibly having earlier ones. A service knows only its own backups, but one that a
 * later release has created, as after `swarm down`, may have a removed predecessor whose backups still exist.
 */
function withEarlierSets(
  backup: LastBackup,
  own: readonly Service[],
  record: StackRecord | undefined,
): LastBackup {
  const [first, second] = record?.Releases ?? [];
  const sinceMs = Date.parse((first?.Number === 1 ? second : first)?.At ?? "") - SAME_COMMIT_MS;
  const isLater = ({ Spec, CreatedAt }: Service): boolean =>
    localVolumes(Spec).length > 0 && Date.parse(CreatedAt) >= sinceMs;
  return backup.State === "none" && own.some(isLater)
    ? { ...backup, MayHaveEarlier: true }
    : backup;
}

/** Services of `swarm run` and of init steps come and go. They count for the project or service that they belong to. */
function ownerOf(service: Service): string | undefined {
  return service.StepOf ?? service.Spec.Labels?.[FILES_OF_LABEL];
}

/** The findings after which nothing is known about any service. */
const BLINDING: ReadonlySet<string> = new Set(["check-failed", "quorum-lost", "no-leader"]);

function isCurrentIn({ services, sites, health, isOutdated }: StatusFacts): boolean {
  if (!services || !sites || !health || isOutdated) return false;
  // An entry of `Unknown` has no code, so match its text. Not every entry counts: the list also names what a role may
  // not read, such as notification receivers.
  const isUnchecked = health.Unknown?.some((what) => what.includes(NODES_AND_SERVICES));
  return !isUnchecked && !health.Findings.some(({ Code }) => BLINDING.has(Code));
}

function unknownIn(facts: StatusFacts): readonly string[] {
  const { services, nodes, sites, health, stacks, offsite, failure = "could not be read" } = facts;
  const parts = { services, nodes, sites, releases: stacks, findings: health };
  const hasBackups = services?.some(({ BackupStatus }) => BackupStatus?.LastSuccessAt);
  const unread = Object.entries({ ...parts, ...(hasBackups && { "off-site copies": offsite }) })
    .filter(([, value]) => value === undefined)
    .map(([what]) => what);
  const own = unread.length > 0 ? [`${unread.join(", ")} (${failure})`] : [];
  return [...own, ...(health?.Unknown ?? [])];
}

function summarized(status: Omit<Status, "IsWell" | "Summary">): Status {
  const { Projects, Services, Nodes, Attention, Unknown } = status;
  const states = new Set([...Projects, ...Services, ...Nodes].map(({ Health }) => Health.State));
  const problems = Attention.filter(
    ({ Level }) => Level === "broken" || Level === "warning",
  ).length;
  const isRolledBack = Attention.some(({ Code }) => Code === "update-rolled-back");
  const doubts = [
    problems > 0 &&
      `${counted(problems, "problem")} ${problems === 1 ? "needs" : "need"} attention`,
    (states.has("broken") || states.has("warning")) && "Something needs attention",
    states.has("unknown") && "The present state is not known",
    isRolledBack && "An update was rolled back",
    states.has("changing") && "Services are starting or being updated",
    Attention.length > 0 && `${counted(Attention.length, "note")} to read`,
    Projects.some(({ Health }) => Health === PARTLY_STOPPED) && "A project is partly stopped",
    (Unknown.length > 0 ||
      [...Projects, ...Services].some(({ Backup }) => Backup.State === "unknown")) &&
      "No problem was found, but not everything was checked",
  ];
  const doubt = doubts.find((one) => one !== false);
  return { IsWell: doubt === undefined, Summary: doubt ?? "All is well", ...status };
}

/** The state of all projects, services and nodes in `facts`. */
export function statusOf(facts: StatusFacts): Status {
  const { services = [], nodes = [], stacks = [] } = facts;
  const records = new Map(stacks.map((record) => [record.Name, record]));
  const Attention = (facts.health?.Findings ?? []).toSorted(byLevel);
  const parts = Attention.flatMap((finding) => [finding, ...(finding.Effects ?? [])]);
  const known: Known = {
    isCurrent: isCurrentIn(facts),
    about: groupBy(parts, ({ Subject }) => Subject.ID),
    sites: groupBy(facts.sites ?? [], ({ ServiceID }) => ServiceID),
  };
  const backupOf = lastBackups(services, facts.offsite, facts.nodes);
  const passing = groupBy(services, ownerOf);
  const concerning = findingsBySubject(Attention);

  function projectOf(Name: string, own: readonly Service[], record?: StackRecord): ProjectStatus {
    const owners = [Name, ...own.map(({ ID }) => ID)];
    const runs = owners.flatMap((owner) => passing.get(owner) ?? []);
    const ids = new Set([...own, ...runs].map(({ ID }) => ID));
    const Backup = withEarlierSets(backupOf(own), own, record);
    const ofSwarm = (concerning.get("") ?? []).filter((one) => isAmong(one, Backup, record));
    const near = [...ids].flatMap((id) => concerning.get(id) ?? []);
    const Findings = [...new Set([...near, ...ofSwarm])].toSorted(byLevel);
    const Services = worstFirst(own.map((service) => serviceHealth(service, known)));
    const counting = own.filter((service) => !isJob(service) || wantsNoTasks(service.Spec));
    const stopped = counting.filter(({ Spec }) => wantsNoTasks(Spec)).length;
    const isStopped = stopped > 0 && stopped === counting.length;
    const Health = worstOf([
      ...Services.map((one) => one.Health).filter(
        (one) => one !== NOTED && one.State !== "stopped",
      ),
      // A finding about something else, such as a disk of its node, only warns: it has not stopped the project yet.
      Findings.some(({ Level }) => Level === "broken" || Level === "warning") && WARNED,
      stopped > 0 && !isStopped && PARTLY_STOPPED,
      isStopped ? { State: "stopped", Text: "stopped" } : Findings.length > 0 && NOTED,
    ]);
    const sites = own.flatMap(({ ID }) => known.sites.get(ID) ?? []);
    const ports = own.flatMap(({ Endpoint }) => Endpoint?.Ports ?? []);
    const Release = record?.Releases.at(-1);
    return {
      Name,
      Health,
      Sites: sites.map(({ URL, State }) => ({ URL, State })),
      Ports: [...new Set(ports.flatMap(({ PublishedPort }) => PublishedPort || []))],
      Release,
      ReleaseNote: (!Release?.IsServing && releaseStateText(record?.Releases ?? [])) || undefined,
      Backup,
      Services,
      Findings,
    };
  }

  const byStack = groupBy(passing.get(undefined) ?? [], stackOf);
  const outside = (byStack.get("") ?? []).map((one) => projectOf(serviceName(one), [one]));
  byStack.delete("");
  return summarized({
    Projects: worstFirst(
      [...byStack].map(([name, own]) => projectOf(name, own, records.get(name))),
    ),
    Services: worstFirst(
      outside.filter(({ Name, Findings }) => Name !== PROXY_NAME || Findings.length > 0),
    ),
    TakenDown: facts.services
      ? stacks
          .flatMap(({ Name, IsCompose }) => (IsCompose && !byStack.has(Name) ? Name : []))
          .toSorted(byName)
      : [],
    Nodes: worstFirst(nodes.map((node) => nodeStatus(node, known))),
    StateBackup: lastStateBackup(facts.health, nodes),
    AreBackupsOff: facts.health?.AreBackupsOff,
    Attention,
    Unknown: unknownIn(facts),
  });
}

/** The part of `status` about one project, or one service outside projects; undefined if there is none with that name. */
export function projectStatus(status: Status, name: string): Status | undefined {
  const Projects = status.Projects.filter(({ Name }) => Name === name);
  const Services = Projects.length > 0 ? [] : status.Services.filter(({ Name }) => Name === name);
  const [found] = [...Projects, ...Services];
  if (!found) return undefined;
  const Attention = status.Attention.filter(
    (finding) => found.Findings.includes(finding) || BLINDING.has(finding.Code),
  );
  const { Unknown } = status;
  return summarized({ Projects, Services, TakenDown: [], Nodes: [], Attention, Unknown });
}

export function takenDownText(names: readonly string[]): string {
  return `Taken down, and no longer backed up: ${namesText(names)}. To start one again, run swarm up in its folder.`;
}
