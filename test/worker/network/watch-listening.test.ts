import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { PortProtocol, PublishMode, TaskState } from "../../../proto/generated.ts";
import { watchListening, type RunningTask } from "../../../worker/network/watch-listening.ts";
import { listenedPorts, parseSockets } from "../../../worker/runtime/listened-ports.ts";
import { PortTroubles } from "../../../worker/network/port-troubles.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const TABLE = `
  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 11
   1: 0100007F:1F90 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 12
   2: 0200000A:01BB 0300000A:C350 01 00000000:00000000 00:00000000 00000000     0        0 13
   0: 00000000000000000000000000000000:0CEA 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 14
   1: 00000000000000000000000001000000:0CEB 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 15
   2: 0000000000000000FFFF00000100007F:0CEC 00000000000000000000000000000000:0000 0A 0:0 0:0 0 0 0 16`;

describe("a published port that no program listens on", () => {
  it("is distinguished from a port with an externally reachable listener", () => {
    assert.deepEqual(listenedPorts(parseSockets(TABLE, "tcp")), new Set([80, 3306]));
  });

  it("is reported while the task runs, until its program listens", async () => {
    const clock = new SimClock();
    const troubles = new PortTroubles();
    const stopped = new AbortController();
    const listening = new Set([8080]);
    const ports = [
      make("PortConfig", {
        protocol: PortProtocol.TCP,
        publishMode: PublishMode.INGRESS,
        targetPort: 80,
        publishedPort: 8000,
      }),
    ];
    const task = make("Task", {
      id: "t1",
      slot: 1,
      serviceAnnotations: { name: "web", labels: {} },
      endpoint: make("Endpoint", { ports }),
    });
    const status = make("TaskStatus", { state: TaskState.RUNNING, timestampMs: clock.now() });
    let running = [{ task: make("Task", { id: "t0" }), status }];
    let looks = 0;
    const listeners = new Set<(one: RunningTask) => void>();
    const watching = watchListening(
      {
        runners: () => (looks++, running),
        onTask: (listener) => (listeners.add(listener), () => listeners.delete(listener)),
      },
      troubles,
      clock,
      stopped.signal,
      () => Promise.resolve(new Set(listening)),
    );
    await clock.advance(60_000);
    assert.equal(looks, 1, "a node without published ports does not poll");
    running = [{ task, status: { ...status, timestampMs: clock.now() } }];
    for (const listener of listeners) listener(running[0]!);
    await clock.advance(2_500);
    assert.deepEqual(troubles.list(), [], "a program may take its time");
    await clock.advance(2_000);
    const [trouble] = troubles.list();
    assert.equal(trouble?.port, "8000/tcp");
    assert.match(trouble.reason, /^nothing listens on port 80 in web\.1\.t1: /);
    listening.add(80);
    await clock.advance(1_000);
    assert.deepEqual(troubles.list(), []);

    looks = 0;
    await clock.advance(60_000);
    assert.equal(looks, 0, "nor does one whose tasks all listen");

    listening.clear();
    running = [{ task: { ...task, id: "t2" }, status }];
    for (const listener of listeners) listener(running[0]!);
    await clock.advance(1_000);
    assert.equal(troubles.size, 1);
    running = [];
    await clock.advance(1_000);
    assert.equal(troubles.size, 0, "nor is an ended task told of");
    stopped.abort();
    await assert.rejects(watching);
    assert.equal(listeners.size, 0);
  });
});
