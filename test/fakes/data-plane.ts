import assert from "node:assert/strict";
import { Condition } from "../../lib/condition.ts";
import { make } from "../../proto/codec.ts";
import type { NetworkMapMessage, NodeNetworking, Task } from "../../proto/generated.ts";
import {
  NOTHING_FOUND,
  type DataPlane,
  type Inspection,
  type OverlayPaths,
} from "../../worker/network/data-plane.ts";
import type { SavedMaps } from "../../worker/network/maps-file.ts";
import { overlaysOf } from "../../worker/network/node-network.ts";
import type { Overlay, OverlayDelta, OverlayMaps } from "../../worker/network/overlays.ts";
import { PortTroubles } from "../../worker/network/port-troubles.ts";
import type { TaskNetwork } from "../../worker/runtime/runtime.ts";

/** An overlay as a kernel would have it. */
interface Held {
  readonly nodes: Map<string, unknown>;
  readonly tasks: Map<string, unknown>;
  readonly services: Map<string, unknown>;
}

const copyOf = ({ nodes, tasks, services }: Overlay): Held => ({
  nodes: new Map(nodes),
  tasks: new Map(tasks),
  services: new Map(services),
});

/**
 * A data plane in memory. Like a kernel, it is updated only by the changes in `deltas`; it checks that they lead to
 * the same result as the maps.
 */
export class FakeDataPlane implements DataPlane {
  networking: NodeNetworking = make("NodeNetworking", { overlays: true });
  readonly counts = { open: 0, refused: 0, unreachable: 0, repaired: 0, portTroubles: 0 };
  readonly portTroubles = new PortTroubles();
  readonly heldClients = { serviceIds: new Set<string>(), begun: new Condition() };
  /** The overlays in force, by network id. */
  readonly held = new Map<string, Held>();
  /** Number of calls of `follow`. */
  followed = 0;
  /** Number of calls of `review`. */
  reviewed = 0;
  isCleared = false;
  /** The result of {@link connections}. */
  connected: ReadonlyMap<string, number | undefined> = new Map();
  /** Called before a change is in force; may wait. */
  hook: () => Promise<void> | void = () => {};
  #isBusy = false;

  describe(): Promise<NodeNetworking> {
    return Promise.resolve(this.networking);
  }

  async follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): Promise<void> {
    assert.equal(this.#isBusy, false, "one call at a time");
    this.#isBusy = true;
    await this.hook();
    for (const { networkId, isWhole, changes } of deltas) {
      const map = maps.get(networkId);
      if (!map) this.held.delete(networkId);
      else if (isWhole) this.held.set(networkId, copyOf(map));
      else for (const change of changes) this.#change(networkId, change);
    }
    for (const [id, map] of maps) assert.deepEqual(this.held.get(id), copyOf(map), `network ${id}`);
    assert.equal(this.held.size, maps.size);
    this.followed++;
    this.#isBusy = false;
  }

  connections(): Promise<ReadonlyMap<string, number | undefined>> {
    return Promise.resolve(this.connected);
  }

  review(): void {
    this.reviewed++;
  }

  paths(): readonly OverlayPaths[] {
    return [];
  }

  heardAt(): number {
    return 0;
  }

  probe(): Promise<readonly undefined[]> {
    return Promise.resolve([]);
  }

  inspect(): Promise<Inspection> {
    return Promise.resolve(NOTHING_FOUND);
  }

  join(task: Task, maps: OverlayMaps): TaskNetwork {
    const interfaces = overlaysOf(task).map((networkId) => {
      const { network } = maps.get(networkId)!;
      const [cidr = ""] = task.networks.find((n) => n.networkId === networkId)!.addresses;
      return {
        networkId,
        networkName: network.name,
        fabric: "",
        vni: network.vni,
        subnet: network.subnets[0] ?? "",
        otherSubnets: [],
        address: cidr.replace(/\/.*/, ""),
        gateway: "",
        mtu: 1450,
        isInternal: network.internal,
      };
    });
    return { interfaces, nodePorts: [] };
  }

  clear(): Promise<void> {
    this.held.clear();
    this.isCleared = true;
    return Promise.resolve();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  #change(networkId: string, change: OverlayDelta["changes"][number]): void {
    const held = this.held.get(networkId)!;
    const put = (map: Map<string, unknown>, id: string, value: unknown): void => {
      if (change.removed) map.delete(id);
      else map.set(id, value);
    };
    if (change.item === "node") put(held.nodes, change.node.nodeId, change.node);
    if (change.item === "task") put(held.tasks, change.task.taskId, change.task);
    if (change.item === "service") put(held.services, change.service.serviceId, change.service);
  }
}

/** Saved network maps in memory. */
export class MemoryMaps implements SavedMaps {
  saved: NetworkMapMessage | undefined;

  load(): Promise<NetworkMapMessage | undefined> {
    return Promise.resolve(this.saved);
  }

  save(maps: NetworkMapMessage): Promise<void> {
    this.saved = maps;
    return Promise.resolve();
  }

  remove(): Promise<void> {
    this.saved = undefined;
    return Promise.resolve();
  }
}
