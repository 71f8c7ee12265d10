import assert from "node:assert/strict";
import { SwarmError } from "../../lib/errors.ts";
import { SeededRandom } from "../../lib/random.ts";
import { traceparentOf, type Span } from "../../lib/tracer.ts";
import { ServiceTraces } from "../../manager/service-traces.ts";
import { Store } from "../../manager/store/store.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type ControlApi, type Service } from "../../proto/generated.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../fakes/objects.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const FIRST = traceparentOf({ traceId: "1".repeat(32), spanId: "1".repeat(16) });
const SECOND = traceparentOf({ traceId: "2".repeat(32), spanId: "2".repeat(16) });

describe("the leader's part of a trace", () => {
  let clock: SimClock;
  let store: Store;
  let traces: ServiceTraces;
  let isLeading: boolean;
  let spans: Span[];
  beforeEach(async () => {
    clock = new SimClock();
    isLeading = true;
    spans = [];
    store = new Store({ clock, random: new SeededRandom("traces") });
    store.attach(new LocalRaft(store));
    const tracer = { add: (span: Span) => void spans.push(span) };
    traces = new ServiceTraces({ tracer, clock, isLeading: () => isLeading });
    store.onCommit((commit) => traces.note(commit));
    await store.update((tx) => tx.create("node", aNode("n1")));
  });
  afterEach(() => store.close());

  const service = (): Service => store.view.service.get("web") as Service;
  const names = (): readonly string[] => spans.splice(0).map(({ name }) => name);
  const statusOf = (state: TaskState) => make("TaskStatus", { state, timestampMs: clock.now() });
  const create = (id: string, traceparent: string): Promise<unknown> => {
    const status = statusOf(TaskState.PENDING);
    return store.update((tx) =>
      tx.create("task", aTask(id, service(), { traceparent, status, nodeId: "n1" })),
    );
  };
  const become = (id: string, state: TaskState): Promise<unknown> =>
    store.update((tx) => {
      const task = tx.view.task.get(id);
      assert.ok(task);
      tx.update("task", { ...task, status: statusOf(state) });
    });
  const change = (traceparent: string): Promise<unknown> =>
    store.update((tx) => tx.update("service", { ...service(), traceparent }));

  it("follows a task until it runs, also under a new leader", async () => {
    await store.update((tx) => tx.create("service", { ...aService("web"), traceparent: FIRST }));
    await create("t1", FIRST);
    assert.deepEqual(names(), ["commit", "orchestrate"]);
    const madeAt = clock.now();
    isLeading = false;
    await clock.advance(20);
    await become("t1", TaskState.ASSIGNED);
    assert.deepEqual(names(), [], "another manager leads");
    isLeading = true;
    await clock.advance(30);
    await become("t1", TaskState.RUNNING);
    assert.deepEqual(
      spans.map(({ name, startMs, endMs, isFailed }) => ({ name, startMs, endMs, isFailed })),
      [{ name: "task", startMs: madeAt, endMs: madeAt + 50, isFailed: false }],
    );
  });

  it("shows a task that fails before it runs, and not its successor", async () => {
    await store.update((tx) => tx.create("service", { ...aService("web"), traceparent: FIRST }));
    await create("t1", FIRST);
    names();
    await become("t1", TaskState.REJECTED);
    assert.deepEqual(
      spans.splice(0).map(({ name, isFailed }) => [name, isFailed]),
      [
        ["schedule", true],
        ["task", true],
      ],
    );
    await create("t2", "");
    await become("t2", TaskState.RUNNING);
    assert.deepEqual(names(), []);
  });

  it("belongs to the request that changed the service last", async () => {
    await store.update((tx) => tx.create("service", { ...aService("web"), traceparent: FIRST }));
    await change(SECOND);
    assert.deepEqual(
      spans.splice(0).map(({ name, traceparent }) => [name, traceparent]),
      [
        ["commit", FIRST],
        ["commit", SECOND],
      ],
    );
    await change("");
    assert.deepEqual(names(), [], "that request is not traced");
  });

  it("includes the leader's response to the request, or its error", async () => {
    const control = {
      createService: ({ spec }) =>
        spec
          ? Promise.resolve({ service: { ...aService("web"), traceparent: FIRST }, warnings: [] })
          : Promise.reject(new SwarmError("exists", "name conflicts: hunter2")),
    } as Partial<ControlApi> as ControlApi;
    const traced = traces.traced(control);
    const { signal } = new AbortController();
    const caller = { nodeId: "m2", role: "manager", clusterId: "c", addr: "" } as const;
    const call = { signal, caller: { ...caller, traceparent: FIRST } };
    const { spec } = aService("web");
    await traced.createService({ spec, imported: null }, call);
    await assert.rejects(traced.createService({ spec: null, imported: null }, call), /hunter2/);
    await traced.createService({ spec, imported: null }, { signal, caller });
    isLeading = false;
    await assert.rejects(traced.createService({ spec: null, imported: null }, call), /hunter2/);
    const found = spans.map(({ traceparent, isFailed, attributes }) => [
      traceparent,
      isFailed,
      attributes,
    ]);
    const about = { "swarm.service.id": "web", "swarm.service.name": "web" };
    assert.deepEqual(found, [
      [FIRST, false, about],
      [FIRST, true, { "error.type": "exists" }],
    ]);
  });
});
