import type { BaseModules } from "../../../lib/base-modules.ts";
import { unavailable } from "../../../lib/errors.ts";
import type { Sockets } from "../../sockets.ts";
import type { FabricClient } from "../fabric/fabric-client.ts";
import type { Fabric } from "../fabric/fabric.ts";
import { NamesReconciler } from "../fabric/names-reconciler.ts";
import type { PortTroubles } from "../port-troubles.ts";
import { ConnectionDrain } from "./conntrack/connection-drain.ts";
import { Conntrack } from "./conntrack/conntrack.ts";
import { DeviceReconciler } from "./devices/device-reconciler.ts";
import { Uplink } from "./devices/uplink.ts";
import type { Family } from "./family.ts";
import { InputPath } from "./firewall/input-path.ts";
import { IptablesRules } from "./iptables.ts";
import { KernelEvents } from "./kernel-events.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import { FABRIC_TABLE } from "./nft/fabric-table.ts";
import { HOST_TABLE } from "./nft/host-table.ts";
import { RuleReconciler } from "./nft/rule-reconciler.ts";
import { PortHolder } from "./port-holder.ts";
import type { ComparingReconciler, Reconciler } from "./reconciler.ts";
import { RelayedPorts } from "./relayed-ports.ts";
import { TaskLinks } from "./task-links.ts";
import { Tools } from "./tools.ts";
import { Tunnel } from "./tunnel/tunnel.ts";
import type { WireGuard } from "./tunnel/wireguard.ts";

export interface PartsModules extends BaseModules {
  /** Tools that run in the host's namespace; on a rootless node, that is the one in its user namespace. */
  readonly tools: Tools;
  /** The IP versions that the host supports. */
  readonly families: readonly Family[];
  readonly client: FabricClient;
  readonly wireguard: WireGuard;
  /**
   * Connects the host's namespace with the node's network, on a rootless node. Clients do not reach the kernel's rules
   * there, so swarmd relays all published ports. @default they are the same
   */
  readonly outside?: Reconciler | undefined;
}

export interface HostPartsOptions {
  readonly nodeId: string;
  readonly troubles: PortTroubles;
  /** The current fabric: the network namespace with the node's overlays. */
  readonly fabric: () => Fabric | undefined;
}

/** The reconcilers that need no fabric. */
export class HostParts {
  readonly relayed: RelayedPorts;
  /** Connect the host's namespace with the other nodes, and with clients. */
  readonly underlay: readonly Reconciler[];
  /** Undefined on a rootless node, where clients connect to swarmd like to any other program. */
  readonly input: InputPath | undefined;
  readonly rules: readonly ComparingReconciler[];
  readonly ports: readonly Reconciler[];

  constructor({ nodeId, troubles, fabric }: HostPartsOptions, modules: PartsModules) {
    const { tools, clock, log, families, outside } = modules;
    const sockets = (): Sockets => {
      const found = fabric()?.sockets;
      if (!found) throw unavailable("no overlay is in use here");
      return found;
    };
    const upstream: Sockets = {
      connect: async (to, signal) => sockets().connect(to, signal),
      udp: async (type) => sockets().udp(type),
    };
    const holder = outside ? undefined : new PortHolder(tools, troubles, log);
    this.relayed = new RelayedPorts(nodeId, holder, { ...modules, upstream, troubles });
    this.input = outside ? undefined : new InputPath(modules);
    this.underlay = [outside, this.input].filter((part) => part !== undefined);
    this.rules = [
      ...families.map((family) => new RuleReconciler(HOST_TABLE, family, tools.enter, clock)),
      ...families.map((family) => new IptablesRules(tools, family)),
    ];
    this.ports = [this.relayed, ...(holder ? [holder] : [])];
  }

  get all(): readonly Reconciler[] {
    return [...this.underlay, ...this.rules, ...this.ports];
  }
}

export class FabricParts {
  readonly fabric: Fabric;
  readonly tools: Tools;
  readonly tunnel: Tunnel;
  readonly devices: DeviceReconciler;
  readonly names: NamesReconciler;
  readonly conntrack: Conntrack;
  readonly drain: ConnectionDrain;
  readonly events: KernelEvents;
  /** All reconcilers, including the host's, in the order of application: a path exists before anything routes to it. */
  readonly all: readonly Reconciler[];
  /** The reconcilers that detect external changes. */
  readonly comparing: readonly ComparingReconciler[];
  readonly #own: readonly Reconciler[];

  constructor(
    fabric: Fabric,
    host: HostParts,
    { tools, families, clock, log, client, wireguard }: PartsModules,
  ) {
    const { enter, file } = fabric;
    this.fabric = fabric;
    this.tools = new Tools(clock, enter);
    this.events = new KernelEvents({ fabric: enter, host: tools.enter }, clock, log);
    this.tunnel = new Tunnel({
      host: tools,
      fabric: this.tools,
      fabricFile: file,
      wireguard,
      clock,
    });
    this.devices = new DeviceReconciler(tools, this.tools, file);
    this.conntrack = new Conntrack({ fabric: enter, host: tools.enter }, families, clock, log);
    this.drain = new ConnectionDrain({ clock, log, families, tools: new Tools(clock, enter) });
    const mtuOf = (overlay: LocalOverlay): number => this.devices.mtuOf(overlay);
    // The uplink, which links the fabric to the host, turns forwarding on, so it comes after the rules that keep the
    // overlays apart.
    const paths = [
      this.tunnel,
      this.devices,
      ...families.map((family) => new RuleReconciler(FABRIC_TABLE, family, enter, clock)),
      new Uplink(tools, this.tools, file),
    ];
    this.names = new NamesReconciler(client, mtuOf);
    const tasks = [this.names, new TaskLinks(this.tools, mtuOf), this.conntrack];
    this.#own = [...paths, ...tasks];
    this.comparing = [...paths, ...host.rules];
    this.all = [...host.underlay, ...this.comparing, ...tasks, ...host.ports];
  }

  /** Ends helper processes; kernel state stays. */
  close(): void {
    for (const reconciler of this.#own) reconciler.close?.();
    this.drain.close();
    this.events.close();
    this.tools.close();
    this.fabric.close();
  }
}
