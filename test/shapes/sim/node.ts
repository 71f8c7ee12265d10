/** A simulated node: the real agent, a disk in memory, and programs that write rows. */
import { abortable, linked } from "../../../lib/abort.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import { replicaKey, replicaOfTask } from "../../../model/data/volume-copies.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import type {
  AccessNotice,
  AccessOutput,
  AccessRequest,
  ReachBrokerApi,
  ServeAccessRequest,
  Task,
} from "../../../proto/generated.ts";
import { STORABLE } from "../../../proto/storable.ts";
import { Feed } from "../../../manager/node-work/node-calls.ts";
import { mustBeCurrent } from "../../../worker/data/generation.ts";
import type { Digests } from "../../../worker/data/volume-list.ts";
import type { HostPaths } from "../../../worker/data/host-paths.ts";
import type { TaskFacts } from "../../../worker/runtime/runtime.ts";
import { SimWorker, type WorkerWorld } from "../../sim/cluster/worker.ts";
import { resourcesOf, type Body } from "../../sim/cluster/machine.ts";
import { Violation } from "../../sim/violation.ts";
import type { ClusterNode } from "../observed.ts";
import { SimDisk, type Work } from "./disk.ts";
import { SimFreezes } from "./freezes.ts";
import { volumesOf } from "./mounts.ts";

/** The longest pause within a request, µs. */
const PAUSE_MAX_US = 20_000;
/** How often a node looks at its volumes for its heartbeats. */
const LOOK_PERIOD_US = 10_000_000;

export const MANAGER = "m1";

export interface NodeWorld extends WorkerWorld {
  /** Called when a node begins to serve a request. */
  readonly onRequest: () => void;
  /** @default nodes do not report on bind sources */
  readonly hostPathsOf?: (nodeId: string) => HostPaths;
  /** Whether a backup's command that begins now never ends. @default false */
  readonly commandHangs?: () => boolean;
  /** Called halfway through reading a volume for a backup. @default nothing is written meanwhile */
  readonly onRead?: () => void;
}

export class SimNode implements ClusterNode {
  readonly id: string;
  readonly hostname: string;
  readonly disk: SimDisk;
  readonly freezes = new SimFreezes();
  readonly worker: SimWorker;
  readonly #world: NodeWorld;
  readonly #random: SeededRandom;
  #look: { readonly atUs: number; readonly digests: Digests; readonly lane: unknown } | undefined;

  constructor(
    { id, hostname }: ClusterNode,
    random: SeededRandom,
    world: NodeWorld,
    disk = new SimDisk(random.split("volumes")),
  ) {
    this.disk = disk;
    this.id = id;
    this.hostname = hostname;
    this.#world = world;
    this.#random = random.split("requests");
    const options = {
      name: id,
      resources: resourcesOf(4, 8),
      networking: make("NodeNetworking", { overlays: true }),
      ...(world.hostPathsOf && { hostPaths: world.hostPathsOf(id) }),
      managers: [MANAGER],
      description: {
        hostname,
        storable: STORABLE,
        waitsByDefault: true,
      },
    };
    const onPrepare = (task: Task): void => {
      for (const name of volumesOf(task))
        mustBeCurrent(task, name, this.disk.notes.get(name) ?? {});
      for (const name of volumesOf(task, ["volume", "kept"])) this.disk.create(name);
    };
    const onStart = (task: Task): void => {
      const version = this.worker.disk.versionOf(task.id);
      for (const name of task.slot === 0 ? [] : volumesOf(task, ["volume"]))
        this.disk.note(name, replicaKey(replicaOfTask(task)), version);
    };
    const onForget = (task: Task): void => {
      for (const source of volumesOf(task, ["scratch"])) this.disk.paths.delete(source);
    };
    const factsOf = (body: Body): Partial<TaskFacts> | undefined => this.#factsOf(body);
    this.worker = new SimWorker(options, random, {
      ...world,
      onPrepare,
      onStart,
      onForget,
      factsOf,
    });
  }

