/** A manager and three workers in one thread and in virtual time. A run depends only on its setup and its commands. */
import { abortable, linked, onAbort } from "../../../lib/abort.ts";
import type { Finding } from "../../../lib/docker-api/skep-types.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import type { BootstrapObject } from "../../../manager/control/bootstrap.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, VolumePolicy, type Node } from "../../../proto/generated.ts";
import { Network } from "../../sim/raft/network.ts";
import { drained, Scheduler } from "../../sim/scheduler.ts";
import { CLUSTER_ID, firstObjects } from "../../sim/swarm/cluster.ts";
import { Wire } from "../../sim/swarm/wire.ts";
import { demand } from "../../sim/violation.ts";
import type { Exploration } from "../explore.ts";
import type {
  ClusterNode,
  Disk,
  Outcome,
  Request,
  Setup,
  Watcher,
  World,
  Write,
} from "../world.ts";
import { SimClient } from "./client.ts";
import { SimManager, type ManagerWorld } from "./manager.ts";
import { MANAGER, SimNode, type NodeWorld } from "./node.ts";

/** The id of a worker is its name and a number, which differs for the machine that replaces it. */
const WORKERS = ["w1-0", "w2-0", "w3-0"];
const EPOCH_MS = 1_800_000_000_000;
/** Enough to replace a task, which may take 9 s to stop; after a node's loss, also for its grace period to end. */
const SETTLE_MS = { usual: 15_000, afterLoss: 30_000 };
/** A user gives up on a command after this time. */
const PATIENCE_MS = 120_000;
/** No history takes that long, unless something hangs. */
const HISTORY_MAX_US = 4 * 3_600e6;

function bootstrapOf({ policy }: Setup, random: SeededRandom): readonly BootstrapObject[] {
  const names = { managers: [MANAGER], workers: WORKERS, recruits: [], older: undefined };
  const volumePolicy = policy === "wait" ? VolumePolicy.WAIT : VolumePolicy.START_EMPTY;
  return firstObjects(names, { defaultAddressPool: [], subnetSize: 0 }, random).map((one) => {
    if (one.kind === "cluster")
      return {
        ...one,
        object: { ...one.object, spec: make("ClusterSpec", { ...one.object.spec, volumePolicy }) },
      };
    if (one.kind !== "node") return one;
    const spec = make("NodeSpec", { ...one.object.spec, availability: NodeAvailability.ACTIVE });
    return { ...one, object: { ...one.object, spec } };
  });
}

class SimWorld implements World {
  readonly nodes: SimNode[];
  readonly isSimulated = true;
  readonly stepsPerMove = 28;
  readonly #setup: Setup;
  readonly #random: SeededRandom;
  readonly #scheduler = new Scheduler();
  readonly #shared: NodeWorld & ManagerWorld;
  #manager: SimManager;
  /** Aborts when the manager's process ends. */
  #connection = new AbortController();
  #failure: { readonly error: unknown } | undefined;
  #onWrite: (() => void) | undefined;
  #onStep: (() => void) | undefined;
  #hasLoss = false;

