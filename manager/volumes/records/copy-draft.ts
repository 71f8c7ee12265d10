import { isDeepStrictEqual } from "node:util";
import { claimOf, copyId, type Replica } from "../../../model/data/volume-copies.ts";
import { nodeScopeOf } from "../../../model/data/volume-mounts.ts";
import { make } from "../../../proto/codec.ts";
import type { VolumeCopy, VolumeName } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { copiesOf, volumeLookupOf } from "../../store/volume-lookup.ts";

export interface PlacedVolume {
  readonly nodeId: string;
  readonly volume: VolumeName;
}

/** The time of a change, and the source of data IDs, which the copies of the same data have in common. */
export interface Moment {
  readonly nowMs: number;
  readonly newId: () => string;
}

/**
 * Collects changes to the records of volume copies. Reads include them, unlike a transaction's own view, which shows
 * the old state.
 */
export class CopyDraft {
  readonly view: StoreView;
  /** The machines that were recognized by their volumes as having rejoined: the new node ID, by the old one. */
  readonly rejoinedNodes = new Map<string, string>();
  /** The changed records by ID; null = removed. */
  readonly #changed = new Map<string, VolumeCopy | null>();

  constructor(view: StoreView) {
    this.view = view;
  }

  get size(): number {
    return this.#changed.size;
  }

  get({ nodeId, volume }: PlacedVolume): VolumeCopy | undefined {
    return this.#get(copyId(nodeId, volume));
  }

  /** The record with the changes so far. Returns `copy` itself if the draft has removed it. */
  latest(copy: VolumeCopy): VolumeCopy {
    return this.get(placeOf(copy)) ?? copy;
  }

  /** The stored copies of a volume, with the changes so far. */
  copiesOf(volume: VolumeName): readonly VolumeCopy[] {
    return copiesOf(this.view, volume).flatMap((copy) => this.get(placeOf(copy)) ?? []);
  }

  /** The record, or a new one that is not part of the draft yet. */
  getOrMake(placed: PlacedVolume, newId: () => string): VolumeCopy {
    const { nodeId, volume } = placed;
    const { hostname } = nodeScopeOf(this.view.node.get(nodeId), { nodeId, hostname: "" });
    const fields = { id: copyId(nodeId, volume), runtime: volume.runtime, name: volume.name };
    return this.get(placed) ?? make("VolumeCopy", { ...fields, nodeId, hostname, dataId: newId() });
  }

  claimedBy(replica: Replica): readonly VolumeCopy[] {
    const stored = [...volumeLookupOf(this.view).claimedBy(replica)].map(({ id }) => id);
    return [...new Set([...stored, ...this.#changed.keys()])].flatMap((id) => {
      const copy = this.#get(id);
      return copy && claimOf(copy, replica) ? [copy] : [];
    });
  }

  put(copy: VolumeCopy): void {
    if (isDeepStrictEqual(copy, this.view.volumeCopy.get(copy.id))) this.#changed.delete(copy.id);
    else this.#changed.set(copy.id, copy);
  }

  remove({ id }: VolumeCopy): void {
    this.#changed.set(id, null);
  }

  write(tx: Transaction): void {
    for (const [id, copy] of this.#changed) {
      const stored = this.view.volumeCopy.get(id);
      if (copy && stored) tx.update("volumeCopy", { ...copy, meta: stored.meta });
      else if (copy) tx.create("volumeCopy", copy);
      else if (stored) tx.remove("volumeCopy", stored);
    }
  }

  #get(id: string): VolumeCopy | undefined {
    const changed = this.#changed.get(id);
    return changed === undefined ? this.view.volumeCopy.get(id) : (changed ?? undefined);
  }
}

export function placeOf({ nodeId, runtime, name }: VolumeCopy): PlacedVolume {
  return { nodeId, volume: { runtime, name } };
}
