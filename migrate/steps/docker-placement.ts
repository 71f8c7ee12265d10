/**
 * Docker cannot be told which node a slot belongs on. So services with data are created without replicas and scaled up one
 * slot at a time, while only the node of that slot is active. The others are paused, which leaves their tasks alone.
 */
import type { Api } from "../../client/api.ts";
import { readService, writeService } from "../../client/calls/services.ts";
import { tasksOf } from "../../client/calls/tasks.ts";
import { forEach } from "../../hosts/each.ts";
import { changeNode } from "../../hosts/membership.ts";
import { about, until } from "../../hosts/until.ts";
import type { ServiceSpec } from "../../lib/docker-api/service-types.ts";
import { hasStarted } from "../core/describe.ts";
import type { MovedService } from "../core/snapshot.ts";
import type { Move } from "../move.ts";

const replicasOf = ({ Mode }: ServiceSpec): number => Mode?.Replicated?.Replicas ?? 0;

/** The spec of a replicated service with another number of replicas. */
export function withReplicas(spec: ServiceSpec, Replicas: number): ServiceSpec {
  return { ...spec, Mode: { Replicated: { Replicas } } };
}

/** A service, and how many replicas it has so far. */
interface Growing {
  readonly service: MovedService;
  replicas: number;
}

/** A slot whose host is not known has never run, and waits for nothing. */
async function slotStarted(manager: Api, { service, replicas }: Growing): Promise<true | string> {
  if (!service.slots[replicas - 1]) return true;
  const tasks = (await tasksOf(manager, service.name)).filter(({ Slot }) => Slot === replicas);
  const reasons = new Set(tasks.flatMap(({ Status }) => Status.Err ?? []));
  return (
    tasks.some(hasStarted) || `replica ${replicas} has not started: ${[...reasons].join("; ")}`
  );
}

async function scale(move: Move, manager: Api, { service, replicas }: Growing): Promise<void> {
  await until(move.work, async () => {
    const stored = await readService(manager, service.name);
    await writeService(manager, stored, withReplicas(stored.Spec, replicas), {
      registryAuthFrom: "spec",
    });
    return true;
  });
}

/** Scales `services` up to the replicas of their specs. It continues where an interrupted call has stopped. */
export async function placeInDocker(
  move: Move,
  manager: Api,
  services: readonly MovedService[],
  nodeIdOf: (hostname: string) => string,
): Promise<void> {
  const { work, snapshot } = move;
  const usable = snapshot.nodes.filter(({ spec }) => spec.Availability !== "drain");
  /** Activates one host, or all. */
  const activate = (only: string): Promise<unknown> =>
    move.onHosts(usable, ({ hostname }) =>
      changeNode(work, manager, nodeIdOf(hostname), (spec) => ({
        ...spec,
        Availability: only === "" || only === hostname ? "active" : "pause",
      })),
    );
  const started = (some: readonly Growing[]): Promise<unknown> =>
    forEach(some, work.signal, (one) =>
      about(
        `service ${one.service.name}`,
        until(work, () => slotStarted(manager, one)),
      ),
    );
  const all = await forEach(services, work.signal, async (service): Promise<Growing> => {
    return { service, replicas: replicasOf((await readService(manager, service.name)).Spec) };
  });
  // A task that an interrupted call has asked for must not find another node active.
  await started(all.filter(({ service }) => !service.isRenumbered));
  const nextHost = ({ service, replicas }: Growing): string => {
    const host = service.slots[replicas] ?? "";
    return usable.some(({ hostname }) => hostname === host) ? host : "";
  };
  for (;;) {
    const open = all.filter(({ service, replicas }) => replicas < replicasOf(service.spec));
    const [first] = open;
    if (!first) break;
    const round = open.filter((one) => nextHost(one) === nextHost(first));
    await activate(nextHost(first));
    for (const one of round) one.replicas++;
    await forEach(round, work.signal, (one) => scale(move, manager, one));
    await started(round);
  }
  await activate("");
}
