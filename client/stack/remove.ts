import { containerSpecs } from "../views/containers.ts";
import type { StackStep } from "../../contract/api/stack-types.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { send } from "../api.ts";
import { polls } from "../progress/poll.ts";
import { hasEnded } from "../progress/snapshot.ts";
import { inOrder, neededBy } from "./order.ts";
import { readKnownStack, stackFilters } from "./stack-objects.ts";
import type { StackWork } from "./steps.ts";

/** How long after its grace period a task may still run before the services that it needs are removed anyway. */
const STOP_MARGIN_MS = 10_000;

/**
 * Removes everything of a stack. A service that others wait for when they start is removed once those have stopped;
 * with `isDetached`, only the requests are in this order.
 */
export async function removeStack(
  work: StackWork,
  stack: string,
  isDetached: boolean,
): Promise<void> {
  const { api, onStep } = work;
  const { services, networks, secrets, configs } = await readKnownStack(api, stack);
  const remove = async (
    Kind: Exclude<StackStep["Kind"], "job">,
    ID: string,
    Name: string,
  ): Promise<void> => {
    onStep({ Action: "remove", Kind, Name, ID });
    await send(api, `DELETE /${Kind}s/:id`, { id: ID });
  };
  for (const service of inOrder(services, ({ Spec }) => Spec).toReversed()) {
    const name = service.Spec.Name ?? service.ID;
    const users = services.filter(({ Spec }) => neededBy(Spec).includes(name));
    if (!isDetached && users.length > 0) await stopped(work, stack, users, name);
    await remove("service", service.ID, name);
  }
  for (const { ID, Spec } of secrets) await remove("secret", ID, Spec.Name);
  for (const { ID, Spec } of configs) await remove("config", ID, Spec.Name);
  for (const { Id, Name } of networks) await remove("network", Id, Name);
}

/** Waits until no task of `users`, which are removed, runs any more. Those on nodes that are down never report their end. */
async function stopped(
  work: StackWork,
  stack: string,
  users: readonly Service[],
  needed: string,
): Promise<void> {
  const { api, clock, onWarning } = work;
  // The containers of a task stop one after the other.
  const graceOf = ({ Spec }: Service): number =>
    containerSpecs(Spec).reduce(
      (ms, { StopGracePeriod: ns }) => ms + (ns ? ns / NS_PER_MS : DEFAULTS.stopGraceMs),
      0,
    );
  const graceMs = Math.max(...users.map(graceOf));
  const deadline = clock.monotonic() + graceMs + STOP_MARGIN_MS;
  const ids = new Set(users.map(({ ID }) => ID));
  const query = { filters: stackFilters(stack) };
  const read = (): Promise<readonly [readonly Task[], readonly Node[]]> =>
    Promise.all([send(api, "GET /tasks", { query }), send(api, "GET /nodes")]);
  for await (const [tasks, nodes] of polls(read, work)) {
    const up = new Set(nodes.filter(({ Status }) => Status.State !== "down").map(({ ID }) => ID));
    const running = tasks.filter(
      (task) => ids.has(task.ServiceID ?? "") && up.has(task.NodeID ?? "") && !hasEnded(task),
    );
    if (running.length === 0) return;
    if (clock.monotonic() < deadline) continue;
    onWarning(
      `${needed} is removed although ${running.length} tasks that use it are still running`,
    );
    return;
  }
}
