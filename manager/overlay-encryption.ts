import { unableToEncrypt } from "../model/node-encryption.ts";
import { isLost } from "../model/task-state.ts";
import { NodeRole, OverlayEncryption, type Cluster, type Node } from "../proto/generated.ts";
import { unstorable } from "../proto/storable.ts";
import { decidedBy } from "./store/asker.ts";
import { runController, type Controller, type WithStore } from "./store/controller.ts";
import type { StoreView } from "./store/tables.ts";

/**
 * The key of `Cluster.overlay_encryption` (message and field number) in the lists of fields that managers can store.
 */
const FIELD = "Cluster.1500";

/**
 * How long all overlay traffic must have been encrypted before plain text is forbidden. Several times the interval at
 * which nodes describe themselves, so that each has reported the peers to which it still sends plain text.
 */
export const ALL_ENCRYPTED_MS = 60_000;

/**
 * Whether the node is a manager whose version cannot store `FIELD`. One that is not in the Raft group counts too: it
 * could not join again once the field is in use.
 */
function isOldManager({ role, spec, description }: Node): boolean {
  const isManager = role === NodeRole.MANAGER || spec?.desiredRole === NodeRole.MANAGER;
  return isManager && unstorable(description?.storable ?? "").includes(FIELD);
}

/** Whether forbidding plain text would cut nobody off. A node that is down has to reach the others when it returns. */
function isAllEncrypted({ spec }: Cluster, view: StoreView): boolean {
  const nodes = [...view.node.all()];
  return (
    !spec?.plainOverlays &&
    unableToEncrypt(nodes).length === 0 &&
    nodes.every((node) => isLost(node) || !node.description?.networking?.plainPeers.length)
  );
}

/** Moves a swarm that began before 0.7.0 to WireGuard. It only ever increases `cluster.overlay_encryption`. */
class EncryptionSwitch implements Controller {
  readonly kinds = ["cluster", "node"] as const;
  readonly #modules: WithStore<"clock">;
  /** The monotonic time since which no node has reported unencrypted traffic. */
  #sinceMs: number | undefined;

  constructor(modules: WithStore<"clock">) {
    this.#modules = modules;
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    const [cluster] = store.view.cluster.all();
    if (cluster?.overlayEncryption === OverlayEncryption.OFF) {
      // A manager of 0.6.0 may lead again. It would send the nodes back to plain text, and needs its keys for ESP.
      if (![...store.view.node.all()].some(isOldManager))
        await this.#raise(OverlayEncryption.SWITCHING, () => true, signal);
      return undefined;
    }
    if (cluster?.overlayEncryption !== OverlayEncryption.SWITCHING) return undefined;
    if (!isAllEncrypted(cluster, store.view)) return (this.#sinceMs = undefined);
    this.#sinceMs ??= clock.monotonic();
    const waitMs = this.#sinceMs + ALL_ENCRYPTED_MS - clock.monotonic();
    if (waitMs > 0) return waitMs;
    await this.#raise(OverlayEncryption.REQUIRED, isAllEncrypted, signal);
    return undefined;
  }

  async #raise(
    overlayEncryption: OverlayEncryption,
    isDue: typeof isAllEncrypted,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#modules.store.update(
      (tx) => {
        for (const cluster of tx.view.cluster.all())
          if (cluster.overlayEncryption < overlayEncryption && isDue(cluster, tx.view))
            tx.update("cluster", { ...cluster, overlayEncryption, networkBootstrapKeys: [] });
      },
      decidedBy("overlay encryption", signal),
    );
  }
}

export function runOverlayEncryption(
  modules: WithStore<"clock">,
  signal: AbortSignal,
): Promise<void> {
  return runController(new EncryptionSwitch(modules), modules, signal);
}
