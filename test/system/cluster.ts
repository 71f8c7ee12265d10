import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { filters, type NodeJson, type ServiceJson, type TaskJson } from "../../demo/api.ts";
import { waitFor } from "../../demo/wait.ts";
import { systemClock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { hostPortText } from "../../lib/host-port.ts";
import { SWARMD, SwarmProcess, type Place } from "./swarm-process.ts";

/** Longest time until a condition holds, milliseconds; generous for a busy machine. */
const WAIT_LIMIT_MS = 60_000;
/** Timeout of a call that is not repeated: by then a new manager takes part in Raft. */
const CALL_LIMIT_MS = 120_000;
/** Timeout for setting up and tearing down a cluster, milliseconds. */
const HOOK_LIMIT_MS = 240_000;
/** Environment variable of every task of a test, by which its processes are found. */
const MARK = "SKEP_TEST_ROOT";

export interface SystemNode extends NodeJson {
  readonly Version: { readonly Index: number };
  readonly Spec: { readonly Role: string; readonly Availability: string };
}

export interface SystemTask extends TaskJson {
  readonly NetworksAttachments?: readonly {
    readonly Network: { readonly Spec: { readonly Name: string } };
    /** CIDR. */
    readonly Addresses?: readonly string[];
  }[];
  readonly Status: TaskJson["Status"] & {
    readonly Message?: string;
    readonly Timestamp?: string;
    readonly ContainerStatus?: {
      readonly ContainerID?: string;
      readonly PID?: number;
      readonly ExitCode?: number;
    };
  };
}

export interface SystemService extends ServiceJson {
  readonly Endpoint?: { readonly VirtualIPs?: readonly { readonly Addr?: string }[] };
  readonly Version: { readonly Index: number };
  readonly Spec: Record<string, unknown> & { readonly TaskTemplate: Record<string, unknown> };
}

/** The swarm's part of `GET /info`. */
export interface NodeInfo {
  readonly Swarm: {
    readonly NodeID: string;
    readonly LocalNodeState: string;
    readonly ControlAvailable?: boolean;
    readonly Error?: string;
    readonly RemoteManagers?: readonly { readonly Addr: string }[] | null;
  };
}

/** Options of a test's service; everything but the script has Docker's default. */
export interface ServiceShape {
  readonly script: string;
  readonly mode?: Readonly<Record<string, unknown>>;
  readonly replicas?: number;
  readonly container?: Readonly<Record<string, unknown>>;
  readonly template?: Readonly<Record<string, unknown>>;
  readonly spec?: Readonly<Record<string, unknown>>;
  readonly env?: readonly string[];
}

/**
 * Waits until `look` returns something other than undefined. If it never does, the error contains the last one of
 * `look`.
 */
export function until<T>(
  what: string,
  look: () => Promise<T | undefined>,
  limitMs = WAIT_LIMIT_MS,
): Promise<T> {
  return waitFor(what, look, limitMs, {
    clock: systemClock,
    signal: new AbortController().signal,
  });
}

/** Whether the process exists and is not a zombie. */
export function isAlive(pid: number): boolean {
  try {
    return !/^State:\s+Z/m.test(fs.readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return false;
  }
}

function processesWhere(
  matches: (env: readonly string[], command: readonly string[]) => boolean,
): readonly number[] {
  const read = (pid: number, file: string): readonly string[] =>
    fs.readFileSync(`/proc/${pid}/${file}`, "utf8").split("\0");
  return fs
    .readdirSync("/proc")
    .map(Number)
    .filter((pid) => Number.isInteger(pid) && isAlive(pid))
    .filter((pid) => {
      try {
        return matches(read(pid, "environ"), read(pid, "cmdline"));
      } catch {
        // The process has just ended, or belongs to another user.
        return false;
      }
    });
}

/** Every process that a swarmd with its state below `root` started for a task. */
function tasksBelow(root: string): readonly number[] {
  // The process that starts them serves all tasks, and lives as long as its swarmd.
  const marks = [`SKEP_WORKER=${root}/`, "SKEP_TASK_ID="];
  return processesWhere((env) =>
    marks.every((mark) => env.some((entry) => entry.startsWith(mark))),
  );
}

/** Kills the processes of all tasks of the nodes with their state below `root`. */
export function killTasksBelow(root: string): void {
  for (const pid of tasksBelow(root)) {
    try {
      process.kill(pid, "SIGKILL");
    } catch {
      // It has ended in the meantime.
    }
  }
}

function listen({ address }: SwarmProcess): { ListenAddr: string; AdvertiseAddr: string } {
  return { ListenAddr: hostPortText({ host: address, port: 0 }), AdvertiseAddr: address };
}

/** Several swarmd processes on this machine, in one swarm, in a common directory. */
export class SystemCluster {
  readonly nodes: SwarmProcess[] = [];
  #tokens = { Worker: "", Manager: "" };
  #addrs: readonly string[] = [];
  #root = "";
  #hasRealTimeouts = false;

  /** Gives the nodes created from now on the product's own timeouts: for tests that wait until a failure is detected. */
  withRealTimeouts(): this {
    this.#hasRealTimeouts = true;
    return this;
  }

  /** Directory of all files; created on first use, because a suite may be skipped. */
  get root(): string {
    this.#root ||= fs.mkdtempSync(path.join(os.tmpdir(), "skep-system-"));
    return this.#root;
  }

  /** Creates a node and starts its process; it is in no swarm yet. */
  async add(name: string, flags?: readonly string[]): Promise<SwarmProcess> {
    const node = this.place(name, flags);
    node.start();
    await this.answering(node);
    return node;
  }

  /** Creates a node whose process is not started yet. */
  place(name: string, flags?: readonly string[], place?: Place): SwarmProcess {
    const node = new SwarmProcess(this.root, name, flags, place);
    if (this.#hasRealTimeouts) node.timeoutFactor = 1;
    this.nodes.push(node);
    return node;
  }

  node(name: string): SwarmProcess {
    const found = this.nodes.find((node) => node.name === name);
    assert.ok(found, `no node is called ${name}`);
    return found;
  }

  /** Resolves when the node's API answers. */
  async answering(node: SwarmProcess): Promise<void> {
    await until(`${node.name} answers`, async () => {
      assert.ok(node.running, `${node.name} has ended`);
      await node.get("/info");
      return true;
    });
  }

  /** Starts nodes m1…, w1… in one swarm; resolves when all are Ready. */
  async form(managers: number, workers: number, managerFlags?: readonly string[]): Promise<void> {
    const names = (prefix: string, count: number): string[] =>
      Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`);
    const [first, ...others] = await Promise.all(
      names("m", managers).map((name) => this.add(name, managerFlags)),
    );
    assert.ok(first);
    await this.init(first);
    await Promise.all([
      ...others.map((node) => this.join(node, "Manager")),
      ...names("w", workers).map(async (name) => this.join(await this.add(name), "Worker")),
    ]);
    await this.allReady();
  }

  /** Creates a swarm on `manager`; other nodes join through it. */
  async init(manager: SwarmProcess): Promise<void> {
    await manager.post("/swarm/init", { ...listen(manager), Spec: {} }, CALL_LIMIT_MS);
    await this.meet(manager);
  }

  /** Reads the managers' addresses and the join tokens from a manager. */
  async meet(manager: SwarmProcess): Promise<void> {
    const { Swarm } = await manager.get<NodeInfo>("/info");
    this.#addrs = (Swarm.RemoteManagers ?? []).map(({ Addr }) => Addr);
    const swarm = await manager.get<{ JoinTokens: { Worker: string; Manager: string } }>("/swarm");
    this.#tokens = swarm.JoinTokens;
  }

  get tokens(): { readonly Worker: string; readonly Manager: string } {
    return this.#tokens;
  }

  /** Control address of the first manager. */
  get addr(): string {
    return this.#addrs[0] ?? "";
  }

  async join(node: SwarmProcess, role: "Worker" | "Manager"): Promise<void> {
    const body = { ...listen(node), RemoteAddrs: this.#addrs, JoinToken: this.#tokens[role] };
    try {
      await node.post("/swarm/join", body, CALL_LIMIT_MS);
    } catch (error) {
      // On a busy machine the call may time out before the node does, like Docker's.
      if (!/continue in the background/.test(messageOf(error))) throw error;
      await until(`${node.name} has joined`, async () => {
        const { Swarm } = await node.get<NodeInfo>("/info");
        return Swarm.LocalNodeState === "active" ? true : undefined;
      });
    }
  }

  /** A running node that is a manager and knows a leader. */
  async manager(except?: SwarmProcess): Promise<SwarmProcess> {
    for (const node of this.nodes) {
      if (!node.running || node === except) continue;
      try {
        const { Swarm } = await node.get<NodeInfo>("/info");
        if (Swarm.ControlAvailable && !Swarm.Error) return node;
      } catch {
        // The node is just starting or stopping.
      }
    }
    throw new Error("no manager with a leader answers");
  }

  async list(): Promise<SystemNode[]> {
    return (await this.manager()).get<SystemNode[]>("/nodes");
  }

  async leader(): Promise<SwarmProcess> {
    return until("there is a leader", async () => {
      const found = (await this.list()).find((node) => node.ManagerStatus?.Leader);
      if (!found) return undefined;
      const node = this.node(found.Description.Hostname);
      return node.running ? node : undefined;
    });
  }

  /** The swarm's object of a node. */
  async object(node: SwarmProcess): Promise<SystemNode> {
    const objects = (await this.list()).filter((one) => one.Description.Hostname === node.name);
    const found = objects.find((one) => one.Status.State === "ready") ?? objects.at(-1);
    assert.ok(found, `${node.name} is no node of the swarm`);
    return found;
  }

  /** Changes a node's spec; reads it again and retries if it has changed in between. */
  async changeNode(node: SwarmProcess, change: Record<string, string>): Promise<void> {
    await until(`${node.name} is changed`, async () => {
      const { ID, Version, Spec } = await this.object(node);
      const manager = await this.manager();
      await manager.post(`/nodes/${ID}/update?version=${Version.Index}`, { ...Spec, ...change });
      return true;
    });
  }

  /** Resolves when every running node, and no other, is Ready, and exactly `managers` are reachable. */
  async allReady(managers?: number): Promise<void> {
    const running = this.nodes.filter((node) => node.running);
    await until("all nodes are Ready", async () => {
      const away = running.find((node) => !node.registered);
      assert.equal(away?.name, undefined, "a node that has not registered yet");
      const nodes = await this.list();
      const ready = nodes.filter((node) => node.Status.State === "ready");
      assert.equal(ready.length, running.length, "nodes that are Ready");
      const states = nodes.flatMap((node) => node.ManagerStatus?.Reachability ?? []);
      const reachable = states.filter((state) => state === "reachable").length;
      if (managers !== undefined) assert.equal(reachable, managers, "managers that are reachable");
      else assert.equal(reachable, states.length, "managers that are reachable");
      return true;
    });
  }

  /** Docker's JSON of a service under the process runtime. */
  spec(name: string, shape: ServiceShape): Record<string, unknown> {
    const env = [`${MARK}=${this.root}`, ...(shape.env ?? [])];
    return {
      Name: name,
      Labels: { "skep.runtime": "process" },
      Mode: shape.mode ?? { Replicated: { Replicas: shape.replicas ?? 1 } },
      TaskTemplate: {
        ContainerSpec: {
          Image: "process",
          Args: ["/bin/sh", "-c", shape.script],
          Env: env,
          StopGracePeriod: 2e9,
          ...shape.container,
        },
        RestartPolicy: { Condition: "any", Delay: 0 },
        ...shape.template,
      },
      ...shape.spec,
    };
  }

  async create(name: string, shape: ServiceShape): Promise<string> {
    const manager = await this.manager();
    const body = this.spec(name, shape);
    return (await manager.post<{ ID: string }>("/services/create", body, CALL_LIMIT_MS)).ID;
  }

  async service(name: string): Promise<SystemService> {
    return (await this.manager()).get<SystemService>(`/services/${name}`);
  }

  /** Replaces a service's spec by one of `shape`. */
  async update(name: string, shape: ServiceShape): Promise<void> {
    await until(`${name} is changed`, async () => {
      const { Version } = await this.service(name);
      const where = `/services/${name}/update?version=${Version.Index}`;
      await (await this.manager()).post(where, this.spec(name, shape));
      return true;
    });
  }

  async tasks(name: string, filter: Record<string, string[]> = {}): Promise<SystemTask[]> {
    const query = filters({ service: [name], ...filter });
    return (await this.manager()).get<SystemTask[]>(`/tasks?${query}`);
  }

  /** Waits until exactly `count` wanted tasks are running, on nodes that are Ready. */
  async running(name: string, count: number, limitMs?: number): Promise<SystemTask[]> {
    return until(
      `${count} tasks of ${name} run`,
      async () => {
        const tasks = await this.tasks(name, { "desired-state": ["running"] });
        const nodes = (await this.list()).filter((node) => node.Status.State === "ready");
        const ready = new Set(nodes.map((node) => node.ID));
        const good = tasks.filter(
          (task) => task.Status.State === "running" && ready.has(task.NodeID ?? ""),
        );
        const why = tasks.map((task) => `${task.Status.State} ${task.Status.Err ?? ""}`);
        assert.deepEqual([good.length, tasks.length], [count, count], why.join("; "));
        return good;
      },
      limitMs,
    );
  }

  /**
   * Programs of this cluster's tasks, by process id; with `word` only those whose environment contains it. The
   * shells that record their exit statuses do not count.
   */
  processes(word = ""): readonly number[] {
    const mark = `${MARK}=${this.root}`;
    return processesWhere((env, command) => {
      const isProgram = env.includes(mark) && !command.includes("skep-task");
      return isProgram && (word === "" || env.includes(word));
    });
  }

  /** Every process that a swarmd of this cluster started for a task, by process id. */
  remains(): readonly number[] {
    return tasksBelow(this.root);
  }

  /** {@link processes}, as soon as they are exactly `count`: a task counts as running just before its program shows. */
  processCount(count: number, word = ""): Promise<readonly number[]> {
    return until(`${count} processes of tasks are there`, async () => {
      const processes = this.processes(word);
      assert.equal(processes.length, count, "processes of tasks");
      return processes;
    });
  }

  async removeService(name: string): Promise<void> {
    await (await this.manager()).delete(`/services/${name}`);
  }

  /** Resolves when no process of any task is left. */
  async noProcesses(word = ""): Promise<void> {
    await until("no process of a task is left", async () => {
      const left = word === "" ? this.remains() : this.processes(word);
      assert.deepEqual(left, [], "processes that are left");
      return true;
    });
  }

  /** Kills every process that a swarmd of this cluster started for a task, as in a power loss. */
  killTasks(): void {
    killTasksBelow(this.root);
  }

  logs(): string {
    return this.nodes.map((node) => `--- ${node.name}\n${node.logTail()}\n`).join("\n");
  }

  /** Kills every process by its id and removes all files. */
  async remove(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.stop("SIGKILL")));
    this.killTasks();
    for (const node of this.nodes) node.removeTaskFiles();
    fs.rmSync(this.root, { recursive: true, force: true, maxRetries: 20, retryDelay: 100 });
  }
}

/** Gives a suite its own cluster; prints the nodes' logs after a test that failed. */
export function useCluster(
  managers: number,
  workers: number,
  managerFlags?: readonly string[],
): SystemCluster {
  const cluster = new SystemCluster();

  before(async function () {
    this.timeout(HOOK_LIMIT_MS);
    assert.ok(fs.existsSync(SWARMD), "build first: npm run build");
    if (managers === 0) return;
    try {
      await cluster.form(managers, workers, managerFlags);
    } catch (error) {
      process.stderr.write(cluster.logs());
      throw error;
    }
  });

  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
  });

  after(async function () {
    this.timeout(HOOK_LIMIT_MS);
    await cluster.remove();
  });

  return cluster;
}
