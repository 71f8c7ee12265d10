/** Sends the simulated leader the requests that `swarm` makes for each command. */
import { nodeVolumeJson, progressJson } from "../../../api/translate/data.ts";
import { nodeJson } from "../../../api/translate/node.ts";
import { serviceJson } from "../../../api/translate/service.ts";
import { swarmSpecJson } from "../../../api/translate/swarm-spec.ts";
import type { Api } from "../../../client/api.ts";
import { isUnused } from "../../../contract/views/inventory.ts";
import { stepText } from "../../../contract/views/work-progress.ts";
import { LOCAL } from "../../../api/access/person.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { volumes as volumeCheck } from "../../../manager/health/volume-checks.ts";
import type { Clock } from "../../../lib/clock.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import type { SwarmSpec } from "../../../contract/api/types.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import type { Call } from "../../../proto/call.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  PruneClass,
  type AccessInput,
  type Inventory,
  type ListVolumesWork,
  type NodeVolume,
  type SwarmWork,
  type UserVolumeWork,
} from "../../../proto/generated.ts";
import { asManager } from "../../sim/cluster/world.ts";
import { apiOf, examinerOf } from "./api.ts";
import { noteDecision } from "./decisions.ts";
import type { SimManager } from "./manager.ts";
import { MANAGER } from "./node.ts";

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
  readonly manager: SimManager;
  readonly call: Call;
  readonly #onStep: () => void;

  constructor(manager: SimManager, signal: AbortSignal, onStep: () => void = () => {}) {
    this.manager = manager;
    this.call = { caller: asManager(MANAGER), signal };
    this.#onStep = onStep;
  }

  get clock(): Clock {
    return this.manager.clock;
  }

  get signal(): AbortSignal {
    return this.call.signal;
  }

  /** The HTTP API, for the client library. */
  get api(): Api {
    return apiOf(this.manager, this.call.signal);
  }

  /** What `GET /info` says about the swarm. Its route needs certificates, which the simulation lacks. */
  get swarm(): { readonly Cluster: { readonly Spec: SwarmSpec } } {
    const [cluster] = this.manager.store.view.cluster.all();
    return { Cluster: { Spec: swarmSpecJson(cluster?.spec ?? null) } };
  }

  async unused(): Promise<readonly { readonly volume: string; readonly node: string }[]> {
    const listed = (await this.#volumes({})).map(nodeVolumeJson);
    return listed.filter(isUnused).map(({ Name, NodeID }) => ({ volume: Name, node: NodeID }));
  }

  async findings(nowMs: number, tasks: Facts["tasks"] = []): Promise<readonly Finding[]> {
    const volumes = (await this.#volumes({ troubled: true })).map(nodeVolumeJson);
    const { view } = this.manager.store;
    const nodes = [...view.node.all()].map(nodeJson);
    const services = [...view.service.all()].map((service) => serviceJson(service));
    const facts = { nowMs, swarm: this.swarm, nodes, services, tasks, volumes, failures: {} };
    const findings = volumeCheck(facts as unknown as Facts)?.findings ?? [];
    noteDecision(nowMs, JSON.stringify({ volumes, findings }));
    return findings;
  }

  /** All that the doctor finds. */
  async health(): Promise<readonly Finding[]> {
    return (await examinerOf(this.manager).examine(LOCAL, this.signal)).health.Findings;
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
          if (this.call.signal.aborted || !isSwarmError(error)) throw error;
          this.lines.push(error.message);
        });
  }

  /** A request for work on the data of nodes. */
  async work(work: SwarmWork, archive?: Buffer): Promise<readonly Inventory[]> {
    async function* inputs(): AsyncIterable<AccessInput> {
      yield { kind: "ask", ask: make("AccessRequest", { kind: "work", work }) };
      if (archive) yield { kind: "data", data: archive };
      yield { kind: "end", end: true };
    }
    const { taskAccess } = this.manager.leader.serving ?? {};
    if (!taskAccess) throw new SwarmError("not-leader", "the swarm has no leader");
    const parts: Inventory[] = [];
    for await (const output of taskAccess.open(inputs(), this.call))
      if (output.kind === "inventory") parts.push(output.inventory);
      else if (output.kind === "stdout") this.received.push(output.stdout);
      else if (output.kind === "progress") {
        this.lines.push(stepText(progressJson(output.progress)));
        this.#onStep();
      }
    return parts;
  }
}
