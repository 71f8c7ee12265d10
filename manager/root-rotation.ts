import { finishRotation, markForRotation, planRotation } from "../ca/rotation.ts";
import type { Node, RootCa } from "../proto/generated.ts";
import { decidedBy } from "./store/asker.ts";
import { runController, type Controller, type WithStore } from "./store/controller.ts";
import type { Transaction } from "./store/transaction.ts";

/** Time between two batches of nodes that are told to renew their certificates, milliseconds. */
const ROUND_MS = 3_000;

function rotatingCa({ view }: Pick<Transaction, "view">): RootCa | undefined {
  for (const { rootCa } of view.cluster.all()) if (rootCa?.rootRotation) return rootCa;
  return undefined;
}

/** Whether the node was issued a certificate of the next root. The node reports it only once it uses it. */
function hasRenewed({ certificate }: Node, { rootRotation }: RootCa): boolean {
  const intermediate = rootRotation?.crossSignedCaCert.trim() ?? "";
  return intermediate !== "" && (certificate?.certificate.includes(intermediate) ?? false);
}

/**
 * Completes a rotation of the root CA. It tells the nodes to renew their certificates, one batch after another, and
 * when every node has a certificate of the next root, makes that root the cluster's. A new leader continues where
 * the last one stopped. A node that is down delays the end until it returns or is removed.
 */
class RootRotation implements Controller {
  readonly kinds = ["cluster"] as const;
  readonly #modules: WithStore;
  #nextRoundMs = 0;

  constructor(modules: WithStore) {
    this.#modules = modules;
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    if (!rotatingCa(store)) {
      // The first round of the next rotation does not wait.
      this.#nextRoundMs = 0;
      return undefined;
    }
    const nowMs = clock.monotonic();
    if (nowMs >= this.#nextRoundMs) {
      this.#nextRoundMs = nowMs + ROUND_MS;
      await store.update((tx) => this.#step(tx), decidedBy("root rotation", signal));
    }
    return this.#nextRoundMs - nowMs;
  }

  #step(tx: Transaction): void {
    const { random, log } = this.#modules;
    const rootCa = rotatingCa(tx);
    if (!rootCa) return;
    const nodes = [...tx.view.node.all()];
    const { waitingFor } = planRotation(rootCa, nodes);
    const { mark } = planRotation(
      rootCa,
      nodes.filter((node) => !hasRenewed(node, rootCa)),
    );
    for (const id of mark) {
      const node = tx.view.node.get(id);
      if (node) tx.update("node", markForRotation(node));
    }
    if (waitingFor.length > 0) return;
    log.info("every node has a certificate of the new root CA: the rotation is complete");
    for (const cluster of tx.view.cluster.all())
      tx.update("cluster", { ...cluster, rootCa: finishRotation(rootCa, { random }) });
    // Join tokens contain the digest of the old root: no node could join with them.
    for (const token of tx.view.joinToken.all()) tx.remove("joinToken", token);
  }
}

export function runRootRotation(modules: WithStore, signal: AbortSignal): Promise<void> {
  return runController(new RootRotation(modules), modules, signal);
}
