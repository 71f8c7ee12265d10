import ipaddr from "ipaddr.js";
import type {
  OverlayChange,
  OverlayNetwork,
  OverlayService,
  OverlayTask,
} from "../../../../proto/generated.ts";
import { IndexByKey } from "../../index-by-key.ts";
import type { Overlay } from "../../overlays.ts";
import { weightedTasks } from "../../weighted-tasks.ts";

/** Prefix of a service's name for the addresses of its tasks, even if the service has a virtual IP. */
const TASKS_PREFIX = "tasks.";

/**
 * The names on one overlay and their addresses, updated incrementally. Names are passed in lower case. The ingress
 * network has only addresses, no names.
 */
export class OverlayNames {
  readonly network: OverlayNetwork;
  /** The network's name as a suffix of other names. */
  readonly suffix: string;
  readonly #subnets: readonly ReturnType<typeof ipaddr.parseCIDR>[];
  readonly #tasks = new Map<string, OverlayTask>();
  readonly #services = new Map<string, OverlayService>();
  readonly #tasksByName = new IndexByKey<OverlayTask>(({ names }) => names.map(lowerCase));
  readonly #tasksByAddress = new IndexByKey<OverlayTask>(({ address, ipv6 }) =>
    ipv6 === "" ? [address] : [address, ipv6],
  );
  readonly #servingByService = new IndexByKey<OverlayTask>(({ serves, serviceId }) =>
    serves && serviceId !== "" ? [serviceId] : [],
  );
  readonly #servicesByName = new IndexByKey<OverlayService>(({ name }) => [lowerCase(name)]);
  readonly #servicesByAlias = new IndexByKey<OverlayService>(({ aliases }) =>
    aliases.map(lowerCase),
  );
  readonly #servicesByAddress = new IndexByKey<OverlayService>(({ virtualIp, virtualIpv6 }) =>
    [virtualIp, virtualIpv6].filter(Boolean),
  );
  /** Addresses of the serving tasks, by service; cached until it or one of the tasks changes. */
  readonly #serving = new Map<string, readonly string[]>();

  constructor({ network, tasks, services }: Overlay) {
    this.network = network;
    this.suffix = `.${lowerCase(network.name)}`;
    this.#subnets = network.subnets
      .filter((subnet) => ipaddr.isValidCIDR(subnet))
      .map((subnet) => ipaddr.parseCIDR(subnet));
    for (const [id, task] of tasks) this.#putTask(id, task);
    for (const [id, service] of services) this.#putService(id, service);
  }

  /** Copies the items listed in `changes` from the map. The call may come late, or more than once. */
  follow({ tasks, services }: Overlay, changes: readonly OverlayChange[]): void {
    for (const change of changes)
      if (change.item === "task") {
        const { taskId } = change.task;
        this.#putTask(taskId, tasks.get(taskId));
      } else if (change.item === "service") {
        const { serviceId } = change.service;
        this.#putService(serviceId, services.get(serviceId));
      }
  }

  task(taskId: string): OverlayTask | undefined {
    return this.#tasks.get(taskId);
  }

  /**
   * Whether a task of another overlay is on this one too. A service's task has the same id on all overlays. A
   * standalone container has one task for each of its networks: those are recognised by node and name, or by the
   * container's id, since a new name does not reach all maps at once.
   */
  hasSame({ taskId, nodeId, serviceId, containerId, names: [name] }: OverlayTask): boolean {
    if (this.#tasks.has(taskId)) return true;
    if (serviceId !== "" || name === undefined) return false;
    const isBeside = (other: OverlayTask): boolean =>
      other.serviceId === "" && other.nodeId === nodeId;
    return (
      this.#tasksNamed(lowerCase(name)).some((one) => isBeside(one) && one.names[0] === name) ||
      this.#tasksNamed(containerId).some((one) => isBeside(one) && one.containerId === containerId)
    );
  }

  contains(address: string): boolean {
    const parsed = ipaddr.parse(address);
    return this.#subnets.some(
      ([base, bits]) => base.kind() === parsed.kind() && parsed.match(base, bits),
    );
  }

  /** The task that has an address; undefined if none has. */
  taskAt(address: string): string | undefined {
    return first(this.#tasksByAddress.ids(address));
  }

  /** The addresses of the serving tasks behind a virtual address, of its IP version; undefined for any other address. */
  tasksBehind(address: string): readonly string[] | undefined {
    const serviceId = first(this.#servicesByAddress.ids(address));
    if (serviceId === undefined) return undefined;
    const isIpv6 = address.includes(":");
    return this.#addressesOfTasks(serviceId).filter((one) => one.includes(":") === isIpv6);
  }

  /** The first name of the task or service that has an address; undefined if none has. */
  nameAt(address: string): string | undefined {
    if (this.network.ingress) return undefined;
    const task = this.#tasks.get(this.taskAt(address) ?? "");
    if (task) return task.names[0];
    return this.#services.get(first(this.#servicesByAddress.ids(address)) ?? "")?.name;
  }

  /**
   * Addresses of a name, of both IP versions: undefined if it does not exist, empty if no task serves. The name of a
   * service takes precedence over aliases; an alias stands for all services that have it; the name of a task or
   * container counts only if no service has an address for it. `clientTaskId` is the task that asks.
   */
  addressesOf(name: string, clientTaskId = ""): readonly string[] | undefined {
    if (this.network.ingress) return undefined;
    const services = this.#servicesNamed(name);
    const served = merge(services.map((id) => this.#addressesOfService(id)));
    if (served.length > 0) return served;
    if (name.startsWith(TASKS_PREFIX)) {
      const owners = this.#servicesNamed(name.slice(TASKS_PREFIX.length));
      if (owners.length > 0) return merge(owners.map((id) => this.#addressesOfTasks(id)));
    }
    const tasks = bearers(this.#tasksNamed(name), clientTaskId);
    if (tasks.length + services.length === 0) return undefined;
    return this.#addresses(tasks.map(({ taskId }) => taskId));
  }

  #tasksNamed(name: string): readonly OverlayTask[] {
    return this.#tasksByName.ids(name).flatMap((id) => this.#tasks.get(id) ?? []);
  }

  #servicesNamed(name: string): readonly string[] {
    const ids = this.#servicesByName.ids(name);
    return ids.length > 0 ? ids : this.#servicesByAlias.ids(name);
  }

  #addressesOfService(serviceId: string): readonly string[] {
    const { virtualIp = "", virtualIpv6 = "" } = this.#services.get(serviceId) ?? {};
    if (virtualIp === "") return this.#addressesOfTasks(serviceId);
    return virtualIpv6 === "" ? [virtualIp] : [virtualIp, virtualIpv6];
  }

  #addressesOfTasks(serviceId: string): readonly string[] {
    const known = this.#serving.get(serviceId);
    if (known) return known;
    const service = this.#services.get(serviceId);
    const tasks = this.#servingByService.ids(serviceId).flatMap((id) => this.#tasks.get(id) ?? []);
    // `onlyAnswers` marks tasks on the network of the swarm's reverse proxy. With cookie affinity, the proxy picks one
    // of these addresses for a new visitor, so they are weighted to give a canary its share.
    const isForProxy = service && tasks.some(({ onlyAnswers }) => onlyAnswers);
    const turns = isForProxy ? weightedTasks(service, tasks) : tasks;
    const addresses = this.#addresses(turns.map(({ taskId }) => taskId));
    this.#serving.set(serviceId, addresses);
    return addresses;
  }

  #addresses(taskIds: readonly string[]): readonly string[] {
    return taskIds
      .flatMap((id) => {
        const { address = "", ipv6 = "" } = this.#tasks.get(id) ?? {};
        return [address, ipv6];
      })
      .filter(Boolean);
  }

  #putTask(id: string, after: OverlayTask | undefined): void {
    const before = this.#tasks.get(id);
    for (const index of [this.#tasksByName, this.#tasksByAddress, this.#servingByService])
      index.replace(id, before, after);
    for (const task of [before, after]) if (task) this.#serving.delete(task.serviceId);
    if (after) this.#tasks.set(id, after);
    else this.#tasks.delete(id);
  }

  #putService(id: string, after: OverlayService | undefined): void {
    const before = this.#services.get(id);
    for (const index of [this.#servicesByName, this.#servicesByAlias, this.#servicesByAddress])
      index.replace(id, before, after);
    this.#serving.delete(id);
    if (after) this.#services.set(id, after);
    else this.#services.delete(id);
  }
}

/**
 * Selects the tasks that a name resolves to. Standalone containers count while they run, and the querying one always
 * does. Service tasks share a name only as a host name, like the old and the new task of a slot. It resolves to the
 * querying task, or else to the serving tasks, or else to those that are not being stopped.
 */
function bearers(named: readonly OverlayTask[], clientTaskId: string): readonly OverlayTask[] {
  const tasks = named.filter(({ serviceId }) => serviceId !== "");
  const preferred = [
    tasks.filter(({ taskId }) => taskId === clientTaskId),
    tasks.filter(({ serves }) => serves),
    tasks.filter(({ leaving }) => !leaving),
  ].find((some) => some.length > 0);
  const containers = named.filter(
    ({ serviceId, stopped, taskId }) => serviceId === "" && (!stopped || taskId === clientTaskId),
  );
  return [...(preferred ?? tasks), ...containers];
}

function lowerCase(name: string): string {
  return name.toLowerCase();
}

/** Picks one of several ids, regardless of their order. */
function first(ids: readonly string[]): string | undefined {
  return ids.length > 1 ? ids.toSorted()[0] : ids[0];
}

function merge(lists: readonly (readonly string[])[]): readonly string[] {
  return lists.length === 1 && lists[0] ? lists[0] : [...new Set(lists.flat())];
}
