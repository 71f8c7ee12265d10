import type { NodeNetworking, PortConfig, Task } from "../../proto/generated.ts";
import type { TaskNetwork } from "../runtime/runtime.ts";
import type { HostNetworkFacts } from "./doctor/host-facts.ts";
import type { SendProbes } from "./doctor/probe.ts";
import type { Difference } from "./kernel/difference.ts";
import type { LostTask, LostTasks } from "./kernel/lost-tasks.ts";
import type { OverlayDelta, OverlayMaps } from "./overlays.ts";
import type { PortTroubles } from "./port-troubles.ts";
import type { HeldClients } from "./proxy/held-clients.ts";

/** Counters of the node's data plane since swarmd started. */
export interface NetworkCounts {
  /** TCP connections and UDP clients that the userland proxy is forwarding. */
  readonly open: number;
  /** Connections refused because the limit on open connections was reached. */
  readonly refused: number;
  /** Connections closed because no task accepted them. */
  readonly unreachable: number;
  /** Kernel entries that other programs had changed and that were restored. */
  readonly repaired: number;
  /** Published ports that clients cannot properly reach through this node. */
  readonly portTroubles: number;
}

export interface OverlayPaths {
  readonly networkId: string;
  readonly network: string;
  /** This node's own address on the overlay. */
  readonly address: string;
  /** The largest IP packet that the overlay should carry unfragmented, bytes. */
  readonly mtu: number;
  /** Encapsulation overhead per packet, bytes. */
  readonly overhead: number;
  /** The interface through which the other nodes are reached. */
  readonly device: string;
  /** What firewalls must allow between the nodes: `4790/udp`. */
  readonly needs: readonly string[];
  /** The other nodes that the managers do not consider down, by node id. */
  readonly peers: ReadonlyMap<string, { readonly address: string; readonly underlay: string }>;
  /** The addresses that nodes advertise but no longer have, by node id. There are no paths from or to these nodes. */
  readonly lostAddresses?: ReadonlyMap<string, string>;
}

/**
 * - `look` changes nothing
 * - `repair` reports the differences before and after a repair
 * - `routine` takes the place of the next periodic comparison, and reports what that could not repair
 */
export type InspectionKind = "look" | "repair" | "routine";

/** Entries that other programs had changed, found and repaired in one pass. */
export interface RepairRecord {
  readonly atMs: number;
  readonly names: readonly string[];
}

/** How the node's configuration differs from the network maps. */
export interface Inspection {
  /** Why the node has no overlays; empty if it can have them. */
  readonly lacks: string;
  readonly found: readonly Difference[];
  /** Differences that remain after a repair; all of them if no repair was made. */
  readonly left: readonly Difference[];
  /** Why the last change failed; empty if it did not. */
  readonly failure: string;
  /** The last repairs that the data plane made by itself. */
  readonly recentRepairs: readonly RepairRecord[];
  readonly lostTasks: readonly LostTask[];
  /** The facts of each network namespace that carries overlays. */
  readonly hosts: readonly { readonly place: string; readonly facts: HostNetworkFacts }[];
}

export const NOTHING_FOUND: Inspection = {
  lacks: "",
  found: [],
  left: [],
  failure: "",
  recentRepairs: [],
  lostTasks: [],
  hosts: [],
};

export interface DataPlane {
  readonly counts: NetworkCounts;
  readonly portTroubles: PortTroubles;
  /** Clients of published ports that wait for a task. */
  readonly heldClients: Pick<HeldClients, "serviceIds" | "begun">;
  /** Tasks that have lost an interface while they ran. @default tasks have none that they could lose */
  readonly lostTasks?: Pick<LostTasks, "all" | "found">;
  /** Ports of other programs, whose clients a published port would take. Never rejects. @default it cannot take any */
  hostPorts?(): Promise<readonly string[]>;
  /**
   * Makes these ports, which the engine publishes for containers, obey the host's firewall; they replace those of the last
   * call. Throws `unavailable`. @default it cannot change the host's rules
   */
  setHostModePorts?(ports: readonly PortConfig[]): Promise<void>;
  /** Why a change of the node keeps failing, also when it is retried; empty if none does. @default empty */
  lastingFailure?(): string;
  /** Whether the engine hides mounts that the plane needs; rechecked after `review`. Never rejects. @default false */
  hasPrivateEngine?(): Promise<boolean>;
  /**
   * The node's network capabilities, which become part of its description. `address` is the node's advertised address,
   * if known.
   */
  describe(signal: AbortSignal, address?: string): Promise<NodeNetworking>;
  /**
   * Configures the node according to the maps; resolves when the configuration is applied. One call at a time. The data
   * plane retries failures itself. The call waits for those retries only until a deadline, so that one bad entry cannot
   * block the others forever.
   */
  follow(maps: OverlayMaps, deltas: readonly OverlayDelta[]): Promise<void>;
  /**
   * How many connections this node has routed to each service that is counted, through published ports and virtual
   * addresses. A count may begin again at 0. It is undefined if the node cannot count them.
   */
  connections(): Promise<ReadonlyMap<string, number | undefined>>;
  /** Called when another program may have changed the node's networks: checks them soon. */
  review(): void;
  /** The overlays in use here; empty on a node without overlays. */
  paths(): readonly OverlayPaths[];
  /** Monotonic time of the last packet from another node at this overlay address; 0 = never. Current only while probes are lost. */
  heardAt(address: string): number;
  readonly probe: SendProbes;
  /** Compares the node's whole configuration with the maps. */
  inspect(kind: InspectionKind): Promise<Inspection>;
  /**
   * How a task that has its addresses joins its networks. `maps` contains each of these networks, with this node as
   * a member.
   */
  join(task: Task, maps: OverlayMaps): TaskNetwork | Promise<TaskNetwork>;
  /**
   * Prepares to stop a task that no longer gets new connections. Rejects only when `signal` aborts.
   * @default nothing to do
   */
  beforeStop?(task: Task, signal: AbortSignal): Promise<void>;
  /** Removes everything that was set up, for a node that leaves its swarm. */
  clear(): Promise<void>;
  /** Stops loops and servers. Kernel state stays, so that tasks keep their networks while swarmd is down. */
  close(): Promise<void>;
}
