import { isSwarmError } from "../../lib/errors.ts";
import { ingressOf } from "../../model/overlay.ts";
import { clashOf } from "../../model/used-subnets.ts";
import type { Network, Node } from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import type { Transaction } from "../store/transaction.ts";
import { holdingOfNode } from "./allocations.ts";
import type { AllocationCache } from "./allocation-cache.ts";
import { NodeAttachments } from "./node-attachments.ts";

/** Nodes written in one transaction. Few, because the dispatcher writes nodes as well and would cause conflicts. */
const NODES_PER_TRANSACTION_MAX = 50;

/** Delay before nodes are retried after a write conflict, milliseconds. */
const RACE_WAIT_MS = 1_000;

export class NodeAllocator {
  readonly #cache: AllocationCache;
  readonly #modules: WithStore<"clock" | "log">;
  /** Services that publish ports in ingress mode. While there are any, every node is attached to the ingress network. */
  readonly #publishers = new Set<string>();
  readonly #nodes = new Set<string>();
  readonly #attachments = new NodeAttachments();
  /** Why nodes are not attached to the ingress network, by node id. */
  readonly #clashes = new Map<string, string>();
  #allNodesMarked = true;

  constructor(cache: AllocationCache, modules: WithStore<"clock" | "log">) {
    this.#cache = cache;
    this.#modules = modules;
  }

  markAll(): void {
    this.#allNodesMarked = true;
  }

  /** Marks the nodes that lack an address. */
  retry(): void {
    for (const id of this.#attachments.lacking) this.#nodes.add(id);
  }

  notePublisher(id: string, publishes: boolean): void {
    const before = this.#publishers.size;
    if (publishes) this.#publishers.add(id);
    else this.#publishers.delete(id);
    if ((before === 0) !== (this.#publishers.size === 0)) this.#allNodesMarked = true;
  }

  changed(node: Node, old: Node | undefined, isGone: boolean): void {
    if (old) this.#attachments.changed(old, isGone ? undefined : node);
    if (isGone) {
      this.#cache.allocations.removeNode(node);
      this.#clashes.delete(node.id);
    } else {
      this.#cache.allocations.putNode(node);
      this.#nodes.add(node.id);
    }
  }

  /** Gives nodes the addresses they need. Returns the milliseconds until it has to run again. */
  async allocate(signal: AbortSignal): Promise<number> {
    const { store, clock } = this.#modules;
    if (this.#allNodesMarked) for (const { id } of store.view.node.all()) this.#nodes.add(id);
    this.#allNodesMarked = false;
    for (const id of this.#cache.allocations.moved) this.#nodes.add(id);
    this.#cache.allocations.moved.clear();
    for (const id of this.#attachments.expired(clock.monotonic())) this.#nodes.add(id);
    const ids = [...this.#nodes];
    this.#nodes.clear();
    let isDone = true;
    for (let from = 0; from < ids.length; from += NODES_PER_TRANSACTION_MAX) {
      const slice = ids.slice(from, from + NODES_PER_TRANSACTION_MAX);
      try {
        await this.#cache.update((tx) => {
          for (const id of slice) this.#attachNode(id, tx);
        }, signal);
      } catch (error) {
        if (!isSwarmError(error, "out-of-sequence", "not-found")) throw error;
        for (const id of slice) this.#nodes.add(id);
        isDone = false;
      }
    }
    const waitMs = this.#attachments.waitMs(clock.monotonic()) ?? Infinity;
    return Math.min(waitMs, isDone ? Infinity : RACE_WAIT_MS);
  }

  #attachNode(id: string, tx: Transaction): void {
    const { log, clock } = this.#modules;
    const node = tx.view.node.get(id);
    if (!node) return;
    const wanted = new Set<string>();
    if (node.description?.networking?.overlays) {
      const ingress = this.#publishers.size > 0 ? ingressOf(tx.view.network.all()) : undefined;
      if (ingress && !this.#isKeptOff(ingress, node)) wanted.add(ingress.id);
      for (const networkId of this.#cache.allocations.networksOn(id)) wanted.add(networkId);
    }
    const attachments = this.#attachments.plan(node, wanted, {
      allocations: this.#cache.allocations,
      nowMs: clock.monotonic(),
      onLack: (network, reason) =>
        log.warn({ node: id, network, reason }, "a node has no address on a network"),
    });
    if (!attachments) return;
    const attached = { ...node, attachments };
    this.#cache.draft(holdingOfNode(attached));
    tx.update("node", attached);
  }

  /**
   * Whether the ingress network's subnet overlaps with addresses in use on the node. Such a node does not answer
   * published ports.
   */
  #isKeptOff(ingress: Network, node: Node): boolean {
    const reason = clashOf(ingress, node);
    if (reason === (this.#clashes.get(node.id) ?? "")) return reason !== "";
    if (reason === "") this.#clashes.delete(node.id);
    else {
      this.#clashes.set(node.id, reason);
      this.#modules.log.warn(
        { node: node.id, reason },
        "a node does not answer published ports: recreate the ingress network with another --subnet",
      );
    }
    return reason !== "";
  }
}
