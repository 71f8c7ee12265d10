/** A node's volumes and backups in memory, and its answers to the leader. It follows worker/data, without tar and rsync. */
import { dirname } from "node:path";
import { SwarmError } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import { incomingName, replacedName } from "../../../contract/local-volume.ts";
import { make } from "../../../proto/codec.ts";
import {
  VolumeWorkStep as Step,
  type AccessOutput,
  type NodeVolume,
  type NodeWork,
  type StoredBackup,
  type VolumeWork,
} from "../../../proto/generated.ts";
import { backupOutputs } from "../../../worker/data/backup-work.ts";
import { FILLED, nextGeneration } from "../../../worker/data/generation.ts";
import { digestsOf, type Digests } from "../../../worker/data/volume-list.ts";
import type { BackupStore } from "../../../worker/runtime/node-data.ts";
import { tarOf } from "../../fakes/tar.ts";
import { snapshotOf } from "../../sim/cluster/snapshot.ts";
import { rowsIn, rowText, type Disk } from "../observed.ts";

const RUNTIME = "docker";

/** An archive has this row if its volume has changed while it was read, so that its files are from different moments. */
export const TORN_ROW = 0;

/** What a request runs in. */
export interface Work {
  readonly input: AsyncIterable<Uint8Array>;
  readonly signal: AbortSignal;
  /** Pauses briefly, so that the node may be killed. Throws if the request was cancelled. */
  readonly pause: () => Promise<void>;
  readonly nowMs: () => number;
  readonly isMounted: (name: string) => boolean;
  readonly onRead: () => void;
  readonly verifyFreeze: (id: string) => void;
}

interface BackupFile {
  readonly backup: StoredBackup;
  readonly content: Buffer;
}

async function collected(input: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of input) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function inventory(volumes: readonly NodeVolume[]): AccessOutput {
  return {
    kind: "inventory",
    inventory: make("Inventory", { volumes, volumeRuntimes: [RUNTIME] }),
  };
}

export class SimDisk implements Disk {
  readonly volumes = new Map<string, readonly number[]>();
  readonly backups = new Map<string, readonly number[]>();
  /** The rows outside named volumes: in directories, in files, and in volumes that end with their containers. */
  readonly paths = new Map<string, readonly number[]>();
  /** What each volume had whenever it was read for a backup. */
  readonly exported: (readonly number[])[] = [];
  readonly #files = new Map<string, BackupFile>();
  readonly #drafts = new Map<string, BackupFile>();
  /** The generations beside each volume. */
  readonly notes = new Map<string, NodeVolume["generations"]>();
  /** How many faults leave no room for backups. */
  fillers = 0;
  /** The id of each volume, by which a machine is recognised. */
  readonly #ids = new Map<string, string>();
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  create(name: string): void {
    if (!this.volumes.has(name)) this.volumes.set(name, []);
  }

  note(name: string, key: string, version: number): void {
    const notes = this.notes.get(name) ?? {};
    this.notes.set(name, { ...notes, [key]: nextGeneration(notes, version) });
  }

