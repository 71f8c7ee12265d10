import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { Histogram } from "../../../lib/histogram.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { ClusterCounts } from "../../../manager/cluster-counts.ts";
import { Store } from "../../../manager/store/store.ts";
import type { LocalNode } from "../../../node/local-node.ts";
import { SERVICES_MAX } from "../../../node/metrics/cluster.ts";
import { openMetrics, type MetricsModules } from "../../../node/metrics/endpoint.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, UpdateStatusState, type NetworkAttachment } from "../../../proto/generated.ts";
import type { NodeNetworkCounts } from "../../../worker/index.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { OWN_ADDRESS } from "../../fakes/loopback.ts";
import { reservePort } from "../../fakes/reserve-port.ts";

/** The values that a node with this member serves. */
async function valuesOf(
  member: object,
  others: Partial<MetricsModules> = {},
): Promise<ReadonlyMap<string, number>> {
  const port = await reservePort();
  const node = { member } as unknown as LocalNode;
  const metrics = await openMetrics({ host: OWN_ADDRESS, port }, node, {
    clock: systemClock,
    ...others,
  });
  try {
    const text = await (await fetch(`http://${OWN_ADDRESS}:${port}/metrics`)).text();
    const lines = text.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
    return new Map(
      lines.map((line) => {
        const end = line.lastIndexOf(" ");
        return [line.slice(0, end), Number(line.slice(end + 1))];
      }),
    );
  } finally {
    await metrics.close();
  }
}

const aWorker = (more: object = {}): object => ({
  saved: { clusterId: "c1", nodeId: "n1" },
  worker: { measureTasks: () => Promise.resolve({ measured: [], unmeasured: 0 }), ...more },
});

describe("the metrics of a node", () => {
  it("include network counters", async () => {
    const networkCounts: NodeNetworkCounts = {
      open: 3,
      refused: 1,
      unreachable: 2,
      repaired: 4,
      portTroubles: 5,
      findings: 6,
      silentPaths: 7,
      narrowPaths: 8,
    };
    const values = await valuesOf(aWorker({ networkCounts }));
    const found = [...values].filter(([name]) => name.startsWith("swarm_node_network_"));
    assert.deepEqual(Object.fromEntries(found), {
      swarm_node_network_findings: 6,
      swarm_node_network_repaired_total: 4,
      swarm_node_network_narrow_paths: 8,
      swarm_node_network_silent_paths: 7,
      swarm_node_network_port_troubles: 5,
      swarm_node_network_proxy_connections: 3,
      swarm_node_network_proxy_refused_total: 1,
      swarm_node_network_proxy_unreachable_total: 2,
    });
    assert.equal(values.get("swarm_node_manager"), 0);
    assert.equal(values.get('swarm_node_info{swarm_id="c1",node_id="n1"}'), 1);
  });

  it("include span counts if tracing is on", async () => {
    const tracer = { counts: { sent: 7, dropped: 2 } };
    const values = await valuesOf(aWorker(), { tracer });
    assert.equal(values.get('swarm_trace_spans_total{result="sent"}'), 7);
    assert.equal(values.get('swarm_trace_spans_total{result="dropped"}'), 2);
    const names = [...(await valuesOf(aWorker())).keys()];
    assert.ok(!names.some((name) => name.startsWith("swarm_trace_")));
  });

  it("include the task usage that the runtime reports", async () => {
    const task = aTask("t1", aService("s1", { name: "web" }));
    const usage = { cpuNs: 2.5e9, memoryBytes: 1024, memoryLimitBytes: 4096 };
    const unknown = { networkReceivedBytes: null, networkSentBytes: null };
    const measured = [{ task, usage: { ...usage, ...unknown } }];
    const measureTasks = () => Promise.resolve({ measured, unmeasured: 1 });
    const values = await valuesOf(aWorker({ measureTasks }));
    const found = [...values].filter(([name]) => /^swarm_(?:task|node_tasks)_/.test(name));
    assert.deepEqual(Object.fromEntries(found), {
      'swarm_task_cpu_seconds_total{service="web",task="web.1.t1"}': 2.5,
      'swarm_task_memory_bytes{service="web",task="web.1.t1"}': 1024,
      'swarm_task_memory_limit_bytes{service="web",task="web.1.t1"}': 4096,
      swarm_node_tasks_unmeasured: 1,
    });
  });
});

