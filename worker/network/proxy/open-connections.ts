import type { BaseModules } from "../../../lib/base-modules.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Logger } from "../../../lib/log.ts";

/** Time that open connections have to end when the node stops serving, milliseconds. */
const DRAIN_MAX_MS = 500;
const WARN_EVERY_MS = 60_000;

export interface OpenConnection {
  destroy(): void;
}

/** The open connections of all published ports of one protocol, with their limit. */
export class OpenConnections {
  readonly #max: number;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #open = new Set<OpenConnection>();
  #warnedAt = -Infinity;
  #refused = 0;
  #onEmpty: (() => void) | null = null;

  constructor(max: number, { clock, log }: Pick<BaseModules, "clock" | "log">) {
    this.#max = max;
    this.#clock = clock;
    this.#log = log;
  }

  get size(): number {
    return this.#open.size;
  }

  get refused(): number {
    return this.#refused;
  }

  /** Registers a connection; returns false if the limit is reached. */
  add(connection: OpenConnection): boolean {
    if (this.#open.size < this.#max) {
      this.#open.add(connection);
      return true;
    }
    this.#refused++;
    const now = this.#clock.monotonic();
    if (now - this.#warnedAt >= WARN_EVERY_MS) {
      this.#warnedAt = now;
      this.#log.warn(
        { open: this.#max, refused: this.#refused },
        "new connections to published ports are refused: the limit of open connections is reached",
      );
    }
    return false;
  }

  delete(connection: OpenConnection): void {
    if (this.#open.delete(connection) && this.#open.size === 0) this.#onEmpty?.();
  }

  /** Gives open connections a moment to end, then closes the rest. */
  async drain(): Promise<void> {
    if (this.#open.size > 0)
      await new Promise<void>((resolve) => {
        const cancel = this.#clock.after(DRAIN_MAX_MS, resolve);
        this.#onEmpty = () => {
          cancel();
          resolve();
        };
      });
    this.#onEmpty = null;
    for (const connection of this.#open) connection.destroy();
  }
}
