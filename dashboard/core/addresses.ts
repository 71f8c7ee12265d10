import { slotOf } from "../../contract/views/task-place.ts";
import { nodeName, serviceName, type Swarm } from "../../contract/views/swarm.ts";
import { hasEnded } from "../../contract/views/lifecycle.ts";

export interface Address {
  readonly network: string;
  /** Without the prefix length. */
  readonly address: string;
  /** A service, which has a virtual address, a task of one, or a container outside services. */
  readonly owner: string;
  /** The service that it belongs to, if any. */
  readonly service?: string;
  /** The task's node, or why it has none yet. Empty for a virtual address. */
  readonly place: string;
}

const withoutPrefix = (cidr: string): string => cidr.replace(/\/\d+$/, "");

/** The addresses of services and tasks, by network and in their order. Those of nodes are not in the lists. */
export function addressesOf({ nodes, services, tasks }: Swarm): readonly Address[] {
  const nodeNames = new Map(nodes.map((node) => [node.ID, nodeName(node)]));
  const serviceNames = new Map(services.map((service) => [service.ID, serviceName(service)]));
  const networkNames = new Map<string, string>();
  const ofTasks = tasks
    .filter((task) => !hasEnded(task))
    .flatMap((task) => {
      const service = serviceNames.get(task.ServiceID ?? "");
      const slot = slotOf(task);
      const owner = service === undefined ? task.Name || task.ID : service;
      const place = task.NodeID ? (nodeNames.get(task.NodeID) ?? task.NodeID) : task.Status.State;
      return (task.NetworksAttachments ?? []).flatMap(({ Network, Addresses }): Address[] => {
        const network = Network?.Spec?.Name ?? Network?.ID ?? "";
        networkNames.set(Network?.ID ?? "", network);
        return (Addresses ?? []).map((cidr) => ({
          network,
          address: withoutPrefix(cidr),
          owner: slot === undefined ? owner : `${owner}.${slot}`,
          ...(service !== undefined && { service }),
          place,
        }));
      });
    });
  const ofServices = services.flatMap((one) =>
    (one.Endpoint?.VirtualIPs ?? []).flatMap(({ NetworkID = "", Addr = "" }): Address[] => {
      const service = serviceName(one);
      const network = networkNames.get(NetworkID) ?? NetworkID;
      return Addr === ""
        ? []
        : [{ network, address: withoutPrefix(Addr), owner: service, service, place: "" }];
    }),
  );
  const { compare } = new Intl.Collator("en", { numeric: true });
  return [...ofTasks, ...ofServices].toSorted(
    (a, b) => compare(a.network, b.network) || compare(a.address, b.address),
  );
}
