/** The simulated cluster as the world of a history of volumes. */
import { onAbort } from "../../../lib/abort.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import type { Exploration } from "./explore.ts";
import type { ClusterNode, Disk, Outcome, Watcher } from "../observed.ts";
import type { Request, ServiceName, Setup, World, Write } from "./world.ts";
import type { Search } from "../search.ts";
import { SimCluster } from "../sim/cluster.ts";
import { volumesOf } from "../sim/mounts.ts";
import type { SimNode } from "../sim/node.ts";
import { runRequest } from "./sim-requests.ts";

/** Enough to replace a task, which may take 9 s to stop; after a node's loss, also for its grace period to end. */
const SETTLE_MS = { usual: 15_000, afterLoss: 30_000 };

function writeOn({ id, worker, disk, freezes }: SimNode, nextRow: () => number): readonly Write[] {
  const writers = [...worker.programs.bodies.values()].filter(
    (body) => body.running && !freezes.isPaused(body),
  );
  return writers.map(({ task }) => {
    const row = nextRow();
    const [volume = ""] = volumesOf(task);
    const seen = [...(disk.volumes.get(volume) ?? []), row];
    disk.volumes.set(volume, seen);
    const service = task.serviceAnnotations?.name as ServiceName;
    return { service, slot: task.jobIteration ? 1 : task.slot, row, nodeId: id, seen };
  });
}

class SimWorld implements World {
  readonly cluster: SimCluster;
  readonly isSimulated = true;
  readonly stepsPerMove = 28;
  readonly #setup: Setup;
  #onWrite: (() => void) | undefined;
  #onStep: (() => void) | undefined;
  #hasLoss = false;

  constructor(setup: Setup) {
    this.#setup = setup;
    const policy = setup.policy === "wait" ? "wait" : "start-empty";
    this.cluster = new SimCluster(
      { seed: setup.seed, policy },
      {
        onChange: () => this.#onWrite?.(),
        onRequest: () => {
          this.#onWrite?.();
          this.#onStep?.();
        },
      },
    );
  }

  get nodes(): readonly ClusterNode[] {
    return this.cluster.nodes;
  }

  async run(request: Request, watcher: Watcher): Promise<Outcome> {
    this.#onStep = watcher.onStep;
    try {
      return await this.cluster.command(
        (client) => runRequest(client, request, this.#setup),
        watcher,
      );
    } finally {
      this.#onStep = undefined;
    }
  }

  unused(): ReturnType<World["unused"]> {
    return this.cluster.client().unused();
  }

  findings(): Promise<readonly Finding[]> {
    return this.cluster.client().findings(this.cluster.nowMs);
  }

  write(nextRow: () => number): Promise<readonly Write[]> {
    return Promise.resolve(this.cluster.nodes.flatMap((node) => writeOn(node, nextRow)));
  }

  /** Rows are written when a program starts or ends, and before a node works on its disk. */
  async untilWrite(signal: AbortSignal): Promise<void> {
    const due = new Promise<void>((resolve) => (this.#onWrite = resolve));
    const release = onAbort(signal, () => this.#onWrite?.());
    await due;
    release();
  }

  disk(nodeId: string): Disk {
    const { volumes, backups } = this.cluster.node(nodeId).disk;
    return { volumes: new Map(volumes), backups: new Map(backups) };
  }

  sleep(ms: number): Promise<void> {
    return this.cluster.sleep(ms);
  }

  async settle(): Promise<void> {
    await this.sleep(this.#hasLoss ? SETTLE_MS.afterLoss : SETTLE_MS.usual);
    this.#hasLoss = false;
  }

  changeLeader(isKilled: boolean): Promise<void> {
    return this.cluster.changeLeader(isKilled);
  }

  stop(nodeId: string, isPowerCut: boolean): Promise<void> {
    this.cluster.node(nodeId).worker.crash(isPowerCut);
    this.#hasLoss = true;
    return Promise.resolve();
  }

  start(nodeId: string): Promise<void> {
    this.cluster.node(nodeId).worker.start();
    return this.sleep(100);
  }

  replace(nodeId: string): Promise<ClusterNode> {
    return this.cluster.replace(nodeId);
  }
}

/** Simulated histories. */
export function simulated(search: Search): Exploration {
  const inWorld: Exploration["inWorld"] = (setup, use) => {
    const world = new SimWorld(setup);
    return world.cluster.drive(() => use(world));
  };
  return { ...search, episodes: { minLength: 1, maxLength: 7 }, isSimulated: true, inWorld };
}
