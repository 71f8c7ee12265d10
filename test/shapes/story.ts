/** A project in Compose mode on a simulated swarm, for stories about its data. */
import assert from "node:assert/strict";
import { diagnoseInFull } from "../../manager/health/diagnose.ts";
import type { Facts } from "../../manager/health/facts.ts";
import { nodeVolumeJson } from "../../api/translate/data.ts";
import { send, type Api } from "../../client/api.ts";
import { forecastChange } from "../../client/calls/node-forecast.ts";
import { outageLines } from "../../client/views/node-forecast.ts";
import { withComposeDefaults } from "../../compose/compose-mode.ts";
import type { Mount, ServiceSpec } from "../../contract/api/service-types.ts";
import { SeededRandom } from "../../lib/random.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import { make } from "../../proto/codec.ts";
import type { SwarmWork } from "../../proto/generated.ts";
import { SimCluster } from "./sim/cluster.ts";
import { fateOf, Machines } from "./machines.ts";

export const VOLUME = { Type: "volume", Source: "uploads", Target: "/uploads" };
export const DIRECTORY = { Type: "bind", Source: "/srv/uploads", Target: "/uploads" };
export const LOGS = { Type: "bind", Source: "/srv/kafka", Target: "/var/log/kafka" };
export const BACKUPS = { "skep.backup.schedule": "0 3 1 1 *", "skep.backup.stop": "true" };
export const JOB = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } };

type Labels = Record<string, string>;

export function withStep(fields: object = {}): Labels {
  const TaskTemplate = { ContainerSpec: { Args: ["collect"] } };
  return { "skep.pre-start": JSON.stringify([{ ...fields, TaskTemplate }]) };
}

export function plain(
  Name: string,
  mount: Mount | null,
  Labels: Labels = {},
  tag = 1,
): ServiceSpec {
  const ContainerSpec = { Image: `app:${tag}`, Mounts: mount ? [mount] : [] };
  return { Name, Labels, Mode: { Replicated: { Replicas: 1 } }, TaskTemplate: { ContainerSpec } };
}

const composed = (spec: ServiceSpec): ServiceSpec => withComposeDefaults([spec], "shop")[0]!;

export const service = (...args: Parameters<typeof plain>): ServiceSpec => composed(plain(...args));

export const job = (...args: Parameters<typeof plain>): ServiceSpec =>
  composed({ ...plain(...args), Mode: JOB });

export function times(Replicas: number, spec: ServiceSpec): ServiceSpec {
  return { ...spec, Mode: { Replicated: { Replicas } } };
}

export function spread(spec: ServiceSpec): ServiceSpec {
  return { ...spec, TaskTemplate: { ...spec.TaskTemplate, Placement: { MaxReplicas: 1 } } };
}

export class Project {
  readonly #machines: Machines = new Machines(() => this.cluster.nodes);
  /** The tasks that have started since the last look, each with its service and its node. */
  readonly #started = new Map<string, readonly [service: string, nodeId: string]>();
  readonly #seen = new Set<string>();
  readonly cluster: SimCluster;

  constructor(policy: "wait" | "start-empty") {
    this.cluster = new SimCluster(
      { seed: 1, policy },
      {
        onChange: () => this.#look(),
        onRequest: () => {},
        fateOf: (task) => fateOf(task, new SeededRandom(task.id), false),
        hostPathsOf: (nodeId) => this.#machines.hostPathsOf(nodeId),
      },
    );
  }

  get api(): Api {
    return this.cluster.client().api;
  }

