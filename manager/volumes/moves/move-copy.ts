import { isSwarmError } from "../../../lib/errors.ts";
import { volumeKey } from "../../../model/data/volume-copies.ts";
import { generationAbove } from "../../../model/data/volume-generations.ts";
import type { Fields } from "../../../proto/codec.ts";
import {
  VolumeWorkStep as Step,
  type Inventory,
  type NodeVolume,
  type VolumeName,
  type VolumeWork,
} from "../../../proto/generated.ts";
import { transferDirectly } from "../../node-work/direct-transfer.ts";
import type { Client } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";
import type { Replacement } from "./move-records.ts";
import { listVolumesWork, volumeWork } from "../../node-work/node-calls.ts";
import { copiesOf } from "../../store/volume-lookup.ts";
import type { PlacedVolume } from "../records/copy-draft.ts";

/**
 * A volume is copied again while its task runs if the last pass took longer than this, so that less remains for the
 * downtime.
 */
const QUICK_COPY_MS = 3_000;
const LIVE_COPIES_MAX = 3;

/** The receiver's step for each kind of rsync run. The keys are the progress steps that the client sees. */
const RUNS = {
  copy: Step.RECEIVE,
  "copy-changes": Step.RECEIVE,
  verify: Step.COMPARE,
  repair: Step.REPAIR,
} as const;

/** Copies one volume to another node. The source's data is never changed. */
export class VolumeTransfer {
  readonly from: PlacedVolume;
  readonly to: PlacedVolume;
  readonly #modules: DataModules;
  readonly #client: Client;
  #found: Pick<NodeVolume, "labels" | "sizeBytes"> = { labels: {}, sizeBytes: 0 };
  /**
   * How the last run was sent. After a relay through the leader, later runs skip the direct attempt, whose timeout
   * would add to the downtime.
   */
  #route: "direct" | "relayed" | undefined;

  constructor(from: PlacedVolume, to: PlacedVolume, modules: DataModules, client: Client) {
    this.from = from;
    this.to = to;
    this.#modules = modules;
    this.#client = client;
  }

  /** Checks that the target has room for the volume besides `otherBytes`. Returns the bytes that are still to be written. */
  async prepare(
    { overwrite, dropReplaced: seed }: Replacement,
    otherBytes: number,
  ): Promise<number> {
    const { nodeId, volume } = this.from;
    const work = listVolumesWork({ name: volume.name, withSizes: true });
    const { volumes } = await this.#modules.nodes.call({ nodeId, work }, this.#client.signal);
    const found = volumes.find((one) => one.volume && volumeKey(one.volume) === volumeKey(volume));
    this.#found = { labels: found?.labels ?? {}, sizeBytes: Math.max(0, found?.sizeBytes ?? 0) };
    const neededBytes = otherBytes + this.#found.sizeBytes;
    await this.#onTarget({ step: Step.PREPARE, neededBytes, overwrite, seed });
    return seed ? 0 : this.#found.sizeBytes;
  }

  /** Copies the volume while it is in use. */
  async copyLive(): Promise<void> {
    const { clock } = this.#modules;
    for (let copies = 0; copies < LIVE_COPIES_MAX; copies++) {
      const began = clock.monotonic();
      await this.#run(copies === 0 ? "copy" : "copy-changes", false);
      if (clock.monotonic() - began < QUICK_COPY_MS) return;
    }
  }

  /** Completes and verifies the copy, when nothing uses the volume. */
  async complete(): Promise<void> {
    await this.#run("copy-changes", true);
    try {
      await this.#run("verify", true);
    } catch (error) {
      // The checksums differ: writes through mmap can change a file without its mtime, so the copy skipped it. Repair by
      // checksum.
      if (!isSwarmError(error, "aborted")) throw error;
      await this.#run("repair", true);
      await this.#run("verify", true);
    }
  }

  /**
   * Makes the received data the content of the target's volume. Returns the volumes in which that volume's previous
   * data is kept.
   */
  async commit(replacement: Replacement): Promise<readonly VolumeName[]> {
    const { view, version } = this.#modules.store;
    const generation = generationAbove(copiesOf(view, this.to.volume), version);
    const { volumes } = await this.#onTarget({ step: Step.COMMIT, generation, ...replacement });
    return volumes.flatMap(({ volume }) => volume ?? []);
  }

  #onTarget(fields: Fields<VolumeWork>): Promise<Inventory> {
    const work = { labels: this.#found.labels, requireUnmounted: true, ...fields };
    return this.#modules.nodes.onVolume(this.to, work, this.#client.signal);
  }

  async #run(step: keyof typeof RUNS, requireUnmounted: boolean): Promise<void> {
    const { from, to } = this;
    const { nodes } = this.#modules;
    const totalBytes = step === "copy" ? this.#found.sizeBytes : 0;
    const progress = { step, subject: to.volume.name, node: nodes.nameOf(to.nodeId), totalBytes };
    const onSent = (doneBytes: number): void => this.#client.report({ ...progress, doneBytes });
    const send = volumeWork({ step: Step.SEND, volume: from.volume, requireUnmounted });
    const receive = volumeWork({ step: RUNS[step], volume: to.volume });
    const receiver = { nodeId: to.nodeId, work: receive };
    if (this.#route !== "relayed") {
      const ends = { senderId: from.nodeId, send: () => send, receiver };
      const transfer = {
        ...ends,
        subject: to.volume.name,
        onSent,
        isRepeat: this.#route === "direct",
      };
      const isDone = await transferDirectly(transfer, this.#modules, this.#client);
      this.#route = isDone ? "direct" : "relayed";
      if (isDone) return;
    }
    onSent(0);
    const sender = { nodeId: from.nodeId, work: send };
    await nodes.relay({ sender, receiver }, onSent, this.#client.signal);
  }
}