  /** Returns the function that puts the volumes back to their present state. Backups are on another disk. */
  snapshot(): () => void {
    return snapshotOf(this.volumes, this.notes, this.#ids);
  }

  clear(): void {
    this.volumes.clear();
    this.notes.clear();
    this.#ids.clear();
  }

  digests(): Digests {
    return digestsOf(this.#list("", { isMounted: () => false }));
  }

  async *answer(request: NodeWork, work: Work): AsyncIterable<AccessOutput> {
    await work.pause();
    if (request.kind === "volume") yield* this.#step(request.volume, work);
    else if (request.kind === "backupFile")
      yield* backupOutputs(request.backupFile, this.#store(), work.input, work.signal);
    else if (request.kind === "listVolumes") {
      const listed = this.#list(request.listVolumes.name, work);
      await work.pause();
      yield inventory(listed);
    } else if (request.kind === "listImages") yield inventory([]);
    else throw new SwarmError("unimplemented", "simulated nodes have no images");
    await work.pause();
  }

  #list(only: string, { isMounted }: Pick<Work, "isMounted">): readonly NodeVolume[] {
    return [...this.volumes]
      .filter(([name]) => only === "" || name === only)
      .map(([name, { length }]) =>
        make("NodeVolume", {
          volume: { runtime: RUNTIME, name },
          sizeBytes: length,
          isLocal: true,
          instanceId: this.#idOf(name),
          isEmpty: length === 0,
          isMounted: isMounted(name),
          generations: this.notes.get(name) ?? {},
        }),
      );
  }

  #remove(name: string): void {
    for (const map of [this.volumes, this.notes, this.#ids]) map.delete(name);
  }

  #idOf(name: string): string {
    if (!this.#ids.has(name)) this.#ids.set(name, newId(this.#random));
    return this.#ids.get(name)!;
  }

  #rowsOf(name: string): readonly number[] {
    const rows = this.volumes.get(name);
    if (rows) return rows;
    throw new SwarmError("not-found", `there is no volume ${name}`);
  }

  async *#step(request: VolumeWork, work: Work): AsyncIterable<AccessOutput> {
    const { step, requireUnmounted, overwrite } = request;
    const name = request.volume?.name ?? "";
    const incoming = incomingName(name);
    const isWritten = step === Step.PREPARE || step === Step.COMMIT || step === Step.PUT_BACK;
    const checksMounts = isWritten || step === Step.SEND || step === Step.EXPORT;
    if ((step === Step.REMOVE || (requireUnmounted && checksMounts)) && work.isMounted(name))
      throw new SwarmError("failed-precondition", `a container uses volume ${name}`);
    const old = this.volumes.get(name) ?? [];
    if (isWritten && !overwrite && old.length > 0)
      throw new SwarmError("exists", `volume ${name} contains data already`);
    if (step === Step.PREPARE) this.volumes.set(incoming, request.seed ? old : []);
    else if (step === Step.REMOVE) this.#remove(name);
    else if (step === Step.DISCARD) this.volumes.delete(incoming);
    else if (step === Step.COMMIT) yield await this.#commit(name, request, work);
    else if (step === Step.PUT_BACK) {
      this.volumes.set(incoming, this.#rowsOf(request.source));
      this.#remove(request.source);
      yield await this.#commit(name, request, work);
    } else if (step === Step.FINGERPRINT) yield { kind: "stdout", stdout: Buffer.from(old.join()) };
    else if (step === Step.SEND || step === Step.EXPORT) {
      const read = step === Step.SEND ? this.#rowsOf(name) : this.#export(name, request, work);
      const rows = read.map(rowText).join("");
      yield { kind: "stdout", stdout: tarOf(rows === "" ? {} : { rows }) };
    } else {
      const rows = rowsIn(await collected(work.input));
      const had = this.#rowsOf(incoming);
      if (step !== Step.COMPARE) this.volumes.set(incoming, rows);
      else if (had.join() !== rows.join()) throw new SwarmError("aborted", "the copy differs");
    }
  }

  #export(name: string, { freezeId }: VolumeWork, work: Work): readonly number[] {
    const rows = this.#rowsOf(name);
    work.onRead();
    if (freezeId !== "") work.verifyFreeze(freezeId);
    if (this.#rowsOf(name) !== rows) return [...rows, TORN_ROW];
    this.exported.push(rows);
    return rows;
  }

  async #commit(
    name: string,
    { dropReplaced, generation }: VolumeWork,
    work: Work,
  ): Promise<AccessOutput> {
    this.note(name, FILLED, generation);
    const old = this.volumes.get(name) ?? [];
    this.volumes.set(name, this.#rowsOf(incomingName(name)));
    this.volumes.set(incomingName(name), []);
    if (old.length === 0) return inventory([]);
    let atMs = work.nowMs();
    while (this.volumes.has(replacedName(name, atMs))) atMs += 1_000;
    const kept = replacedName(name, atMs);
    this.volumes.set(kept, old);
    await work.pause();
    if (dropReplaced) this.volumes.delete(kept);
    return inventory(this.#list(kept, work));
  }

  #store(): BackupStore {
    const files = this.#files;
    const mustHaveRoom = async (): Promise<void> => {
      if (this.fillers > 0) throw new SwarmError("exhausted", "the disk is full");
    };
    const drafts = this.#drafts;
    const received = async (backup: StoredBackup, input: AsyncIterable<Uint8Array>) => {
      const content = await collected(input);
      await mustHaveRoom();
      return { backup: { ...backup, sizeBytes: content.length }, content };
    };
    const keep = (file: BackupFile): void => {
      files.set(file.backup.id, file);
      this.backups.set(file.backup.id, rowsIn(file.content));
    };
    return {
      isChosen: false,
      treeStep: () => {
        throw new SwarmError("unimplemented", "simulated nodes keep no trees");
      },
      list: async (service) =>
        [...files.values()]
          .map(({ backup }) => backup)
          .filter(({ id }) => service === "" || id.startsWith(`${service}.`)),
      mustHaveRoom,
      write: async (backup, input) => keep(await received(backup, input)),
      writeDraft: async (backup, input) =>
        void drafts.set(backup.id, await received(backup, input)),
      finishDraft: async (id) => {
        const draft = drafts.get(id);
        if (!draft) throw new SwarmError("aborted", `the draft of backup ${id} is gone`);
        drafts.delete(id);
        keep(draft);
      },
      discardDrafts: async (id) => {
        for (const one of drafts.keys()) if (dirname(one) === dirname(id)) drafts.delete(one);
      },
      async *read(id) {
        const file = files.get(id);
        if (!file) throw new SwarmError("not-found", `there is no backup ${id}`);
        yield file.content;
      },
      remove: async (id) => {
        files.delete(id);
        this.backups.delete(id);
      },
    };
  }
}
