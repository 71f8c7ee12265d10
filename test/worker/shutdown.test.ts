import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { silentLog } from "../../lib/log.ts";
import { Departure, TaskState } from "../../proto/generated.ts";
import { openTaskStore } from "../../worker/agent/task-store.ts";
import { Worker } from "../../worker/worker.ts";
import { processTask } from "./runtime/tasks.ts";
import { eventually } from "./runtime/wait.ts";
import { WorkerFixture } from "./worker-fixture.ts";

/** Longer than the interval in which a departing worker looks at its tasks. */
const SLOW_WRITE_MS = 400;

describe("a worker whose machine shuts down", () => {
  it("waits until the managers know that its tasks have ended, also with a slow disk", async () => {
    let worker!: Worker;
    const fixture = await WorkerFixture.make(async (options, modules) => {
      const store = await openTaskStore(join(options.dir, "tasks"), silentLog);
      return (worker = new Worker(options, modules, {
        load: () => store.load(),
        close: () => store.close(),
        save: async (changes) => {
          if (changes.some((one) => one.kind === "status" && one.status.state > TaskState.RUNNING))
            await setTimeout(SLOW_WRITE_MS);
          await store.save(changes);
        },
      }));
    });
    try {
      const { leader } = fixture;
      leader.assign(processTask("db", { command: ["true"] }, { desiredState: TaskState.RUNNING }));
      await fixture.reaches("db", TaskState.RUNNING);
      const departed = worker.depart(Departure.SHUTDOWN, new AbortController().signal);
      await eventually(() => leader.descriptions.at(-1)?.departure === Departure.SHUTDOWN);
      leader.confirmDescription();
      leader.want("db", TaskState.SHUTDOWN);
      await departed;
      assert.equal(leader.state("db"), TaskState.SHUTDOWN);
    } finally {
      await fixture.remove();
    }
  });
});
