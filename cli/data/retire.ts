/** Carries out the retirement of a node. Each step looks at the swarm first, so any of them can be repeated. */
import { send, type Api } from "../../client/api.ts";
import { setAvailability } from "../../client/calls/availability.ts";
import { readNodeData } from "../../client/calls/node-data.ts";
import { readNode, writeNode } from "../../client/calls/nodes.ts";
import {
  listCountedServices,
  readRetireFacts,
  type RetireFacts,
} from "../../client/hosts/retire-facts.ts";
import { isManager, movesOf, retireObstacles } from "../../client/hosts/retire-plan.ts";
import { until } from "../../client/hosts/until.ts";
import { nodeName, serviceName } from "../../contract/views/swarm.ts";
import { namesText } from "../../lib/counted.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition, hasReason, isSwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { watchDrain } from "../progress/drain.ts";
import { obstacleSection } from "../render/chore-text.ts";
import { printable } from "../render/printable.ts";
import { runMove } from "./move.ts";

/** How long the node's tasks may take to stop, and then to run elsewhere. */
const DRAIN_LIMIT_MS = 15 * 60_000;
const POLL_MS = 500;
const REMOVAL_ATTEMPTS_MAX = 5;

export interface Retirement {
  readonly api: Api;
  /** What the user has seen and confirmed. */
  readonly planned: RetireFacts;
  /**
   * The keys of the obstacles that the user has waived in that plan. A flag does not waive an obstacle that appears
   * later.
   */
  readonly givenUp: ReadonlySet<string>;
}

const say = (text: string, { err }: Context): void => err.write(`${printable(text)}\n`);

/**
 * `facts` without the old copies that the planned moves have left on the node; each move has verified its new copy. An
 * old copy would count as the last copy of its data if the volume has another name on its new node, or if an unrelated
 * copy of its name is out of reach.
 */
function withoutMoved(facts: RetireFacts, planned: RetireFacts): RetireFacts {
  if (!("Moves" in facts.data)) return facts;
  const moved = new Set(movesOf(planned).flatMap(({ Volumes }) => Volumes));
  const setAside = facts.data.setAside.filter((name) => !moved.has(name));
  return { ...facts, data: { ...facts.data, setAside } };
}

/** Reads everything again, and throws if there is data to move or anything that the user has not given up. */
async function mustBeEmpty(
  { api, planned, givenUp }: Retirement,
  context: Context,
): Promise<RetireFacts> {
  const name = nodeName(planned.node);
  let facts = planned;
  // Around a demotion the leader changes, and the node connects again.
  await until(context, async () => {
    facts = await readRetireFacts(api, planned.node.ID);
    const { State } = facts.node.Status;
    return State === "ready" || givenUp.has("down") || `${name} is ${State}`;
  });
  const arrived = movesOf(facts).map(({ Replicas, Volumes }) => ({
    Subject: "data",
    Cause: `${namesText([...Replicas.map(({ Service }) => Service), ...Volumes])} can be moved`,
    Remedy: "",
  }));
  const found = retireObstacles(withoutMoved(facts, planned)).filter(
    ({ keys }) => !keys.every((key) => givenUp.has(key)),
  );
  if (arrived.length + found.length === 0) return facts;
  const title = `${name} was not removed, because the plan did not have this`;
  throw failedPrecondition(obstacleSection(title, [...arrived, ...found]).trimEnd());
}

/**
 * Only what was planned is moved, and only if it is still on the node: the user may have taken long to confirm the
 * plan.
 */
async function moveData({ api, planned }: Retirement, context: Context): Promise<void> {
  const nameOf = ({ Service, Slot }: { Service: string; Slot: number }): string =>
    `${Service}.${Slot}`;
  const now = movesOf(await readRetireFacts(api, planned.node.ID));
  const present = new Set(now.flatMap(({ Replicas }) => Replicas.map(nameOf)));
  for (const { Replicas, LeavesData: leaveData } of movesOf(planned)) {
    const first = Replicas.find((one) => present.has(nameOf(one)));
    if (first)
      await runMove(api, { service: first.Service, slot: first.Slot }, { leaveData }, context);
  }
}

