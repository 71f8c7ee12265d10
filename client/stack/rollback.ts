/** Returns a stack to what it was before its last deployment (docs/stacks.md, "Rolling back"). */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Service, ServiceRequest, ServiceSpec } from "../../contract/api/service-types.ts";
import type { ServicePlan } from "../../contract/api/skep-types.ts";
import type { Deployed, ServiceChange, StackPlan } from "../../contract/api/stack-types.ts";
import type { RecordedService } from "../../contract/api/stack-record-types.ts";
import { SCHEDULE_LABEL } from "../../contract/api/labels.ts";
import {
  failedPrecondition,
  isSwarmError,
  SwarmError,
  type ErrorReason,
} from "../../lib/errors.ts";
import { send, type Api } from "../api.ts";
import { listVolumesIfAllowed } from "../calls/inventory.ts";
import { differs, isSameRelease } from "../../contract/views/rollback-target.ts";
import { planService } from "../calls/services.ts";
import { isJobSpec, isInComposeMode } from "../../contract/views/mode.ts";
import { isPaused } from "../../contract/views/snapshot.ts";
import { jobTotal } from "../progress/tally.ts";
import { extrasIn } from "../../contract/views/containers.ts";
import { serviceChanges } from "../../contract/views/service-changes.ts";
import { announceRemovals } from "./announce.ts";
import { checkServiceCount, commitStack, deploymentConflict } from "./commit.ts";
import { hostAccessChange } from "../../contract/views/host-access.ts";
import { readLagging } from "../../manager/stacks/planner/lagging.ts";
import { inOrder, neededBy } from "../../contract/views/dependencies.ts";
import { readPlaces } from "../../manager/stacks/planner/plan.ts";
import { formerNamesOf, noticesAfter } from "../../manager/stacks/planner/next-record.ts";
import {
  planRollback,
  specsAfter,
  type RollbackPlan,
  type Obstacle,
} from "../../manager/stacks/planner/rollback.ts";
import { keepingProtection, sharesSite } from "../../manager/stacks/planner/settings.ts";
import { nameOf, sourcesOf } from "../../contract/views/storage.ts";
import { withoutHeldClaims } from "../../manager/stacks/planner/prepared.ts";
import {
  isTouched,
  isTrusted,
  parsePrevious,
  readLive,
  specAt,
  type Earlier,
  type Live,
  type Previous,
} from "../../manager/stacks/planner/previous.ts";
import { readDeployed, type Recorded } from "./record.ts";
import { mustExist, type StackObjects } from "./stack-objects.ts";
import type { StackWork } from "./steps.ts";
import { keepingStop } from "../../contract/views/stopped.ts";

/** A service that goes back to a revision, or without `service` is created again. */
interface Return {
  readonly name: string;
  readonly spec: ServiceRequest;
  readonly service: Service | undefined;
  readonly revision: number | undefined;
  readonly tasks: ServicePlan;
}

/** A valid rollback of which nothing has been written yet. */
export interface Rollback extends Omit<RollbackPlan, "obstacles"> {
  readonly stack: string;
  readonly previous: Previous;
  readonly present: StackObjects;
  readonly recorded: Recorded;
  readonly returns: readonly Return[];
  readonly removed: readonly Service[];
  /** Why removed services do not come back, by their names. */
  readonly missing: ReadonlyMap<string, string>;
}

function obstacle(reason: ErrorReason, text: string, service?: string): Obstacle {
  return { text, details: { reason, ...(service && { service }) } };
}

/** Its details are those of the first obstacle. */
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

