import type { Deployed } from "../../contract/api/stack-types.ts";
import { send, type Requests } from "../api.ts";
import { tasksOf, listTasks } from "../calls/tasks.ts";
import { polls } from "../progress/poll.ts";
import { needsOtherSpecs, ofAllSpecs, type Snapshot } from "../../contract/views/snapshot.ts";
import { nodeName, tasksByService } from "../../contract/views/swarm.ts";
import type { Work } from "../work.ts";
import { UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";
import { Verdicts, type ServiceProgress } from "./verdicts.ts";

/** Waits until each deployed service has a verdict, and returns those. `onProgress` is called after each poll. With `isRollback`, a service that is rolled back has not failed. */
export async function waitForStack(
  work: Work,
  deployed: readonly Deployed[],
  onProgress: (services: readonly ServiceProgress[]) => void | Promise<void>,
  isRollback = false,
): Promise<readonly ServiceProgress[]> {
  const verdicts = new Verdicts(deployed, isRollback);
  const ids = deployed.map(({ ID }) => ID);
  let services: readonly ServiceProgress[] = [];
  for await (const snapshots of polls(() => readSnapshots(work.api, ids), work)) {
    services = verdicts.see(snapshots, work.clock.monotonic());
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
