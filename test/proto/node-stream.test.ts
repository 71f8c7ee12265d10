/** Both ends of a node's stream, connected in memory. */
import assert from "node:assert/strict";
import { PERMISSIONS } from "../../ca/permissions.ts";
import { CARRIED_PATHS } from "../../proto/node-stream/calls.ts";
import { setImmediate } from "node:timers/promises";
import { abortable } from "../../lib/abort.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  ControlService,
  DispatcherService,
  NodeStreamService,
  StreamFrameKind,
  type StreamMessage,
} from "../../proto/generated.ts";
import {
  CALL_WINDOW_BYTES,
  CarriedCall,
  MESSAGE_BYTES_MAX,
} from "../../proto/node-stream/carried-call.ts";
import { NodeConnection } from "../../proto/node-stream/client.ts";
import { Outbox } from "../../proto/node-stream/outbox.ts";
import { ServedStream } from "../../proto/node-stream/server.ts";
import { silenceMsOf, standbySilenceMs } from "../../proto/node-stream/watchdog.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { StallingClock } from "../fakes/stalling-clock.ts";

const caller = { nodeId: "n1", role: "worker", clusterId: "c", addr: "" } as const;
const call = { caller, signal: new AbortController().signal };
const BEAT = make("HeartbeatRequest");
const METHODS = Object.entries({ ...ControlService.methods, ...DispatcherService.methods });
const iterate = <T>(items: AsyncIterable<T>) => items[Symbol.asyncIterator]();

function connect({ assignmentBytes = 1, timeoutFactor = 1 } = {}) {
  const time = new SimClock();
  const clock = new StallingClock(time);
  const state = {
    isCut: false,
    isRevoked: false,
    disconnects: 0,
    sessions: 0,
    sent: 0,
    bytes: 0,
  };
  const handlers: Record<string, (request: never, call: Call) => unknown> = {
    heartbeat: async () => make("HeartbeatResponse", { periodNs: 5 }),
    updateTaskStatus: () =>
      Promise.reject(new SwarmError("not-leader", "ask m2", { details: { leader: "m2" } })),
    async *session(_, { signal }) {
      state.sessions++;
      yield make("SessionMessage");
      await abortable(new Promise(() => {}), signal).finally(() => state.sessions--);
    },
    async *assignments() {
      for (;;)
        yield make("AssignmentsMessage", {
          resultsIn: ++state.sent,
          hash: "x".repeat(assignmentBytes),
        });
    },
    listNodes: () => assert.fail("not for the stream"),
  };
  const served = new ServedStream({
    clock,
    timeoutFactor,
    silenceMs: () => silenceMsOf(1),
    find: (path) => {
      const [name, method] = METHODS.find(([, one]) => one.path === path)!;
      return [method, handlers[name] as never];
    },
    authorize: () => {
      if (state.isRevoked) throw new SwarmError("denied", "the node was removed");
      return caller;
    },
    onError: (error) => assert.fail(String(error)),
    disconnect: () => {
      state.disconnects++;
    },
  });
  async function* wire(messages: AsyncIterable<StreamMessage>) {
    for await (const message of messages) {
      if (state.isCut) await new Promise(() => {});
      for (const { data } of message.frames) state.bytes += data.length;
      yield message;
    }
  }
  const open = (messages: AsyncIterable<StreamMessage>) => {
    return wire(served.serve(wire(messages), new AbortController().signal));
  };
  const dial = () => {
    const api = (service: unknown) => (service === NodeStreamService && { open }) as never;
    return { api, close: () => {}, isConnected: true };
  };
  const api = new NodeConnection({
    clock,
    dial,
    timeoutFactor,
    swarm: { silenceMs: silenceMsOf(0) },
  }).api(DispatcherService);
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += 500)
      await time.advance(500).then(() => setImmediate());
  };
  const register = async (signal = call.signal) => {
    const messages = iterate(api.session(make("SessionRequest"), { caller, signal }));
    await messages.next();
    const session = { error: "" };
    messages.next().catch((error) => (session.error = error.message));
    return session;
  };
  return { api, clock, state, served, pass, register };
}