/** What makes the rollback of a service doubtful, so that only the user can decide. */
function doubtAbout(
  name: string,
  earlier: Earlier | undefined,
  live: Live | undefined,
): Obstacle | undefined {
  const doubt = (reason: ErrorReason, text: string): Obstacle =>
    obstacle(reason, `${name} ${text}`, name);
  if (!earlier) return doubt("changed-meanwhile", "was created after the last recorded deployment");
  const target = targetOf(earlier, live);
  if (live && target && isSameRelease(target, live.spec)) return undefined;
  if (earlier.IsUnproven)
    return doubt("unproven-release", "would return to a release that had failed or had not run");
  if (!live) return undefined;
  const deployed = specAt(earlier, live, earlier.Deployed);
  if (!deployed || !isSameRelease(deployed, live.spec))
    return doubt("changed-meanwhile", "was changed after the last recorded deployment");
  const runsStep =
    earlier.ID === undefined && live.service.PreStart && !live.service.PreStart.Error;
  const runsJob = live.tasks.some((task) => task.JobIteration && task.Status.State === "running");
  return isTouched(earlier) && (runsJob || runsStep)
    ? doubt("busy", "has a job that is running, and would be stopped")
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
  return { ...spec, Imported: { Completions: jobTotal(spec.Mode?.ReplicatedJob ?? {}) } };
}

/**
 * What a service needs to be as before: nothing, a write, or the reason why that is impossible.
 * @param distrust why specs from the record must not be used
 */
async function planReturn(
  api: Api,
  earlier: Earlier,
  live: Live | undefined,
  present: StackObjects,
  distrust: string | undefined,
): Promise<Return | string | undefined> {
  const { Name: name, Revision: revision } = earlier;
  const own = targetOf(earlier, live);
  if (!own) return live ? "its earlier revision is no longer kept" : "it has been removed since";
  // Another service may have its sites now.
  const holders = present.services.filter(({ Spec }) => sharesSite(Spec, own));
  const target = holders.reduce((spec, { Spec }) => keepingProtection(spec, Spec), own);
  // The managers take a live service's spec from its revision.
  if (live && differs(target, own))
    return "it would take back a site without the password or the ranges that this has now";
  if (live && !differs(target, live.spec) && (earlier.Spec || !isPaused(live.service)))
    return undefined;
  if (live && earlier.Spec) return "it was removed and has been created again";
  if (!live && hasSteps(target)) return "its init steps would run again";
  if (!live && distrust) return distrust;
  const spec = live ? keepingStop(target, live.service.Spec) : requestFor(target);
  try {
    const tasks = await planService(api, live?.service, withoutHeldClaims(spec, present));
    return { name, spec, service: live?.service, revision, tasks };
  } catch (error) {
    if (!isSwarmError(error, "invalid", "exists", "not-found", "failed-precondition", "denied"))
      throw error;
    return error.message;
  }
}

/**
 * Determines what a rollback changes, and has the managers validate it. Writes nothing. The result depends only on the
 * record and the present state, so a rollback that was cut off can be repeated.
 * @throws SwarmError `failed-precondition` if a service cannot go back, or unless `isForced`, if that is doubtful
 */