  /** Each program writes a row when it starts. */
  #look(): void {
    for (const { body, node, service: name, storages } of this.#machines.programs()) {
      if (!body.running || this.#seen.has(body.task.id)) continue;
      this.#seen.add(body.task.id);
      this.#started.set(body.task.id, [name, node.id]);
      for (const { disk, source } of storages)
        disk.set(source, [...(disk.get(source) ?? []), this.#seen.size]);
    }
  }

  /** Lets a minute pass. Returns `SERVICE@NODE` for what has started since the last call. */
  async starts(): Promise<readonly string[]> {
    await this.cluster.sleep(60_000);
    const all = [...this.#started.values()].map((one) =>
      one.join("@").replace(/-pre-start.*@/, "-step@"),
    );
    this.#started.clear();
    return [...new Set(all)].toSorted();
  }

  /** Creates or updates a service, and returns the warnings. */
  async deploy(body: ServiceSpec): Promise<readonly string[]> {
    const [old] = this.cluster.view.service.named(body.Name!);
    const query = { version: old?.meta?.version?.index ?? 0 };
    const { Warnings } = old
      ? await send(this.api, "POST /services/:id/update", { id: old.id, query, body })
      : await send(this.api, "POST /services/create", { body });
    return Warnings ?? [];
  }

  /** Deploys the services on `w1-0`. */
  async begin(...specs: readonly ServiceSpec[]): Promise<void> {
    const others = this.cluster.nodes.filter(({ id }) => id !== "w1-0");
    const setOthers = async (Availability: string): Promise<void> => {
      for (const { id } of others) {
        const { Spec, Version } = await send(this.api, "GET /nodes/:id", { id });
        const query = { version: Version.Index };
        await send(this.api, "POST /nodes/:id/update", {
          id,
          query,
          body: { ...Spec, Availability },
        });
      }
    };
    await setOthers("pause");
    for (const spec of specs) await this.deploy(spec);
    await this.starts();
    await setOthers("active");
    assert.ok([...this.cluster.view.task.by("node", "w1-0")].some(hasStarted));
  }

  async lose(): Promise<void> {
    this.cluster.node("w1-0").worker.crash(true);
    await this.cluster.sleep(40_000);
  }

  async removeNode(): Promise<void> {
    await send(this.api, "DELETE /nodes/:id", { id: "w1-0", query: {} });
  }

  async work(work: SwarmWork): Promise<void> {
    const { isDone, text } = await this.cluster.command((client) => client.work(work));
    assert.ok(isDone, text);
  }

  backUp(name: string): Promise<void> {
    const backUpService = make("BackUpServiceWork", { service: name });
    return this.work({ kind: "backUpService", backUpService });
  }

  recover(): Promise<void> {
    return this.work({ kind: "recover", recover: make("RecoverWork", { node: "w1", to: "w2" }) });
  }

  startEmpty(name: string): Promise<void> {
    const fields = { volume: { runtime: "", name }, node: "w3", empty: true };
    return this.work({ kind: "chooseVolume", chooseVolume: make("ChooseVolumeWork", fields) });
  }

  rows(nodeId: string): readonly number[] {
    return this.cluster.node(nodeId).disk.volumes.get("uploads") ?? [];
  }

  async volumes(fields: {
    troubled?: boolean;
    recorded?: boolean;
    node?: string;
  }): Promise<NonNullable<Facts["volumes"]>> {
    const listVolumes = make("ListVolumesWork", fields);
    const parts = await this.cluster.client().work({ kind: "listVolumes", listVolumes });
    return parts.flatMap(({ volumes }) => volumes.map(nodeVolumeJson));
  }

  async facts(): Promise<Facts> {
    return {
      nowMs: this.cluster.nowMs,
      swarm: this.cluster.client().swarm,
      failures: {},
      nodes: await send(this.api, "GET /nodes", { query: {} }),
      services: await send(this.api, "GET /services", { query: { status: true } }),
      tasks: await send(this.api, "GET /tasks", { query: {} }),
      volumes: await this.volumes({ troubled: true }),
    } as unknown as Facts;
  }

  async findings(): Promise<ReturnType<typeof diagnoseInFull>["Findings"]> {
    return diagnoseInFull(await this.facts()).Findings;
  }

  /** The doctor's next steps, by the code of the finding. */
  async advice(): Promise<Record<string, string>> {
    return Object.fromEntries((await this.findings()).map(({ Code, Next }) => [Code, Next]));
  }

  async evidence(code: string): Promise<string> {
    return (await this.findings()).find(({ Code }) => Code === code)?.Evidence ?? "";
  }

  async why(name: string): Promise<string> {
    const filters = { service: [name] };
    const tasks = await send(this.api, "GET /tasks", { query: { filters } });
    const { ID: id } = tasks.find(({ Status }) => Status.State === "pending")!;
    return (await send(this.api, "GET /skep/v1/tasks/:id/why", { id })).SmallestChange ?? "";
  }

  async removal(): Promise<{ startsEmpty: boolean; outcomes: readonly string[] }> {
    const loss = await forecastChange(this.api, "w1-0", { remove: true });
    const replicas = loss.Services.flatMap(({ Replicas = [] }) => Replicas);
    return { startsEmpty: replicas.some(({ Waits }) => !Waits), outcomes: outageLines(loss) };
  }
}

export function story(
  title: string,
  run: (project: Project) => Promise<void>,
  policy: "wait" | "start-empty" = "wait",
): void {
  it(title, async () => {
    const project = new Project(policy);
    await project.cluster.drive(() => run(project));
  });
}
