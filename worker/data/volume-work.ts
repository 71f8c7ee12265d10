import { existsSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Readable } from "node:stream";
import {
  incomingName,
  isReplacedName,
  originalName,
  replacedName,
} from "../../contract/local-volume.ts";
import { linked, onAbort } from "../../lib/abort.ts";
import { unreachable } from "../../lib/assert.ts";
import type { Clock } from "../../lib/clock.ts";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { formatBytes } from "../../lib/units.ts";
import { make } from "../../proto/codec.ts";
import {
  VolumeWorkStep as Step,
  type AccessOutput,
  type VolumeWork,
} from "../../proto/generated.ts";
import type { Frozen } from "../runtime/freezes.ts";
import type { VolumeStore } from "../runtime/node-data.ts";
import { dataOf } from "./data-outputs.ts";
import { freezesOf } from "./freeze-work.ts";
import { FILLED, prepareNote } from "./generation.ts";
import { fingerprintOf, measure } from "./volume-measures.ts";
import { hasEntries, settleSwap, swapData } from "../runtime/volume-swap.ts";
import { inDataProcess } from "./process/data-process.ts";
import { copyLocally, receive, send } from "./rsync.ts";
import { pack, unpack } from "./tar.ts";
import { syncDisk } from "./tool.ts";
import { mustHaveTools } from "./trees/probe.ts";
import { markOf } from "./trees/scan.ts";
import { isRelease } from "./trees/send.ts";
import { isImageVolume } from "../../contract/image-volume.ts";
import { takeOverSource } from "../runtime/volume-source.ts";

/** Space that has to stay free besides the data, which may grow while it is copied. */
const SPARE_BYTES = 64 << 20;
const SPARE_SHARE = 0.1;

/**
 * One step of a move, backup or restore, on one volume of this node. New data is first written to a temporary
 * "incoming" volume (`NAME.skep-incoming`), and a commit then swaps it in.
 */