export async function prepareRollback(
  api: Api,
  stack: string,
  isForced: boolean,
): Promise<Rollback> {
  const { present, recorded } = await readDeployed(api, stack);
  mustExist(stack, present);
  const { previousWriter: writer } = recorded;
  if (recorded.previous === "")
    throw refusal(stack, [
      obstacle("no-earlier-deployment", "no earlier deployment of it is recorded"),
    ]);
  const previous = parsePrevious(recorded.previous);
  if (!previous)
    throw refusal(stack, [
      obstacle(
        "wrong-format",
        "its earlier deployment is damaged, or was written by a newer version",
      ),
    ]);
  const live = await readLive(api, present.services);
  const entries = new Map(previous.Services.map((one) => [one.Name, one]));
  const mayUse = isForced || isTrusted(await send(api, "GET /skep/v1/whoami"), writer, previous);
  const distrust = mayUse
    ? undefined
    : `somebody else has recorded its spec. Review it under Previous in "swarm stack inspect ${stack}", and add --force`;
  const returns: Return[] = [];
  const missing = new Map<string, string>();
  const obstacles: Obstacle[] = [];
  for (const earlier of previous.Services.filter((one) => isTouched(one) && one.ID !== undefined)) {
    const result = await planReturn(api, earlier, live.get(earlier.Name), present, distrust);
    if (typeof result === "object") returns.push(result);
    else if (result && live.has(earlier.Name))
      obstacles.push(
        obstacle("cannot-return", `${earlier.Name} cannot go back (${result})`, earlier.Name),
      );
    else if (result) missing.set(earlier.Name, result);
  }
  for (const { name, spec } of returns)
    for (const needed of neededBy(spec).filter((one) => missing.has(one)))
      obstacles.push(
        obstacle(
          "cannot-return",
          `${name} would wait for ${needed}, which cannot come back (${missing.get(needed)})`,
          needed,
        ),
      );
  if (obstacles.length > 0) throw refusal(stack, obstacles);
  const doubts = [...new Set([...entries.keys(), ...live.keys()])].flatMap(
    (name) => doubtAbout(name, entries.get(name), live.get(name)) ?? [],
  );
  const removed = previous.Services.flatMap(
    ({ Name, ID }) => (ID === undefined && live.get(Name)?.service) || [],
  );
  // Any operator can write a record, and claim in it that the deployment has added a service that was there before.
  const older = removed.filter(
    ({ CreatedAt }) => Date.parse(CreatedAt) < Date.parse(writer?.At ?? ""),
  );
  if (!mayUse)
    for (const { Spec } of older)
      doubts.push(
        obstacle(
          "untrusted-record",
          `${Spec.Name} would be removed, but is older than the record that somebody else has made`,
          Spec.Name,
        ),
      );
  const gone = new Set(removed.map(({ ID }) => ID));
  const specs = {
    live: present.services.map(({ Spec }) => Spec),
    returning: returns.map(({ spec }) => spec),
    removed: present.services.flatMap(({ ID, Spec }) => (gone.has(ID) ? Spec : [])),
  };
  const wanted = specsAfter(specs);
  const { obstacles: dangers, ...plan } = planRollback({
    ...specs,
    stack,
    lagging: await readLagging(api, present, wanted),
    used: usedStorage([...live.values()]),
    missing: new Map(
      previous.Services.flatMap(({ Name, Spec }) => {
        const why = missing.get(Name);
        return Spec && why ? [[Spec, why] as const] : [];
      }),
    ),
    isMixed: previous.Skipped > 0,
    recordedVolumes: recorded.volumes,
    volumes: await readVolumes(api, specs.live, wanted),
  });
  if (dangers.length > 0) throw refusal(stack, dangers);
  if (doubts.length > 0 && !isForced) throw refusal(stack, doubts, true);
  checkServiceCount(stack, returns.length + removed.length);
  const ordered = inOrder(returns, ({ spec }) => spec);
  return { stack, previous, present, recorded, returns: ordered, removed, missing, ...plan };
}

function usedStorage(all: readonly Live[]): ReadonlySet<string> {
  return sourcesOf(
    all.flatMap(({ service, tasks, newest }) =>
      [...tasks, ...newest.values()]
        .filter(({ Status }) => Status.State === "running" || Status.ContainerStatus?.ContainerID)
        .map(({ Spec }) => ({ ...service.Spec, TaskTemplate: Spec })),
    ),
  );
}

/** Lists the swarm's volumes if the plan depends on them. In Compose mode it may: the volumes of images show only in the list. */
async function readVolumes(
  api: Api,
  live: readonly ServiceSpec[],
  wanted: readonly ServiceSpec[],
): Promise<readonly NodeVolume[] | undefined> {
  const mounted = sourcesOf(wanted);
  const isLeft = [...sourcesOf(live)].some((one) => !one.startsWith("/") && !mounted.has(one));
  return isLeft || [...live, ...wanted].some(isInComposeMode)
    ? listVolumesIfAllowed(api, false)
    : undefined;
}

/** The tasks of a job that gets its earlier spec. */
const NO_RUN: ServicePlan = {
  Placements: [],
  Kept: 0,
  Replaced: 0,
  Removed: 0,
  Waiting: 0,
  Explanation: "the job does not run again",
};

