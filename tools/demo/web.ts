import fs from "node:fs";
import path from "node:path";
import { call, filters, type NodeJson, type ServiceJson, type TaskJson } from "./api.ts";
import type { DemoCluster } from "./cluster.ts";
import type { DemoOptions } from "./options.ts";
import { freePort } from "./free-port.ts";
import { DEMO_IMAGE, REPLICA_IN_IMAGE, TARGET_PORT } from "./image.ts";
import { swarm, type DemoNode } from "./swarm-node.ts";
import { ask } from "./traffic.ts";
import { waitFor } from "./wait.ts";
import { nodeCommand } from "../../lib/node-command.ts";

const SERVICE = "web";
const REPLICA = path.join(import.meta.dirname, "replica.js");

/** Time limit for tasks to reach the desired state, milliseconds. */
const CONVERGE_LIMIT_MS = 120_000;

/** The demo's service on its cluster. */
export class WebService {
  readonly #cluster: DemoCluster;
  readonly #options: DemoOptions;
  #port = 0;

  constructor(cluster: DemoCluster, options: DemoOptions) {
    this.#cluster = cluster;
    this.#options = options;
  }

  /** Port published on every node; known once the service is created. */
  get port(): number {
    return this.#port;
  }

  /** The page's address on `node`. */
  url(node: DemoNode): string {
    return `http://${node.address}:${this.port}/`;
  }

  /** Creates the service with the `swarm` command; returns before its tasks run. */
  async create(): Promise<void> {
    const { nodes, modules } = this.#cluster;
    const wanted = this.#options.port;
    this.#port = await freePort(
      wanted,
      nodes.map(({ address }) => address),
    );
    if (this.port !== wanted)
      modules.say(`port ${wanted} is taken on this machine: ${this.port} is published instead`);
    const flags = ["--detach", "--name", SERVICE, "--replicas", String(this.#options.replicas)];
    flags.push("--publish", `published=${this.port},target=${TARGET_PORT}`);
    const addresses = nodes.map(({ name, address }) => `${name}=${address}`);
    for (const env of [
      "TASK={{.Task.Name}}",
      "NODE={{.Node.Hostname}}",
      `ADDRESSES=${addresses.join(",")}`,
      `PUBLISHED=${this.port}`,
    ])
      flags.push("--env", env);
    // Even with few replicas, one keeps serving during an update.
    flags.push("--update-order", "start-first");
    flags.push("--update-parallelism", "2", "--update-monitor", "1s", "--restart-delay", "0s");
    // The last argument identifies the service's processes, whichever node started them.
    const marker = this.#cluster.root;
    const what =
      this.#options.runtime === "process"
        ? ["--runtime", "process", "--", ...nodeCommand(REPLICA, marker)]
        : ["--no-resolve-image", DEMO_IMAGE, "/node", REPLICA_IN_IMAGE, marker];
    await swarm(this.#cluster.manager(), "service", "create", ...flags, ...what);
  }

  async scale(replicas: number): Promise<void> {
    await swarm(this.#cluster.manager(), "service", "scale", "--detach", `${SERVICE}=${replicas}`);
  }

  /** Rolls out a change of an environment variable. */
  async update(): Promise<void> {
    const args = ["service", "update", "--detach", "--env-add", "RELEASE=2", SERVICE];
    await swarm(this.#cluster.manager(), ...args);
  }

  async remove(): Promise<void> {
    await swarm(this.#cluster.manager(), "service", "rm", SERVICE);
  }

  /** Tasks that should be running, as a manager sees them. */
  async wanted(filter: Readonly<Record<string, readonly string[]>> = {}): Promise<TaskJson[]> {
    const query = filters({ service: [SERVICE], "desired-state": ["running"], ...filter });
    return call<TaskJson[]>(this.#cluster.manager().socket, "GET", `/tasks?${query}`);
  }

  /**
   * Resolves when exactly `replicas` tasks are desired and all of them run on nodes that are up.
   * @param onlyNew count only tasks of the service's latest version
   */
  async running(replicas: number, onlyNew = false): Promise<void> {
    const { modules } = this.#cluster;
    let before = "";
    await waitFor(
      `${replicas} tasks run`,
      async () => {
        const tasks = await this.wanted(onlyNew ? { "_up-to-date": ["true"] } : {});
        const nodes = await call<NodeJson[]>(this.#cluster.manager().socket, "GET", "/nodes");
        const up = new Set(nodes.filter((n) => n.Status.State === "ready").map((n) => n.ID));
        const running = tasks.filter(
          (task) => task.Status.State === "running" && up.has(task.NodeID ?? ""),
        );
        const text = `${running.length}/${replicas} running`;
        if (text !== before) modules.say(`  ${text}`);
        before = text;
        if (running.length === replicas && tasks.length === replicas) return true;
        const waiting = tasks.find((task) => task.Status.Err)?.Status.Err;
        throw new Error(`${text}${waiting ? ` (${waiting})` : ""}`);
      },
      CONVERGE_LIMIT_MS,
      modules,
    );
  }

  /** Resolves when the rolling update has completed successfully. */
  async updated(): Promise<void> {
    await waitFor(
      "the update is completed",
      async () => {
        const { UpdateStatus } = await call<ServiceJson>(
          this.#cluster.manager().socket,
          "GET",
          `/services/${SERVICE}`,
        );
        const state = UpdateStatus?.State ?? "not started";
        if (state === "completed") return true;
        throw new Error(`it is ${state}: ${UpdateStatus?.Message ?? ""}`);
      },
      CONVERGE_LIMIT_MS,
      this.#cluster.modules,
    );
  }

  /** Resolves when all nodes answer at the published port, with their responses. */
  async answered(): Promise<readonly string[]> {
    const answers: string[] = [];
    for (const node of this.#cluster.nodes)
      answers.push(
        await waitFor(
          `${node.name} answers at ${this.url(node)}`,
          () => ask(node.address, this.port),
          CONVERGE_LIMIT_MS,
          this.#cluster.modules,
        ),
      );
    return answers;
  }

  /** Resolves when no process of the service is left on this machine. */
  async gone(): Promise<void> {
    await waitFor(
      "no process of the service is left",
      async () => {
        const left = processesWith(this.#cluster.root, this.#cluster.nodes);
        if (left.length === 0) return true;
        throw new Error(`pids ${left.join(", ")} are left`);
      },
      CONVERGE_LIMIT_MS,
      this.#cluster.modules,
    );
  }
}

/** Processes with `marker` among their arguments, without the demo's own nodes. */
function processesWith(marker: string, nodes: readonly DemoNode[]): readonly number[] {
  const own = new Set(nodes.map((node) => node.pid));
  return fs
    .readdirSync("/proc")
    .map(Number)
    .filter((pid) => Number.isInteger(pid) && !own.has(pid))
    .filter((pid) => {
      try {
        const args = fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
        return args.includes(marker);
      } catch {
        // The process ended in the meantime.
        return false;
      }
    });
}
