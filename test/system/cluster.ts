import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { SWARMD, SwarmProcess, type Place } from "./swarm-process.ts";
import { CALL_LIMIT_MS, TestSwarm } from "./test-swarm.ts";
import { until } from "./until.ts";

export type { NodeInfo, SystemNode, SystemService, SystemTask } from "./test-swarm.ts";
export { until };

/** Timeout for setting up and tearing down a cluster, milliseconds. */
const HOOK_LIMIT_MS = 240_000;
/** Environment variable of every task of a test, by which its processes are found. */
const MARK = "SKEP_TEST_ROOT";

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

/** Several swarmd processes on this machine, in one swarm, in a common directory. */
export class SystemCluster extends TestSwarm<SwarmProcess> {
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

  /** Replaces a service's spec by one of `shape`. */
  async update(name: string, shape: ServiceShape): Promise<void> {
    await until(`${name} is changed`, async () => {
      const { Version } = await this.service(name);
      const where = `/services/${name}/update?version=${Version.Index}`;
      await (await this.manager()).post(where, this.spec(name, shape));
      return true;
    });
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
    // A killed process writes no coverage.
    if (process.env["NODE_V8_COVERAGE"]) {
      for (const node of this.nodes) node.thaw();
      await Promise.all(this.nodes.map((node) => node.stop("SIGTERM")));
    }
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
