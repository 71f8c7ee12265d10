import { networkInterfaces } from "node:os";
import type { BaseModules } from "../../../lib/base-modules.ts";
import type { Cancel } from "../../../lib/clock.ts";
import { stateOf } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  type NodeNetworking,
  PublishMode,
  type Task,
  TaskState,
} from "../../../proto/generated.ts";
import { isListenedOn } from "../../runtime/process/node-ports.ts";
import { NO_NETWORK, type TaskNetwork } from "../../runtime/runtime.ts";
import {
  NOTHING_FOUND,
  type DataPlane,
  type Inspection,
  type NetworkCounts,
  type OverlayPaths,
} from "../data-plane.ts";
import type { Probe } from "../doctor/probe.ts";
import type { Overlay, OverlayDelta, OverlayMaps } from "../overlays.ts";
import { ADDRESSES_PERIOD_MS, type NodeInterfaces } from "../port-addresses.ts";
import { PortTroubles } from "../port-troubles.ts";
import type { HeldClients } from "./held-clients.ts";
import { ProgramPorts } from "./program-ports.ts";
import { isLoopback, publishedPorts } from "./published-ports.ts";
import { ServedPorts, type ServedPortsOptions } from "./served-ports.ts";

export interface ProxyPlaneOptions extends ServedPortsOptions {
  /** Human-readable reason why the node cannot have overlays. */
  readonly lacks: string;
}

export interface ProxyPlaneModules extends BaseModules {
  /** @default those of this process's network namespace */
  readonly interfaces?: (() => NodeInterfaces) | undefined;
}

/**
 * Serves published ports on a node without overlays: listens on each port and forwards its connections to serving
 * tasks, wherever they run.
 */
export class ProxyPlane implements DataPlane {
  readonly #options: ProxyPlaneOptions;
  readonly portTroubles = new PortTroubles();
  readonly #programs: ProgramPorts;
  readonly #ports: ServedPorts;
  readonly #modules: ProxyPlaneModules;
  #services: Overlay["services"] = new Map();
  #cancel: Cancel = () => {};

  constructor(options: ProxyPlaneOptions, modules: ProxyPlaneModules) {
    this.#options = options;
    this.#modules = modules;
    this.#programs = new ProgramPorts(
      options.nodeId,
      ({ protocol, port }) => isListenedOn(protocol, port),
      () => modules.clock.monotonic(),
    );
    const programs = this.#programs;
    this.#ports = new ServedPorts(options, { ...modules, programs, troubles: this.portTroubles });
  }

  get heldClients(): HeldClients {
    return this.#ports.heldClients;
  }

  get counts(): NetworkCounts {
    return { ...this.#ports.counts, repaired: 0, portTroubles: this.portTroubles.size };
  }

  describe(): Promise<NodeNetworking> {
    const { lacks } = this.#options;
    return Promise.resolve(make("NodeNetworking", { overlays: false, lacks }));
  }

  async follow(maps: OverlayMaps, _deltas: readonly OverlayDelta[]): Promise<void> {
    const { nodeId } = this.#options;
    const known = [...maps.values()].find(({ network }) => network.ingress);
    const underlay = known?.nodes.get(nodeId)?.underlay;
    // Until the node has an address in the map, it does not know where to listen.
    const ingress = underlay ? known : undefined;
    this.#services = ingress?.services ?? new Map();
    const { clock, interfaces = networkInterfaces } = this.#modules;
    const ports = ingress ? [...publishedPorts(ingress, nodeId, interfaces).values()] : [];
    this.#cancel();
    if (ports.some(({ hosts }) => hosts !== null))
      this.#cancel = clock.after(ADDRESSES_PERIOD_MS, () => void this.follow(maps, []));
    await this.#ports.serve(ports, ingress, listenAddress(underlay ?? ""));
  }

  connections(): Promise<ReadonlyMap<string, number | undefined>> {
    const counts = [...this.#ports.connections];
    return Promise.resolve(new Map(counts.filter(([id]) => this.#services.get(id)?.counted)));
  }

  paths(): readonly OverlayPaths[] {
    return [];
  }

  heardAt(): number {
    return 0;
  }

  /** There are no overlays, and so no addresses on them. */
  probe(probes: readonly Probe[]): Promise<readonly undefined[]> {
    return Promise.resolve(probes.map(() => undefined));
  }

  inspect(): Promise<Inspection> {
    return Promise.resolve({ ...NOTHING_FOUND, lacks: this.#options.lacks });
  }

  /** No other program can change what the proxy does. */
  review(): void {}

  join(task: Task): TaskNetwork {
    const ports = task.endpoint?.ports ?? [];
    const nodePorts = ports.filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
    // A task that is only prepared may wait for minutes before it starts.
    const isStarting = stateOf(task) >= TaskState.STARTING;
    if (task.spec?.runtime === "process" && isStarting) {
      this.#programs.begin(task, nodePorts);
      this.#ports.yieldToPrograms();
    }
    return { ...NO_NETWORK, nodePorts };
  }

  clear(): Promise<void> {
    this.#cancel();
    return this.#ports.close();
  }

  close(): Promise<void> {
    return this.clear();
  }
}

/**
 * Address at which published ports are served: all addresses; but a node with a loopback address listens only
 * there, because other nodes on the same machine need the same ports.
 */
function listenAddress(underlay: string): string | undefined {
  return isLoopback(underlay) ? underlay : undefined;
}