  #factsOf({ task }: Body): Partial<TaskFacts> | undefined {
    const [kept, files] = [volumesOf(task, ["kept"]), volumesOf(task, ["file"])];
    if (kept.length + files.length === 0) return undefined;
    const { volumes } = this.disk;
    return {
      imageVolumes: [...kept, ...files.filter((name) => volumes.has(name))],
      filledImageVolumes: kept.filter((name) => volumes.get(name)?.length),
    };
  }

  /** What its next heartbeat says about its volumes. An agent looks at them when it starts. */
  digests(): Digests {
    const atUs = this.#world.scheduler.now;
    const { lane } = this.worker;
    if (!this.#look || atUs - this.#look.atUs >= LOOK_PERIOD_US || lane !== this.#look.lane)
      this.#look = { atUs, digests: this.disk.digests(), lane };
    return this.#look.digests;
  }

  /** Answers a request of the leader in place of the agent, whose answers need a real disk. */
  async serve({ id, ask }: AccessNotice, broker: ReachBrokerApi, call: Call): Promise<void> {
    const { lane } = this.worker;
    if (!lane || !ask) return;
    this.#world.onRequest();
    using link = linked(call.signal);
    const { signal } = link;
    const feed = new Feed();
    async function* input(): AsyncIterable<Uint8Array> {
      for await (const next of feed.inputs(signal)) if (next.kind === "data") yield next.data;
    }
    const outputs = this.#outputs(ask, {
      input: input(),
      signal,
      // A request that is cancelled may have had its effect already.
      pause: async () => {
        do await lane.sleep(this.#random.int(PAUSE_MAX_US), "request");
        while (!signal.aborted && this.#world.wire.network.isCut(this.id, MANAGER));
        signal.throwIfAborted();
      },
      nowMs: () => this.worker.clock.on(lane).now(),
      isMounted: (name) => this.#isMounted(name),
      onRead: () => this.#world.onRead?.(),
      verifyFreeze: (freezeId) => this.freezes.verify(freezeId),
    });
    const { onViolation } = this.#world;
    async function* replies(): AsyncIterable<ServeAccessRequest> {
      yield make("ServeAccessRequest", { id });
      try {
        for await (const output of outputs) yield make("ServeAccessRequest", { output });
        yield make("ServeAccessRequest", { done: true });
      } catch (error) {
        if (signal.aborted) return;
        if (!isSwarmError(error)) return onViolation(error);
        yield make("ServeAccessRequest", { errorCode: error.code, errorMessage: error.message });
      }
    }
    try {
      for await (const next of broker.serveReach(replies(), { ...call, signal }))
        if (!lane.alive) continue;
        else if (next.kind === "data") await feed.put(next.data, signal);
        else feed.end();
    } catch (error) {
      if (!isSwarmError(error)) onViolation(error);
    } finally {
      link.abort();
    }
  }

  /** As in an engine, a container that was created and has not started counts. */
  #isMounted(name: string): boolean {
    const bodies = [...this.worker.programs.bodies.values()];
    return bodies.some(({ task, exit }) => exit === null && volumesOf(task).includes(name));
  }

  async *#outputs(ask: AccessRequest, work: Work): AsyncIterable<AccessOutput> {
    // Simulated nodes have no sockets, so data goes through the leader.
    if (ask.kind === "direct") return yield { kind: "notConnected", notConnected: "no network" };
    if (ask.kind === "nodeWork" && ask.nodeWork.kind === "freeze")
      return yield* this.freezes.hold(ask.nodeWork.freeze, this.worker, work);
    if (ask.kind === "nodeWork") return yield* this.disk.answer(ask.nodeWork, work);
    await work.pause();
    const task = this.worker.programs.running().find(({ id }) => id === ask.taskIds[0]);
    if (!task || ask.kind !== "exec")
      throw new SwarmError("failed-precondition", "the task does not run");
    const [command, service] = [ask.exec.command.at(-1), task.serviceAnnotations?.name];
    if (command !== `dump ${service}`)
      throw new Violation("foreign-command", `"${command}" has run in a task of ${service}`);
    if (this.#world.commandHangs?.()) await abortable(new Promise(() => {}), work.signal);
    yield { kind: "exit", exit: 0 };
  }
}
