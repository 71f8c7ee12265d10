/**
 * Docker cannot be told which node a slot belongs on. So services with data are created without replicas and scaled up one
 * slot at a time, while only the node of that slot is active. The others are paused, which leaves their tasks alone.
 */
import type { Api } from "../../api.ts";
import { readService, writeService } from "../../calls/services.ts";
import { tasksOf } from "../../calls/tasks.ts";
import { forEach } from "../../hosts/each.ts";
import { changeNode } from "../../hosts/membership.ts";
import { until } from "../../hosts/until.ts";
import { deadline } from "../../../lib/deadline.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { failedPrecondition, messageOf } from "../../../lib/errors.ts";
import { hasStarted } from "../core/describe.ts";
import { replicasOf, type MovedNode, type MovedService } from "../core/snapshot.ts";
import type { Migration } from "../move.ts";

/** A replica is given up when this many of its tasks were rejected. */
const REJECTIONS_MAX = 2;

/** How long an interrupted command may take to make the nodes active again. */
const CLEAN_UP_MS = 30_000;

type NodeIdOf = (hostname: string) => string;

export function withReplicas(spec: ServiceSpec, Replicas: number): ServiceSpec {
  return { ...spec, Mode: { Replicated: { Replicas } } };
}

/** A service, and how many replicas it has so far. */
interface Growing {
  readonly service: MovedService;
  replicas: number;
  /** Whether the newest replica has yet to start, so that Docker may still place it on any active node. */
  isOpen: boolean;
  /** The ids of the tasks that existed before the last scale-up. Docker keeps those of an earlier attempt. */
  earlier: ReadonlySet<string>;
}

const usableNodes = ({ snapshot }: Migration): readonly MovedNode[] =>
  snapshot.nodes.filter(({ spec }) => spec.Availability !== "drain");

/** Activates one host and pauses the others, or activates all. */
async function activate(
  move: Migration,
  manager: Api,
  nodeIdOf: NodeIdOf,
  only = "",
): Promise<void> {
  await move.onHosts(usableNodes(move), ({ hostname }) =>
    changeNode(move.work, manager, nodeIdOf(hostname), (spec) => ({
      ...spec,
      Availability: only === "" || only === hostname ? "active" : "pause",
    })),
  );
}

/** A slot whose host is not known has never run, and waits for nothing. */
async function slotStarted(
  manager: Api,
  { service, replicas, earlier }: Growing,
): Promise<true | string> {
  const host = service.slots[replicas - 1];
  if (!host) return true;
  const tasks = (await tasksOf(manager, service.name)).filter(
    ({ ID, Slot }) => Slot === replicas && !earlier.has(ID),
  );
  if (tasks.some(hasStarted)) return true;
  const reasons = new Set(tasks.flatMap(({ Status }) => Status.Err ?? []));
  const text = `replica ${replicas} has not started on ${host}: ${[...reasons].join("; ")}`;
  const rejected = tasks.filter(({ Status }) => Status.State === "rejected");
  if (rejected.length >= REJECTIONS_MAX) throw failedPrecondition(text);
  return text;
}

async function scale(move: Migration, manager: Api, { service, replicas }: Growing): Promise<void> {
  await until(move.work, async () => {
    const stored = await readService(manager, service.name);
    await writeService(manager, stored, withReplicas(stored.Spec, replicas), {
      registryAuthFrom: "spec",
    });
    return true;
  });
}

/**
 * Takes back the last replica, which Docker would otherwise start on another host, with an empty volume. Docker scales
 * down on the host with the most replicas. If that is not the last replica's host, only scaling to 0 is sure to remove
 * it.
 */
async function withdraw(move: Migration, manager: Api, one: Growing): Promise<void> {
  const hosts = one.service.slots.slice(0, one.replicas);
  const count = (host: string | undefined): number => hosts.filter((each) => each === host).length;
  const isChosen = hosts.every((host) => count(host) <= count(hosts.at(-1)));
  await scale(move, manager, { ...one, replicas: isChosen ? one.replicas - 1 : 0 });
  one.isOpen = false;
}

async function awaitSlot(move: Migration, manager: Api, one: Growing): Promise<void> {
  if (
    await move.tryFor(
      one.service.name,
      until(move.work, () => slotStarted(manager, one)),
    )
  )
    one.isOpen = false;
  else await withdraw(move, manager, one);
}

async function grow(
  move: Migration,
  manager: Api,
  all: readonly Growing[],
  nodeIdOf: NodeIdOf,
): Promise<void> {
  const { signal } = move.work;
  // A task requested by a killed command must not be scheduled on another node.
  await forEach(
    all.filter(({ isOpen }) => isOpen),
    signal,
    (one) => awaitSlot(move, manager, one),
  );
  const nextHost = ({ service, replicas }: Growing): string => {
    const host = service.slots[replicas] ?? "";
    return usableNodes(move).some(({ hostname }) => hostname === host) ? host : "";
  };
  const isShort = ({ service, replicas }: Growing): boolean =>
    replicas < replicasOf(service.spec) && !move.failedServices.has(service.name);
  for (;;) {
    const first = all.find(isShort);
    if (!first) return;
    const round = all.filter((one) => isShort(one) && nextHost(one) === nextHost(first));
    await activate(move, manager, nodeIdOf, nextHost(first));
    await forEach(round, signal, async (one) => {
      one.earlier = new Set((await tasksOf(manager, one.service.name)).map(({ ID }) => ID));
      one.replicas++;
      one.isOpen = true;
      if (await move.tryFor(one.service.name, scale(move, manager, one)))
        await awaitSlot(move, manager, one);
      else one.isOpen = false;
    });
  }
}

/** After an error or Ctrl-C, no node stays paused, and no replica is left that could start without its data. */
async function cleanUp(
  interrupted: Migration,
  all: readonly Growing[],
  nodeIdOf: NodeIdOf,
): Promise<void> {
  using limit = deadline(interrupted.work.clock, CLEAN_UP_MS, new AbortController().signal);
  const move = interrupted.withSignal(limit.signal);
  try {
    const manager = await move.newManager();
    await forEach(
      all.filter(({ isOpen }) => isOpen),
      limit.signal,
      async (one) => {
        if ((await slotStarted(manager, one).catch(messageOf)) !== true)
          await withdraw(move, manager, one);
      },
    );
    await activate(move, manager, nodeIdOf);
  } catch (error) {
    move.work.onWarning(`nodes may stay paused until the move is continued: ${messageOf(error)}`);
  }
}

/**
 * Scales `services` up to the replicas of their specs, and continues where an interrupted call has stopped. A service with a
 * replica that does not start is noted, and scaled no further. All nodes that are not drained end up active.
 */
export async function placeInDocker(
  move: Migration,
  services: readonly MovedService[],
  nodeIdOf: NodeIdOf,
): Promise<void> {
  const manager = await move.newManager();
  const all = await forEach(services, move.work.signal, async (service): Promise<Growing> => {
    const replicas = replicasOf((await readService(manager, service.name)).Spec);
    return { service, replicas, isOpen: !service.isRenumbered, earlier: new Set() };
  });
  try {
    await grow(move, manager, all, nodeIdOf);
    await activate(move, manager, nodeIdOf);
  } catch (error) {
    await cleanUp(move, all, nodeIdOf);
    throw error;
  }
}
