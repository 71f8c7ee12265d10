/**
 * The temporary volumes into which a restore drill (a test restore) restores a backup set: one backup of all volumes of
 * a replica. They are recognized by name, so any leader can remove leftovers.
 */
import { sleep } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { invalid, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { originalName } from "../../contract/local-volume.ts";
import { formatBytes } from "../../lib/units.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { NodeState, VolumeWorkStep as Step, type StoredBackup } from "../../proto/generated.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { type PlacedVolume, placeOf } from "../volumes/records/copy-draft.ts";
import { fillFromFile } from "./transfer.ts";

/** `skep-drill-VOLUME-ID`. */
const SCRATCH_NAME = /^skep-drill-.+-([\da-z]{25})$/;
/** A drill leaves as much space free as its set takes, within these limits: services write to the same disk. */
const RESERVE_BYTES = { min: 256 * 2 ** 20, max: 5 * 2 ** 30 };
const REMOVE_WAIT_MS = 60_000;
const LOOK_AGAIN_MS = 500;

const scratchLease = (id: string): string => `scratch/${id}`;

/** Removes the scratch volumes that no drill of this leader uses, as soon as their nodes report them. */
export async function removeLeftScratch(modules: DataModules, signal: AbortSignal): Promise<void> {
  const { store, leases, records, clock, log } = modules;
  const left = [...store.view.volumeCopy.all()].filter(({ name, nodeId }) => {
    const id = SCRATCH_NAME.exec(originalName(name))?.[1];
    const isReady = store.view.node.get(nodeId)?.status?.state === NodeState.READY;
    return id !== undefined && isReady && !leases.has(scratchLease(id));
  });
  using limit = deadline(clock, REMOVE_WAIT_MS, signal);
  for (const copy of left)
    try {
      await modules.nodes.onVolume(placeOf(copy), { step: Step.REMOVE }, limit.signal);
      await records.refresh(copy.nodeId, limit.signal);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      log.warn({ volume: copy.name, reason: error.message }, "a scratch volume is left");
    }
}

/** The scratch volumes for one set. Disposal removes them, even after the client has left. */
export class ScratchVolumes implements AsyncDisposable {
  /** Part of the volumes' names. It is random, so that nobody can create such a volume beforehand to get at the data. */
  readonly id: string;
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #lease: Disposable;
  readonly #made: PlacedVolume[] = [];

  constructor(modules: DataModules, client: Client) {
    this.id = newId(modules.random);
    this.#modules = modules;
    this.#client = client;
    this.#lease = modules.leases.take(scratchLease(this.id), "the scratch volumes");
  }

  nameFor(volume: string): string {
    return `skep-drill-${volume}-${this.id}`;
  }

  /**
   * Restores a set on the first of `nodeIds` that has room, and returns that node.
   * @param set for each volume, the copies of its file
   * @throws SwarmError `invalid` if all copies of a file are damaged, `exhausted` if no node has room
   */
  async fill(
    set: readonly (readonly StoredBackup[])[],
    nodeIds: readonly string[],
  ): Promise<string> {
    const { leases, clock } = this.#modules;
    const sizeBytes = set.reduce((sum, [file]) => sum + (file?.sizeBytes ?? 0), 0);
    const reserveBytes = Math.min(RESERVE_BYTES.max, Math.max(RESERVE_BYTES.min, sizeBytes));
    const refusals: string[] = [];
    for (const nodeId of nodeIds) {
      // One drill at a time per node: concurrent ones would each count on the same free space.
      const turn = `scratch-room/${nodeId}`;
      while (leases.has(turn)) await sleep(clock, LOOK_AGAIN_MS, this.#client.signal);
      using _ = leases.take(turn, "the node");
      const refusal = await this.#lackOfRoom(nodeId, sizeBytes + reserveBytes);
      if (refusal !== "") {
        refusals.push(refusal);
        continue;
      }
      for (const copies of set) await this.#restore(nodeId, copies);
      return nodeId;
    }
    const text = `no node has room for a copy of ${formatBytes(sizeBytes)} and a reserve: ${refusals.join("; ")}`;
    throw new SwarmError("exhausted", text);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { clock, records } = this.#modules;
    using _ = this.#lease;
    using limit = deadline(clock, REMOVE_WAIT_MS, new AbortController().signal);
    try {
      for (const placed of this.#made) await this.#remove(placed, limit.signal);
      for (const nodeId of new Set(this.#made.map((placed) => placed.nodeId)))
        await records.refresh(nodeId, limit.signal);
    } catch (error) {
      warn(this.#client, `The scratch volumes will be removed later: ${messageOf(error)}`);
    }
  }

  #add(nodeId: string, volume: string): PlacedVolume {
    const placed = { nodeId, volume: { runtime: "docker", name: this.nameFor(volume) } };
    this.#made.push(placed);
    return placed;
  }

  /** The node's refusal; empty if it has room. */
  async #lackOfRoom(nodeId: string, neededBytes: number): Promise<string> {
    const probe = this.#add(nodeId, "room");
    try {
      await this.#modules.nodes.onVolume(
        probe,
        { step: Step.PREPARE, neededBytes },
        this.#client.signal,
      );
      return "";
    } catch (error) {
      if (!isSwarmError(error, "exhausted")) throw error;
      return error.message;
    }
  }

  async #restore(nodeId: string, copies: readonly StoredBackup[]): Promise<void> {
    for (const file of copies) {
      const to = this.#add(nodeId, volumeOf(file));
      try {
        await fillFromFile(to, file, this.#modules, this.#client);
        await this.#modules.nodes.onVolume(to, { step: Step.COMMIT }, this.#client.signal);
        return;
      } catch (cause) {
        if (!isSwarmError(cause, "invalid")) throw cause;
        const message = `backup ${file.id} on ${file.hostname} is damaged: ${cause.message}`;
        if (file === copies.at(-1)) throw invalid(message, { cause });
        warn(this.#client, message);
      }
    }
  }

  async #remove(placed: PlacedVolume, signal: AbortSignal): Promise<void> {
    await this.#modules.nodes.onVolume(placed, { step: Step.DISCARD }, signal);
    for (;;)
      try {
        await this.#modules.nodes.onVolume(placed, { step: Step.REMOVE }, signal);
        return;
      } catch (error) {
        // The container of the check is still being stopped or removed.
        if (!isSwarmError(error, "failed-precondition", "exists")) throw error;
        await sleep(this.#modules.clock, LOOK_AGAIN_MS, signal);
      }
  }
}
