import assert from "node:assert/strict";
import * as fc from "fast-check";
import { systemClock } from "../../../../lib/clock.ts";
import { SeededRandom } from "../../../../lib/random.ts";
import { MapReader } from "../../../../manager/dispatcher/networks/map-reader.ts";
import type { OverlayMapLog } from "../../../../manager/dispatcher/networks/overlay-map-log.ts";
import { OverlayMapLogs } from "../../../../manager/dispatcher/networks/overlay-map-logs.ts";
import { Store } from "../../../../manager/store/store.ts";
import type { Transaction } from "../../../../manager/store/transaction.ts";
import { make } from "../../../../proto/codec.ts";
import {
  Departure,
  NodeState,
  PublishMode,
  TaskState,
  type Endpoint,
  type NetworkAttachment,
  type NetworkMapMessage,
  type Service,
  type Task,
} from "../../../../proto/generated.ts";
import { MapParts } from "../../../../worker/network/follow-maps.ts";
import { Overlays } from "../../../../worker/network/overlays.ts";
import { LocalRaft } from "../../../fakes/local-raft.ts";
import { aService } from "../../../fakes/objects.ts";
import { anOverlay, anOverlayNode, anOverlayTask, on } from "../../../fakes/overlays.ts";

const NODES = ["n1", "n2", "n3"] as const;
const NETWORKS = ["ingress", "front", "back"] as const;

/** A leader's maps of its own store, and a node that reads them. */
class Stage {
  readonly store: Store;
  readonly mapLogs: OverlayMapLogs;

  constructor() {
    this.store = new Store({ clock: systemClock, random: new SeededRandom("maps") });
    this.store.attach(new LocalRaft(this.store));
    this.mapLogs = new OverlayMapLogs(this.store.view);
    this.store.onCommit(({ events }) => events.forEach((event) => this.mapLogs.mark(event)));
  }

  change(build: (tx: Transaction) => void): Promise<void> {
    return this.store.update(build);
  }

  /** The maps that `nodeId` uses, up to date. */
  used(nodeId: string, mapLogs = this.mapLogs): readonly OverlayMapLog[] {
    const { view } = this.store;
    const find = (): readonly OverlayMapLog[] => {
      const node = view.node.get(nodeId);
      return node ? mapLogs.usedBy(node).flatMap((id) => mapLogs.mapLog(id, view) ?? []) : [];
    };
    find();
    while (mapLogs.isMarked) {
      mapLogs.catchUp(view, 3);
      find();
    }
    return find();
  }
}

/** A node that applies what it is sent. */
class Receiver {
  readonly overlays = new Overlays();
  readonly reader: MapReader;
  readonly messages: NetworkMapMessage[] = [];

  constructor(nodeId: string) {
    let number = 0;
    this.reader = new MapReader(nodeId, () => ++number);
  }

  take(mapLogs: readonly OverlayMapLog[]): this {
    const parts = new MapParts();
    this.reader.subscribe(mapLogs);
    for (const part of this.reader.next()) {
      this.messages.push(part);
      const message = parts.add(part);
      if (!message) continue;
      this.overlays.apply(message);
      this.reader.acknowledge(message.number);
    }
    return this;
  }

  /** Everything that it holds, in a fixed order. */
  get content(): unknown {
    const sorted = <T>(map: ReadonlyMap<string, T>): readonly (readonly [string, T])[] =>
      [...map].toSorted(([a], [b]) => a.localeCompare(b));
    return sorted(this.overlays.maps).map(([id, { network, nodes, tasks, services }]) => ({
      id,
      network,
      nodes: sorted(nodes),
      tasks: sorted(tasks),
      services: sorted(services),
    }));
  }
}

const nodeId = fc.constantFrom(...NODES);
const taskId = fc.constantFrom("t1", "t2", "t3", "t4", "t5");
const some = fc.subarray([...NETWORKS]);
const state = fc.constantFrom(
  TaskState.PENDING,
  TaskState.ASSIGNED,
  TaskState.RUNNING,
  TaskState.SHUTDOWN,
);
const change = fc.oneof(
  fc.record({
    kind: fc.constant("task" as const),
    id: taskId,
    nodeId,
    some,
    state,
    isProcess: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("no task" as const), id: taskId }),
  fc.record({
    kind: fc.constant("node" as const),
    id: nodeId,
    some,
    state: fc.constantFrom(NodeState.READY, NodeState.DOWN),
  }),
  fc.record({
    kind: fc.constant("service" as const),
    id: fc.constantFrom("web", "db"),
    some,
    isPublished: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("no service" as const), id: fc.constantFrom("web", "db") }),
  fc.record({ kind: fc.constant("read" as const), nodeId }),
);
type Change = typeof change extends fc.Arbitrary<infer T> ? T : never;