describe("a node's stream", () => {
  it("carries responses, errors with their details, and cancellations", async () => {
    const { api, state, register } = connect();
    const cancel = new AbortController();
    await register(cancel.signal);
    await assert.rejects(api.updateTaskStatus(make("UpdateTaskStatusRequest"), call), {
      code: "not-leader",
      details: { leader: "m2" },
    });
    assert.equal(state.sessions, 1);
    cancel.abort();
    assert.equal((await api.heartbeat(BEAT, call)).periodNs, 5);
    assert.equal(state.sessions, 0);
  });

  it("answers a heartbeat before a large assignment has arrived", async () => {
    const { api, state } = connect({ assignmentBytes: 8 << 20 });
    const large = iterate(api.assignments(make("AssignmentsRequest"), call)).next();
    await api.heartbeat(BEAT, call);
    await api.heartbeat(BEAT, call);
    assert.ok(state.bytes >= CALL_WINDOW_BYTES && state.bytes < 1 << 20, `${state.bytes} bytes`);
    assert.equal((await large).value.hash.length, 8 << 20);
  });

  it("stops sending to a slow reader, without delaying other calls or losing a message", async () => {
    const { api, state } = connect({ assignmentBytes: 10_000 });
    const messages = iterate(api.assignments(make("AssignmentsRequest"), call));
    await messages.next();
    for (let count = 0; count < 20; count++) await api.heartbeat(BEAT, call);
    assert.ok(state.sent < 20, `${state.sent} messages`);
    for (let number = 2; number < 100; number++)
      assert.equal((await messages.next()).value.resultsIn, number);
  });

  it("ends after a silence of 4 s at the manager, and of 6 s at the node", async () => {
    const { state, pass, register } = connect();
    const session = await register();
    await pass(20_000);
    state.isCut = true;
    await pass(3_500);
    assert.deepEqual([state.sessions, state.disconnects], [1, 0]);
    await pass(500);
    assert.deepEqual([state.sessions, state.disconnects], [0, 1]);
    await pass(1_500);
    assert.equal(session.error, "");
    await pass(500);
    assert.equal(session.error, "the manager does not answer");
  });

  it("multiplies the node's wait for an answer by the timeout factor", async () => {
    const { state, pass, register } = connect({ timeoutFactor: 5 });
    const session = await register();
    state.isCut = true;
    await pass(17_500);
    assert.equal(session.error, "");
    await pass(500);
    assert.equal(session.error, "the manager does not answer");
  });

  it("does not count its own stall against the other end", async () => {
    const { clock, state, pass, register } = connect();
    const session = await register();
    state.isCut = true;
    await pass(3_000);
    clock.stall(20_000);
    await pass(20_500);
    assert.deepEqual([state.disconnects, session.error], [0, ""]);
    await pass(2_500);
    assert.deepEqual([state.disconnects, session.error], [1, "the manager does not answer"]);
  });

  it("is patient without a session, and in large swarms", async () => {
    const { api, state, pass } = connect();
    await api.heartbeat(BEAT, call);
    state.isCut = true;
    await pass(23_500);
    assert.equal(state.disconnects, 0);
    await pass(500);
    assert.equal(state.disconnects, 1);
    assert.deepEqual([200, 500, 5_000].map(silenceMsOf), [2_000, 5_000, 10_000]);
    assert.equal(standbySilenceMs(silenceMsOf(1_000)), 60_000);
  });

  it("asks an idle node for an answer on demand", async () => {
    const { api, state, served, pass } = connect();
    await api.heartbeat(BEAT, call);
    for (const isCut of [false, true]) {
      state.isCut = isCut;
      served.watchdog.ask();
      await pass(500);
      assert.equal(served.watchdog.isAsking, isCut);
    }
  });

  it("ends when the node's certificate is no longer accepted, even if the node makes no call", async () => {
    const { state, pass, register } = connect();
    const session = await register();
    state.isRevoked = true;
    await pass(2_000);
    assert.deepEqual([session.error, state.sessions], ["the node was removed", 0]);
  });

  it("carries only calls that need no role, so a demoted manager keeps no right by it", () => {
    for (const path of CARRIED_PATHS) assert.equal(PERMISSIONS.get(path!), "node", path);
  });

  it("carries no call of the control API", async () => {
    const outbox = new Outbox();
    new CarriedCall(1, outbox).open("/skep.v1.Control/ListNodes");
    const answers = iterate(
      connect().served.serve(
        outbox.messages(() => 0),
        call.signal,
      ),
    );
    let frame;
    while (!frame) [frame] = (await answers.next()).value.frames;
    assert.equal(frame.error.code, "unimplemented");
    await answers.return?.();
  });

  it("refuses data beyond the credit, and oversized messages", () => {
    const part = (bytes: number) =>
      make("StreamFrame", { kind: StreamFrameKind.PART, data: Buffer.alloc(bytes) });
    const carried = new CarriedCall(1, new Outbox());
    carried.take(part(CALL_WINDOW_BYTES));
    assert.throws(() => carried.take(part(1)), { code: "exhausted" });
    assert.throws(() => new CarriedCall(2, new Outbox()).take(part(MESSAGE_BYTES_MAX)), {
      code: "exhausted",
    });
  });
});
