import type { Passthrough } from "../../api/local/passthrough.ts";
import { openApiServer, type ApiServer } from "../../api/server.ts";
import type { InitRequest } from "../../api/swarm-node.ts";
import { linked } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog, type Logger } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { runAllocator } from "../../manager/allocator/allocator.ts";
import { bootstrapObjects, createObjects } from "../../manager/control/bootstrap.ts";
import { openControl } from "../../manager/control/control.ts";
import { recordsOn } from "../../manager/volumes/records/removal.ts";
import type { OpenAuthority } from "../../manager/sites/authority.ts";
import { runIntents } from "../../manager/stacks/intents.ts";
import { ORCHESTRATORS } from "../../manager/orchestrator/orchestrators.ts";
import { runController } from "../../manager/store/controller.ts";
import { Store } from "../../manager/store/store.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type ControlApi,
  type LogsApi,
  type NodeImage,
  type NodeVolume,
  type ReachApi,
  type Task,
} from "../../proto/generated.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode } from "../fakes/objects.ts";
import { ScriptedAgents, type Fate } from "../fakes/scripted-agents.ts";
import { FakeSwarmNode } from "../fakes/swarm-node.ts";

const fateOf = ({ jobIteration }: Task): Fate =>
  jobIteration ? { ends: { state: TaskState.COMPLETE, afterMs: 10 } } : {};

/**
 * A cluster with one manager in this process, behind the HTTP API, with the real store, control API, allocator and
 * orchestrators. Its agents report every task as running, and those of jobs as complete. It forms when a client
 * calls init.
 */
export class PocketCluster {
  readonly node = new FakeSwarmNode();
  readonly store = new Store({ clock: systemClock, random: systemRandom });
  /** Decides what happens to tasks. Where it returns undefined, they run or complete. */
  fate: (task: Task) => Fate | undefined = () => undefined;
  /** What its nodes list. While it is undefined, the nodes cannot be asked for anything. */
  volumes: readonly NodeVolume[] | undefined;
  /** Its nodes' copies of an image. */
  images: (reference: string) => readonly NodeImage[] = () => [];
  /** The manager's container engine. */
  passthrough: Passthrough | undefined;
  /** The names of the volumes that its nodes were asked to remove. */
  readonly removedVolumes: string[] = [];
  /** Answers all requests for access to tasks and nodes, in place of {@link volumes}. */
  access: ReachApi | undefined;
  logs: LogsApi | undefined;
  /** How its control API reaches a certificate authority. */
  openAuthority: OpenAuthority = () => Promise.reject(new Error("this test has no authority"));
  readonly #raft = new LocalRaft(this.store);
  readonly #abort = linked(new AbortController().signal);
  #running: Promise<unknown> = Promise.resolve();
  #engine: ApiServer | undefined;
  readonly control: ControlApi;

  private constructor() {
    this.store.attach(this.#raft);
    const member = {
      id: 1,
      nodeId: "m".repeat(25),
      addr: "10.0.0.7:2378",
      controlAddr: "10.0.0.7:2377",
      learner: false,
      reachable: true,
    };
    this.control = openControl({
      store: this.store,
      recordsOn: (id) => recordsOn(this.store.view, id),
      raft: {
        status: () => ({ ...this.#raft.status(), members: [member] }),
        readBarrier: () => Promise.resolve(0),
      },
      clock: systemClock,
      random: systemRandom,
      openAuthority: (...args) => this.openAuthority(...args),
    });
    const { node } = this;
    const init = node.init.bind(node);
    node.init = async (request: InitRequest) => {
      const id = await init(request);
      await this.#bootstrap(id, request);
      return id;
    };
  }

  get server(): ApiServer {
    return this.#engine!;
  }

  /** Listens on `socketPath`. `log` is that of the API. */
  static async open(socketPath: string, log: Logger = silentLog): Promise<PocketCluster> {
    const cluster = new PocketCluster();
    cluster.#engine = await openApiServer(
      { hosts: [`unix://${socketPath}`] },
      {
        control: () => (cluster.node.state.controlAvailable ? cluster.control : undefined),
        logs: () => cluster.logs,
        taskAccess: () => cluster.#taskAccess(),
        get passthrough() {
          return cluster.passthrough;
        },
        node: cluster.node,
        clock: systemClock,
        random: systemRandom,
        log,
      },
    );
    return cluster;
  }

  async close(): Promise<void> {
    await this.#engine?.close();
    this.#abort.abort();
    await this.#running;
  }

  #taskAccess(): ReachApi | undefined {
    const { volumes, removedVolumes, access, images: copiesOf } = this;
    if (access) return access;
    return (
      volumes && {
        async *open(inputs) {
          const { value: first } = await inputs[Symbol.asyncIterator]().next();
          const removed = first?.ask?.work?.removeVolume?.volume?.name;
          if (removed) removedVolumes.push(removed);
          const listed = first?.ask?.work?.listImages;
          const images = listed ? copiesOf(listed.reference) : [];
          yield { kind: "inventory", inventory: make("Inventory", { volumes, images }) };
        },
      }
    );
  }

  async #bootstrap(nodeId: string, request: InitRequest): Promise<void> {
    const ca = await createTestCa();
    const rootCa = make("RootCa", {
      caCert: ca.root.certificate,
      joinTokens: {
        worker: `SWMTKN-1-${"0".repeat(50)}-w`,
        manager: `SWMTKN-1-${"0".repeat(50)}-m`,
      },
    });
    const objects = bootstrapObjects(
      {
        clusterId: this.node.state.clusterId,
        spec: request.spec,
        createdAtMs: systemClock.now(),
        rootCa,
        defaultAddressPool: request.defaultAddressPool,
        subnetSize: request.subnetSize,
        vxlanUdpPort: request.dataPathPort,
        node: {
          id: nodeId,
          certificate: make("Certificate"),
          availability: request.availability,
          addr: "10.0.0.7",
        },
      },
      systemRandom,
    );
    const { description: plain, status } = aNode("host1");
    const description = plain && {
      ...plain,
      networking: make("NodeNetworking"),
    };
    await this.store.update((tx) => createObjects(tx, objects));
    await this.store.update((tx) => {
      for (const node of tx.view.node.all()) tx.update("node", { ...node, description, status });
      tx.create("node", aNode("w".repeat(25), { description }));
    });
    const modules = {
      store: this.store,
      clock: systemClock,
      random: systemRandom,
      log: silentLog,
    };
    const { signal } = this.#abort;
    this.#running = Promise.all([
      runController(
        new ScriptedAgents(modules, (task) => this.fate(task) ?? fateOf(task)),
        modules,
        signal,
      ),
      runAllocator(modules, signal),
      ...[...Object.values(ORCHESTRATORS), runIntents].map((loop) => loop(modules, signal)),
    ]);
  }
}
