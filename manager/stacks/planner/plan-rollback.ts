/** Plans the return of a stack to the release that last served well (docs/deploying.md, "Roll back"). */
import { hash } from "node:crypto";
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import type { Service, ServiceRequest, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedService } from "../../../contract/api/stack-record-types.ts";
import type {
  RollbackRequest,
  ServiceChange,
  StackRollback,
} from "../../../contract/api/stack-types.ts";
import type {
  ServiceWrite,
  StackChanges,
  StackRefusal,
  StackSnapshot,
} from "../../../contract/stack-changes.ts";
import { extrasIn } from "../../../contract/views/containers.ts";
import { inOrder, neededBy } from "../../../contract/views/dependencies.ts";
import { hostAccessChange } from "../../../contract/views/host-access.ts";
import { isInComposeMode, isJobSpec } from "../../../contract/views/mode.ts";
import { differs, isSameRelease } from "../../../contract/views/rollback-target.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";
import { isPaused } from "../../../contract/views/lifecycle.ts";
import { keepingStop } from "../../../contract/views/stopped.ts";
import { nameOf, sourcesOf } from "../../../contract/views/storage.ts";
import { failedPrecondition, type ErrorReason, type SwarmError } from "../../../lib/errors.ts";
import { laggingSpecs, originsIn, placementsIn, taskSpecs } from "./deployed.ts";
import { formerNamesOf, noticesAfter } from "./next-record.ts";
import {
  isTouched,
  isTrusted,
  liveByName,
  parsePrevious,
  specAt,
  type Earlier,
  type Live,
  type Previous,
} from "./previous.ts";
import { planRollback, specsAfter, type Obstacle } from "./rollback.ts";
import { keepingProtection, sharesSite } from "./settings.ts";

/** A service that goes back to a revision, or without `service` is created again. */
interface Return {
  readonly name: string;
  readonly spec: ServiceRequest;
  readonly service: Service | undefined;
  readonly revision: number | undefined;
}

interface Rollback {
  /** In dependency order. */
  readonly returns: readonly Return[];
  readonly removed: readonly Service[];
  /** Why a removed service cannot be recreated, by the service's name. */
  readonly missing: ReadonlyMap<string, string>;
}

export interface RollbackInput extends RollbackRequest {
  /** What the leader has refused in a dry run of an earlier plan on this snapshot. */
  readonly refusals: readonly StackRefusal[];
  /** Whether the nodes were asked for their volumes. */
  readonly hasListedVolumes: boolean;
}

export interface PlannedRollback {
  /**
   * Each service's `Tasks` is filled in for a job, which does not run again. The leader's forecast replaces it for
   * other services.
   */
  readonly plan: Omit<StackRollback, "Warnings">;
  readonly changes: StackChanges;
  /** The questions that the user must confirm, as sentences. */
  readonly questions: readonly string[];
}

function obstacle(reason: ErrorReason, text: string, service?: string): Obstacle {
  return { text, details: { reason, ...(service && { service }) } };
}

/** The error that refuses a rollback. It has the details of the first obstacle. */
function refusal(stack: string, obstacles: readonly Obstacle[], isForceable = false): SwarmError {
  const causes = obstacles.map(({ text }) => text).join("; ");
  const force = isForceable ? "to roll it back all the same, add --force; or " : "";
  return failedPrecondition(
    `stack ${stack} was not rolled back, because ${causes}: ${force}deploy the earlier files again, ` +
      'or roll back single services with "swarm service history" and "swarm service rollback --to"',
    { details: obstacles[0]?.details },
  );
}

/** The spec that a service returns to; undefined if it has none. */
function targetOf(earlier: Earlier, live: Live | undefined): ServiceSpec | undefined {
  const spec = earlier.Spec ?? specAt(earlier, live, earlier.Revision);
  return spec && live ? keepingProtection(spec, live.spec) : spec;
}

