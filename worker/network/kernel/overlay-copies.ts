import type { Overlay, OverlayDelta } from "../overlays.ts";
import type { LocalOverlay, Switched } from "./local-overlay.ts";
import { OverlayCopy, type ChangedOverlay } from "./overlay-copy.ts";
import type { OverlaysInUse } from "./reconciler.ts";

export class OverlayCopies {
  readonly #nodeId: string;
  #switched: Switched;
  /** By network id. */
  readonly #copies = new Map<string, OverlayCopy>();
  readonly #inUse = new Map<string, LocalOverlay>();

  constructor(nodeId: string, switched: Switched) {
    this.#nodeId = nodeId;
    this.#switched = switched;
  }

  get inUse(): OverlaysInUse {
    return this.#inUse;
  }

  /** Applies the changes of an overlay. Without a map, the overlay is no longer used here. */
  take(map: Overlay | undefined, delta: OverlayDelta): ChangedOverlay {
    const { networkId, changes } = delta;
    const known = this.#copies.get(networkId);
    if (map && known?.canFollow(delta) && known.keepsMtu(map, delta)) {
      const changed = known.follow(map, changes);
      this.#use(networkId, known);
      return changed;
    }
    const copy = map && new OverlayCopy(map, this.#nodeId, this.#switched);
    this.#use(networkId, copy);
    return { before: known?.local ?? null, after: copy?.local ?? null, isOfNodes: true };
  }

  /**
   * Replaces the nodes that have switched to the WireGuard tunnel. The caller then has to compare all overlays with the
   * kernel.
   */
  useSwitched(switched: Switched): void {
    this.#switched = switched;
    for (const [networkId, { map }] of this.#inUse)
      this.#use(networkId, new OverlayCopy(map, this.#nodeId, switched));
  }

  clear(): void {
    this.#copies.clear();
    this.#inUse.clear();
  }

  #use(networkId: string, copy: OverlayCopy | undefined): void {
    if (copy) this.#copies.set(networkId, copy);
    else this.#copies.delete(networkId);
    if (copy?.local) this.#inUse.set(networkId, copy.local);
    else this.#inUse.delete(networkId);
  }
}
