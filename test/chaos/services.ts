import assert from "node:assert/strict";
import type { SeededRandom } from "../../lib/random.ts";
import { until, type SystemCluster, type SystemTask } from "../system/cluster.ts";
import { addressesOf } from "../lab/overlay-lab.ts";
import { pause } from "./pause.ts";

const STEADY = "steady";
const EVERYWHERE = "everywhere";
/** The overlay of the tasks of {@link EVERYWHERE}. */
const MESH = "mesh";
/** A service whose grace period is longer than any fault. */
const PATIENT = "patient";
const SCRIPT = "exec sleep 86400";
const REPLICAS_MAX = 8;
/** Pause between two changes. */
const PAUSE_MS = 2_500;
/** Longest time until the services are as specified, once no fault prevents it. */
const SETTLE_MS = 120_000;
/** Longest wait for running tasks before everything is checked again. */
const GLANCE_MS = 1_000;

interface Wanted {
  readonly Spec: {
    readonly Name: string;
    readonly Mode: { readonly Replicated?: { readonly Replicas: number } };
  };
}

/** A client that changes services for the length of a run. */
export class Services {
  readonly #cluster: SystemCluster;
  readonly #random: SeededRandom;
  /** The first tasks of {@link PATIENT}, each with the name of its machine. */
  #patients: readonly (readonly [SystemTask, string])[] = [];

  constructor(cluster: SystemCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  async prepare(): Promise<void> {
    const manager = await this.#cluster.manager();
    await manager.post("/networks/create", { Name: MESH, Driver: "overlay" });
    await this.#cluster.create(STEADY, { script: SCRIPT, replicas: REPLICAS_MAX / 2 });
    await this.#cluster.create(EVERYWHERE, {
      script: SCRIPT,
      mode: { Global: {} },
      template: { Networks: [{ Target: MESH }] },
    });
    const nodes = await this.#cluster.list();
    const Labels = { "skep.runtime": "process", "skep.replace-after": "10m" };
    await this.#cluster.create(PATIENT, {
      script: SCRIPT,
      replicas: nodes.length,
      spec: { Labels },
    });
    await this.settled();
    const nameOf = ({ NodeID }: SystemTask): string =>
      nodes.find(({ ID }) => ID === NodeID)?.Description.Hostname ?? "";
    this.#patients = (await this.#cluster.tasks(PATIENT)).map((task) => [task, nameOf(task)]);
  }

  /**
   * Asserts that each slot of {@link PATIENT} has had one task only, except on machines whose tasks a fault has ended. If all
   * tasks were killed, they have failed and been replaced, but the managers must not have stopped any.
   */
  async undisturbed(emptied: ReadonlySet<string>, wereAllKilled: boolean): Promise<void> {
    const tasks = await this.#cluster.tasks(PATIENT);
    for (const [first, machine] of this.#patients) {
      if (emptied.has(machine)) continue;
      if (wereAllKilled) {
        const stopped = tasks.filter(
          ({ NodeID, Status }) => NodeID === first.NodeID && /shutdown|orphaned/.test(Status.State),
        );
        assert.deepEqual(
          stopped.map(({ ID }) => ID),
          [],
          `tasks were stopped on ${machine}`,
        );
        continue;
      }
      const inSlot = tasks.filter(({ Slot }) => Slot === first.Slot);
      const found = inSlot.map(({ ID, Status }) => `${ID} ${Status.State}`);
      assert.deepEqual(found, [`${first.ID} running`], `the slot on ${machine}`);
    }
  }

  /** Resolves some time after the signal has aborted, when the last call has ended. */
  async run(signal: AbortSignal): Promise<void> {
    for (let round = 0; !signal.aborted; round++) {
      try {
        await this.#change(round);
      } catch {
        // Whether the change was made shows in the store afterwards.
      }
      await pause(PAUSE_MS);
    }
  }

  async #change(round: number): Promise<void> {
    const cluster = this.#cluster;
    const manager = await cluster.manager();
    const passing = `passing-${Math.floor(round / 3)}`;
    if (round % 3 === 0) await cluster.create(passing, { script: SCRIPT, replicas: 2 });
    else if (round % 3 === 1) await cluster.removeService(passing);
    else {
      const { Version } = await cluster.service(STEADY);
      const replicas = 1 + this.#random.int(REPLICAS_MAX);
      const spec = cluster.spec(STEADY, { script: SCRIPT, replicas, env: [`ROUND=${round}`] });
      await manager.post(`/services/${STEADY}/update?version=${Version.Index}`, spec);
    }
  }

  /**
   * Resolves when each service has the specified tasks, each task has its own process and addresses, and no other
   * process is running.
   */
  async settled(): Promise<void> {
    const cluster = this.#cluster;
    await until(
      "one process runs for each task that is wanted, and no other",
      async () => {
        // An interrupted join leaves a node without a name, which never gets a task.
        const nodes = (await cluster.list()).filter(
          ({ Description }) => Description.Hostname,
        ).length;
        const services = await (await cluster.manager()).get<Wanted[]>("/services");
        const tasks: SystemTask[] = [];
        for (const { Spec } of services) {
          const count = Spec.Mode.Replicated?.Replicas ?? nodes;
          tasks.push(...(await cluster.running(Spec.Name, count, GLANCE_MS)));
        }
        const owned = tasks.map(({ Status }) => Status.ContainerStatus?.PID ?? 0);
        assert.deepEqual(new Set(cluster.processes()), new Set(owned));
        const addresses = tasks.flatMap(addressesOf);
        assert.equal(addresses.length, nodes, "addresses on the overlay");
        assert.equal(new Set(addresses).size, nodes, "addresses that are held once");
        return true;
      },
      SETTLE_MS,
    );
  }

  /** Removes all services and their network; resolves when no task's process is left. */
  async remove(): Promise<void> {
    const cluster = this.#cluster;
    await until("no service is left", async () => {
      const services = await (await cluster.manager()).get<Wanted[]>("/services");
      for (const { Spec } of services) await cluster.removeService(Spec.Name);
      return services.length === 0 ? true : undefined;
    });
    await cluster.noProcesses();
    await until("the network is removed", async () => {
      await (await cluster.manager()).delete(`/networks/${MESH}`);
      return true;
    });
  }
}