/** A rollback in the form of a deployment's plan. */
export async function rollbackPlan(
  api: Api,
  { present, returns, removed, effects }: Rollback,
): Promise<StackPlan> {
  const { networkNames } = present;
  const places = await readPlaces(api, present.services);
  const Services = returns.map(({ name, spec, service, tasks }): ServiceChange => {
    const HostAccess = hostAccessChange(service?.Spec, spec, networkNames);
    return {
      Action: service ? "update" : "create",
      Name: name,
      Spec: spec,
      Fields: service ? serviceChanges(service.Spec, spec, networkNames) : [],
      ...(HostAccess && { HostAccess }),
      Tasks: isJobSpec(spec) ? NO_RUN : tasks,
      Running: places.get(service?.ID ?? "") ?? [],
    };
  });
  return {
    ID: "",
    Objects: [],
    Services,
    Removed: removed.map(({ Spec }) => Spec.Name ?? ""),
    LeftOver: [],
    Effects: effects,
  };
}

/** Where the services' settings come from after the rollback. A service remembers the names that it has had since. */
function originsAfter({ previous, recorded, renames }: Rollback): readonly RecordedService[] {
  const now = new Map(recorded.services.map((one) => [one.Name, one]));
  const all = new Map([...now, ...(previous.Origins ?? []).map((one) => [one.Name, one] as const)]);
  return [...all.values()].map((one) => ({
    ...one,
    FormerNames: formerNamesOf(one.Name, renames.get(one.Name), now.has(one.Name) ? now : all),
  }));
}

/**
 * Carries out a rollback, and returns all services that the stack has afterwards. It does not wait for tasks.
 * @param isConfirmed whether a person has agreed to its effects
 * @throws SwarmError `failed-precondition` without that, if the plan has questions
 */
export async function rollBackStack(
  work: StackWork,
  rollback: Rollback,
  isConfirmed = false,
): Promise<readonly Deployed[]> {
  const { stack, previous, present, recorded, returns, removed, effects, questions } = rollback;
  if (questions.length > 0 && !isConfirmed)
    throw failedPrecondition(
      [`stack ${stack} was not rolled back:`, ...questions, "If that is intended, add --yes."].join(
        "\n  ",
      ),
      { details: { reason: "open-questions" } },
    );
  const Files = Buffer.from(previous.Files?.Data ?? "", "base64").toString();
  const { Notices = [], Folders, Told } = recorded.record ?? {};
  const ids = await commitStack(work, {
    stack,
    recorded,
    writes: returns,
    removed,
    record: {
      Files,
      Previous: recorded.previous,
      Services: originsAfter(rollback),
      Volumes: recorded.volumes,
      Notices: noticesAfter(Notices, { effects }, isConfirmed ? "plan" : "none"),
      Folders,
      Told,
    },
    isRelease: returns.length + removed.length > 0 || Files !== recorded.files,
    conflict: deploymentConflict(stack),
  }).catch((error: unknown) => {
    if (!isSwarmError(error)) throw error;
    const { code, message, details } = error;
    const isRefused = ["invalid", "exists", "failed-precondition", "denied"].includes(code);
    // After other errors, such as a lost connection, it may have been stored.
    if (!isRefused) throw error;
    throw new SwarmError(code, `stack ${stack} was not rolled back: ${message}`, {
      details,
      cause: error,
    });
  });
  announceRemovals(work, removed);
  for (const { name: Name, service } of returns)
    work.onStep({
      Action: service ? "update" : "create",
      Kind: "service",
      Name,
      ID: service?.ID ?? "",
    });
  const gone = new Set(removed.map(({ ID }) => ID));
  const kept = present.services.filter(({ ID, Spec }) => !gone.has(ID) && !ids.has(nameOf(Spec)));
  return [
    ...kept.map(({ ID, Spec }) => ({ ID, Name: nameOf(Spec), Changed: false })),
    ...[...ids].map(([Name, ID]) => ({ ID, Name, Changed: true })),
  ];
}