/** An endpoint with a port that every node answers. */
function published(publishedPort: number): Endpoint {
  const ports = [make("PortConfig", { publishMode: PublishMode.INGRESS, publishedPort })];
  return make("Endpoint", { spec: make("EndpointSpec", { ports }), ports });
}

function aPublishedService(id: string, port: number): Service {
  return { ...aService(id), endpoint: published(port) };
}

/** A running process of a service. */
function aProcess(
  id: string,
  nodeId: string,
  networks: readonly NetworkAttachment[],
  service: Service,
): Task {
  const spec = make("TaskSpec", { runtime: "process", process: make("ProcessSpec") });
  const { endpoint } = service;
  return anOverlayTask(id, nodeId, networks, { spec, endpoint, serviceId: service.id });
}

function apply(tx: Transaction, step: Change): void {
  const { view } = tx;
  const host = (id: string): string => id.slice(1);
  switch (step.kind) {
    case "task": {
      const networks = step.some.map((id, i) => on(id, `10.${i}.1.${host(step.id)}`));
      const status = make("TaskStatus", { state: step.state });
      const fields = { status, endpoint: published(80) };
      const task = step.isProcess
        ? { ...aProcess(step.id, step.nodeId, networks, aService("web")), ...fields }
        : anOverlayTask(step.id, step.nodeId, networks, fields);
      if (view.task.get(step.id)) tx.update("task", { ...view.task.get(step.id)!, ...task });
      else tx.create("task", task);
      return;
    }
    case "node": {
      const attachments = step.some.map((id, i) => on(id, `10.${i}.2.${host(step.id)}`));
      const status = make("NodeStatus", { state: step.state, addr: "192.0.2.1" });
      tx.update("node", { ...view.node.get(step.id)!, attachments, status });
      return;
    }
    case "service": {
      const spec = aService(step.id).spec!;
      const networks = step.some.map((target) => make("NetworkAttachmentConfig", { target }));
      const endpoint = step.isPublished ? published(step.id.length) : make("Endpoint");
      const service = { ...aService(step.id), endpoint };
      const made = { ...service, spec: { ...spec, task: { ...spec.task!, networks } } };
      if (view.service.get(step.id))
        tx.update("service", { ...view.service.get(step.id)!, ...made, meta: null });
      else tx.create("service", made);
      return;
    }
    case "no task":
      if (view.task.get(step.id)) tx.remove("task", view.task.get(step.id)!);
      return;
    case "no service":
      if (view.service.get(step.id)) tx.remove("service", view.service.get(step.id)!);
      return;
    case "read":
      return;
  }
}

async function settled(): Promise<Stage> {
  const stage = new Stage();
  await stage.change((tx) => {
    for (const [number, id] of NETWORKS.entries())
      tx.create("network", anOverlay(id, number, { ingress: id === "ingress" }));
    for (const id of NODES) tx.create("node", anOverlayNode(id, []));
  });
  return stage;
}

