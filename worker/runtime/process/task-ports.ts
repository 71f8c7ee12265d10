import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { HostPort } from "../../../lib/host-port.ts";
import type { Logger } from "../../../lib/log.ts";
import { readJsonIfSound } from "../../../lib/stored-json.ts";
import { isRestricted } from "../../../model/restricted-ports.ts";
import { make } from "../../../proto/codec.ts";
import { PortProtocol, PublishMode, type PortConfig, type Task } from "../../../proto/generated.ts";
import { addressesOf, type NodeInterfaces } from "../../network/port-addresses.ts";
import type { Sockets } from "../../sockets.ts";
import { forwardAddresses } from "../forward-addresses.ts";
import { forwardPort, type ForwardedPort } from "../forward-port.ts";
import { bootId, isAlive, programOf } from "../proc.ts";
import { freePort, listeningPorts } from "./node-ports.ts";
import { processSpec } from "./process-plan.ts";
import { readRecord } from "./process-record.ts";

interface TaskPort {
  /** The published port; `publishedPort` is the node's port. */
  readonly port: PortConfig;
  /** Where swarmd forwards connections; null if the task's program listens on the node's port itself. */
  readonly to: HostPort | null;
}

/** The node's ports of each task, one file per task, so that they stay the same after a restart. */
class PortRecords {
  readonly #dir: string;
  readonly #ports = new Map<string, readonly TaskPort[]>();