  constructor(setup: Setup) {
    const random = new SeededRandom(setup.seed);
    const onViolation = (error: unknown): void => void (this.#failure ??= { error });
    this.#setup = setup;
    this.#random = random;
    this.#shared = {
      scheduler: this.#scheduler,
      wire: new Wire(new Network(this.#scheduler, random.split("network")), onViolation),
      log: silentLog,
      epochMs: EPOCH_MS + random.int(60_000),
      clusterId: CLUSTER_ID,
      bootstrap: bootstrapOf(setup, random),
      raft: { term: 0, log: [] },
      manager: () => this.#manager,
      node: (id) => this.#node(id),
      isCalm: () => false,
      onChange: () => this.#onWrite?.(),
      onRequest: () => {
        this.#onWrite?.();
        this.#onStep?.();
      },
      onViolation,
    };
    this.#manager = this.#newManager();
    this.nodes = [MANAGER, ...WORKERS].map((id) =>
      this.#newNode({ id, hostname: id.replace(/-\d+$/, "") }),
    );
  }

  /** Lets time pass until `use` has ended. */
  async drive(use: (world: World) => Promise<void>): Promise<void> {
    let isOver = false;
    this.#manager.lead();
    this.sleep(3_000)
      .then(() => use(this))
      .catch(this.#shared.onViolation)
      .finally(() => (isOver = true));
    for (await drained(); !isOver && !this.#failure; await drained()) {
      this.#scheduler.next()?.run();
      demand(this.#scheduler.now < HISTORY_MAX_US, "hangs", () => "the history does not end");
    }
    if (this.#failure) throw this.#failure.error;
  }

  async run(request: Request, { signal, onStep }: Watcher): Promise<Outcome> {
    using link = linked(this.#connection.signal);
    const kill = (): void => link.abort(new SwarmError("cancelled", "the client has ended"));
    const release = onAbort(signal, kill);
    void this.sleep(PATIENCE_MS).then(kill);
    const client = new SimClient(this.#manager, link.signal, onStep);
    this.#onStep = onStep;
    try {
      await abortable(client.run(request, this.#setup), link.signal);
      return {
        isDone: true,
        text: client.lines.join("\n"),
        archive: Buffer.concat(client.received),
      };
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      return { isDone: false, text: [...client.lines, messageOf(error)].join("\n") };
    } finally {
      this.#onStep = undefined;
      release();
    }
  }

  unused(): ReturnType<World["unused"]> {
    return new SimClient(this.#manager, this.#connection.signal).unused();
  }

  findings(): Promise<readonly Finding[]> {
    const nowMs = this.#shared.epochMs + this.#scheduler.now / 1000;
    return new SimClient(this.#manager, this.#connection.signal).findings(nowMs);
  }

  write(nextRow: () => number): Promise<readonly Write[]> {
    return Promise.resolve(this.nodes.flatMap((node) => node.write(nextRow)));
  }

  /** Rows are written when a program starts or ends, and before a node works on its disk. */
  async untilWrite(signal: AbortSignal): Promise<void> {
    const due = new Promise<void>((resolve) => (this.#onWrite = resolve));
    const release = onAbort(signal, () => this.#onWrite?.());
    await due;
    release();
  }

  disk(nodeId: string): Disk {
    const { volumes, backups } = this.#node(nodeId).disk;
    return { volumes: new Map(volumes), backups: new Map(backups) };
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#scheduler.after(ms * 1000, ["user", "waits"], resolve));
  }

  async settle(): Promise<void> {
    await this.sleep(this.#hasLoss ? SETTLE_MS.afterLoss : SETTLE_MS.usual);
    this.#hasLoss = false;
  }

  async changeLeader(isKilled: boolean): Promise<void> {
    const { worker } = this.#node(MANAGER);
    if (isKilled) {
      this.#manager.kill();
      this.#shared.wire.ended(this.#manager.lane);
      this.#connection.abort(new SwarmError("unavailable", "the manager has ended"));
      this.#connection = new AbortController();
      worker.crash(false);
    } else this.#manager.stepDown();
    await this.sleep(100 + this.#random.int(3_000));
    if (isKilled) this.#manager = this.#newManager();
    this.#manager.lead();
    worker.start();
    await this.sleep(10);
  }

  stop(nodeId: string, isPowerCut: boolean): Promise<void> {
    this.#node(nodeId).worker.crash(isPowerCut);
    this.#hasLoss = true;
    return Promise.resolve();
  }

  start(nodeId: string): Promise<void> {
    this.#node(nodeId).worker.start();
    return this.sleep(100);
  }

  async replace(nodeId: string): Promise<ClusterNode> {
    const { hostname } = this.#node(nodeId);
    const id = `${hostname}-${this.nodes.length}`;
    const like = this.#shared.bootstrap.find(({ object }) => object.id === `${hostname}-0`)
      ?.object as Node;
    await this.#manager.store.update((tx) => tx.create("node", { ...like, id }));
    this.nodes.push(this.#newNode({ id, hostname }));
    return { id, hostname };
  }

  #node(nodeId: string): SimNode {
    return this.nodes.find(({ id }) => id === nodeId)!;
  }

  #newManager(): SimManager {
    return new SimManager(this.#random.split(`manager ${this.#shared.raft.term}`), this.#shared);
  }

  #newNode(name: ClusterNode): SimNode {
    const node = new SimNode(name, this.#random.split(name.id), this.#shared);
    node.worker.start();
    return node;
  }
}

/** Simulated histories. */
export function simulated(histories: number, seed: number): Exploration {
  const inWorld: Exploration["inWorld"] = async (setup, use) => {
    // Each call that ends creates an error, and their stacks would take a tenth of the time.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 1;
    await new SimWorld(setup).drive(use).finally(() => (Error.stackTraceLimit = stackTraceLimit));
  };
  return { histories, seed, episodes: { minLength: 1, maxLength: 7 }, isSimulated: true, inWorld };
}
