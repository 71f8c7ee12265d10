import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import { text } from "node:stream/consumers";
import { traceparentOf } from "../../lib/tracer.ts";
import { attribute, Collector, type CollectedSpan } from "../fakes/collector.ts";
import { until, useCluster } from "./cluster.ts";
import type { SwarmProcess } from "./swarm-process.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";

const SETUP_LIMIT_MS = 240_000;

/** Each span until a task runs: the process that writes it, and its parent span. */
const EXPECTED: Readonly<Record<string, readonly [string, string | undefined]>> = {
  "POST /services/create": ["m2", undefined],
  "control createService": ["m1", "POST /services/create"],
  commit: ["m1", "control createService"],
  orchestrate: ["m1", "commit"],
  task: ["m1", "commit"],
  allocate: ["m1", "commit"],
  schedule: ["m1", "task"],
  assign: ["w1", "task"],
  prepare: ["w1", "task"],
  start: ["w1", "task"],
};

/** Spans that end after their parent, because nothing waits for them. */
const FOLLOWING = ["allocate", "orchestrate", "task"];

/** A task that is created after the allocator has served its service does not wait for it. */
const MAY_BE_MISSING = "allocate task";

const SECRET = "hunter2";

const CLIENT = { traceId: "0af7651916cd43dd8448eb211c80319c", spanId: "b7ad6b7169203331" };

/** Creates a service for a client that has a trace of its own; returns its id. */
async function createFor(node: SwarmProcess, spec: object, traceparent: string): Promise<string> {
  const asked = http.request({
    socketPath: node.socket,
    method: "POST",
    path: "/services/create",
    headers: { "content-type": "application/json", traceparent },
  });
  asked.end(JSON.stringify(spec));
  const [response] = (await once(asked, "response")) as [http.IncomingMessage];
  const reply = await text(response);
  assert.equal(response.statusCode, 201, reply);
  return (JSON.parse(reply) as { readonly ID: string }).ID;
}

describe("a trace", () => {
  const cluster = useCluster(0, 0);
  const collector = new Collector();

  before(async function () {
    this.timeout(SETUP_LIMIT_MS);
    const prefix = ["env", `OTEL_EXPORTER_OTLP_ENDPOINT=${await collector.open()}`];
    for (const name of ["m1", "m2", "w1"]) {
      const node = cluster.place(name, undefined, { address: OWN_ADDRESS, prefix });
      node.start();
      await cluster.answering(node);
    }
    await cluster.init(cluster.node("m1"));
    await cluster.join(cluster.node("m2"), "Manager");
    await cluster.join(cluster.node("w1"), "Worker");
    await cluster.allReady(2);
  });
  after(() => collector.close());

  it("spans a request to a follower, the leader and the running task", async () => {
    assert.equal((await cluster.leader()).name, "m1", "the first manager leads");
    const spec = cluster.spec("web", {
      script: `: ${SECRET}; exec sleep 1000`,
      env: [`PASSWORD=${SECRET}`],
      template: { Placement: { Constraints: ["node.role==worker"] } },
      spec: { EndpointSpec: { Ports: [{ TargetPort: 80, PublishMode: "host" }] } },
    });
    const id = await createFor(cluster.node("m2"), spec, traceparentOf(CLIENT));
    const [task] = await cluster.running("web", 1);

    const names = Object.keys(EXPECTED);
    await until("every span has arrived", async () => {
      const found = new Set(collector.spans.map(({ span }) => span.name));
      assert.deepEqual(
        names.filter((name) => !found.has(name)),
        [],
      );
      return true;
    });
    const spans = collector.spans.filter(({ span }) => span.name !== MAY_BE_MISSING);
    assert.deepEqual(spans.map(({ span }) => span.name).toSorted(), names.toSorted());
    assert.deepEqual([...new Set(spans.map(({ span }) => span.traceId))], [CLIENT.traceId]);
    const root = spans.find(({ span }) => span.parentSpanId === CLIENT.spanId);
    assert.equal(root?.span.name, "POST /services/create");
    const byId = new Map(spans.map(({ span }) => [span.spanId, span]));
    const parentOf = ({ parentSpanId }: CollectedSpan): CollectedSpan | undefined =>
      byId.get(parentSpanId ?? "");
    const found = spans.map(({ host, span }) => [span.name, [host, parentOf(span)?.name]]);
    assert.deepEqual(Object.fromEntries(found), EXPECTED);

    for (const { span } of spans) {
      const [start, end] = [BigInt(span.startTimeUnixNano), BigInt(span.endTimeUnixNano)];
      assert.ok(start <= end, `${span.name} ends before it starts`);
      const parent = parentOf(span);
      if (!parent) continue;
      assert.equal(attribute(span.attributes, "swarm.service.id"), id);
      assert.ok(BigInt(parent.startTimeUnixNano) <= start, `${span.name} starts too early`);
      if (!FOLLOWING.includes(span.name))
        assert.ok(end <= BigInt(parent.endTimeUnixNano), `${span.name} ends too late`);
    }
    const prepared = spans.find(({ span }) => span.name === "prepare")?.span;
    assert.equal(attribute(prepared?.attributes ?? [], "swarm.task.id"), task?.ID);
    assert.ok(!collector.bodies.join().includes(SECRET), "no arguments or environment values");
  });

  it("of an update includes the replacement tasks", async () => {
    const before = new Set(collector.spans.map(({ span }) => span.traceId));
    await cluster.update("web", { script: "exec sleep 2000" });
    await until("the new task has its span", async () => {
      const [task] = await cluster.tasks("web", { "desired-state": ["running"] });
      const added = collector.spans.filter(({ span }) => !before.has(span.traceId));
      const of = (name: string): readonly CollectedSpan[] =>
        added.map(({ span }) => span).filter((span) => span.name === name);
      const ids = of("task").map((span) => attribute(span.attributes, "swarm.task.id"));
      assert.deepEqual(ids, [task?.ID]);
      assert.equal(of("POST /services/:id/update").length, 1);
      assert.equal(new Set(added.map(({ span }) => span.traceId)).size, 1, "one trace");
      return true;
    });
  });

  it("is not exported when the variables are invalid, and nothing else is affected", async () => {
    const prefix = ["env", "OTEL_EXPORTER_OTLP_ENDPOINT=127.0.0.1:1"];
    const node = cluster.place("x1", undefined, { address: OWN_ADDRESS, prefix });
    node.start();
    await cluster.answering(node);
    assert.match(node.log(), /no traces are sent.*OTEL_EXPORTER_OTLP_ENDPOINT/);
  });
});
