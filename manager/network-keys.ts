import { KEY_PERIOD_MS, untilNextKey, withKey } from "../model/network-keys.ts";
import { isEncrypted, isOverlay } from "../model/overlay.ts";
import { make } from "../proto/codec.ts";
import type { Cluster, EncryptionKey } from "../proto/generated.ts";
import { decidedBy } from "./store/asker.ts";
import { runController, type Controller, type WithStore } from "./store/controller.ts";
import type { StoreView } from "./store/tables.ts";

/** Size of the key from which nodes derive their connection keys (AES-256). */
const KEY_BYTES = 32;

/** Writes the keys for encrypted overlays: a new one every 12 hours, and none while there is no such overlay. */
class NetworkKeys implements Controller {
  readonly kinds = ["cluster", "network"] as const;
  readonly #modules: WithStore<"clock" | "random">;
  /** The newest key, and the monotonic time when the next is due. The key's own time is ahead if any clock ever was. */
  #newest: { readonly lamportTime: number; readonly untilMs: number } | undefined;

  constructor(modules: WithStore<"clock" | "random">) {
    this.#modules = modules;
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store } = this.#modules;
    const [cluster] = store.view.cluster.all();
    if (!cluster) return undefined;
    const isNeeded = hasEncrypted(store.view);
    const { networkBootstrapKeys: keys } = cluster;
    if (!isNeeded && keys.length === 0) return undefined;
    const waitMs = isNeeded ? this.#waitFor(keys) : 0;
    if (waitMs > 0) return waitMs;
    await store.update(
      (tx) => {
        for (const current of tx.view.cluster.all())
          tx.update(
            "cluster",
            hasEncrypted(tx.view) ? this.#withNext(current) : withoutKeys(current),
          );
      },
      decidedBy("network keys", signal),
    );
    return isNeeded ? KEY_PERIOD_MS : undefined;
  }

  /** A key that was added in this term gets its full period, so that all nodes know it before it is used. */
  #waitFor(keys: readonly EncryptionKey[]): number {
    const { clock } = this.#modules;
    const lamportTime = keys.at(-1)?.lamportTime ?? 0;
    if (this.#newest?.lamportTime !== lamportTime) {
      const waitMs =
        this.#newest && keys.length > 0 ? KEY_PERIOD_MS : untilNextKey(keys, clock.now());
      this.#newest = { lamportTime, untilMs: clock.monotonic() + waitMs };
    }
    return this.#newest.untilMs - clock.monotonic();
  }

  #withNext(cluster: Cluster): Cluster {
    const { clock, random } = this.#modules;
    const lamportTime = Math.max(clock.now(), cluster.encryptionKeyLamportClock + 1);
    const next = make("EncryptionKey", {
      subsystem: "networking:ipsec",
      algorithm: "aes-256-gcm",
      key: random.bytes(KEY_BYTES),
      lamportTime,
    });
    return {
      ...cluster,
      networkBootstrapKeys: withKey(cluster.networkBootstrapKeys, next),
      encryptionKeyLamportClock: lamportTime,
    };
  }
}

function withoutKeys(cluster: Cluster): Cluster {
  return { ...cluster, networkBootstrapKeys: [] };
}

function hasEncrypted(view: StoreView): boolean {
  for (const network of view.network.all())
    if (isOverlay(network) && isEncrypted(network.spec?.driver?.options)) return true;
  return false;
}

export function runNetworkKeys(
  modules: WithStore<"clock" | "random">,
  signal: AbortSignal,
): Promise<void> {
  return runController(new NetworkKeys(modules), modules, signal);
}