export class VolumeStep {
  readonly #work: VolumeWork;
  readonly #name: string;
  readonly #store: VolumeStore;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  constructor(work: VolumeWork, stores: readonly VolumeStore[], clock: Clock, signal: AbortSignal) {
    const { runtime = "", name = "" } = work.volume ?? {};
    const store = stores.find((one) => one.runtime === runtime);
    if (!store || name === "")
      throw failedPrecondition(`it has no volumes of the runtime "${runtime}"`);
    this.#work = work;
    this.#name = name;
    this.#store = store;
    this.#clock = clock;
    this.#signal = signal;
  }

  async *run(input: Readable): AsyncIterable<AccessOutput> {
    const { step } = this.#work;
    await settleSwap(this.#name, { store: this.#store, signal: this.#signal });
    await this.#settleSource();
    switch (step) {
      case Step.PREPARE:
        return await this.#prepare();
      case Step.SEND:
        return yield* dataOf(send(await this.#source(), input, this.#signal));
      case Step.RECEIVE:
        return yield* this.#receive("copy", input);
      case Step.COMPARE:
        return yield* this.#receive("compare", input);
      case Step.REPAIR:
        return yield* this.#receive("repair", input);
      case Step.EXPORT:
        return yield* this.#whileFixed((frozen, signal) => this.#export(frozen, signal));
      case Step.MARK:
        return yield* this.#mark();
      case Step.SEND_TREE:
        return yield* this.#whileFixed((frozen, signal) => this.#sendTree(frozen, input, signal));
      case Step.FINGERPRINT:
        return yield await this.#fingerprint();
      case Step.IMPORT:
        return await unpack(await this.#pathOf(this.#incoming), input, this.#signal);
      case Step.COMMIT:
        return yield await this.#commit(await this.#pathOf(this.#incoming));
      case Step.PUT_BACK:
        return yield await this.#putBack();
      case Step.MERGE:
        return yield* this.#merge();
      case Step.DISCARD:
        return await this.#store.remove(this.#incoming, this.#signal);
      case Step.REMOVE:
        await this.#assertUnmounted();
        return await this.#store.remove(this.#name, this.#signal);
      default:
        return unreachable(step, "step");
    }
  }

  /**
   * Finishes an interrupted transfer of an old anonymous volume's files to this image volume: the named volume that
   * keeps the files of an anonymous mount for the replica's next task. Otherwise the step would miss those files, or
   * they would later overwrite committed data.
   */
  async #settleSource(): Promise<void> {
    if (!isImageVolume(this.#name)) return;
    const modules = { store: this.#store, signal: this.#signal };
    const [found] = await this.#store.list(this.#name, this.#signal);
    if (found?.source && !found.isMounted) await takeOverSource(found, this.#clock.now(), modules);
  }

  get #incoming(): string {
    return incomingName(this.#name);
  }

  async #pathOf(name: string): Promise<string> {
    const [found] = await this.#store.list(name, this.#signal);
    if (!found) throw new SwarmError("not-found", `there is no volume ${name}`);
    // Check that the path exists here, since the engine may be on another machine.
    if (found.path !== "" && existsSync(dirname(found.path))) return found.path;
    const text = found.boundDir
      ? `volume ${name} refers to the directory ${found.boundDir}, which Skep does not write to. Stop its services, and fill that yourself, for example with tar`
      : `volume ${name} is a file system of its own, or belongs to a plugin, so it cannot be copied`;
    throw failedPrecondition(text);
  }

  async #assertUnmounted(name: string = this.#name): Promise<void> {
    const [found] = await this.#store.list(name, this.#signal);
    if (!found?.isMounted) return;
    const text = `a container uses volume ${name}: see "docker ps -a --filter volume=${name}" there`;
    throw failedPrecondition(text);
  }

  async #source(): Promise<string> {
    if (this.#work.requireUnmounted) await this.#assertUnmounted();
    const [found] = await this.#store.list(this.#name, this.#signal);
    return found?.source ?? this.#pathOf(this.#name);
  }

  async #mustBeWritable(): Promise<void> {
    if ((await this.#store.list(this.#name, this.#signal)).length === 0) return;
    const path = await this.#pathOf(this.#name);
    if (this.#work.requireUnmounted) await this.#assertUnmounted();
    if (this.#work.overwrite || !hasEntries(path)) return;
    const text = `volume ${this.#name} contains data already: to replace it, use --overwrite`;
    throw new SwarmError("exists", text);
  }

  async #prepare(): Promise<void> {
    // Refuse before anything is sent. Until the commit, only the incoming volume is written.
    await this.#mustBeWritable();
    // What an interrupted transfer has left there must not mix with the new data.
    await this.#store.remove(this.#incoming, this.#signal);
    await this.#store.create(this.#incoming, {}, this.#signal);
    const incoming = await this.#pathOf(this.#incoming);
    // The old data stays until the commit, so the disk needs room for both.
    const { bavail, bsize } = await statfs(incoming);
    const needed = Math.ceil(this.#work.neededBytes * (1 + SPARE_SHARE)) + SPARE_BYTES;
    if (bavail * bsize < needed) {
      const text = `volume ${this.#name} needs ${formatBytes(needed)}, but only ${formatBytes(bavail * bsize)} are free`;
      throw new SwarmError("exhausted", text);
    }
    if (this.#work.seed) await this.#seed(incoming, bavail * bsize - SPARE_BYTES);
  }

  /** Seeds the transfer with a copy of the volume's data, if it fits, so that only differences are sent. */
  async #seed(incoming: string, roomBytes: number): Promise<void> {
    const [found] = await this.#store.list(this.#name, this.#signal);
    if (!found || !hasEntries(found.path)) return;
    if ((await measure(found, this.#signal)).sizeBytes <= roomBytes)
      await copyLocally(found.path, incoming, this.#signal);
  }

  async *#receive(
    pass: "copy" | "compare" | "repair",
    input: Readable,
  ): AsyncIterable<AccessOutput> {
    const path = await this.#pathOf(this.#incoming);
    yield* dataOf(receive({ path, pass }, input, this.#signal));
    // Sync after each run, so that little is left to write while the task is stopped.
    if (pass !== "compare") await this.#sync(path);
  }

  async #readablePath(): Promise<string> {
    const [found] = await this.#store.list(this.#name, this.#signal);
    return found?.boundDir || found?.source || this.#pathOf(this.#name);
  }

  async #fingerprint(): Promise<AccessOutput> {
    const fingerprint = await fingerprintOf(await this.#readablePath(), this.#signal);
    return { kind: "stdout", stdout: Buffer.from(fingerprint) };
  }

  /**
   * Runs `read` on the volume while its tasks are stopped or paused, or on a clone that was made during a pause. Fails
   * if a pause ended before the reading did.
   */
  async *#whileFixed(
    read: (frozen: Frozen | undefined, signal: AbortSignal) => AsyncIterable<AccessOutput>,
  ): AsyncIterable<AccessOutput> {
    const { freezeId, requireUnmounted } = this.#work;
    if (requireUnmounted) await this.#assertUnmounted();
    const frozen = freezeId ? freezesOf(this.#store).get(freezeId, this.#name) : undefined;
    using link = linked(this.#signal);
    const release = frozen && onAbort(frozen.signal, () => link.abort(frozen.signal.reason));
    let isReleased = false;
    try {
      for await (const output of read(frozen, link.signal)) {
        if (isRelease(output)) {
          await frozen?.verify();
          release?.();
          isReleased = true;
        }
        yield output;
      }
      if (!isReleased) await frozen?.verify();
    } finally {
      release?.();
    }
  }

  async *#export(frozen: Frozen | undefined, signal: AbortSignal): AsyncIterable<AccessOutput> {
    const warnings: string[] = [];
    const path = frozen?.clone ?? (await this.#readablePath());
    yield* dataOf(pack(path, (text) => warnings.push(text), signal));
    for (const message of warnings)
      yield { kind: "progress", progress: make("WorkProgress", { step: "warning", message }) };
  }

  async *#mark(): AsyncIterable<AccessOutput> {
    await mustHaveTools(this.#signal);
    const mark = await markOf(await this.#readablePath(), this.#clock, this.#signal);
    yield { kind: "stdout", stdout: Buffer.from(mark) };
  }

  async *#sendTree(
    frozen: Frozen | undefined,
    input: Readable,
    signal: AbortSignal,
  ): AsyncIterable<AccessOutput> {
    const { mark, mayStage } = this.#work;
    const [found] = await this.#store.list(this.#name, signal);
    const path = await this.#readablePath();
    // A staging directory is used only beside a volume's own data. Skep never writes in or beside a directory that a
    // volume binds.
    const stage = found?.path === path ? join(dirname(path), "skep-stage") : undefined;
    const source = { path, clone: frozen?.clone, stage, mayStage, mark };
    yield* inDataProcess("sendVolume", [source], { input, clock: this.#clock, signal });
  }

  async #sync(path: string): Promise<void> {
    await syncDisk(path, this.#signal);
  }

  async *#merge(): AsyncIterable<AccessOutput> {
    const from = await this.#pathOf(this.#incoming);
    const to = await this.#source();
    // Flush first: after a power failure, no name in the volume may have a partial file.
    await this.#sync(from);
    const suffix = replacedName("", this.#clock.now());
    const { existing } = this.#work;
    const modules = { clock: this.#clock, signal: this.#signal };
    const summary = await Array.fromAsync(
      inDataProcess("merge", [{ from, to, existing, suffix }], modules),
    );
    await this.#sync(to);
    yield* summary;
  }

  /** Puts back data that an earlier commit replaced, for an undo. The directory is renamed, so nothing is copied. */
  async #putBack(): Promise<AccessOutput> {
    const { source } = this.#work;
    if (!isReplacedName(source) || originalName(source) !== this.#name)
      throw invalid(`volume ${source} does not hold earlier data of volume ${this.#name}`);
    const path = await this.#pathOf(source);
    if (!hasEntries(path)) throw new SwarmError("not-found", `volume ${source} has no data`);
    await this.#assertUnmounted(source);
    // Create an incoming volume, because a listing recovers from an interrupted swap only for a volume that has one.
    await this.#store.create(this.#incoming, {}, this.#signal);
    const kept = await this.#commit(path);
    await this.#store.remove(source, this.#signal);
    return kept;
  }

  /** Replaces the volume's data with the directory `incoming`. Lists the volume that now holds the old data, if any. */
  async #commit(incoming: string): Promise<AccessOutput> {
    // Flush first: after a power failure, the volume must not have a partial copy under its name.
    await this.#sync(incoming);
    // Check again: a container may have mounted or filled the volume during the transfer.
    await this.#mustBeWritable();
    const store = this.#store;
    const signal = this.#signal;
    const name = this.#name;
    await store.create(name, this.#work.labels, signal);
    const volume = { name, path: await this.#pathOf(name) };
    // Write the new generation (the number beside each copy of a volume that shows which is the latest) under a
    // temporary name first, so that a full disk fails before the swap. With the old generation, the new data would look
    // like a rolled-back snapshot, and another copy could seem newer.
    const publishNote = await prepareNote(volume.path, FILLED, this.#work.generation);
    // The swap is the commit: once `undoInterruptedSwap` has run after a crash, the volume has all of the old data or all of the new.
    // The old data is deleted only afterwards, and only on request.
    const replaced = await swapData(volume, incoming, this.#clock.now(), { store, signal });
    // Publish the generation only after the swap, or the old data could look like the latest copy. A crash in between
    // leaves new data with the old generation. That is safe: none of the leader's records expects a higher one until
    // this step has answered, and the source still exists.
    await publishNote();
    const isKept = replaced !== "" && !this.#work.dropReplaced;
    if (replaced !== "" && !isKept) await store.remove(replaced, signal);
    const kept = make("NodeVolume", { volume: { runtime: store.runtime, name: replaced } });
    return { kind: "inventory", inventory: make("Inventory", { volumes: isKept ? [kept] : [] }) };
  }
}
