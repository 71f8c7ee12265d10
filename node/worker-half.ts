import os from "node:os";
import type { BaseModules } from "../lib/base-modules.ts";
import { failedPrecondition } from "../lib/errors.ts";
import { splitHostPort } from "../lib/host-port.ts";
import type { Tracer } from "../lib/tracer.ts";
import type { Caller } from "../proto/call.ts";
import { CsiPlugin } from "../proto/csi-plugin.ts";
import {
  csiNodes,
  openDataPlane,
  openRuntime,
  openWorker,
  overlayObstacle,
  type DataPlane,
  type Runtime,
  type Worker,
  type WorkerModules,
  type WorkerOptions,
} from "../worker/index.ts";
import { thisHostsPaths } from "../worker/data/host-paths.ts";
import { thisMachine } from "../worker/conditions/watch-machine.ts";
import { BackupFiles } from "../worker/data/backup-files.ts";
import type { ImageStore } from "../worker/runtime/node-data.ts";
import type { SwarmdOptions } from "./options.ts";
import type { SavedMembership, StateDir } from "./state-dir.ts";
import { taskSocket } from "./task-socket.ts";

export interface WorkerHalfModules extends BaseModules {
  readonly state: StateDir;
  readonly options: SwarmdOptions;
  readonly version: string;
  /** @default no traces */
  readonly tracer?: Tracer | undefined;
}

/** How the worker reaches the managers, and what it reports to them about the node. */
export type ManagerLink = Pick<
  WorkerModules,
  "connect" | "lostAddresses" | "tlsInfo" | "storable" | "onTlsUpdate" | "onSession" | "transfers"
>;

/** The half of a node that runs its tasks: the worker, with the runtime, data plane and CSI plugins that it uses. */
export class WorkerHalf {
  readonly caller: Caller;
  readonly csiPlugins: readonly CsiPlugin[];
  readonly #runtime: Runtime;
  readonly #modules: WorkerHalfModules;
  #plane: DataPlane | undefined;
  #worker: Worker | undefined;

  /** Opens the runtime that the node's options select; waits for the Docker Engine if the node has containers. */
  static async open(
    { nodeId, clusterId }: Pick<SavedMembership, "nodeId" | "clusterId">,
    modules: WorkerHalfModules,
    signal: AbortSignal,
  ): Promise<WorkerHalf> {
    const runtime = await openNodeRuntime(nodeId, modules, signal);
    return new WorkerHalf({ nodeId, clusterId, role: "worker", addr: "" }, runtime, modules);
  }

  private constructor(caller: Caller, runtime: Runtime, modules: WorkerHalfModules) {
    this.caller = caller;
    this.#runtime = runtime;
    this.#modules = modules;
    const { options, clock } = modules;
    this.csiPlugins = options.csiPlugins.map((plugin) => new CsiPlugin(plugin, clock));
  }

  /** Undefined until {@link openWorker} has opened it. */
  get worker(): Worker | undefined {
    return this.#worker;
  }

  /** Undefined without a container engine. */
  get images(): ImageStore | undefined {
    return this.#runtime.data?.images;
  }

  /** Opens the data plane and the worker; the caller runs the worker, unless the node is leaving. */
  async openWorker(
    reach: Pick<WorkerOptions, "address" | "managers">,
    link: ManagerLink,
    isLeaving = false,
  ): Promise<Worker> {
    const { options, state, version } = this.#modules;
    const { hostname, labels, genericResources, devices, cdiDirs } = options;
    const plane = await this.#openPlane(reach, isLeaving);
    this.#plane = plane;
    this.#worker = await openWorker(
      {
        ...reach,
        dir: state.join("worker"),
        caller: this.caller,
        hostname,
        labels,
        genericResources,
        devices,
        cdiDirs,
        ownPorts: ownPortsOf(options),
        version,
      },
      {
        ...this.#modules,
        ...link,
        runtime: this.#runtime,
        machine: thisMachine,
        hostPaths: thisHostsPaths,
        backups: new BackupFiles(
          { stateDir: state.path, chosenDir: options.backups?.dir },
          this.#modules,
        ),
        csi: csiNodes(this.csiPlugins),
        dataPlane: plane,
      },
    );
    return this.#worker;
  }

  /** Closes everything. Tasks keep running. */
  async close(): Promise<void> {
    await this.#worker?.close();
    await this.#plane?.close();
    await this.#runtime.close();
    for (const plugin of this.csiPlugins) plugin.close();
  }

  async #openPlane(
    { address = "", managers }: Pick<WorkerOptions, "address" | "managers">,
    isLeaving: boolean,
  ): Promise<DataPlane> {
    const { options, state } = this.#modules;
    const { dataPlane: choice, dockerHost, runtime } = options;
    const { nodeId } = this.caller;
    return openDataPlane(
      {
        choice,
        nodeId,
        dockerHost: runtime === "process" ? "" : dockerHost,
        dir: state.join("worker/rootless"),
        fabricDir: state.join("worker/fabric"),
        tunnelDir: state.join("worker/wireguard"),
        isLeaving,
        place: { address, managers },
        obstacle: overlayObstacle(this.#runtime, state.join("runtime")),
      },
      this.#modules,
    );
  }
}

function openNodeRuntime(
  nodeId: string,
  modules: WorkerHalfModules,
  signal: AbortSignal,
): Promise<Runtime> {
  const { options, state } = modules;
  const { hostname, runtime, dockerHost, images, cdiDirs, limitTaskLogs } = options;
  const node = { nodeId, hostname, architecture: os.machine(), os: process.platform };
  const dir = state.join("runtime");
  const apiSocket = taskSocket(options, state);
  const unix = options.hosts.filter((host) => host.startsWith("unix://"));
  const ownSockets = unix.map((host) => host.slice("unix://".length));
  const asked = { choice: runtime, dockerHost, dir, images, cdiDirs, node, apiSocket, ownSockets };
  return openRuntime({ ...asked, limitTaskLogs }, modules, signal);
}

/**
 * Cleans up after a membership has ended: removes tasks and everything that belongs to them,
 * networks, and volumes that are still mounted. Contacts no manager, so it needs no certificate. Waits for the
 * Docker Engine if containers of the membership ran there.
 */
export async function clearMembership(
  saved: SavedMembership,
  modules: WorkerHalfModules,
  signal: AbortSignal,
): Promise<void> {
  const half = await WorkerHalf.open(saved, modules, signal);
  const connect = (): never => {
    throw failedPrecondition("the node has left its swarm");
  };
  try {
    const link = { connect, tlsInfo: () => null, onSession: () => {} };
    const worker = await half.openWorker({ managers: [] }, link, true);
    await worker.clear(signal, 0);
  } finally {
    await half.close();
  }
}

function ownPortsOf({ hosts, metricsAddr, dashboardAddr }: SwarmdOptions): readonly number[] {
  const addresses = [
    ...hosts.filter((host) => host.startsWith("tcp://")),
    metricsAddr,
    dashboardAddr,
  ];
  return addresses.flatMap((address) => (address && splitHostPort(address).port) || []);
}
