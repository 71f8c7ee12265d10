import type { OverlayTask, PortConfig, Task } from "../../../proto/generated.ts";
import type { Overlay } from "../overlays.ts";
import { hasOverlays, isLoopback, type PublishedPort } from "./published-ports.ts";

type Port = Pick<PublishedPort, "protocol" | "port">;

export type IsListened = (port: Port) => boolean;

/**
 * Maximum time that a port is kept free for a process whose task appears in no map, milliseconds: the task may have
 * ended before it was in one.
 */
export const UNNAMED_MAX_MS = 10_000;

/** A process task on this machine with published ports, until the task has ended. */
interface Program {
  readonly serviceId: string;
  readonly ports: readonly PortConfig[];
  /** Ports on which the process does not listen yet. */
  awaited: readonly PortConfig[];
  /** The task has appeared in the map. */
  isKnown: boolean;
  readonly begunAt: number;
}

/**
 * Decides which published ports the proxy must leave free for processes on this machine. A process may listen on
 * the port that it finds in `PORT`, or on its target port, which may equal the number of a published port. That is
 * unknown until it listens: until then its target port is kept free, unless processes of the service are known to
 * use `PORT`.
 *
 * Nodes with a loopback address share their machine's ports. Whether their tasks are processes is not known here,
 * so all of them are assumed to be.
 */
export class ProgramPorts {
  readonly #nodeId: string;
  readonly #isListened: IsListened;
  readonly #now: () => number;
  #ingress: Overlay | undefined;
  /** By task id. */
  readonly #programs = new Map<string, Program>();
  /** By service id, whether its processes listen on `PORT`, as far as that was seen here. */
  readonly #usesPort = new Map<string, boolean>();

  /** @param now milliseconds of a monotonic clock */
  constructor(nodeId: string, isListened: IsListened, now: () => number) {
    this.#nodeId = nodeId;
    this.#isListened = isListened;
    this.#now = now;
  }

  /** Called before a process of this node starts. */
  begin({ id, serviceId }: Pick<Task, "id" | "serviceId">, ports: readonly PortConfig[]): void {
    if (ports.length === 0) return;
    const isKnown = this.#ingress?.tasks.has(id) ?? false;
    const begunAt = this.#now();
    this.#programs.set(id, { serviceId, ports, awaited: ports, isKnown, begunAt });
  }

  /** Called when tasks were added, removed or started to run. */
  follow(ingress: Overlay | undefined): void {
    this.#ingress = ingress;
    for (const serviceId of this.#usesPort.keys())
      if (!ingress?.services.has(serviceId)) this.#usesPort.delete(serviceId);
    for (const { taskId: id, serviceId, nodeId, nodePorts } of this.#tasksHere())
      if (nodeId !== this.#nodeId && nodePorts.length === 0 && !this.#programs.has(id))
        this.begin({ id, serviceId }, ingress?.services.get(serviceId)?.ports ?? []);
    for (const [taskId, program] of this.#programs) {
      if (ingress?.tasks.has(taskId)) {
        program.isKnown = true;
        program.awaited = program.awaited.filter((port) => !this.#listens(taskId, port));
      } else if (program.isKnown || !ingress || this.#isGivenUp(program)) {
        this.#programs.delete(taskId);
        // It never listened, perhaps because its port was taken. An update may have changed the program.
        if (program.awaited.length === program.ports.length)
          this.#usesPort.set(program.serviceId, false);
      }
    }
  }

  /** Whether a port must be free now; `isHeld` says that this node's proxy listens on it. */
  isAwaited({ protocol, port }: Port, isHeld: boolean): boolean {
    return [...this.#programs].some(([taskId, program]) => {
      if (this.#isGivenUp(program)) return false;
      const { serviceId, awaited } = program;
      const own = awaited.find((one) => one.protocol === protocol && one.targetPort === port);
      if (!own || this.#listens(taskId, own)) return false;
      return !this.#isUsingPort(serviceId, own, isHeld);
    });
  }

  /** Whether a task on this machine serves a published port of its own service itself. */
  isOwn({ protocol, port }: Port): boolean {
    const isIt = (one: PortConfig): boolean =>
      one.protocol === protocol && one.publishedPort === port;
    return this.#tasksHere().some(
      ({ serviceId, nodePorts }) =>
        nodePorts.some(isIt) && this.#ingress?.services.get(serviceId)?.ports.some(isIt),
    );
  }

  /** Whether the task has been missing from all maps for so long that it must have ended. */
  #isGivenUp({ isKnown, begunAt }: Program): boolean {
    return !isKnown && this.#now() - begunAt >= UNNAMED_MAX_MS;
  }

  /** Whether the service's processes listen on `PORT` and leave the target port alone. */
  #isUsingPort(serviceId: string, port: PortConfig, isHeld: boolean): boolean {
    const known = this.#usesPort.get(serviceId);
    if (known) return true;
    const { protocol, targetPort } = port;
    // A listener on `PORT` proves nothing while the target port is in use too: it may be a forwarder to that port.
    const isTargetFree = isHeld || !this.#isListened({ protocol, port: targetPort });
    const isSeen = this.#tasksHere().some((task) => {
      const given = givenPort(task, serviceId, port);
      return given !== undefined && this.#isListened({ protocol, port: given });
    });
    if (isTargetFree && isSeen) {
      this.#usesPort.set(serviceId, true);
      return true;
    }
    // Otherwise trust tasks that serve on `PORT` on other machines, until a process of the service has failed here.
    const tasks = [...(this.#ingress?.tasks.values() ?? [])];
    const here = new Set(this.#tasksHere());
    const isServed = (task: OverlayTask): boolean =>
      task.serves && !here.has(task) && givenPort(task, serviceId, port) !== undefined;
    return known === undefined && tasks.some(isServed);
  }

  /** Whether the task's node port reaches its process. The answer is final once something listens there. */
  #listens(taskId: string, { protocol, targetPort }: PortConfig): boolean {
    const own = this.#ingress?.tasks
      .get(taskId)
      ?.nodePorts.find((one) => one.protocol === protocol && one.targetPort === targetPort);
    return own !== undefined && this.#isListened({ protocol, port: own.publishedPort });
  }

  /** Tasks whose processes may listen on this machine's ports. */
  #tasksHere(): readonly OverlayTask[] {
    const { nodes = new Map(), tasks = new Map() } = this.#ingress ?? {};
    const isShared = isLoopback(nodes.get(this.#nodeId)?.underlay ?? "");
    return [...tasks.values()].filter(({ nodeId }) => {
      if (nodeId === this.#nodeId) return true;
      const node = nodes.get(nodeId);
      return isShared && !hasOverlays(node) && isLoopback(node?.underlay ?? "");
    });
  }
}

/** The `PORT` that a task of the service was given; undefined if the task serves the target port itself. */
function givenPort(
  task: OverlayTask,
  serviceId: string,
  { protocol, targetPort }: PortConfig,
): number | undefined {
  if (task.serviceId !== serviceId) return undefined;
  return task.nodePorts.find(
    (one) =>
      one.protocol === protocol &&
      one.targetPort === targetPort &&
      one.publishedPort !== targetPort,
  )?.publishedPort;
}