/** Why rolling back this service is risky enough to need `--force`; undefined if it is not. */
function forceableObstacleOf(
  name: string,
  earlier: Earlier | undefined,
  live: Live | undefined,
  runsJob: boolean,
): Obstacle | undefined {
  const obstacleFor = (reason: ErrorReason, text: string): Obstacle =>
    obstacle(reason, `${name} ${text}`, name);
  if (!earlier)
    return obstacleFor("changed-meanwhile", "was created after the last recorded deployment");
  const target = targetOf(earlier, live);
  if (live && target && isSameRelease(target, live.spec)) return undefined;
  if (earlier.IsUnproven)
    return obstacleFor(
      "unproven-release",
      "would return to a release that had failed or had not run",
    );
  if (!live) return undefined;
  const deployed = specAt(earlier, live, earlier.Deployed);
  if (!deployed || !isSameRelease(deployed, live.spec))
    return obstacleFor("changed-meanwhile", "was changed after the last recorded deployment");
  const runsStep =
    earlier.ID === undefined && live.service.PreStart && !live.service.PreStart.Error;
  return isTouched(earlier) && (runsJob || runsStep)
    ? obstacleFor("busy", "has a job that is running, and would be stopped")
    : undefined;
}

/** Whether a new service with this spec begins with init steps that run once for it. */
function hasSteps(spec: ServiceSpec): boolean {
  return [...extrasIn(spec).values()].some(
    ({ Name, PerReplica }) => Name === undefined && !PerReplica,
  );
}

/** The request that creates a removed service. A job counts as complete, so that it does not run. */
function requestFor(spec: ServiceSpec): ServiceRequest {
  if (!isJobSpec(spec) || spec.Labels?.[SCHEDULE_LABEL]) return spec;
  const { MaxConcurrent = 1, TotalCompletions = MaxConcurrent } = spec.Mode?.ReplicatedJob ?? {};
  return { ...spec, Imported: { Completions: TotalCompletions } };
}

/**
 * The write that returns a service to its earlier state, or the reason why that is impossible; undefined if nothing is needed.
 * @param distrust why specs from the record must not be used
 */
function planReturn(
  earlier: Earlier,
  live: Live | undefined,
  services: readonly Service[],
  distrust: string | undefined,
): Return | string | undefined {
  const { Name: name, Revision: revision } = earlier;
  const own = targetOf(earlier, live);
  if (!own) return live ? "its earlier revision is no longer kept" : "it has been removed since";
  // Another service may serve the sites now. Their current password and IP allowlist must be preserved.
  const holders = services.filter(({ Spec }) => sharesSite(Spec, own));
  const target = holders.reduce((spec, { Spec }) => keepingProtection(spec, Spec), own);
  // The managers restore an existing service from its stored revision, so the planner cannot add that protection to its spec.
  if (live && differs(target, own))
    return "it would take back a site without the password or the ranges that this has now";
  if (live && !differs(target, live.spec) && (earlier.Spec || !isPaused(live.service)))
    return undefined;
  if (live && earlier.Spec) return "it was removed and has been created again";
  if (!live && hasSteps(target)) return "its init steps would run again";
  if (!live && distrust) return distrust;
  const spec = live ? keepingStop(target, live.service.Spec) : requestFor(target);
  return { name, spec, service: live?.service, revision };
}

/**
 * Sorts the services into those that are restored, those that are removed, and removed ones that cannot be recreated.
 * @throws SwarmError `failed-precondition` if a service that exists or that another depends on cannot be restored
 */
