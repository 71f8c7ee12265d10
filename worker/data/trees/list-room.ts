/** Shares this process's memory among the passes that a keeper receives at once. */
import { getHeapStatistics } from "node:v8";
import { SwarmError } from "../../../lib/errors.ts";
import type { Entry } from "./listing.ts";

/** What a pass holds for each entry besides its path, which it has twice. */
const ENTRY_BYTES = 1_000;
/** A list below this share of the room is never refused, so that one large volume does not hold up all others. */
const SMALL_SHARE = 1 / 16;

export interface ListShare extends Disposable {
  readonly add: (entry: Pick<Entry, "path">) => void;
}

export class ListRoom {
  readonly #bytesMax: number;
  #takenBytes = 0;

  constructor(bytesMax: number = getHeapStatistics().heap_size_limit / 2) {
    this.#bytesMax = bytesMax;
  }

  /** With `mayRefuse`, `add` throws `unavailable` if the list does not fit beside others. Alone, it always fits. */
  share(mayRefuse: boolean): ListShare {
    let own = 0;
    const release = (): void => {
      this.#takenBytes -= own;
      own = 0;
    };
    const add = ({ path }: Pick<Entry, "path">): void => {
      const bytes = ENTRY_BYTES + 2 * path.length;
      own += bytes;
      this.#takenBytes += bytes;
      const isCrowded = this.#takenBytes > Math.max(this.#bytesMax, own);
      if (!mayRefuse || !isCrowded || own < this.#bytesMax * SMALL_SHARE) return;
      // At once, so that of lists that arrive together, one is left.
      release();
      const text =
        "it has no memory for this list of files beside those of other backups: try again, or give large volumes different schedules";
      throw new SwarmError("unavailable", text);
    };
    return { add, [Symbol.dispose]: release };
  }
}
