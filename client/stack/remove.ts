import { containerSpecs } from "../../contract/views/containers.ts";
import { DETACHED_LABEL, FILES_OF_LABEL } from "../../contract/api/labels.ts";
import type { StackStep } from "../../contract/api/stack-types.ts";
import { failedPrecondition, unavailable } from "../../lib/errors.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { ifFound, send, type Filters, type Requests } from "../api.ts";
import { polls } from "../progress/poll.ts";
import { hasEnded } from "../../contract/views/snapshot.ts";
import { announceRemovals } from "./announce.ts";
import { removeWithPaths } from "./remove-service.ts";
import { inOrder, neededBy } from "../../contract/views/dependencies.ts";
import { readKnownStack, stackFilters, type StackObjects } from "./stack-objects.ts";
import type { StackWork } from "./steps.ts";
import { isProtection } from "../../manager/stacks/planner/settings.ts";
import { sitesIn } from "../../contract/sites/site-option.ts";

/** How long after its grace period a task may still run before the services that it needs are removed anyway. */
const STOP_MARGIN_MS = 10_000;

/** Which tasks a removal waits for: none, those that depend on the next service to remove, or in the end all. */
type Waiting = "none" | "dependents" | "all";

async function remove(
  { api, onStep }: StackWork,
  Kind: Exclude<StackStep["Kind"], "job">,
  ID: string,
  Name: string,
): Promise<void> {
  onStep({ Action: "remove", Kind, Name, ID });
  await send(api, `DELETE /${Kind}s/:id`, { id: ID });
}

const runFilters = (stack: string): Filters => ({ label: [`${FILES_OF_LABEL}=${stack}`] });

/** The services that `compose run --detach` has left. They do not have the stack's label, so no deployment touches them. */
export async function detachedRunsOf(api: Requests, stack: string): Promise<readonly Service[]> {
  const runs = await send(api, "GET /services", { query: { filters: runFilters(stack) } });
  return runs.filter(({ Spec }) => Spec.Labels?.[DETACHED_LABEL]);
}

/** Removes detached runs and waits for their end, because they use the services, networks and volumes that go next. */
export async function removeRuns(
  work: StackWork,
  stack: string,
  runs: readonly Service[],
): Promise<void> {
  // One that ends meanwhile is removed by the leader.
  for (const { ID, Spec } of runs) await ifFound(remove(work, "service", ID, Spec.Name ?? ID));
  const running = await stopped(work, runFilters(stack), runs);
  if (running > 0)
    throw unavailable(
      `${running} detached runs of stack ${stack} have not stopped yet, although their services are removed. Next: swarm doctor`,
    );
}

/**
 * Removes everything of a stack. A service that others wait for when they start is removed once those have stopped;
 * with `isDetached`, only the requests are in this order.
 */
export async function removeStack(
  work: StackWork,
  stack: string,
  isDetached: boolean,
): Promise<void> {
  const objects = await readKnownStack(work.api, stack);
  await removeRuns(work, stack, await detachedRunsOf(work.api, stack));
  await removeServices(work, stack, objects.services, isDetached ? "none" : "dependents");
  await removeStackObjects(work, objects);
}

/** The managers would refuse such a removal too, but only when the other services are gone. */
async function mustProtectNoOthers(
  { api }: StackWork,
  services: readonly Service[],
): Promise<void> {
  const protecting = services.filter(({ Spec }) =>
    Object.keys(Spec.Labels ?? {}).some(isProtection),
  );
  if (protecting.length === 0) return;
  const urls = new Set(protecting.flatMap(({ Spec }) => sitesIn(Spec)));
  const ids = new Set(services.map(({ ID }) => ID));
  const staying = (await send(api, "GET /skep/v1/sites")).filter((one) => !ids.has(one.ServiceID));
  for (const site of staying) {
    const isLost = (kind: "Password" | "Allow"): boolean =>
      urls.has(site[kind]?.InheritedFrom ?? "") &&
      !staying.some(
        (one) => site.URL.startsWith(`${one.URL}/`) && one[kind] && !one[kind].InheritedFrom,
      );
    const kind = (["Password", "Allow"] as const).find(isLost);
    if (kind)
      throw failedPrecondition(
        `nothing was removed, because ${site.URL} would lose the protection that it inherits from ${site[kind]?.InheritedFrom}. Remove service ${site.ServiceName} first, or give it its own with "swarm service update --https-password" or "--https-allow"`,
      );
  }
}