function selectServices(
  snapshot: StackSnapshot,
  previous: Previous,
  { Force, refusals }: RollbackInput,
): Rollback {
  const { Name: stack, Services: services } = snapshot;
  const live = liveByName(services);
  const distrust =
    Force || isTrusted(snapshot, previous)
      ? undefined
      : `somebody else has recorded its spec. Review it under Previous in "swarm stack inspect ${stack}", and add --force`;
  const refused = new Map(refusals.map(({ Name, Message }) => [Name, Message]));
  const returns: Return[] = [];
  const missing = new Map<string, string>();
  const obstacles: Obstacle[] = [];
  for (const earlier of previous.Services.filter((one) => isTouched(one) && one.ID !== undefined)) {
    const { Name: name } = earlier;
    const result = refused.get(name) ?? planReturn(earlier, live.get(name), services, distrust);
    if (typeof result === "object") returns.push(result);
    else if (result && live.has(name))
      obstacles.push(obstacle("cannot-return", `${name} cannot go back (${result})`, name));
    else if (result) missing.set(name, result);
  }
  for (const { name, spec } of returns)
    for (const needed of neededBy(spec).filter((one) => missing.has(one))) {
      const text = `${name} would wait for ${needed}, which cannot come back (${missing.get(needed)})`;
      obstacles.push(obstacle("cannot-return", text, needed));
    }
  if (obstacles.length > 0) throw refusal(stack, obstacles);
  const removed = previous.Services.flatMap(
    ({ Name, ID }) => (ID === undefined && live.get(Name)?.service) || [],
  );
  return { returns: inOrder(returns, ({ spec }) => spec), removed, missing };
}

/** The obstacles that `--force` overrides. */
function forceableObstacles(
  snapshot: StackSnapshot,
  previous: Previous,
  { removed }: Rollback,
): readonly Obstacle[] {
  const live = liveByName(snapshot.Services);
  const entries = new Map(previous.Services.map((one) => [one.Name, one]));
  const running = taskSpecs(
    snapshot,
    (task) => task.IsUpToDate && Boolean(task.JobIteration) && task.Status.State === "running",
  );
  const jobs = new Set(running.map(({ spec }) => nameOf(spec)));
  // Any operator (a role below admin) can write a stack's record, and claim in it that the deployment has added a
  // service that was there before.
  const older = (isTrusted(snapshot, previous) ? [] : removed).filter(
    ({ CreatedAt }) =>
      Date.parse(CreatedAt) < Date.parse(snapshot.Record?.PreviousWriter?.At ?? ""),
  );
  return [
    ...[...new Set([...entries.keys(), ...live.keys()])].flatMap(
      (name) => forceableObstacleOf(name, entries.get(name), live.get(name), jobs.has(name)) ?? [],
    ),
    ...older.map(({ Spec: { Name } }) =>
      obstacle(
        "untrusted-record",
        `${Name} would be removed, but is older than the record that somebody else has made`,
        Name,
      ),
    ),
  ];
}

/**
 * Whether the plan needs the nodes' lists of volumes. In Compose mode it always may, because volumes that only an image
 * declares show only there.
 */
function needsVolumes(live: readonly ServiceSpec[], wanted: readonly ServiceSpec[]): boolean {
  const mounted = sourcesOf(wanted);
  const isLeft = [...sourcesOf(live)].some((one) => !one.startsWith("/") && !mounted.has(one));
  return isLeft || [...live, ...wanted].some(isInComposeMode);
}

function changesShown(snapshot: StackSnapshot, { returns }: Rollback): readonly ServiceChange[] {
  const networkNames = snapshot.NetworkNames;
  const places = placementsIn(snapshot);
  const Explanation = "the job does not run again";
  return returns.map(({ name, spec, service }) => {
    const HostAccess = hostAccessChange(service?.Spec, spec, networkNames);
    return {
      Action: service ? "update" : "create",
      Name: name,
      Spec: spec,
      Fields: service ? serviceChanges(service.Spec, spec, networkNames) : [],
      ...(HostAccess && { HostAccess }),
      Tasks: { Placements: [], Kept: 0, Replaced: 0, Removed: 0, Waiting: 0, Explanation },
      Running: places.get(service?.ID ?? "") ?? [],
    };
  });
}

/**
 * The record's service entries after the rollback: those of the earlier release, with the names that each service has
 * had since.
 */
function originsAfter(
  present: readonly RecordedService[],
  { Origins = [] }: Previous,
  renames: ReadonlyMap<string, ServiceSpec>,
): readonly RecordedService[] {
  const now = new Map(present.map((one) => [one.Name, one]));
  const all = new Map([...now, ...Origins.map((one) => [one.Name, one] as const)]);
  return [...all.values()].map((one) => ({
    ...one,
    FormerNames: formerNamesOf(one.Name, renames.get(one.Name), now.has(one.Name) ? now : all),
  }));
}

