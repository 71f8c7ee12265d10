/** Sends the simulated leader the requests that `swarm` makes for each command. */
import { nodeVolumeJson, progressJson } from "../../../api/translate/data.ts";
import { nodeJson } from "../../../api/translate/node.ts";
import { serviceJson } from "../../../api/translate/service.ts";
import { swarmSpecJson } from "../../../api/translate/swarm-spec.ts";
import type { Api } from "../../../client/api.ts";
import { isUnused } from "../../../client/views/inventory.ts";
import { stepText } from "../../../client/views/work-progress.ts";
import type { Facts } from "../../../api/health/facts.ts";
import { volumes as volumeCheck } from "../../../api/health/volume-checks.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import type { SwarmSpec } from "../../../contract/api/types.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import type { Call } from "../../../proto/call.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  MountType,
  NodeAvailability,
  PruneClass,
  RestartPolicyCondition,
  UpdateServiceRequestRollback as Rollback,
  type AccessInput,
  type Inventory,
  type ListVolumesWork,
  type NodeVolume,
  type ServiceSpec,
  type SwarmWork,
  type UserVolumeWork,
} from "../../../proto/generated.ts";
import { asManager } from "../../sim/cluster/world.ts";
import { SERVICES, type Request, type ServiceName, type Setup } from "../world.ts";
import { apiOf } from "./api.ts";
import { noteDecision } from "./decisions.ts";
import type { SimManager } from "./manager.ts";
import { MANAGER } from "./node.ts";

type Deploy = Extract<Request, { kind: "deploy" }>;

function specOf({ service, version, avoid }: Deploy, { policy, schedule }: Setup): ServiceSpec {
  const { source, replicas } = SERVICES[service];
  const isJob = service === "job";
  const plain = make("ContainerSpec", { image: `${isJob ? "work" : "steady"}:${version}` });
  const container = {
    ...plain,
    mounts: [make("Mount", { type: MountType.VOLUME, source, target: "/data" })],
  };
  // With each version, another container has the volume.
  const containers = [
    { container },
    { container: plain, sidecars: [make("ExtraContainer", { name: "writer", container })] },
    {
      container: plain,
      preStart: [make("ExtraContainer", { name: "pre-start-1", container, perReplica: true })],
    },
  ][(version + Object.keys(SERVICES).indexOf(service)) % 3]!;
  const placement = make("Placement", {
    constraints: avoid === "" ? [] : [`node.id!=${avoid}`],
    stickyVolumes: policy === "sticky",
  });
  const restart = make("RestartPolicy", {
    condition: RestartPolicyCondition.ANY,
    delayNs: { value: 1e9 },
  });
  const backup = {
    cron: "* * * * *",
    keep: 2,
    command: `dump ${service}`,
    stop: schedule === "stop",
  };
  return make("ServiceSpec", {
    annotations: make("Annotations", { name: service }),
    task: make("TaskSpec", { runtime: "container", ...containers, placement, restart }),
    ...(isJob
      ? { mode: "replicatedJob", replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } }
      : { mode: "replicated", replicated: { replicas } }),
    volumeBackup: isJob || schedule === "none" ? null : make("VolumeBackup", backup),
  });
}

/** The request for work on a node's volume. */
export function userWork(
  name: string,
  node: string,
  fields: Fields<UserVolumeWork> = {},
): UserVolumeWork {
  return make("UserVolumeWork", { volume: { runtime: "", name }, node, ...fields });
}

/** One run of `swarm`. */
export class SimClient {
  /** What it has printed. */
  readonly lines: string[] = [];
  /** The archive of a backup. */
  readonly received: Uint8Array[] = [];
  readonly #manager: SimManager;
  readonly #call: Call;
  readonly #onStep: () => void;

  constructor(manager: SimManager, signal: AbortSignal, onStep: () => void = () => {}) {
    this.#manager = manager;
    this.#call = { caller: asManager(MANAGER), signal };
    this.#onStep = onStep;
  }

  get clock(): Clock {
    return this.#manager.clock;
  }

  get signal(): AbortSignal {
    return this.#call.signal;
  }