describe("the metrics of a manager", () => {
  let store: Store;
  let raft: LocalRaft;
  beforeEach(() => {
    store = new Store({ clock: systemClock, random: new SeededRandom("metrics") });
    raft = new LocalRaft(store);
    store.attach(raft);
  });
  afterEach(() => store.close());

  const scrape = (): Promise<ReadonlyMap<string, number>> => {
    const times = new Histogram([0.1, 1]);
    for (const seconds of [0.05, 0.1, 0.5, 7]) times.observe(seconds);
    const read = times.read();
    const latencies = () => Promise.resolve({ commit: read, logWrite: read, snapshot: read });
    const counts = new ClusterCounts(() => true);
    const manager = { store, counts, raft: { status: () => raft.status(), latencies } };
    return valuesOf({ ...aWorker(), manager });
  };

  it("compare the desired with the running tasks of each service, and say why tasks wait", async () => {
    const paused = make("UpdateStatus", { state: UpdateStatusState.PAUSED });
    const web = { ...aService("s1", { name: "web", replicas: 3 }), updateStatus: paused };
    const each = aService("s2", { name: "each", spec: { mode: "global", global: {} } });
    const running = make("TaskStatus", { state: TaskState.RUNNING });
    const refused = { err: "no suitable node", refusingFilter: "resources" };
    const pending = make("TaskStatus", { state: TaskState.PENDING, ...refused });
    const networks: NetworkAttachment[] = [
      make("NetworkAttachment", { networkId: "net", addresses: ["10.0.1.5/29"] }),
    ];
    await store.update((tx) => {
      tx.create("node", aNode("n1"));
      tx.create("network", {
        ...make("Network", { id: "net" }),
        spec: make("NetworkSpec", { annotations: { name: "back", labels: {} } }),
        ipam: make("IpamOptions", {
          configs: [make("IpamConfig", { subnet: "10.0.1.0/29", gateway: "10.0.1.1" })],
        }),
      });
      tx.create("service", web);
      tx.create("service", each);
      tx.create("task", aTask("t1", web, { nodeId: "n1", status: running, networks }));
      tx.create("task", aTask("t2", web, { slot: 2, status: pending }));
      tx.create("task", aTask("t3", each, { slot: 0, nodeId: "n1", status: running }));
    });
    const values = await scrape();
    const expected = {
      'swarm_service_tasks_desired{service="web"}': 3,
      'swarm_service_tasks_running{service="web"}': 1,
      'swarm_service_tasks_desired{service="each"}': 1,
      'swarm_service_tasks_running{service="each"}': 1,
      'swarm_service_update_state{service="web",state="paused"}': 1,
      'swarm_tasks_waiting{reason="resources"}': 1,
      'swarm_tasks_waiting{reason="ready"}': 0,
      'swarm_manager_tasks_total{state="running"}': 2,
      'swarm_manager_tasks_total{state="failed"}': 0,
      'swarm_manager_nodes{state="ready"}': 1,
      'swarm_manager_network_addresses{network="back",subnet="10.0.1.0/29",state="used"}': 1,
      'swarm_manager_network_addresses{network="back",subnet="10.0.1.0/29",state="free"}': 4,
      'swarm_metrics_left_out{kind="service"}': 0,
      swarm_manager_services_total: 2,
      swarm_manager_leader: 1,
    };
    const found = Object.keys(expected).map((name) => [name, values.get(name)]);
    assert.deepEqual(Object.fromEntries(found), expected);
  });

  it("have cumulative histogram buckets", async () => {
    const values = await scrape();
    const name = "swarm_raft_log_write_seconds";
    const found = [...values].filter(([key]) => key.startsWith(name));
    assert.deepEqual(Object.fromEntries(found), {
      [`${name}_bucket{le="0.1"}`]: 2,
      [`${name}_bucket{le="1"}`]: 3,
      [`${name}_bucket{le="+Inf"}`]: 4,
      [`${name}_sum`]: 7.65,
      [`${name}_count`]: 4,
    });
  });

  it("leave out services beyond the limit, and say how many", async () => {
    await store.update((tx) => {
      for (let i = 0; i < SERVICES_MAX + 2; i++) tx.create("service", aService(`s${i}`));
    });
    const values = await scrape();
    const names = [...values.keys()].filter((name) => name.startsWith("swarm_service_tasks_run"));
    assert.equal(names.length, SERVICES_MAX);
    assert.equal(values.get('swarm_metrics_left_out{kind="service"}'), 2);
  });
});
