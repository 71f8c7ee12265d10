import { isIPv6 } from "node:net";
import { hasRestrictedPort, isRestricted } from "../../../model/restricted-ports.ts";
import { PortProtocol, PublishMode, type OverlayService } from "../../../proto/generated.ts";
import { portName } from "../../../model/port-name.ts";
import { assignBuckets } from "../client-buckets.ts";
import { headerOf, isRelayed, isSticky, leadsToOwnOnly } from "../client-policy.ts";
import type { NetworkCounts } from "../data-plane.ts";
import { addressFinder, isClosedToOthers, type NodeInterfaces } from "../port-addresses.ts";
import type { HeldClients } from "../proxy/held-clients.ts";
import { ownSockets, type PortSockets } from "../proxy/port-sockets.ts";
import type { PublishedPort, Target } from "../proxy/published-ports.ts";
import { ServedPorts, type ServedPortsModules } from "../proxy/served-ports.ts";
import { weightedTasks } from "../weighted-tasks.ts";
import type { Difference } from "./difference.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import { portBackend, servingTasks } from "./nft/spreads.ts";
import type { PortHolder } from "./port-holder.ts";
import type { ChangedOverlays, OverlaysInUse, Reconciler } from "./reconciler.ts";

/** Processes have network namespaces of their own, so none needs a port of the node. */
const NO_PROGRAMS: ServedPortsModules["programs"] = {
  follow: () => {},
  isAwaited: () => false,
  isOwn: () => false,
};

/**
 * Relays the published ports whose services want a PROXY protocol header, which the kernel cannot write, or whose clients
 * wait while no task serves; and all of them, if clients do not reach the kernel's rules. Where no client waits, swarmd
 * does not listen while no task can be reached, so that clients are refused at once.
 *
 * It also listens on the IPv6 addresses of ports that are published on certain addresses, for the clients that the
 * kernel does not route to a task: those from ::1, and all clients if no task has an IPv6 address.
 */
export class RelayedPorts implements Reconciler {
  readonly #holder: Pick<PortHolder, "free"> | undefined;
  readonly #ports: ServedPorts;
  readonly #sockets: PortSockets;

  /** @param holder holds the ports that the kernel serves; undefined if all are relayed */
  constructor(
    nodeId: string,
    holder: Pick<PortHolder, "free"> | undefined,
    modules: Omit<ServedPortsModules, "programs">,
  ) {
    this.#holder = holder;
    this.#sockets = modules.sockets ?? ownSockets;
    this.#ports = new ServedPorts({ nodeId }, { ...modules, programs: NO_PROGRAMS });
  }

  get counts(): Pick<NetworkCounts, "open" | "refused" | "unreachable"> {
    return this.#ports.counts;
  }

  get heldClients(): HeldClients {
    return this.#ports.heldClients;
  }

  get connections(): ServedPorts["connections"] {
    return this.#ports.connections;
  }

  async change(changed: ChangedOverlays, all: OverlaysInUse): Promise<void> {
    const isConcerned = [...changed.values()].some(
      ({ before, after, isOfNodes }) =>
        isOfNodes || [before, after].some((part) => part && this.#servicesOf(part).length > 0),
    );
    if (isConcerned) await this.#serve(all);
  }

  /** Follows the node's addresses. Other programs cannot change these ports. */
  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    await this.#serve(all);
    return [];
  }

  clear(): Promise<void> {
    return this.#ports.close();
  }

  close(): void {
    void this.#ports.close();
  }

  async #serve(all: OverlaysInUse): Promise<void> {
    const ingress = [...all.values()].find(({ map }) => map.network.ingress);
    const services = ingress ? this.#servicesOf(ingress) : [];
    const interfaces = services.some(hasRestrictedPort) ? await this.#sockets.interfaces() : {};
    const ports = ingress ? relayedPorts(ingress, services, !this.#holder, interfaces) : [];
    for (const service of services)
      for (const port of service.ports.filter((one) => isRelayed(service, one)))
        this.#holder?.free(portName({ protocol: port.protocol, port: port.publishedPort }));
    await this.#ports.serve(ports, ingress?.map);
  }

  #servicesOf({ map }: LocalOverlay): readonly OverlayService[] {
    const all = [...map.services.values()];
    if (!this.#holder) return map.network.ingress ? all : [];
    return all.filter((service) =>
      service.ports.some((port) => isRestricted(port) || isRelayed(service, port)),
    );
  }
}

/** Tasks are reached at their own addresses. */
const DIRECT = { mayReturn: false, isCountedThere: false } as const;

/** The ports of `services` to relay, with their target tasks; `isAll` includes ports that the kernel can serve. */
function relayedPorts(
  overlay: LocalOverlay,
  services: readonly OverlayService[],
  isAll: boolean,
  interfaces: NodeInterfaces,
): readonly PublishedPort[] {
  if (services.length === 0) return [];
  const serving = servingTasks(overlay);
  const addressesOf = addressFinder(() => interfaces);
  return services.flatMap((service) => {
    const tasks = weightedTasks(service, serving.get(service.serviceId) ?? []).filter(
      ({ nodeId }) => !leadsToOwnOnly(service) || nodeId === overlay.nodeId,
    );
    return service.ports.flatMap((port): readonly PublishedPort[] => {
      const isWhole = isAll || isRelayed(service, port);
      const addresses = addressesOf(port);
      if (!isWhole && (addresses === null || port.protocol === PortProtocol.SCTP)) return [];
      const hosts = addresses?.filter((address) => isWhole || isIPv6(address)) ?? null;
      if (port.publishMode !== PublishMode.INGRESS || port.publishedPort === 0) return [];
      const reached = tasks.flatMap((task): readonly Target[] => {
        if (isClosedToOthers(task, port)) return [];
        const backend = portBackend(overlay, task, port);
        return backend ? [{ taskId: task.taskId, ...backend, ...DIRECT }] : [];
      });
      const holdsClients = isWhole && service.holdsClients;
      if (reached.length === 0 && !holdsClients) return [];
      const { protocol, publishedPort } = port;
      const { serviceId } = service;
      const targets = isSticky(service) ? assignBuckets(reached, ({ taskId }) => taskId) : reached;
      return [
        {
          serviceId,
          protocol,
          port: publishedPort,
          hosts,
          header: headerOf(service, port),
          isSticky: isSticky(service),
          holdsClients,
          targets,
        },
      ];
    });
  });
}
