import {
  PublishMode,
  TaskState,
  type Network,
  type Node,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import { taskName } from "../../model/task-name.ts";
import type { Docker } from "./common.ts";

/** The objects in which the services of a network are looked up. */
export interface NetworkUsers {
  readonly services: readonly Service[];
  readonly tasks: readonly Task[];
  readonly nodes: readonly Node[];
}

const withoutBits = (cidr: string): string => cidr.replace(/\/\d+$/, "");

function taskJson(
  task: Task,
  network: Network,
  hosts: ReadonlyMap<string, string>,
): Docker.NetworkService["Tasks"][number] {
  const { nodeId, networks } = task;
  const attachment = networks.find(({ networkId }) => networkId === network.id);
  return {
    Name: taskName(task),
    EndpointID: "",
    EndpointIP: withoutBits(attachment?.addresses[0] ?? ""),
    Info: { "Host IP": hosts.get(nodeId) ?? "" },
  };
}

/**
 * `Services` of a network by name, each with its running tasks. Containers without a service are under the empty
 * name.
 */
export function networkServicesJson(
  network: Network,
  { services, tasks, nodes }: NetworkUsers,
): Docker.Network["Services"] {
  const hosts = new Map(nodes.map(({ id, status }) => [id, status?.addr ?? ""]));
  const byId = new Map(services.map((service) => [service.id, service]));
  const found: Record<string, Docker.NetworkService> = {};
  for (const task of tasks) {
    const isHere = task.networks.some(({ networkId }) => networkId === network.id);
    if (!isHere || task.status?.state !== TaskState.RUNNING) continue;
    const service = byId.get(task.serviceId);
    const name = service?.spec?.annotations?.name ?? "";
    found[name] ??= { ...frontJson(service, network), LocalLBIndex: 0, Tasks: [] };
    found[name].Tasks.push(taskJson(task, network, hosts));
  }
  return found;
}

/** A service's virtual IP and ports on a network. Ports are published on the ingress network only. */
function frontJson(
  service: Service | undefined,
  { id, spec }: Network,
): Pick<Docker.NetworkService, "VIP" | "Ports"> {
  const { virtualIps = [], ports = [] } = service?.endpoint ?? {};
  const vip = virtualIps.find(({ networkId }) => networkId === id)?.addr ?? "";
  const published = ports.filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
  const texts = published.map(
    (port) => `Target: ${port.targetPort}, Publish: ${port.publishedPort}`,
  );
  return { VIP: withoutBits(vip) || "<nil>", Ports: spec?.ingress ? texts : [] };
}
