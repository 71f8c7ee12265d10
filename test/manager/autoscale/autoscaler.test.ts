import assert from "node:assert/strict";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { Autoscaler } from "../../../manager/autoscale/autoscaler.ts";
import { Store } from "../../../manager/store/store.ts";
import { replicasOf } from "../../../model/scale.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  MountType,
  NodeState,
  TaskState,
  type Autoscale,
  type LoadScale,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const HEARTBEAT_MS = 5_000;

describe("the autoscaler", () => {
  let clock: SimClock;
  let store: Store;
  let autoscaler: Autoscaler;
  let abort: AbortController;
  let running: Promise<void>;
  let metric: () => string;

  const start = () => {
    abort = new AbortController();
    autoscaler = new Autoscaler({ store, clock, log: silentLog, readMetric: async () => metric() });
    running = autoscaler.run(abort.signal);
  };
  const stop = async () => {
    abort.abort();
    await running;
  };
  beforeEach(() => {
    clock = new SimClock();
    metric = () => "0";
    store = new Store({ clock, random: new SeededRandom("autoscaler") });
    store.attach(new LocalRaft(store));
    start();
  });
  afterEach(stop);

  /** A service with two running tasks on node n1. */
  const serve = async (autoscale: Fields<Autoscale> | null) => {
    const limits = { replicasMin: 1, replicasMax: 10, cpuPerCent: 50, ...autoscale };
    const service = aService("web", {
      replicas: 2,
      spec: { autoscale: autoscale && make("Autoscale", limits) },
    });
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await store.update((tx) => {
      tx.create("service", service);
      for (const slot of [1, 2])
        tx.create("task", aTask(`t${slot}`, service, { slot, status, nodeId: "n1" }));
    });
  };
  /** Lets the node send heartbeats while each task uses `cpus`. Returns how many samples it was asked for. */
  const work = async (ms: number, cpus: number): Promise<number> => {
    let asked: readonly string[] = [];
    let count = 0;
    for (const endMs = clock.now() + ms; clock.now() < endMs;) {
      const samples = asked.map((taskId) =>
        make("LoadSample", { taskId, atMs: clock.now(), cpuNs: clock.now() * cpus * 1e6 }),
      );
      asked = autoscaler.exchange("n1", {
        samples,
        connections: null,
        awaitedServiceIds: [],
      }).measuredTaskIds;
      count += asked.length;
      await clock.advance(HEARTBEAT_MS);
    }
    return count;
  };
  const service = () => store.view.service.get("web")!;

  it("scales up a busy service, and records why", async () => {
    await serve({});
    await work(60_000, 1);
    assert.equal(replicasOf(service()), 4);
    const { spec, loadScale } = service();
    assert.equal(spec?.mode === "replicated" && spec.replicated.replicas, 2);
    assert.deepEqual(
      loadScale?.steps.map(({ before, after, reason }) => [before, after, reason]),
      [[2, 4, "CPU is at 100% on average, and should be at 50%"]],
    );
  });

  it("adds no database server to the files that replicas share in Compose mode", async () => {
    await serve({});
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "rows", target: "/data" })];
    const container = make("ContainerSpec", { image: "redis:7", mounts });
    const task = make("TaskSpec", { runtime: "container", container });
    const annotations = make("Annotations", { name: "web", labels: { "skep.compose": "true" } });
    await store.update((tx) =>
      tx.update("service", { ...service(), spec: { ...service().spec!, annotations, task } }),
    );
    await work(60_000, 1);
    assert.equal(replicasOf(service()), 2);
    assert.match(autoscaler.planOf("web")?.reason ?? "", /second database server/);
  });

  it("only explains in a dry run", async () => {
    await serve({ dryRun: true });
    await work(60_000, 1);
    assert.equal(replicasOf(service()), 2);
    assert.equal(autoscaler.planOf("web")?.replicas, 4);
  });

  it("scales by a metric, and changes nothing while it is unknown", async () => {
    const url = "http://monitoring/queue";
    await serve({ cpuPerCent: 0, metric: make("ScaleMetric", { url, perTask: 10 }) });
    metric = () => {
      throw new SwarmError("unavailable", "no reply: it is being restarted");
    };
    await work(60_000, 1);
    assert.equal(
      autoscaler.planOf("web")?.reason,
      "its metric is unknown: no reply: it is being restarted",
    );
    metric = () => "31";
    await work(60_000, 1);
    const steps = service().loadScale?.steps ?? [];
    assert.deepEqual(
      steps.map(({ before, after, reason }) => [before, after, reason]),
      [[2, 4, "its metric is 31, and should be 10 for each task"]],
    );
  });

  it("scales by the service's connections on all nodes", async () => {
    await serve({ cpuPerCent: 0, connectionsPerTask: 10 });
    const status = make("NodeStatus", { state: NodeState.READY });
    await store.update((tx) => {
      for (const id of ["n1", "n2"]) tx.create("node", aNode(id, { status }));
    });
    let count = 0;
    const lead = async (perSecond: number, nodeIds: readonly string[]): Promise<void> => {
      for (let beat = 0; beat < 12; beat++) {
        for (const id of nodeIds) {
          const services = count > 0 ? [{ serviceId: "web", count }] : [];
          const connections = { services, unknownServiceIds: [] };
          autoscaler.exchange(id, { samples: [], connections, awaitedServiceIds: [] });
        }
        await clock.advance(HEARTBEAT_MS);
        count += (perSecond * HEARTBEAT_MS) / 1_000;
      }
    };
    await lead(20, ["n1", "n2"]);
    assert.equal(replicasOf(service()), 4);
    count = 0; // both nodes have restarted
    await lead(20, ["n1", "n2"]);
    assert.equal(replicasOf(service()), 4);
    await lead(0, ["n1"]);
    assert.match(autoscaler.planOf("web")?.reason ?? "", /1 of 2 nodes have not counted them$/);
  });

  it("starts the first task at once when clients wait, unless a user has stopped the service", async () => {
    await serve({ replicasMin: 0 });
    await clock.advance(1_000);
    const call = async (): Promise<number> => {
      autoscaler.exchange("n1", { samples: [], connections: null, awaitedServiceIds: ["web"] });
      await clock.advance(1);
      return replicasOf(service());
    };
    const set = (loadScale: LoadScale | null) =>
      store.update((tx) => {
        const replicated = { replicas: 0 };
        const web = tx.view.service.get("web")!;
        const spec = { ...web.spec!, mode: "replicated", replicated } as ServiceSpec;
        tx.update("service", { ...web, spec, loadScale });
      });
    await set(null);
    assert.equal(await call(), 0);
    await set(make("LoadScale", { replicas: 0 }));
    assert.equal(await call(), 1);
  });

  it("does no work for services without autoscaling", async () => {
    await serve(null);
    const { version } = store;
    assert.equal(await work(60_000, 1), 0);
    assert.equal(store.version, version);
  });

  it("accepts a node's measurements only for its own tasks", async () => {
    await serve({});
    for (const atMs of [1_000, 2_000]) {
      const sample = { taskId: "t1", atMs, cpuNs: atMs * 1e6 };
      autoscaler.exchange("n2", {
        samples: [make("LoadSample", sample)],
        connections: null,
        awaitedServiceIds: [],
      });
    }
    await clock.advance(60_000);
    assert.equal(autoscaler.planOf("web")?.reason, "CPU is not measured yet");
  });

  it("resumes from the store after a leader change, and observes before scaling", async () => {
    await serve({});
    await work(60_000, 1);
    await stop();
    start();
    await work(15_000, 0);
    assert.equal(replicasOf(service()), 4);
  });
});