/** Removes services of a stack, each before those that it depends on. */
export async function removeServices(
  work: StackWork,
  stack: string,
  services: readonly Service[],
  waiting: Waiting,
): Promise<void> {
  await mustProtectNoOthers(work, services);
  const left = new Set(inOrder(services, ({ Spec }) => Spec).toReversed());
  for (const service of left) {
    const name = service.Spec.Name ?? service.ID;
    const users = services.filter(({ Spec }) => neededBy(Spec).includes(name));
    const running = waiting === "none" ? 0 : await stopped(work, stackFilters(stack), users);
    if (running > 0)
      work.onWarning(`${name} is removed although ${running} tasks that use it are still running`);
    announceRemovals(work, [service]);
    announceRemovals(work, await removeWithPaths(work.api, service, left));
  }
  if (waiting !== "all" || services.length === 0) return;
  const running = await stopped(work, stackFilters(stack), services);
  if (running > 0)
    throw unavailable(
      `${running} tasks of stack ${stack} have not stopped yet, although their services are removed. Next: swarm doctor`,
    );
  const ids = new Set(services.map(({ ID }) => ID));
  const tasks = await send(work.api, "GET /tasks", { query: { filters: stackFilters(stack) } });
  if (tasks.some((task) => ids.has(task.ServiceID ?? "") && task.NodeID && !hasEnded(task)))
    work.onWarning(
      "Some tasks are on nodes that are down. If they still run, they stop when those nodes return.",
    );
}

/** Removes what the services of a stack have used, apart from volumes. */
export async function removeStackObjects(
  work: StackWork,
  { secrets, configs, networks }: StackObjects,
): Promise<void> {
  for (const { ID, Spec } of secrets) await remove(work, "secret", ID, Spec.Name);
  for (const { ID, Spec } of configs) await remove(work, "config", ID, Spec.Name);
  for (const { Id, Name } of networks) await remove(work, "network", Id, Name);
}

/**
 * Waits until no task of `users`, which are removed, runs any more. Those on nodes that are down never report their end.
 * @param filters find their tasks
 * @returns how many still run after their grace period
 */
async function stopped(
  work: StackWork,
  filters: Filters,
  users: readonly Service[],
): Promise<number> {
  const { api, clock } = work;
  if (users.length === 0) return 0;
  // The containers of a task stop one after the other.
  const graceOf = ({ Spec }: Service): number =>
    containerSpecs(Spec).reduce(
      (ms, { StopGracePeriod: ns }) => ms + (ns ? ns / NS_PER_MS : DEFAULTS.stopGraceMs),
      0,
    );
  const graceMs = Math.max(...users.map(graceOf));
  const deadline = clock.monotonic() + graceMs + STOP_MARGIN_MS;
  const ids = new Set(users.map(({ ID }) => ID));
  const query = { filters };
  const read = (): Promise<readonly [readonly Task[], readonly Node[]]> =>
    Promise.all([send(api, "GET /tasks", { query }), send(api, "GET /nodes")]);
  let count = 0;
  for await (const [tasks, nodes] of polls(read, work)) {
    const up = new Set(nodes.filter(({ Status }) => Status.State !== "down").map(({ ID }) => ID));
    const running = tasks.filter(
      (task) => ids.has(task.ServiceID ?? "") && up.has(task.NodeID ?? "") && !hasEnded(task),
    );
    count = running.length;
    if (count === 0 || clock.monotonic() >= deadline) break;
  }
  return count;
}
