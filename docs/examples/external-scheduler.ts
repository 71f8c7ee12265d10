/**
 * An external scheduler that places the tasks of a service together or not at all ("gang scheduling"), which the
 * built-in one does not do. The service's label `gang.size` says how many belong together. Run it on a manager, as a
 * user who may read its state directory:
 *
 *     node docs/examples/external-scheduler.ts STATE_DIRECTORY gang
 *     swarm service create --scheduler gang --label gang.size=3 --replicas 3 …
 *
 * With autolock, UNLOCK_KEY_FILE names a file with the output of `swarm unlock-key -q`.
 *
 * Several copies may run at once: of two placements of a task, the first counts.
 */
import { readFile } from "node:fs/promises";
import path from "node:path";
import { KeyStore } from "../../ca/key-store.ts";
import { sleep, systemClock } from "../../lib/clock.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { parseUnlockKey } from "../../contract/unlock-key.ts";
import type { Call } from "../../proto/call.ts";
import {
  OffersMessageType,
  PlacementResultOutcome,
  SchedulingService,
  type NodeOffer,
  type OffersMessage,
  type PendingTask,
  type SchedulingApi,
  type TaskPlacement,
} from "../../proto/generated.ts";
import { NodeTls } from "../../proto/node-tls.ts";
import { RpcConnection } from "../../proto/rpc-client.ts";

/** Delay before the next connection, in milliseconds. */
const RECONNECT_MS = 500;

/** The waiting tasks and the nodes, as received so far. */
class Picture {
  readonly tasks = new Map<string, PendingTask>();
  readonly nodes = new Map<string, NodeOffer>();

  apply({ type, tasks, goneTaskIds, nodes, goneNodeIds }: OffersMessage): void {
    if (type === OffersMessageType.COMPLETE) {
      this.tasks.clear();
      this.nodes.clear();
    }
    for (const task of tasks) this.tasks.set(task.id, task);
    for (const id of goneTaskIds) this.tasks.delete(id);
    for (const node of nodes) this.nodes.set(node.id, node);
    for (const id of goneNodeIds) this.nodes.delete(id);
  }
}

/** The policy: places every gang that fits as a whole. Replace this function to change it. */
function plan({ tasks, nodes }: Picture): readonly TaskPlacement[] {
  const free = new Map(
    [...nodes.values()]
      .filter(({ available }) => available)
      .map(({ id, free }) => [id, { cpu: free?.nanoCpus ?? 0, memory: free?.memoryBytes ?? 0 }]),
  );
  const services = new Set([...tasks.values()].map(({ serviceId }) => serviceId));
  return [...services].flatMap((serviceId) => {
    const gang = [...tasks.values()].filter((task) => task.serviceId === serviceId);
    const size = Number(gang[0]?.serviceLabels["gang.size"] ?? 1);
    return gang.length >= size ? placeAll(gang, free) : [];
  });
}

type Free = Map<string, { cpu: number; memory: number }>;

/** Places each task on the emptiest node, or none if some task does not fit. */
function placeAll(gang: readonly PendingTask[], free: Free): readonly TaskPlacement[] {
  const left: Free = new Map([...free].map(([id, room]) => [id, { ...room }]));
  const placements: TaskPlacement[] = [];
  for (const task of gang) {
    const { nanoCpus: cpu = 0, memoryBytes: memory = 0 } = task.reservations ?? {};
    const [best] = [...left]
      .filter(([, room]) => room.cpu >= cpu && room.memory >= memory)
      .toSorted(([, a], [, b]) => b.cpu - a.cpu || b.memory - a.memory);
    if (!best) return [];
    const [nodeId, room] = best;
    left.set(nodeId, { cpu: room.cpu - cpu, memory: room.memory - memory });
    placements.push({ taskId: task.id, nodeId });
  }
  for (const [id, room] of left) free.set(id, room);
  return placements;
}

/** Address of a manager in `node.json`. */
interface Address {
  readonly host: string;
  readonly port: number;
}

/** Follows a manager's stream until it ends, which happens when its leadership does. */
async function follow(api: SchedulingApi, scheduler: string, call: Call): Promise<void> {
  const picture = new Picture();
  for await (const message of api.offers({ scheduler }, call)) {
    picture.apply(message);
    if (message.more) continue;
    const placements = plan(picture);
    if (placements.length === 0) continue;
    const { results } = await api.place({ scheduler, placements }, call);
    for (const { taskId, outcome, lacks } of results) {
      // Do not place it again before the next message removes it.
      if (outcome === PlacementResultOutcome.PLACED) picture.tasks.delete(taskId);
      const why = lacks.map(({ filter, what }) => `${filter}: ${what}`).join(", ");
      console.log(`${taskId}: ${PlacementResultOutcome.PLACED === outcome ? "placed" : why}`);
    }
  }
}

async function main(stateDirectory: string, scheduler: string): Promise<void> {
  const keyFile = process.env["UNLOCK_KEY_FILE"];
  const { signal } = new AbortController();
  const caller = { nodeId: "", role: "none", clusterId: "", addr: "" } as const;
  let hint: string | undefined;
  for (;;) {
    // Read again each time, because certificates are renewed and keys rotated.
    const text = keyFile === undefined ? "" : await readFile(keyFile, "utf8");
    const unlockKey = parseUnlockKey(text.trim()) ?? null;
    const keys = new KeyStore({ stateDirectory, unlockKey }, { clock: systemClock });
    const material = await keys.load();
    if (!material) throw new Error(`${stateDirectory} is not that of a member of a swarm`);
    const node = await readFile(path.join(stateDirectory, "node.json"), "utf8");
    const { advertise } = JSON.parse(node) as { readonly advertise: Address };
    // The local manager names the leader if it does not lead itself.
    const addr = hint ?? `${advertise.host}:${advertise.port}`;
    const credentials = new NodeTls(material).client;
    const connection = new RpcConnection({ addr, credentials, now: () => systemClock.now() });
    try {
      await follow(connection.api(SchedulingService), scheduler, { signal, caller });
    } catch (error) {
      hint = isSwarmError(error, "not-leader") ? error.details["leader"] : undefined;
      if (hint === undefined) console.error(`${addr}: ${messageOf(error)}`);
    } finally {
      connection.close();
    }
    await sleep(systemClock, RECONNECT_MS, signal);
  }
}

const [stateDirectory, scheduler] = process.argv.slice(2);
if (!stateDirectory || !scheduler) {
  console.error("usage: external-scheduler.ts STATE_DIRECTORY NAME");
  process.exitCode = 1;
} else await main(stateDirectory, scheduler);
