import { sleep, systemClock } from "../../../lib/clock.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";

/** Pause of each writer after a write. */
const WRITE_PAUSE_MS = 10;

/** Writes through one manager continuously, and records what was acknowledged. */
export class Writer {
  readonly acknowledged: string[] = [];
  readonly #node: SwarmProcess;
  readonly #stop = new AbortController();
  readonly #ended: Promise<void>;

  constructor(node: SwarmProcess) {
    this.#node = node;
    this.#ended = this.#run();
  }

  async #run(): Promise<void> {
    for (let n = 0; !this.#stop.signal.aborted; n++) {
      const config = { Name: `${this.#node.name}-${n}`, Data: "aGk=" };
      try {
        const { ID } = await this.#node.post<{ ID: string }>("/configs/create", config);
        this.acknowledged.push(ID);
      } catch {
        // Not acknowledged: its manager is being replaced, or has lost the leader.
      }
      await sleep(systemClock, WRITE_PAUSE_MS, this.#stop.signal).catch(() => {});
    }
  }

  stop(): Promise<void> {
    this.#stop.abort();
    return this.#ended;
  }
}
