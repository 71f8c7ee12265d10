import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import type { TaskRunner } from "../../../worker/agent/task-runner.ts";
import type { TaskUsage } from "../../../worker/runtime/task-access.ts";
import { LoadSamples } from "../../../worker/task-access/load-samples.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const USAGE: TaskUsage = {
  atMs: 1_000.4,
  cpuNs: 5e8,
  memoryBytes: 1 << 20,
  memoryLimitBytes: 4 << 20,
  pids: null,
  networkReceivedBytes: null,
  networkSentBytes: null,
  blockReadBytes: null,
  blockWrittenBytes: null,
};

describe("load samples", () => {
  it("contain each requested, measurable value once", async () => {
    const runner = (id: string, usage: () => Promise<TaskUsage>): [string, TaskRunner] => {
      const controller = () => ({ taskAccess: () => ({ usage }) });
      const status = make("TaskStatus", { state: TaskState.RUNNING });
      return [id, { task: make("Task", { id }), status, controller } as unknown as TaskRunner];
    };
    const tasks = new Map([
      runner("a", () => Promise.resolve(USAGE)),
      runner("b", () => Promise.reject(new Error("it has ended"))),
      runner("c", () => assert.fail("nobody asked for it")),
    ]);
    const counts = [
      ["web", 7],
      ["opaque", undefined],
      ["idle", 0],
    ] as const;
    const connections = async () => new Map<string, number | undefined>(counts);
    const load = new LoadSamples({ tasks, clock: new SimClock(), network: { connections } });
    const measuredTaskIds = ["a", "b", "gone"];
    await load.measure({ measuredTaskIds, countsConnections: true }, new AbortController().signal);
    assert.deepEqual(load.take(), {
      samples: [{ taskId: "a", atMs: 1_000, cpuNs: 5e8, memoryBytes: 1 << 20 }],
      connections: {
        services: [{ serviceId: "web", count: 7 }],
        unknownServiceIds: ["opaque"],
      },
    });
    assert.deepEqual(load.take(), { samples: [], connections: null });
  });
});