  constructor(dir: string) {
    this.#dir = dir;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    for (const name of readdirSync(dir)) {
      if (!name.endsWith(".json")) continue;
      this.#ports.set(name.slice(0, -".json".length), read(join(dir, name)));
    }
  }

  tasks(): readonly string[] {
    return [...this.#ports.keys()];
  }

  get(taskId: string): readonly TaskPort[] {
    return this.#ports.get(taskId) ?? [];
  }

  set(taskId: string, ports: readonly TaskPort[]): void {
    replaceFileSync(this.#path(taskId), JSON.stringify(ports), { flush: false });
    this.#ports.set(taskId, ports);
  }

  delete(taskId: string): void {
    if (this.#ports.delete(taskId)) rmSync(this.#path(taskId), { force: true });
  }

  #path(taskId: string): string {
    return join(this.#dir, `${taskId}.json`);
  }
}

/** Returns nothing if a power failure has truncated the file; the task has then ended as well. */
function read(path: string): readonly TaskPort[] {
  const ports = readJsonIfSound<readonly TaskPort[]>(path, { fits: Array.isArray }) ?? [];
  // An absent field has its default.
  return ports.map(({ port, to }) => ({ port: make("PortConfig", port), to }));
}

/**
 * Whether a running task has published ports on the node's own network; `dir` is the process runtime's. For decisions
 * made before the runtime has adopted its tasks.
 */
export function hasPortsOnNode(dir: string): boolean {
  const records = new PortRecords(join(dir, PORTS_DIR));
  return records.tasks().some((taskId) => {
    const path = join(dir, "records", `${taskId}.json`);
    const record = existsSync(path) ? readRecord(path) : null;
    const isRunning = record?.bootId === bootId() && isAlive(record.pid, record.startTime);
    return isRunning && records.get(taskId).some(({ to }) => to === null);
  });
}

/** Below the process runtime's directory. */
export const PORTS_DIR = "ports";

/** Maximum time a start waits for the task's program to listen. */
const LISTEN_MAX_MS = 3_000;
/** Pauses between checks; they double from the first value up to the last. */
const FIRST_PAUSE_MS = 10;
const LAST_PAUSE_MS = 10_000;
const LOOPBACK = "127.0.0.1";

/** Returns the pid of the leader of a task's processes; null if none runs. */
export type Leader = () => number | null;

/** Where a program that was given a port listens: on that port, on the target port, or nowhere yet. */
type Place = "assigned" | "target" | "nowhere";

export interface TaskPortsModules extends Pick<BaseModules, "clock" | "log"> {
  /** The sockets from which a task is reached. */
  readonly reach: (taskId: string) => Sockets;
  /** @default those of this process's network namespace */
  readonly interfaces?: () => NodeInterfaces;
}

/**
 * The ports of this node that route to tasks. A program on the node's network is told which ports to listen on. For a
 * task on overlays, swarmd forwards the ports published in host mode.
 */
export class TaskPorts {
  readonly #records: PortRecords;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #taken: Set<number>;
  readonly #reach: TaskPortsModules["reach"];
  readonly #interfaces: () => NodeInterfaces;
  /** Forwarded ports of each running task, by the port's index in the records. */
  readonly #forwarded = new Map<string, Map<number, ForwardedPort>>();
  /** Running tasks whose ports are being maintained. */
  readonly #maintained = new Map<string, AbortController>();

  constructor(
    dir: string,
    { clock, log, reach, interfaces = networkInterfaces }: TaskPortsModules,
  ) {
    this.#interfaces = interfaces;
    this.#reach = reach;
    this.#records = new PortRecords(dir);
    this.#clock = clock;
    this.#log = log;
    const all = this.#records.tasks().flatMap((taskId) => this.of(taskId));
    this.#taken = new Set(all.map(({ publishedPort }) => publishedPort));
  }

  tasks(): readonly string[] {
    return this.#records.tasks();
  }

  /** The task's published ports, each with its port on the node. */
  of(taskId: string): readonly PortConfig[] {
    return this.#records.get(taskId).map(({ port }) => port);
  }

  /** Assigns a port of the node to each published port of a task on the node's network. Later calls change nothing. */
  async assign(taskId: string, published: readonly PortConfig[]): Promise<void> {
    if (published.length === 0 || this.of(taskId).length > 0) return;
    const chosen = new Map<number, number>();
    for (const { targetPort } of published) {
      if (chosen.has(targetPort)) continue;
      // A program that serves a port by both TCP and UDP gets one number.
      const same = published.filter((port) => port.targetPort === targetPort);
      const protocols = [...new Set(same.map(({ protocol }) => protocol))];
      chosen.set(targetPort, await freePort(protocols, this.#taken));
    }
    const ports = published.map((port) => {
      const publishedPort = chosen.get(port.targetPort) ?? port.targetPort;
      return { port: { ...port, publishMode: PublishMode.INGRESS, publishedPort }, to: null };
    });
    this.#records.set(taskId, ports);
  }

  /**
   * Forwards ports published in host mode to a task at the address `host`. Throws `failed-precondition` if another
   * program uses one of them.
   */
  async publish(taskId: string, published: readonly PortConfig[], host: string): Promise<void> {
    if (published.length === 0) return;
    const known = this.#records.get(taskId);
    const ports: TaskPort[] = [];
    for (const [i, wanted] of published.entries()) {
      const port = known[i]?.port ?? wanted;
      const one = { port, to: { host, port: port.targetPort } };
      const publishedPort = await this.#forward(taskId, i, one);
      ports.push({ ...one, port: { ...port, publishedPort } });
    }
    this.#records.set(taskId, ports);
  }

  /**
   * Those of the TCP ports `targets` on which the task with the leader `pid` listens, directly or on the corresponding
   * node port. Null if the task has ended.
   */
  listensOn(
    taskId: string,
    pid: number | null,
    targets: readonly number[],
  ): readonly number[] | null {
    if (pid === null) return null;
    return targets.filter((target) => {
      const assigned = this.of(taskId).filter(({ targetPort }) => targetPort === target);
      const ports = [target, ...assigned.map(({ publishedPort }) => publishedPort)];
      return listeningPorts(programOf(pid)?.init || pid, PortProtocol.TCP, ports).size > 0;
    });
  }

  /** Returns when the task's program listens, so that its port is known, or after {@link LISTEN_MAX_MS}. */
  async settle(taskId: string, leader: Leader, signal: AbortSignal): Promise<void> {
    const until = this.#clock.monotonic() + LISTEN_MAX_MS;
    for (let pause = FIRST_PAUSE_MS; ; pause *= 2) {
      const pid = leader();
      const ports = this.#records.get(taskId);
      if (pid === null || ports.every(({ to }) => to !== null)) return;
      const places = ports.map((port) => placeOf(pid, port));
      if (places.includes("target"))
        this.#records.set(
          taskId,
          ports.map((one, i) => (places[i] === "target" ? onTarget(one) : one)),
        );
      const left = until - this.#clock.monotonic();
      if (left <= 0 || !places.includes("nowhere")) return;
      await sleep(this.#clock, Math.min(pause, left), signal);
    }
  }

  /**
   * Maintains the ports of a running task until it is released: restores the forwards of an earlier swarmd, and
   * forwards the assigned port to the target port if the program ignores the assigned one.
   */
  maintain(taskId: string, leader: Leader): void {
    if (this.#records.get(taskId).length === 0 || this.#maintained.has(taskId)) return;
    const controller = new AbortController();
    this.#maintained.set(taskId, controller);
    void this.#maintain(taskId, leader, controller.signal);
  }

  /** Closes the forwarded ports and connections of a task that has ended or never started. */
  release(taskId: string): void {
    this.#maintained.get(taskId)?.abort();
    this.#maintained.delete(taskId);
    for (const forwarded of this.#forwarded.get(taskId)?.values() ?? []) forwarded.close();
    this.#forwarded.delete(taskId);
  }

  remove(taskId: string): void {
    this.release(taskId);
    for (const { publishedPort } of this.of(taskId)) this.#taken.delete(publishedPort);
    this.#records.delete(taskId);
  }

  /** Stops forwarding; tasks keep their ports. */
  close(): void {
    for (const taskId of this.tasks()) this.release(taskId);
  }

  async #maintain(taskId: string, leader: Leader, signal: AbortSignal): Promise<void> {
    let logged = "";
    for (let pause = FIRST_PAUSE_MS; !signal.aborted; pause = Math.min(pause * 2, LAST_PAUSE_MS)) {
      const pid = leader();
      if (pid === null) return;
      try {
        if (await this.#forwardAll(taskId, pid)) return;
      } catch (error) {
        const reason = String(error);
        if (reason !== logged)
          this.#log.warn({ taskId, err: error }, "a task's port could not be forwarded");
        logged = reason;
      }
      await sleep(this.#clock, pause, signal).catch(() => {});
    }
  }

  /** Sets up the missing forwards; returns whether every port now reaches the task. */
  async #forwardAll(taskId: string, pid: number): Promise<boolean> {
    let isWhole = true;
    for (const [i, one] of this.#records.get(taskId).entries()) {
      const place = one.to ? "assigned" : placeOf(pid, one);
      if (place === "nowhere") isWhole = false;
      const to = place === "target" ? { host: LOOPBACK, port: one.port.targetPort } : one.to;
      if (to) await this.#forward(taskId, i, { ...one, to });
    }
    return isWhole;
  }

  /** Forwards a port unless it is forwarded already; returns the node's port. */
  async #forward(taskId: string, index: number, { port, to }: TaskPort): Promise<number> {
    const open = this.#forwarded.get(taskId) ?? new Map<number, ForwardedPort>();
    this.#forwarded.set(taskId, open);
    const known = open.get(index);
    if (known || !to) return known?.port ?? port.publishedPort;
    const made = await this.#open(port, to, () => this.#reach(taskId));
    // The task was released meanwhile.
    if (this.#forwarded.get(taskId) !== open) made.close();
    open.set(index, made);
    return made.port;
  }

  async #open(port: PortConfig, to: HostPort, reach: () => Sockets): Promise<ForwardedPort> {
    const { protocol, publishedPort } = port;
    if (!isRestricted(port))
      return forwardPort(protocol, publishedPort, to, this.#clock, { reach });
    // The port number is the same on all addresses, and is assigned even while the node has none of them.
    const number = publishedPort || (await freePort([protocol], this.#taken));
    return forwardAddresses(number, {
      clock: this.#clock,
      log: this.#log,
      addresses: () => addressesOf(port, this.#interfaces()) ?? [],
      forward: (host) => forwardPort(protocol, number, to, this.#clock, { reach, host }),
    });
  }
}

function placeOf(pid: number, { port, to }: TaskPort): Place {
  const { protocol, publishedPort, targetPort } = port;
  if (to || protocol === PortProtocol.SCTP) return "assigned";
  const found = listeningPorts(pid, protocol, [publishedPort, targetPort]);
  if (found.has(publishedPort)) return "assigned";
  return found.has(targetPort) ? "target" : "nowhere";
}

function onTarget({ port, to }: TaskPort): TaskPort {
  return { port: { ...port, publishedPort: port.targetPort }, to };
}

/** Refuses a port on certain addresses for a task on the node's network, whose program opens the port itself. */
export function refuseRestrictedPorts({ endpoint }: Task): void {
  const port = endpoint?.ports.find(isRestricted);
  if (!port) return;
  throw failedPrecondition(
    `port ${port.publishedPort || port.targetPort} cannot be published on ${port.hostAddresses.join(", ")} only: ` +
      "this node has no overlays, so a process chooses itself where it listens. See what the node lacks with " +
      '"swarm network doctor", or run the service as a container',
  );
}

/** The ports on which a task with its own network listens: the targets of its published ports. */
export function ownPorts({ endpoint }: Task): readonly PortConfig[] {
  return (endpoint?.ports ?? []).map((port) => ({ ...port, publishedPort: port.targetPort }));
}

/**
 * The task with variables that tell its program where to listen for ports published in ingress mode: `PORT` for the
 * first one, `PORT_<target>` for each. The user's own variables take precedence.
 */
export function withPorts(task: Task, ports: readonly PortConfig[]): Task {
  const ingress = ports.filter(({ publishMode }) => publishMode === PublishMode.INGRESS);
  const [first] = ingress;
  if (!first || task.spec?.runtime !== "process") return task;
  const spec = processSpec(task);
  const env = [
    `PORT=${first.publishedPort}`,
    ...ingress.map(({ targetPort, publishedPort }) => `PORT_${targetPort}=${publishedPort}`),
    ...spec.env,
  ];
  return { ...task, spec: { ...task.spec, process: { ...spec, env } } };
}
