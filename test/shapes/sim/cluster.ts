/** A manager and three workers in one thread and in virtual time. A run depends only on its seed and on what is done to it. */
import crypto, { generateKeyPairSync } from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import { setImmediate } from "node:timers/promises";
import { abortable, linked, onAbort } from "../../../lib/abort.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import type { BootstrapObject } from "../../../manager/control/bootstrap.ts";
import type { StoreView } from "../../../manager/store/tables.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, type Node } from "../../../proto/generated.ts";
import { Network } from "../../sim/raft/network.ts";
import { drained, Scheduler } from "../../sim/scheduler.ts";
import { ANY_POOL, firstObjects } from "../../sim/cluster/first-objects.ts";
import { Wire } from "../../sim/cluster/wire.ts";
import { demand } from "../../sim/violation.ts";
import type { ClusterNode, Outcome, Watcher } from "../observed.ts";
import { SimClient } from "./client.ts";
import { noteDecision } from "./decisions.ts";
import { SimManager, type ManagerWorld, type SavedState } from "./manager.ts";
import { MANAGER, SimNode, type NodeWorld } from "./node.ts";

/** The id of a worker is its name and a number, which differs for the machine that replaces it. */
const WORKERS = ["w1-0", "w2-0", "w3-0"];
const EPOCH_MS = 1_800_000_000_000;
/** A user gives up on a command after this time. */
const PATIENCE_MS = 120_000;
/** No history takes that long, unless something hangs. */
const HISTORY_MAX_US = 4 * 3_600e6;

/** How a test watches the machines, and what it puts on them. */
export type Machines = Pick<
  NodeWorld,
  "onChange" | "onRequest" | "fateOf" | "hostPathsOf" | "commandHangs" | "onRead"
> &
  Pick<ManagerWorld, "onPropose">;

export interface ClusterSetup {
  /** Makes the simulation's delays and ids differ. */
  readonly seed: number;
  readonly policy: "wait" | "start-empty";
  /** Whether the swarm keeps its default schedule of backups. @default false */
  readonly hasNights?: boolean;
}

function bootstrapOf(
  { policy, hasNights }: ClusterSetup,
  random: SeededRandom,
): readonly BootstrapObject[] {
  const names = { managers: [MANAGER], workers: WORKERS, recruits: [], older: undefined };
  // Waiting is the default, so the histories test it without the setting.
  const startsEmpty = policy !== "wait";
  return firstObjects(names, ANY_POOL, { startsEmpty }, random).map((one) => {
    if (one.kind === "cluster" && hasNights) {
      const spec = make("ClusterSpec", { ...one.object.spec, makesNoBackups: false });
      return { ...one, object: { ...one.object, spec, backupScheduleSetAtMs: EPOCH_MS } };
    }
    if (one.kind !== "node") return one;
    const spec = make("NodeSpec", { ...one.object.spec, availability: NodeAvailability.ACTIVE });
    return { ...one, object: { ...one.object, spec } };
  });
}

/** The real scrypt runs in a thread, for which virtual time does not wait. */
function deriveKeysAtOnce(): Disposable {
  const { scrypt } = crypto;
  type Done = (error: null, key: Buffer) => void;
  const atOnce = (text: string, salt: Buffer, bytes: number, _: unknown, done: Done): void =>
    done(null, crypto.scryptSync(text, salt, bytes, { N: 2 }));
  const use = (one: unknown): void => {
    Object.assign(crypto, { scrypt: one });
    syncBuiltinESMExports();
  };
  use(atOnce);
  return { [Symbol.dispose]: () => use(scrypt) };
}

export class SimCluster {
  readonly nodes: SimNode[];
  readonly raft: ManagerWorld["raft"] = { term: 0, log: [], fillers: 0, followers: new Map() };
  readonly #random: SeededRandom;
  readonly #scheduler = new Scheduler();
  readonly #shared: NodeWorld & ManagerWorld;
  readonly #holds = new Set<() => boolean>();
  #skippedMs = 0;
  #joined = 0;
  #manager: SimManager;
  /** Aborts when the manager's process ends. */
  #connection = new AbortController();
  #failure: { readonly error: unknown } | undefined;