function writesOf({ returns, removed }: Rollback): readonly ServiceWrite[] {
  return [
    ...returns.map(({ spec, service, revision }): ServiceWrite =>
      service
        ? { Action: "update", ID: service.ID, Revision: revision }
        : { Action: "create", Spec: spec },
    ),
    ...removed.map(({ ID }): ServiceWrite => ({ Action: "remove", ID })),
  ];
}

/**
 * Determines what a rollback changes. That depends only on the record and the present state, so a repeated rollback
 * changes nothing. The result is undefined if the nodes must be asked for their volumes first.
 * @throws SwarmError `failed-precondition` if a service cannot go back, or if the rollback needs `Force` and lacks it
 */
export function planStackRollback(
  snapshot: StackSnapshot,
  input: RollbackInput,
): PlannedRollback | undefined {
  const { Name: stack, Services: services } = snapshot;
  const { Previous: text = "", Files: kept = "", Volumes = [] } = snapshot.Record ?? {};
  const previous = parsePrevious(text);
  if (!previous)
    throw refusal(stack, [
      text === ""
        ? obstacle("no-earlier-deployment", "no earlier deployment of it is recorded")
        : obstacle(
            "wrong-format",
            "its earlier deployment is damaged, or was written by a newer version",
          ),
    ]);
  const rollback = selectServices(snapshot, previous, input);
  const { returns, removed, missing } = rollback;
  const specs = {
    live: services.map(({ Spec }) => Spec),
    returning: returns.map(({ spec }) => spec),
    removed: removed.map(({ Spec }) => Spec),
  };
  if (!input.hasListedVolumes && needsVolumes(specs.live, specsAfter(specs))) return undefined;
  const started = taskSpecs(snapshot, ({ Status }) =>
    Boolean(Status.State === "running" || Status.ContainerStatus?.ContainerID),
  );
  const { obstacles, effects, questions, renames } = planRollback({
    ...specs,
    stack,
    lagging: laggingSpecs(snapshot),
    used: sourcesOf(started.map(({ spec }) => spec)),
    missing: new Map(
      previous.Services.flatMap(({ Name, Spec }) => {
        const why = missing.get(Name);
        return Spec && why ? [[Spec, why] as const] : [];
      }),
    ),
    isMixed: previous.Skipped > 0,
    recordedVolumes: Volumes,
    volumes: snapshot.Volumes,
  });
  if (obstacles.length > 0) throw refusal(stack, obstacles);
  const forceable = input.Force ? [] : forceableObstacles(snapshot, previous, rollback);
  if (forceable.length > 0) throw refusal(stack, forceable, true);
  const writes = writesOf(rollback);
  const Missing = [...missing].map(([name, why]) => `${name}: ${why}`);
  // The plan's ID uses the specs without the autoscaler's changes, so that autoscaling does not invalidate the plan.
  const present = [...liveByName(services).values()].map(({ spec }) => spec);
  const Files = Buffer.from(previous.Files?.Data ?? "", "base64").toString();
  const { Notices = [], Folders, Told, Releases = [] } = snapshot.Record ?? {};
  return {
    questions,
    plan: {
      ID: hash("sha256", JSON.stringify([previous, present, writes, Missing])),
      Objects: [],
      Services: changesShown(snapshot, rollback),
      Removed: inOrder(specs.removed, (spec) => spec)
        .toReversed()
        .map(nameOf),
      LeftOver: [],
      Effects: effects,
      Release: Releases.find(({ Number: number }) => number === previous.Release),
      Deployments: previous.Skipped + 1,
      Missing,
    },
    changes: {
      Objects: [],
      Services: writes,
      Record: {
        Files,
        Previous: text,
        Services: originsAfter(originsIn(snapshot), previous, renames),
        Volumes,
        Notices: noticesAfter(Notices, { effects }, input.Unattended ? "none" : "plan"),
        Folders,
        Told,
      },
      IsRelease: writes.length > 0 || Files !== kept,
      ReturnsTo: previous.Release ?? 0,
    },
  };
}
