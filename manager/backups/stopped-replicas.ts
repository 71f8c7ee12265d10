import { failedPrecondition } from "../../lib/errors.ts";
import type { Task } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import { releaseOn } from "../volumes/holds.ts";
import { LeaseSet } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import {
  hold,
  leaseReplica,
  mustBeHoldable,
  mustStayAvailable,
  replicaName,
  untilRunsAgain,
  usersOf,
} from "../volumes/replicas.ts";

/** The tasks that mount the volume, and run or are about to. */
export function tasksOn({ store }: DataModules, { nodeId, volume }: PlacedVolume): readonly Task[] {
  return usersOf(store.view, store.view.node.resolve(nodeId), volume);
}

/** Throws with `advice` if a task mounts the volume. */
export function mustBeUnused(modules: DataModules, placed: PlacedVolume, advice: string): void {
  const [user] = tasksOn(modules, placed);
  if (!user) return;
  const text = `${replicaName(user)} uses volume ${placed.volume.name}: ${advice}`;
  throw failedPrecondition(text);
}

/** Replicas that are stopped for a backup or restore. They start again on disposal at the latest. */
export class StoppedReplicas implements Disposable {
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #leases = new LeaseSet();
  #tasks: readonly Task[] = [];

  constructor(modules: DataModules, client: Client) {
    this.#modules = modules;
    this.#client = client;
  }

  /** Stops all of `tasks`, or none if one of them could not start again. */
  async stop(tasks: readonly Task[]): Promise<void> {
    for (const task of tasks) mustBeHoldable(this.#modules, task);
    mustStayAvailable(this.#modules, tasks);
    for (const task of tasks) this.#leases.add(leaseReplica(this.#modules, task));
    this.#tasks = tasks;
    for (const task of tasks) await hold(this.#modules, task, this.#client);
  }

  /** Starts them again, and waits until they run. */
  async start(): Promise<void> {
    const modules = this.#modules;
    const client = this.#client;
    const occasion = decidedBy("a copy of volumes", client.signal);
    for (const task of this.#tasks)
      await modules.store.update((tx) => releaseOn(tx, [task], task.nodeId), occasion);
    this[Symbol.dispose]();
    for (const task of this.#tasks)
      await untilRunsAgain(modules, { task, nodeId: task.nodeId }, client);
  }

  [Symbol.dispose](): void {
    this.#leases[Symbol.dispose]();
  }
}
