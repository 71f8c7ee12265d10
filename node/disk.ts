import { NS_PER_MS } from "../lib/units.ts";
import { mkdtemp, open, rm, statfs } from "node:fs/promises";
import path from "node:path";
import type { Clock } from "../lib/clock.ts";
import { messageOf } from "../lib/errors.ts";
import { awakeTime } from "../lib/stalls.ts";
import { make } from "../proto/codec.ts";
import type { DiskReport } from "../proto/generated.ts";
import { FREE_BYTES_LOW } from "../raft/shell/driver/free-space.ts";

/** Number of writes that are timed. The median counts, since a single write can be slow on any disk. */
const WRITES = 5;
/** About the size of a small change in the log. */
const WRITE_BYTES = 512;
/** A shorter time is below the precision of the measurement. */
const MIN_MS = 0.01;

export class Disk {
  readonly #directory: string;
  readonly #clock: Clock;
  /** The measurement in progress; concurrent callers share its result. */
  #look: Promise<DiskReport> | undefined;

  constructor(directory: string, clock: Clock) {
    this.#directory = directory;
    this.#clock = clock;
  }

  /** Returns the free space and how long a small write takes to become durable. Never rejects. */
  report(): Promise<DiskReport> {
    this.#look ??= this.#take().finally(() => {
      this.#look = undefined;
    });
    return this.#look;
  }

  async #take(): Promise<DiskReport> {
    let freeBytes = 0;
    try {
      const { bavail, bsize } = await statfs(this.#directory);
      freeBytes = bavail * bsize;
      const syncNs = Math.round((await this.#timeWrites()) * NS_PER_MS);
      return make("DiskReport", { freeBytes, neededBytes: FREE_BYTES_LOW, syncNs });
    } catch (error) {
      const err = messageOf(error);
      return make("DiskReport", { freeBytes, neededBytes: FREE_BYTES_LOW, err });
    }
  }

  /** Median duration of a write, milliseconds. */
  async #timeWrites(): Promise<number> {
    // A separate directory, because users may keep files of any name next to the state.
    const place = await mkdtemp(path.join(this.#directory, "disk-test-"));
    const times: number[] = [];
    try {
      await using handle = await open(path.join(place, "writes"), "wx", 0o600);
      for (let i = 0; i < WRITES; i++) {
        const tookMs = await this.#time(async () => {
          await handle.write(Buffer.alloc(WRITE_BYTES, i));
          await handle.datasync();
        });
        // Subtract the event loop's own delay. It is measured with the same number of calls, of a kind that needs no
        // disk.
        const ownMs = await this.#time(() => handle.stat().then(() => handle.stat()));
        times.push(Math.max(MIN_MS, tookMs - ownMs));
      }
    } finally {
      await rm(place, { recursive: true, force: true });
    }
    return times.toSorted((a, b) => a - b)[Math.floor(WRITES / 2)] ?? 0;
  }

  async #time(work: () => Promise<unknown>): Promise<number> {
    const begunMs = awakeTime(this.#clock);
    await work();
    return awakeTime(this.#clock) - begunMs;
  }
}