/** The services that had replicas on the node, and have fewer running than before. */
async function shortServices({ api, planned, givenUp }: Retirement): Promise<readonly string[]> {
  const affected = new Set(planned.loss.Services.map(({ ServiceID }) => ServiceID));
  const before = new Map(planned.services.map((one) => [one.ID, one.ServiceStatus?.RunningTasks]));
  return (await listCountedServices(api))
    .filter(({ ID, Spec, ServiceStatus: { RunningTasks = 0, DesiredTasks = 0 } = {} }) => {
      const wanted = Math.min(before.get(ID) ?? 0, DesiredTasks);
      return affected.has(ID) && Spec.Mode?.Replicated && RunningTasks < wanted;
    })
    .map(serviceName)
    .filter((name) => !givenUp.has(`replicas ${name}`));
}

async function drain(work: Retirement, context: Context): Promise<void> {
  const { api, planned, givenUp } = work;
  // A task whose successor finds no node runs on until the removal.
  const stuck = planned.services.filter((one) => givenUp.has(`replicas ${serviceName(one)}`));
  const force = stuck.length > 0;
  say(`Draining ${nodeName(planned.node)}`, context);
  const node = await setAvailability(api, planned.node.ID, "drain", context, force);
  using limit = deadline(context.clock, DRAIN_LIMIT_MS, context.signal);
  await watchDrain(
    api,
    [node],
    { ...context, signal: limit.signal },
    false,
    new Set(stuck.map(({ ID }) => ID)),
  );
  let shown = "";
  const onMissing = (text: string): void => {
    if (text !== shown) say(`Waiting: ${text}`, context);
    shown = text;
  };
  const check = async (): Promise<true | string> => {
    const short = await shortServices(work);
    return short.length === 0 || `not all replicas of ${namesText(short)} run again`;
  };
  await until(context, check, DRAIN_LIMIT_MS, { pollMs: POLL_MS, onMissing });
}

async function demote({ api, planned }: Retirement, context: Context): Promise<void> {
  say(`Demoting ${nodeName(planned.node)}`, context);
  await until(context, async () => {
    const node = await readNode(api, planned.node.ID);
    if (node.Spec.Role === "manager") await writeNode(api, node, { ...node.Spec, Role: "worker" });
    return !isManager({ node }) || "it is still a manager";
  });
}

/** The fingerprint of the node's recorded data. Managers of 0.6.0 have none. */
async function readFingerprint(
  { api, planned, givenUp }: Retirement,
  context: Context,
): Promise<string | undefined> {
  let seen: string | undefined;
  await until(context, async () => {
    const { fingerprint, failure } = await readNodeData(api, planned.node.ID);
    seen = fingerprint;
    return failure === "" || givenUp.has("volumes") || `the node's volumes are unknown: ${failure}`;
  });
  return seen;
}

/** Checks the node, and removes it. The managers refuse with `changed-meanwhile` if its data has changed since the check began. */
async function removeAsChecked(work: Retirement, context: Context): Promise<void> {
  const seen = await readFingerprint(work, context);
  const { node, data } = await mustBeEmpty(work, context);
  const name = nodeName(node);
  if ("Moves" in data && node.Spec.Availability !== "drain")
    throw failedPrecondition(`${name} was not removed, because it is not drained any more`);
  say(`Removing ${name}`, context);
  // With --gone, the user has said that the machine is off, so its writers to shared storage are not waited for.
  if (!("Moves" in data))
    await send(work.api, "POST /skep/v1/nodes/evict", { body: { Nodes: [node.ID] } });
  await until(context, () =>
    send(work.api, "DELETE /nodes/:id", { id: node.ID, query: { force: 1, seen } }).then(
      () => true,
      (error: unknown) => {
        // An attempt whose answer was lost has removed it.
        if (isSwarmError(error, "not-found")) return true;
        if (hasReason(error, "node-is-manager")) return "it is still a manager";
        throw error;
      },
    ),
  );
}

/** Not every change of the node's data is an obstacle, so a refusal leads to another check. */
async function remove(work: Retirement, context: Context): Promise<void> {
  for (let attempt = 1; ; attempt++)
    try {
      return await removeAsChecked(work, context);
    } catch (error) {
      if (attempt === REMOVAL_ATTEMPTS_MAX || !hasReason(error, "changed-meanwhile")) throw error;
    }
}

export async function retire(work: Retirement, context: Context): Promise<void> {
  const { planned } = work;
  if ("Moves" in planned.data) {
    await moveData(work, context);
    // Check again: if a replica has arrived meanwhile, the drain would start it elsewhere without its data.
    await mustBeEmpty(work, context);
    await drain(work, context);
  }
  if (isManager(planned)) {
    // Another manager may have failed during the drain.
    await mustBeEmpty(work, context);
    await demote(work, context);
  }
  await remove(work, context);
}
