import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { abortable } from "../../lib/abort.ts";
import { silentLog } from "../../lib/log.ts";
import { make } from "../../proto/codec.ts";
import { Departure, MountType, TaskState } from "../../proto/generated.ts";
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

describe("a worker that leaves", () => {
  it("stops a writer that is still starting before it lets the leader replace its tasks", async () => {
    let worker!: Worker;
    const fixture = await WorkerFixture.make(async (options, modules) => {
      const store = await openTaskStore(join(options.dir, "tasks"), silentLog);
      return (worker = new Worker(options, modules, store));
    });
    try {
      const { leader } = fixture;
      const announced = async (departure: Departure): Promise<void> => {
        await eventually(() => leader.descriptions.at(-1)?.departure === departure);
        leader.confirmDescription();
      };
      const mounts = [make("Mount", { type: MountType.VOLUME, source: "rows", target: "/data" })];
      fixture.machine.hook = (step, _, signal) =>
        step === "start" ? abortable(new Promise<void>(() => {}), signal) : undefined;
      leader.assign(
        processTask("db", { command: ["true"], mounts }, { desiredState: TaskState.RUNNING }),
      );
      await fixture.reaches("db", TaskState.STARTING);
      const left = worker.announceLeave(false, new AbortController().signal);
      await announced(Departure.SHUTDOWN);
      leader.want("db", TaskState.SHUTDOWN);
      await announced(Departure.LEAVE);
      assert.equal(leader.state("db"), TaskState.SHUTDOWN);
      await left;
    } finally {
      await fixture.remove();
    }
  });
});
