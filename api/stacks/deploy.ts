/**
 * Plans a deployment on one snapshot, and stores it in one transaction. A request for just the plan builds that
 * transaction and drops it.
 */
import type { ApiRequest } from "../api-request.ts";
import { nodeError, RequestError } from "../request-error.ts";
import { swarmInfo } from "../routes/system.ts";
import { describePlaceholders } from "../../compose/placeholder.ts";
import { ProblemsError, type Problem } from "../../compose/problems.ts";
import type {
  DeferredStack,
  DeployedStack,
  FileProblem,
  PlannedStack,
  StackProblems,
  StackQuestions,
  UnansweredPlan,
  UnansweredStack,
} from "../../contract/api/stack-types.ts";
import type { ProjectNames, StackOutcome } from "../../contract/stack-changes.ts";
import { mayLackDefaultPolicy } from "../../contract/views/volumes.ts";
import { assert } from "../../lib/assert.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import { throwRefusals } from "../../manager/stacks/planner/refusals.ts";
import type { Draft } from "../../manager/stacks/planner/plan-stack.ts";
import type { Findings } from "../../manager/stacks/planner/prepare.ts";
import { commitStack } from "./commit.ts";
import { findPins } from "./find-pins.ts";
import type { StackCall } from "./read-deployment.ts";
import { readSnapshot, readVolumes } from "./snapshot.ts";

/** How often a deployment is planned, if others change the stack before it is stored. */
const ATTEMPTS_MAX = 3;

type Reply = DeployedStack | PlannedStack | StackQuestions;

/** Gathers what the plan of a parsed project depends on. */
async function gather(
  request: ApiRequest,
  asked: StackCall,
  packed: Uint8Array,
  names: ProjectNames,
): Promise<Findings> {
  const {
    planner,
    call: { signal },
  } = request;
  const snapshot = await readSnapshot(request, asked.name, names);
  const live = snapshot.Services.map(({ Spec }) => Spec);
  const lookups = await planner.call("lookupsFor", [packed, live, snapshot.Record], signal);
  const [pins, Volumes] = await Promise.all([
    findPins(request, lookups.images, snapshot.Nodes),
    lookups.volumes === "none" ? undefined : readVolumes(request, lookups.volumes === "required"),
  ]);
  const mayLackPolicy = lookups.policy && mayLackDefaultPolicy(await swarmInfo(request));
  return {
    snapshot: { ...snapshot, Volumes },
    pins,
    mayLackPolicy,
    refusedAddresses: new Map(),
  };
}

function replyOf(draft: Draft, outcome: StackOutcome): DeployedStack | PlannedStack {
  const { plan, report, local: Local, warnings } = draft;
  if (!draft.isFinal) {
    const Services = plan.Services.map((one) => {
      const Tasks = outcome.Tasks[one.Name];
      assert(Tasks, "the leader forecasts each service that is written");
      return { ...one, Tasks };
    });
    return { ...plan, Services, Local, Warnings: warnings };
  }
  return {
    ...report,
    Services: report.Services.map((one) => ({ ...one, ID: outcome.IDs[one.Name] ?? one.ID })),
    Local,
    Warnings: [...new Set([...warnings, ...outcome.Warnings])],
  };
}

async function planAndCommit(
  request: ApiRequest,
  asked: StackCall,
  packed: Uint8Array,
  findings: Findings,
): Promise<Reply> {
  const draft = await request.planner.call("planStack", [packed, findings], request.call.signal);
  if ("Questions" in draft) return draft;
  const { Planned } = asked.body;
  const isOutdated = !asked.isPlan && Planned !== "" && Planned !== draft.plan.ID;
  const isRefused = isOutdated || draft.checks.refusals.length > 0;
  const mode = draft.isFinal ? "commit" : "forecast";
  const outcome = await commitStack(
    request,
    findings.snapshot,
    draft.changes,
    isRefused ? "check" : mode,
  );
  // If an existing service is refused when it gets fixed IP addresses for the first time, plan again without those.
  const refused = outcome.Refusals.filter(
    ({ Kind, Name }) => Kind === "service" && draft.addressed.includes(Name),
  ).map(({ Name, Message }) => [Name, Message] as const);
  if (refused.length > 0) {
    const refusedAddresses = new Map([...findings.refusedAddresses, ...refused]);
    return planAndCommit(request, asked, packed, { ...findings, refusedAddresses });
  }
  throwRefusals(draft.checks, outcome.Refusals);
  if (isOutdated)
    throw failedPrecondition(
      `the files or the swarm have changed since plan ${Planned} was made, so nothing was deployed: review the new plan`,
    );
  return replyOf(draft, outcome);
}

async function answer(request: ApiRequest, asked: StackCall): Promise<Reply> {
  // A node that is no manager refuses before it parses anything.
  request.control();
  const { planner, call } = request;
  for (let attempt = 1; ; attempt++) {
    const edited = asked.body.Base ? await readSnapshot(request, asked.name) : undefined;
    const { packed, names } = await (asked.body.Project === "" || edited
      ? planner.call("readDeployment", [asked, edited], call.signal)
      : planner.call("readProject", [asked], call.signal));
    // A small body can expand to a large project.
    using _project = planner.hold(packed.byteLength);
    const findings = await gather(request, asked, packed, names);
    try {
      return await planAndCommit(request, asked, packed, findings);
    } catch (error) {
      if (!isSwarmError(error, "out-of-sequence") || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

/**
 * Rethrows an error with placeholders described in words. When stored files are edited, placeholders stand for the
 * values that were not stored with the stack, and a message may quote one.
 */
function refuse(error: unknown): never {
  const refusal = nodeError(error);
  if (!(refusal instanceof RequestError)) throw error;
  throw new RequestError(refusal.status, describePlaceholders(refusal.message), refusal.details);
}

function problemJson({ at, message }: Problem): FileProblem {
  return {
    File: describePlaceholders(at.file),
    Line: at.line,
    Column: at.column,
    Message: describePlaceholders(message),
  };
}

/** @param wantsProblems whether errors in the files are the answer, instead of a refusal */
export async function planStack(
  request: ApiRequest,
  name: string,
  body: StackCall["body"],
  wantsProblems: boolean,
): Promise<PlannedStack | UnansweredPlan | StackProblems> {
  try {
    const reply = await answer(request, { name, body, isPlan: true });
    assert("Effects" in reply || "Questions" in reply, "a plan stores nothing");
    return "Questions" in reply ? { ...reply, Problems: [] } : reply;
  } catch (error) {
    if (!wantsProblems || !(error instanceof ProblemsError)) refuse(error);
    return { Problems: error.problems.map(problemJson), Warnings: [] };
  }
}

export async function deployStack(
  request: ApiRequest,
  name: string,
  body: StackCall["body"],
): Promise<DeployedStack | DeferredStack | UnansweredStack> {
  const reply = await answer(request, { name, body, isPlan: false }).catch(refuse);
  // Every reply has the fields that the route promises.
  if ("Questions" in reply) return { ...reply, Services: [] };
  return "Effects" in reply ? { Plan: reply, Services: [], Warnings: [] } : reply;
}
