import { make } from "../../proto/codec.ts";
import type { NetworkAttachment, Node } from "../../proto/generated.ts";
import type { Allocations } from "./allocations.ts";

/**
 * How long a node keeps its address on a network that it no longer uses, milliseconds. A task that returns within
 * that time finds the network ready.
 */
export const ATTACHMENT_IDLE_MS = 30_000;

/** Plans the addresses of nodes: one on each overlay that a node uses. */
export class NodeAttachments {
  /** When attachments (`node/network`) became unused, oldest first. */
  readonly #idle = new Map<string, number>();
  /** Nodes that lack an address. */
  readonly lacking = new Set<string>();

  /** Milliseconds until the next unused attachment expires; undefined when there is none. */
  waitMs(nowMs: number): number | undefined {
    for (const sinceMs of this.#idle.values())
      return Math.max(0, sinceMs + ATTACHMENT_IDLE_MS - nowMs);
    return undefined;
  }

  /** Ids of nodes with an expired attachment. */
  *expired(nowMs: number): Iterable<string> {
    for (const [key, sinceMs] of this.#idle) {
      if (sinceMs + ATTACHMENT_IDLE_MS > nowMs) return;
      yield key.slice(0, key.indexOf("/"));
    }
  }

  /** Call when a node has changed; `node` is undefined if it was removed. */
  changed(old: Node, node: Node | undefined): void {
    if (!node) this.lacking.delete(old.id);
    if (old.attachments === node?.attachments) return;
    for (const { networkId } of old.attachments)
      if (!node?.attachments.some((attachment) => attachment.networkId === networkId))
        this.#idle.delete(`${old.id}/${networkId}`);
  }

  /**
   * The attachments of `node` when it uses the networks `wanted`; undefined if nothing changes. `onLack` is called
   * for each network without a free address.
   */
  plan(
    node: Node,
    wanted: ReadonlySet<string>,
    {
      allocations,
      nowMs,
      onLack,
    }: {
      readonly allocations: Allocations;
      readonly nowMs: number;
      readonly onLack: (networkId: string, reason: string) => void;
    },
  ): readonly NetworkAttachment[] | undefined {
    const kept = node.attachments.filter(({ networkId }) => {
      const isUsed = wanted.has(networkId);
      return this.#isKept(`${node.id}/${networkId}`, isUsed, allocations.network(networkId), nowMs);
    });
    const added: NetworkAttachment[] = [];
    this.lacking.delete(node.id);
    for (const networkId of wanted) {
      const network = allocations.network(networkId);
      if (!network || kept.some((attachment) => attachment.networkId === networkId)) continue;
      const address = network.pick({ owner: `node/${node.id}`, kind: "node", nodeId: node.id }, "");
      if (typeof address === "string") {
        // A node that has just gained IPv6 support gets IPv6 addresses only on the overlays that it joins next, because
        // its running tasks have none.
        const ipv6 = node.description?.networking?.ipv6 ? network.ipv6With(address) : "";
        const addresses = ipv6 === "" ? [address] : [address, ipv6];
        added.push(make("NetworkAttachment", { networkId, addresses }));
      } else {
        this.lacking.add(node.id);
        onLack(networkId, address.reason);
      }
    }
    const isSame = added.length === 0 && kept.length === node.attachments.length;
    return isSame ? undefined : [...kept, ...added];
  }

  #isKept(key: string, isUsed: boolean, network: object | undefined, nowMs: number): boolean {
    if (!network) return false;
    if (isUsed) {
      this.#idle.delete(key);
      return true;
    }
    const sinceMs = this.#idle.get(key);
    if (sinceMs === undefined) this.#idle.set(key, nowMs);
    return sinceMs === undefined || sinceMs + ATTACHMENT_IDLE_MS > nowMs;
  }
}
