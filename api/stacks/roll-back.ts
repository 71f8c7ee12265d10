/** Plans the rollback of a stack on one snapshot, and stores it in one transaction. */
import type { RollbackRequest, StackRollback, StackStep } from "../../contract/api/stack-types.ts";
import type { StackOutcome, StackSnapshot } from "../../contract/stack-changes.ts";
import { isJobSpec } from "../../contract/views/mode.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { failedPrecondition, SwarmError, type ErrorReason } from "../../lib/errors.ts";
import type { PlannedRollback, RollbackInput } from "../../manager/stacks/planner/plan-rollback.ts";
import type { ApiRequest } from "../api-request.ts";
import { commitStack } from "./commit.ts";
import { readSnapshot, readVolumes } from "./snapshot.ts";

function mustAccept(stack: string, { Refusals: [first] }: StackOutcome): void {
  if (!first) return;
  const text = `stack ${stack} was not rolled back: service ${first.Name}: ${first.Message}`;
  throw new SwarmError(first.Code, text, { details: first.Details });
}

/** The plan, and its dry run. A removed service that the leader refuses stays removed, so the plan is made again without it. */
async function check(
  request: ApiRequest,
  snapshot: StackSnapshot,
  input: RollbackInput,
): Promise<PlannedRollback & { readonly outcome: StackOutcome }> {
  const planned = await request.planner.call(
    "planStackRollback",
    [snapshot, input],
    request.call.signal,
  );
  if (!planned) {
    const Volumes = await readVolumes(request);
    return check(request, { ...snapshot, Volumes }, { ...input, hasListedVolumes: true });
  }
  const outcome = await commitStack(request, snapshot, planned.changes, "forecast");
  const known = new Set(input.refusals.map(({ Name }) => Name));
  const added = outcome.Refusals.filter(({ Name }) => !known.has(Name));
  if (added.length > 0)
    return check(request, snapshot, { ...input, refusals: [...input.refusals, ...added] });
  mustAccept(snapshot.Name, outcome);
  return { ...planned, outcome };
}

/** @throws SwarmError `failed-precondition` if `Planned` is not the plan's ID, as after another deployment */
export async function rollBackStack(
  request: ApiRequest,
  name: string,
  body: RollbackRequest,
): Promise<StackRollback> {
  const snapshot = await readSnapshot(request, name);
  if (snapshot.Services.length + snapshot.Networks.length === 0)
    throw new SwarmError("not-found", `no such stack: ${name}. "swarm stack ls" lists them`);
  const input = { ...body, refusals: [], hasListedVolumes: false };
  const { plan, changes, questions, outcome } = await check(request, snapshot, input);
  const Services = plan.Services.map((one) =>
    isJobSpec(one.Spec) ? one : { ...one, Tasks: outcome.Tasks[one.Name] ?? one.Tasks },
  );
  if (!body.Planned) return { ...plan, Services, Warnings: [] };
  const refusal = (reason: ErrorReason, ...lines: readonly string[]): SwarmError =>
    failedPrecondition(lines.join("\n  "), { details: { reason } });
  if (body.Planned !== plan.ID)
    throw refusal(
      "changed-meanwhile",
      `stack ${name} has changed since the rollback was planned: plan it again`,
    );
  if (body.Unattended && questions.length > 0)
    throw refusal(
      "open-questions",
      `stack ${name} was not rolled back:`,
      ...questions,
      "If that is intended, add --yes.",
    );
  const stored = await commitStack(request, snapshot, changes, "commit");
  mustAccept(name, stored);
  const before = new Map(snapshot.Services.map((one) => [serviceName(one), one.ID]));
  const step = (Action: StackStep["Action"], Name: string): StackStep => ({
    Action,
    Kind: "service",
    Name,
    ID: before.get(Name) ?? "",
  });
  const written = new Map(Object.entries(stored.IDs));
  const after = [...new Map([...before, ...written])].filter(
    ([one]) => !plan.Removed.includes(one),
  );
  return {
    ...plan,
    Services,
    Deployed: after.map(([Name, ID]) => ({ ID, Name, Changed: written.has(Name) })),
    Steps: [
      ...plan.Removed.map((one) => step("remove", one)),
      ...Services.map(({ Action, Name }) => step(Action, Name)),
    ],
    Warnings: stored.Warnings,
  };
}
