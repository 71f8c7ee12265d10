import type { ServiceRollout } from "../../contract/api/rollout-types.ts";
import type { Deployed } from "../../contract/api/stack-types.ts";
import { send, type Requests } from "../api.ts";
import { tasksOf, listTasks } from "../calls/tasks.ts";
import type { Polling } from "../progress/poll.ts";
import { watchRollouts } from "../progress/rollouts.ts";
import { needsOtherSpecs, ofAllSpecs, type Snapshot } from "../../contract/views/snapshot.ts";
import { nodeName, tasksByService } from "../../contract/views/swarm.ts";
import { UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";

export interface ServiceProgress {
  readonly name: string;
  /** `converging` until there is a verdict. An `unplaceable` service has a task that no node has taken for 30 seconds. */
  readonly state: ServiceRollout["State"];
  /** Why it has failed, or is unplaceable. */
  readonly reason: string;
  /** Tasks that run or are complete, and how many should. */
  readonly done: number;
  readonly total: number;
  /** All that the manager has reported. Undefined if the service was removed. */
  readonly rollout: ServiceRollout | undefined;
}

/** Waits until each deployed service has a verdict, and returns those. `onProgress` is called after each poll. With `isRollback`, a service that is rolled back has not failed. */
export async function waitForStack(
  work: Polling & { readonly api: Requests },
  deployed: readonly Pick<Deployed, "ID" | "Name" | "Changed">[],
  onProgress: (services: readonly ServiceProgress[]) => void | Promise<void>,
  isRollback = false,
): Promise<readonly ServiceProgress[]> {
  const asked = {
    [isRollback ? "services" : "updated"]: deployed.flatMap(({ ID, Changed }) =>
      Changed ? ID : [],
    ),
    unchanged: deployed.flatMap(({ ID, Changed }) => (Changed ? [] : ID)),
  };
  let services: readonly ServiceProgress[] = [];
  for await (const rollouts of watchRollouts(work, asked)) {
    const byId = new Map(rollouts.map((one) => [one.Service.ID, one]));
    services = deployed.map(({ ID, Name: name }) => {
      const rollout = byId.get(ID);
      const { State: state = "failed", Done: done = 0, Total: total = 0 } = rollout ?? {};
      const reason = rollout ? (rollout.Reason ?? "") : "it was removed";
      return { name, state, reason, done, total, rollout };
    });
    await onProgress(services);
    if (services.every(({ state }) => state !== "converging")) break;
  }
  return services;
}

/** The current state of the services, in three requests regardless of their number. */
export async function readSnapshots(
  api: Requests,
  ids: readonly string[],
): Promise<ReadonlyMap<string, Snapshot>> {
  if (ids.length === 0) return new Map();
  const services = await send(api, "GET /services", { query: { filters: { id: ids } } });
  if (services.length === 0) return new Map();
  const [tasks, nodes] = await Promise.all([
    listTasks(api, { service: services.map(({ ID }) => ID), [UP_TO_DATE_FILTER]: ["true"] }),
    send(api, "GET /nodes"),
  ]);
  const active = nodes.filter((node) => node.Status.State !== "down");
  const activeNodes = new Map(active.map((node) => [node.ID, nodeName(node)]));
  const byService = tasksByService(tasks);
  const snapshots = services.map(async (service): Promise<readonly [string, Snapshot]> => {
    const own = byService.get(service.ID) ?? [];
    const all = needsOtherSpecs(service, own) ? await tasksOf(api, service.ID) : own;
    return [service.ID, { service, tasks: own, ...ofAllSpecs(all), activeNodes }];
  });
  return new Map(await Promise.all(snapshots));
}
