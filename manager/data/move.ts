import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { hasWritableBind } from "../../model/task-data.ts";
import {
  VolumeWorkStep as Step,
  type MoveWork,
  type NodeVolume,
  type VolumeName,
} from "../../proto/generated.ts";
import type { ImageCopies } from "./images.ts";
import { discardIncoming, leaseVolume } from "./incoming.ts";
import { listVolumes } from "./inventory.ts";
import { slotLease } from "./leases.ts";
import type { Client, DataModules } from "./modules.ts";
import { mustSuit, planMove, type MovePlan } from "./move-plan.ts";
import { hostnameOf, volumeWork } from "./node-calls.ts";
import { hold, release, replicaName, untilRunsAgain } from "./replicas.ts";

/** A volume is copied again while its task runs, as long as the last copy took longer than this: less is left then. */
const QUICK_COPY_MS = 3_000;
const LIVE_COPIES_MAX = 3;

/** The step that is reported to the client for each run of rsync. */
const RUNS = {
  copy: Step.RECEIVE,
  "copy-changes": Step.RECEIVE,
  verify: Step.COMPARE,
  repair: Step.REPAIR,
} as const;

/** A volume as it is on the source, and its name on the target. */
interface Moved {
  readonly found: NodeVolume;
  readonly to: VolumeName;
}

/**
 * Moves one replica with its local volumes. The replica belongs to the source until the single write that releases its
 * hold. Whatever ends the move before that lets it start on the source again, whose data is never changed.
 */
class Move {
  readonly #plan: MovePlan;
  readonly #overwrite: boolean;
  readonly #modules: DataModules;
  readonly #client: Client;

  constructor(plan: MovePlan, overwrite: boolean, modules: DataModules, client: Client) {
    this.#plan = plan;
    this.#overwrite = overwrite;
    this.#modules = modules;
    this.#client = client;
  }

  /** Checks the target, and copies while the replica runs. */
  async prepare(images: ImageCopies): Promise<readonly Moved[]> {
    const { task, target, volumes } = this.#plan;
    const all: Moved[] = [];
    let neededBytes = 0;
    for (const { from, to } of volumes) {
      const found = await this.#measure(from);
      neededBytes += Math.max(0, found.sizeBytes);
      await this.#onTarget(Step.PREPARE, { found, to }, neededBytes);
      all.push({ found, to });
    }
    await images.sendAhead(task, target.id, this.#client);
    for (const moved of all)
      for (let copies = 0; copies < LIVE_COPIES_MAX; copies++) {
        const { clock } = this.#modules;
        const began = clock.monotonic();
        await this.#run(copies === 0 ? "copy" : "copy-changes", moved, false);
        if (clock.monotonic() - began < QUICK_COPY_MS) break;
      }
    return all;
  }

  /** Stops the replica, completes and verifies the copies, and lets it start on the target. */
  async switch(all: readonly Moved[]): Promise<void> {
    const { task, target } = this.#plan;
    const { store, leases } = this.#modules;
    using _ = leases.take(slotLease(task.serviceId, task.slot), replicaName(task));
    await hold(this.#modules, task, this.#client);
    for (const moved of all) await this.#complete(moved);
    mustSuit(store, task, store.view.node.resolve(target.id));
    for (const moved of all) await this.#onTarget(Step.COMMIT, moved);
    await release(this.#modules, task, target.id, this.#client.signal);
  }

  async #measure({ runtime, name }: VolumeName): Promise<NodeVolume> {
    const request = { name, withSizes: true, node: this.#plan.task.nodeId };
    const { volumes, unasked } = await listVolumes(this.#modules, request, this.#client.signal);
    const found = volumes.find(({ volume }) => volume?.runtime === runtime);
    if (found?.isLocal) return found;
    const text = `volume ${name} is not a directory on its node's disk, so it cannot be copied`;
    throw new SwarmError("failed-precondition", unasked[0]?.reason ?? text);
  }

  async #complete(moved: Moved): Promise<void> {
    await this.#run("copy-changes", moved, true);
    try {
      await this.#run("verify", moved, true);
    } catch (error) {
      // A program that writes through a memory mapping changes files without changing their times.
      if (!isSwarmError(error, "aborted")) throw error;
      await this.#run("repair", moved, true);
      await this.#run("verify", moved, true);
    }
  }

  async #onTarget(step: Step, { found, to }: Moved, neededBytes = 0): Promise<void> {
    const fields = { volume: to, labels: found.labels, overwrite: this.#overwrite, mustRest: true };
    const work = volumeWork({ step, neededBytes, ...fields });
    await this.#modules.nodes.call({ nodeId: this.#plan.target.id, work }, this.#client.signal);
  }

  #run(step: keyof typeof RUNS, { found, to }: Moved, mustRest: boolean): Promise<void> {
    const { task, target } = this.#plan;
    const totalBytes = step === "copy" ? Math.max(0, found.sizeBytes) : 0;
    const progress = { step, subject: to.name, node: hostnameOf(target), totalBytes };
    let doneBytes = 0;
    const onSent = (bytes: number): void =>
      this.#client.tell({ ...progress, doneBytes: (doneBytes += bytes) });
    onSent(0);
    const send = volumeWork({ step: Step.SEND, volume: found.volume, mustRest });
    const sender = { nodeId: task.nodeId, work: send };
    const receiver = { nodeId: target.id, work: volumeWork({ step: RUNS[step], volume: to }) };
    return this.#modules.nodes.connect({ sender, receiver }, onSent, this.#client.signal);
  }
}

/** See `MoveWork`. Resolves when the replica runs on the target. */
export async function moveReplica(
  request: MoveWork,
  { images, ...modules }: DataModules & { readonly images: ImageCopies },
  client: Client,
): Promise<void> {
  const plan = planMove(modules.store, request);
  const { task, target, volumes } = plan;
  const subject = replicaName(task);
  const incoming = volumes.map(({ to }) => ({ nodeId: target.id, volume: to }));
  const taken: Disposable[] = [];
  using _ = { [Symbol.dispose]: () => taken.forEach((lease) => lease[Symbol.dispose]()) };
  for (const { from } of volumes)
    taken.push(leaseVolume(modules, { nodeId: task.nodeId, volume: from }));
  for (const placed of incoming) taken.push(leaseVolume(modules, placed));
  if (hasWritableBind(task.spec))
    client.tell({ step: "warning", message: `the bind mounts of ${subject} are not copied` });
  try {
    const move = new Move(plan, request.overwrite, modules, client);
    await move.switch(await move.prepare(images));
    await untilRunsAgain(modules, { task, nodeId: target.id }, client);
  } finally {
    for (const placed of incoming) await discardIncoming(modules, placed);
  }
  client.tell({ step: "moved", subject, node: hostnameOf(target) });
  const node = modules.nodes.nameOf(task.nodeId);
  for (const { from } of volumes) client.tell({ step: "kept", subject: from.name, node });
}