  constructor(setup: ClusterSetup, machines: Machines) {
    const random = new SeededRandom(setup.seed);
    const onViolation = (error: unknown): void => this.fail(error);
    this.#random = random;
    this.#shared = {
      ...machines,
      scheduler: this.#scheduler,
      wire: new Wire(new Network(this.#scheduler, random.split("network")), onViolation),
      log: silentLog,
      epochMs: EPOCH_MS + random.int(60_000),
      bootstrap: bootstrapOf(setup, random),
      raft: this.raft,
      manager: () => this.#manager,
      node: (id) => this.node(id),
      isCalm: () => false,
      onViolation,
    };
    this.#manager = this.#newManager();
    this.nodes = [MANAGER, ...WORKERS].map((id) =>
      this.#newNode({ id, hostname: id.replace(/-\d+$/, "") }),
    );
  }

  /** The time on the machines' clocks, without what {@link skip} has added. */
  get nowMs(): number {
    return this.#shared.epochMs + this.#scheduler.now / 1000;
  }

  /** What the manager has stored. */
  get view(): StoreView {
    return this.#manager.store.view;
  }

  /** Lets time pass until `use` has ended, which has to be within `limitUs`. */
  async drive(use: () => Promise<void>, limitUs: number = HISTORY_MAX_US): Promise<void> {
    // Each call that ends creates an error, and their stacks would take a tenth of the time.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 1;
    using _ = deriveKeysAtOnce();
    let isOver = false;
    this.#manager.lead();
    this.sleep(3_000)
      .then(use)
      .catch(this.#shared.onViolation)
      .finally(() => (isOver = true));
    try {
      for (await drained(); !isOver && !this.#failure; await drained()) {
        for (const isHeld of this.#holds) while (isHeld()) await setImmediate();
        this.#scheduler.next()?.run();
        demand(this.#scheduler.now < limitUs, "hangs", () => "the history does not end");
      }
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
    if (this.#failure) throw this.#failure.error;
  }

  /** No virtual time passes while `isHeld`, until the returned function is called. */
  holdTime(isHeld: () => boolean): () => void {
    let isReleased = false;
    const hold = (): boolean => !isReleased && isHeld();
    this.#holds.add(hold);
    return () => {
      isReleased = true;
      this.#holds.delete(hold);
    };
  }

  /** Sets the wall clocks of all machines forward, because simulating a day would take minutes. */
  skip(ms: number): void {
    this.#skippedMs += ms;
    this.#manager.machineClock.advanceWall(ms);
    for (const { worker } of this.nodes) worker.clock.advanceWall(ms);
  }

  /** Ends {@link drive} with `error`. */
  fail(error: unknown): void {
    this.#failure ??= { error };
  }

  /** A client for reading. */
  client(): SimClient {
    return new SimClient(this.#manager, this.#connection.signal);
  }

  /** Runs a user's command. It ends with the manager's process, or when the user has lost patience. */
  async command(
    use: (client: SimClient) => Promise<unknown>,
    { signal, onStep }: Partial<Watcher> = {},
  ): Promise<Outcome> {
    using link = linked(this.#connection.signal);
    const kill = (): void => link.abort(new SwarmError("cancelled", "the client has ended"));
    const release = signal && onAbort(signal, kill);
    void this.sleep(PATIENCE_MS).then(kill);
    const client = new SimClient(this.#manager, link.signal, onStep);
    try {
      await abortable(use(client), link.signal);
      return {
        isDone: true,
        text: client.lines.join("\n"),
        archive: Buffer.concat(client.received),
      };
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      client.lines.push(messageOf(error));
      return { isDone: false, text: client.lines.join("\n") };
    } finally {
      noteDecision(this.nowMs, client.lines.join("\n"));
      release?.();
    }
  }

  /** Cuts a worker off from the manager, or connects it again. Its agent and its programs keep running. */
  setCut(nodeId: string, isCut: boolean): void {
    const { wire } = this.#shared;
    const change = isCut ? "cut" : "mend";
    wire.network[change](nodeId, MANAGER);
    wire.network[change](MANAGER, nodeId);
    wire.noticeCuts();
  }

  sleep(ms: number): Promise<void> {
    return this.#scheduler.sleep(ms * 1000, ["user", "waits"]);
  }

  async changeLeader(isKilled: boolean): Promise<void> {
    if (isKilled) this.#kill();
    else this.#manager.stepDown();
    await this.sleep(100 + this.#random.int(3_000));
    if (isKilled) this.#manager = await this.#loadedManager();
    await this.#lead();
  }

  /** The manager's disk, for {@link goBack}. */
  saveState(): SavedState {
    return { base: this.raft.base, log: [...this.raft.log] };
  }

  /**
   * Starts the manager again with an earlier state: as it was, or as `swarm backup state restore` adapts it.
   * @param whileOff changes the manager's machine
   */
  async goBack(saved: SavedState, isRestore: boolean, whileOff: () => void): Promise<void> {
    this.#kill();
    whileOff();
    Object.assign(this.raft, saved, { log: [...saved.log] });
    await this.sleep(100 + this.#random.int(3_000));
    if (isRestore) Object.assign(this.raft, await (await this.#loadedManager()).restored());
    this.#manager = await this.#loadedManager();
    await this.#lead();
  }

  #kill(): void {
    this.#manager.kill();
    this.#shared.wire.ended(this.#manager.lane);
    this.#connection.abort(new SwarmError("unavailable", "the manager has ended"));
    this.#connection = new AbortController();
    this.node(MANAGER).worker.crash(false);
  }

  async #loadedManager(): Promise<SimManager> {
    const manager = this.#newManager();
    await manager.load();
    return manager;
  }

  async #lead(): Promise<void> {
    this.#manager.lead();
    this.node(MANAGER).worker.start();
    await this.sleep(10);
  }

  /** Adds a machine with the same name and an empty disk. */
  async replace(nodeId: string): Promise<ClusterNode> {
    const name = await this.#admit(this.node(nodeId), this.nodes.length);
    this.nodes.push(this.#newNode(name));
    return name;
  }

  /** Adds a new machine, which connects `delayMs` after it was admitted. */
  async add(hostname: string, delayMs: number): Promise<SimNode> {
    const name = await this.#admit({ id: "", hostname }, this.nodes.length);
    await this.sleep(delayMs);
    this.nodes.push(this.#newNode(name));
    return this.node(name.id);
  }

  /** The machine gives up its membership and its containers, and joins as a new node with the same disk. */
  async joinAgain(old: SimNode): Promise<void> {
    const name = await this.#admit(old, `again-${++this.#joined}`);
    const { worker, disk } = old;
    worker.crash(true);
    for (const taskId of worker.programs.bodies.keys()) worker.programs.forget(taskId);
    this.nodes[this.nodes.indexOf(old)] = this.#newNode(name, disk);
  }

  async #admit({ hostname }: ClusterNode, suffix: number | string): Promise<ClusterNode> {
    const id = `${hostname}-${suffix}`;
    const first = (name: string): unknown =>
      this.#shared.bootstrap.find(({ object }) => object.id === `${name}-0`)?.object;
    const like = (first(hostname) ?? first("w1")) as Node;
    await this.#manager.store.update((tx) => tx.create("node", { ...like, id }));
    return { id, hostname };
  }

  /** Lets services have sites. No proxy runs, so the leader orders no certificate and calls no name. */
  async enableProxy(): Promise<void> {
    const annotations = make("Annotations", { name: "skep-proxy" });
    const spec = make("NetworkSpec", { annotations, driver: make("Driver", { name: "overlay" }) });
    const network = make("Network", { id: newId(this.#random), spec });
    const idle = make("ServiceSpec", {
      annotations,
      task: make("TaskSpec", {}),
      mode: "replicated",
      replicated: { replicas: 0 },
    });
    const service = make("Service", { id: newId(this.#random), spec: idle });
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    const accountKey = String(privateKey.export({ type: "pkcs8", format: "pem" }));
    const proxy = {
      accountKey,
      id: newId(this.#random),
      networkId: network.id,
      serviceId: service.id,
      spec: make("ProxySpec", {}),
    };
    await this.#manager.store.update((tx) => {
      tx.create("network", network);
      tx.create("service", service);
      tx.create("proxy", make("Proxy", proxy));
    });
  }

  node(nodeId: string): SimNode {
    return this.nodes.find(({ id }) => id === nodeId)!;
  }

  #newManager(): SimManager {
    const manager = new SimManager(this.#random.split(`manager ${this.raft.term}`), this.#shared);
    manager.machineClock.advanceWall(this.#skippedMs);
    return manager;
  }

  #newNode(name: ClusterNode, disk?: SimNode["disk"]): SimNode {
    const node = new SimNode(name, this.#random.split(name.id), this.#shared, disk);
    node.worker.clock.advanceWall(this.#skippedMs);
    node.worker.start();
    return node;
  }
}