  /** The HTTP API, for the client library. */
  get api(): Api {
    return apiOf(this.#manager, this.#call.signal);
  }

  /** What `GET /info` says about the swarm. Its route needs certificates, which the simulation lacks. */
  get swarm(): { readonly Cluster: { readonly Spec: SwarmSpec } } {
    const [cluster] = this.#manager.store.view.cluster.all();
    return { Cluster: { Spec: swarmSpecJson(cluster?.spec ?? null) } };
  }

  async run(request: Request, setup: Setup): Promise<unknown> {
    const { control, store } = this.#manager;
    switch (request.kind) {
      case "deploy": {
        const spec = specOf(request, setup);
        const exists = [...store.view.service.named(request.service)].length > 0;
        if (exists) return await this.#update(request.service, () => spec);
        return await control.createService({ spec, imported: null }, this.#call);
      }
      case "scale": {
        const replicated = { replicas: request.replicas };
        return await this.#update(request.service, (spec) => ({
          ...spec,
          mode: "replicated",
          replicated,
        }));
      }
      case "rollback":
        return await this.#update(request.service, (spec) => spec, Rollback.PREVIOUS);
      case "stack rm":
        return await control.removeService({ ref: request.service }, this.#call);
      case "move":
        return await this.work({ kind: "move", move: make("MoveWork", request) });
      case "drain":
        if (request.withData) await this.#moveAll(request.node);
        return await this.#setAvailability(request.node, NodeAvailability.DRAIN);
      case "activate":
        return await this.#setAvailability(request.node, NodeAvailability.ACTIVE);
      case "node rm":
        return await control.removeNode({ ref: request.node, force: true }, this.#call);
      case "recover":
        return await this.work({
          kind: "recover",
          recover: make("RecoverWork", { node: request.node }),
        });
      case "backup":
        return await this.work({
          kind: "backup",
          backup: userWork(request.volume, request.node, { stop: request.stop }),
        });
      case "restore": {
        const restore = userWork(request.volume, request.node, { stop: true, overwrite: true });
        return await this.work({ kind: "restore", restore }, request.archive);
      }
      case "choose": {
        const { volume: name, node, replica, empty } = request;
        const chooseVolume = make("ChooseVolumeWork", {
          volume: { runtime: "", name },
          node,
          empty,
          ...replica,
        });
        return await this.work({ kind: "chooseVolume", chooseVolume });
      }
      case "volume rm":
        return await this.work({
          kind: "removeVolume",
          removeVolume: userWork(request.volume, request.node),
        });
      default:
        return await this.prune(request.all);
    }
  }

  async unused(): Promise<readonly { readonly volume: string; readonly node: string }[]> {
    const listed = (await this.#volumes({})).map(nodeVolumeJson);
    return listed.filter(isUnused).map(({ Name, NodeID }) => ({ volume: Name, node: NodeID }));
  }

  async findings(nowMs: number, tasks: Facts["tasks"] = []): Promise<readonly Finding[]> {
    const volumes = (await this.#volumes({ troubled: true })).map(nodeVolumeJson);
    const { view } = this.#manager.store;
    const nodes = [...view.node.all()].map(nodeJson);
    const services = [...view.service.all()].map((service) => serviceJson(service));
    const facts = { nowMs, swarm: this.swarm, nodes, services, tasks, volumes, failures: {} };
    const findings = volumeCheck(facts as unknown as Facts)?.findings ?? [];
    noteDecision(nowMs, JSON.stringify({ volumes, findings }));
    return findings;
  }

  async #volumes(fields: Fields<ListVolumesWork>): Promise<readonly NodeVolume[]> {
    const parts = await this.work({
      kind: "listVolumes",
      listVolumes: make("ListVolumesWork", fields),
    });
    return parts.flatMap(({ volumes }) => volumes);
  }

  async prune(all: boolean): Promise<void> {
    const listed = await this.#volumes({ withSizes: true });
    for (const pruneClass of all ? [PruneClass.OUTDATED, PruneClass.UNUSED] : [PruneClass.OUTDATED])
      for (const { volume, nodeId } of listed.filter((one) => one.pruneClass === pruneClass))
        await this.work({
          kind: "removeVolume",
          removeVolume: userWork(volume?.name ?? "", nodeId, { pruneClass }),
        }).catch((error: unknown) => {
          if (this.#call.signal.aborted || !isSwarmError(error)) throw error;
          this.lines.push(error.message);
        });
  }

  /** `node drain --with-data --leave-data`. */
  async #moveAll(node: string): Promise<void> {
    const [answer] = await this.work({
      kind: "planMoves",
      planMoves: make("PlanMovesWork", { node }),
    });
    if (!answer?.plan) throw new SwarmError("unavailable", "the leader has sent no plan");
    for (const { serviceName: service, slot } of answer.plan.moves.flatMap(({ replicas }) =>
      replicas.slice(0, 1),
    ))
      await this.work({
        kind: "move",
        move: make("MoveWork", { service, slot, leaveData: true }),
      });
  }

  /** Like `swarm`, it tries again if a controller has changed the object meanwhile. */
  async #retried(attempt: () => Promise<unknown>): Promise<void> {
    for (;;)
      try {
        return void (await attempt());
      } catch (error) {
        if (!isSwarmError(error, "out-of-sequence")) throw error;
      }
  }

  #update(
    name: ServiceName,
    change: (spec: ServiceSpec) => ServiceSpec,
    rollback: Rollback = Rollback.NONE,
  ): Promise<void> {
    const { control, store } = this.#manager;
    return this.#retried(() => {
      const { id, meta, spec } = store.view.service.resolve(name);
      const request = { id, version: meta?.version ?? null, spec: spec && change(spec), rollback };
      return control.updateService(make("UpdateServiceRequest", request), this.#call);
    });
  }

  #setAvailability(id: string, availability: NodeAvailability): Promise<void> {
    const { control, store } = this.#manager;
    return this.#retried(() => {
      const { meta, spec } = store.view.node.resolve(id);
      const request = {
        id,
        version: meta?.version ?? null,
        spec: spec && { ...spec, availability },
      };
      return control.updateNode({ ...request, force: false }, this.#call);
    });
  }

  /** A request for work on the data of nodes. */
  async work(work: SwarmWork, archive?: Buffer): Promise<readonly Inventory[]> {
    async function* inputs(): AsyncIterable<AccessInput> {
      yield { kind: "ask", ask: make("AccessRequest", { kind: "work", work }) };
      if (archive) yield { kind: "data", data: archive };
      yield { kind: "end", end: true };
    }
    const { taskAccess } = this.#manager.leader.serving ?? {};
    if (!taskAccess) throw new SwarmError("not-leader", "the swarm has no leader");
    const parts: Inventory[] = [];
    for await (const output of taskAccess.open(inputs(), this.#call))
      if (output.kind === "inventory") parts.push(output.inventory);
      else if (output.kind === "stdout") this.received.push(output.stdout);
      else if (output.kind === "progress") {
        this.lines.push(stepText(progressJson(output.progress)));
        this.#onStep();
      }
    return parts;
  }
}
