import type { Logger } from "../../../lib/log.ts";
import type { DiskReserve } from "../log/disk-reserve.ts";
import { portError, type PortError } from "./port.ts";

/**
 * With less free space than this, only urgent proposals are accepted. The remaining space is reserved for entries that
 * others have committed, and for LevelDB, which needs space to free space. A log that cannot grow ends the member.
 */
export const FREE_BYTES_LOW = 64 * 1024 * 1024;

/** Proposals are accepted again once this much space is free. */
export const FREE_BYTES_ENOUGH = 96 * 1024 * 1024;

/**
 * The reserve (a file that holds disk space for the log) leaves this much free, so that it does not keep a small disk
 * below {@link FREE_BYTES_ENOUGH}.
 */
const SPARE_BYTES = 128 * 1024 * 1024;

/** Interval between two checks of the disk. */
const LOOK_MS = 1000;

const MIB = 1024 * 1024;

export interface FreeSpaceModules {
  /** Returns the free bytes on the disk of the state directory; undefined = unlimited. */
  readonly freeBytes: (() => Promise<number>) | undefined;
  /** Grown while the disk has room. */
  readonly reserve?: Pick<DiskReserve, "grow"> | undefined;
  readonly log: Logger;
}

export class FreeSpace {
  readonly #modules: FreeSpaceModules;
  #bytes = Infinity;
  #low = false;
  #lookNext = -Infinity;
  #looking = false;

  constructor(modules: FreeSpaceModules) {
    this.#modules = modules;
  }

  /** Whether the disk is nearly full. This member must then not add to its log on its own initiative. */
  get low(): boolean {
    return this.#low;
  }

  /** Why proposals that are not urgent are refused; null when they are accepted. */
  get refusal(): PortError | null {
    if (!this.#low) return null;
    const left = Math.floor(this.#bytes / MIB);
    return portError(
      "exhausted",
      `the disk of this manager's state directory is nearly full (${left} MiB left): free some ` +
        `space; changes are accepted again once ${FREE_BYTES_ENOUGH / MIB} MiB are free. If a service has filled it, ` +
        '"swarm service rm SERVICE" and "swarm service scale SERVICE=0" still work; "docker system df -v" shows ' +
        "what uses the space",
    );
  }

  /** Checks the disk if a check is due; `now`: monotonic ms. Called on every tick. */
  async look(now: number): Promise<void> {
    const { freeBytes, reserve, log } = this.#modules;
    if (!freeBytes || this.#looking || now < this.#lookNext) return;
    this.#lookNext = now + LOOK_MS;
    this.#looking = true;
    try {
      reserve?.grow(SPARE_BYTES);
      this.#bytes = await freeBytes();
    } finally {
      this.#looking = false;
    }
    const low = this.#bytes < (this.#low ? FREE_BYTES_ENOUGH : FREE_BYTES_LOW);
    if (low === this.#low) return;
    this.#low = low;
    const fields = { freeBytes: this.#bytes };
    if (low)
      log.error(fields, "the disk is nearly full: only removals and scaling to 0 are accepted");
    else log.info(fields, "the disk has space again: changes are accepted");
  }
}