describe("the leader's network maps", () => {
  it("routes to a disconnected node only if the service has no task elsewhere", async () => {
    const stage = await settled();
    const [one, two] = [on("front", "10.1.0.1"), on("front", "10.1.0.2")];
    const serving = (): readonly string[] => {
      const { content } = new Receiver("n1").take(stage.used("n1"));
      return [...JSON.stringify(content).matchAll(/"taskId":"(t\d)"[^}]*?"serves":true/g)].map(
        ([, id = ""]) => id,
      );
    };
    const turn = (id: string, state: NodeState): Promise<void> =>
      stage.change((tx) => {
        const node = tx.view.node.get(id)!;
        tx.update("node", { ...node, status: make("NodeStatus", { ...node.status, state }) });
      });
    await stage.change((tx) => {
      tx.update("node", { ...tx.view.node.get("n1")!, attachments: [on("front", "10.1.0.9")] });
      tx.create("task", anOverlayTask("t1", "n2", [one]));
      tx.create("task", anOverlayTask("t2", "n3", [two]));
    });
    assert.deepEqual(serving(), ["t1", "t2"]);
    await turn("n2", NodeState.DISCONNECTED);
    assert.deepEqual(serving(), ["t2"]);
    await turn("n2", NodeState.READY);
    await turn("n3", NodeState.DOWN);
    await turn("n2", NodeState.DISCONNECTED);
    assert.deepEqual(serving(), ["t1"]);
    await turn("n3", NodeState.READY);
    assert.deepEqual(serving(), ["t2"]);
    await stage.change((tx) => {
      const node = tx.view.node.get("n2")!;
      const description = { ...node.description!, departure: Departure.RESTART };
      tx.update("node", { ...node, description });
    });
    assert.deepEqual(serving(), ["t1", "t2"], "a node whose swarmd restarts keeps its traffic");
  });

  it("reports lost nodes, also in incremental updates", async () => {
    const stage = await settled();
    await stage.change((tx) => {
      for (const [at, id] of NODES.entries())
        tx.update("node", { ...tx.view.node.get(id)!, attachments: [on("front", `10.1.0.${at}`)] });
    });
    const reader = new Receiver("n1");
    const lost = (): readonly string[] => {
      const { nodes } = reader.take(stage.used("n1")).overlays.maps.get("front")!;
      return [...nodes.values()].filter(({ down }) => down).map((node) => node.nodeId);
    };
    assert.deepEqual(lost(), []);
    for (const [state, ids] of [
      [NodeState.DOWN, ["n2"]],
      [NodeState.READY, []],
    ] as const) {
      await stage.change((tx) => {
        const node = tx.view.node.get("n2")!;
        tx.update("node", { ...node, status: make("NodeStatus", { ...node.status, state }) });
      });
      assert.deepEqual(lost(), ids);
    }
  });

  it("leaves published ports to processes from a version without overlays until they end", async () => {
    const stage = await settled();
    const reader = new Receiver("n1");
    const published = (): readonly number[] => {
      const { services } = reader.take(stage.used("n1")).overlays.maps.get("ingress")!;
      return [...services.values()].flatMap(({ ports }) =>
        ports.map(({ publishedPort }) => publishedPort),
      );
    };
    const service = aPublishedService("web", 80);
    await stage.change((tx) => {
      tx.create("service", service);
      tx.create("task", aProcess("t1", "n2", [], service));
      tx.create("task", aProcess("t2", "n3", [on("ingress", "10.0.0.2")], service));
    });
    assert.deepEqual(published(), []);
    await stage.change((tx) => {
      const task = tx.view.task.get("t1")!;
      tx.update("task", { ...task, desiredState: TaskState.SHUTDOWN });
    });
    assert.deepEqual(published(), [80]);
  });

  it("includes the traffic share of a stepped release until it ends", async () => {
    const stage = await settled();
    const reader = new Receiver("n1");
    const shares = () => {
      const { services } = reader.take(stage.used("n1")).overlays.maps.get("ingress")!;
      return [...services.values()].map(({ release }) => release);
    };
    const steps = [make("ReleaseStep", { action: "perCent", perCent: 10 })];
    const plain = aPublishedService("web", 80);
    const spec = { ...plain.spec!, release: make("Release", { steps }) };
    const previousSpecVersion = make("Version", { index: 7 });
    const at = (release: object) => make("UpdateStatus", { state: 1, ...release });
    await stage.change((tx) => {
      const updateStatus = at({ release: make("ReleaseProgress") });
      tx.create("service", { ...plain, spec, previousSpecVersion, updateStatus });
    });
    assert.deepEqual(shares(), [{ perCent: 10, lastGoodVersion: 7 }]);
    await stage.change((tx) => {
      const web = tx.view.service.get("web")!;
      tx.update("service", {
        ...web,
        updateStatus: at({ release: { ...make("ReleaseProgress"), step: 1 } }),
      });
    });
    assert.deepEqual(shares(), [null]);
  });

  it("includes a service's load-balancing options", async () => {
    const stage = await settled();
    const reader = new Receiver("n1");
    const policies = () => {
      const { services } = reader.take(stage.used("n1")).overlays.maps.get("ingress")!;
      return [...services.values()].map(({ clientPolicy }) => clientPolicy);
    };
    const plain = aPublishedService("web", 80);
    await stage.change((tx) => tx.create("service", plain));
    assert.deepEqual(policies(), [null]);
    const clientPolicy = make("ClientPolicy", { externalPolicy: 1 });
    await stage.change((tx) => {
      const web = tx.view.service.get("web")!;
      tx.update("service", { ...web, spec: { ...plain.spec!, clientPolicy } });
    });
    assert.deepEqual(policies(), [clientPolicy]);
  });

  it("produces the same map incrementally as in a full snapshot", async () => {
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 40 }), async (steps) => {
        const stage = await settled();
        const receivers = new Map(NODES.map((id) => [id, new Receiver(id)]));
        for (const step of steps) {
          await stage.change((tx) => apply(tx, step));
          if (step.kind === "read") receivers.get(step.nodeId)!.take(stage.used(step.nodeId));
        }
        for (const [id, receiver] of receivers) {
          const anew = new Receiver(id).take(stage.used(id));
          const afresh = new Receiver(id).take(
            stage.used(id, new OverlayMapLogs(stage.store.view)),
          );
          assert.deepEqual(receiver.take(stage.used(id)).content, anew.content);
          assert.deepEqual(afresh.content, anew.content);
        }
      }),
    );
  });
});
