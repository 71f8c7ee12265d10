import type { Difference } from "./difference.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import type { ChangedOverlay } from "./overlay-copy.ts";

/** Overlays in use on this node, by network id. */
export type OverlaysInUse = ReadonlyMap<string, LocalOverlay>;

export type ChangedOverlays = ReadonlyMap<string, ChangedOverlay>;

/** Keeps one part of the kernel's configuration in line with the overlays in use. One call at a time. */
export interface Reconciler {
  /**
   * Updates the kernel for what changed, at a cost that does not depend on the size of the overlays. If an entry
   * fails, the others are still updated, and the call throws afterwards.
   */
  change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void>;
  /** Compares the kernel with the overlays and repairs differences. Returns the external changes. */
  reconcile(all: OverlaysInUse): Promise<readonly Difference[]>;
  /**
   * Whether its regular comparison can be left out while the kernel reports no change: all that it needs is reported by
   * `ip monitor`, or checked by {@link isLost}. @default false
   */
  canRest?(all: OverlaysInUse): boolean;
  /** A cheap check for damage that must not wait. It runs whenever the regular comparison is left out. */
  isLost?(all: OverlaysInUse): Promise<boolean>;
  /**
   * Removes its state on the host, including what an earlier run left. State in the overlays' network namespace is
   * removed with that namespace.
   */
  clear?(): Promise<void>;
  /** Ends helper processes; kernel state stays. */
  close?(): void;
}

export interface ComparingReconciler extends Reconciler {
  /** What {@link Reconciler.reconcile} would repair. Changes nothing in the kernel. */
  compare(all: OverlaysInUse): Promise<readonly Difference[]>;
}
