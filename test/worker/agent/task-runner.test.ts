import assert from "node:assert/strict";
import pino from "pino";
import { Condition } from "../../../lib/condition.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task, type TaskStatus } from "../../../proto/generated.ts";
import { TaskRunner } from "../../../worker/agent/task-runner.ts";
import { NO_NETWORK, type TaskNetworking } from "../../../worker/runtime/runtime.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { on } from "../../fakes/overlays.ts";
import { FakeRuntime } from "../../fakes/runtime.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

describe("a task's runner", () => {
  it("waits for other nodes to learn of a task with an address before starting and before stopping it", async () => {
    const runtime = new FakeRuntime();
    const status = make("TaskStatus", { state: TaskState.ASSIGNED });
    const none = () => assert.fail("the task has none");
    const network = {
      join: () => Promise.resolve(NO_NETWORK),
      untilListening: () => Promise.resolve(),
      untilLost: () => undefined,
      settle: ({ id }: Task) => Promise.resolve(void runtime.steps.push(`settle ${id}`)),
      beforeStop: ({ id }: Task) => Promise.resolve(void runtime.steps.push(`beforeStop ${id}`)),
    };
    const stepsOf = async (id: string, networks: Task["networks"]): Promise<readonly string[]> => {
      const task = aTask(id, aService("web"), { status, networks });
      const ended = new AbortController();
      const runner = new TaskRunner(
        { task, status },
        {
          runtime,
          files: { secret: none, config: none, volume: none },
          network,
          clock: new SimClock(),
          log: silentLog,
          record: (_, { state }) => {
            if (state === TaskState.RUNNING)
              runner.update({ ...task, desiredState: TaskState.SHUTDOWN });
            if (state === TaskState.SHUTDOWN) ended.abort();
            return Promise.resolve();
          },
        },
      );
      await runner.run(ended.signal).catch(() => {});
      return runtime.steps.splice(0).map((step) => step.replace(` ${id}`, ""));
    };
    const withAddress = await stepsOf("t1", [on("front", "10.1.1.1")]);
    assert.deepEqual(withAddress, [
      "prepare",
      "settle",
      "start",
      "settle",
      "beforeStop",
      "shutdown",
    ]);
    const without = await stepsOf("t2", [on("front", "")]);
    assert.deepEqual(without, ["prepare", "start", "shutdown"]);
  });

  it("reports an unhealthy task as healthy again if it recovers before it could be stopped", async () => {
    const clock = new SimClock();
    const none = () => assert.fail("the task has none");
    const files = { secret: none, config: none, volume: none };
    const status = make("TaskStatus", { state: TaskState.RUNNING, err: "its check failed" });
    const task = aTask("t1", aService("web"), { status });
    const seen: string[] = [];
    const record = (_: Task, { err }: TaskStatus) => Promise.resolve(void seen.push(err));
    const modules = { runtime: new FakeRuntime(), files, clock, log: silentLog, record };
    const end = new AbortController();
    const running = new TaskRunner({ task, status }, modules).run(end.signal).catch(() => {});
    await clock.advance(1_000);
    end.abort();
    await running;
    assert.deepEqual(seen, [""]);
  });

  it("tells the task's networks whether it is prepared or started", async () => {
    const runtime = new FakeRuntime();
    const status = make("TaskStatus", { state: TaskState.ASSIGNED });
    const task = aTask("t1", aService("web"), { status, networks: [on("front", "10.1.1.1")] });
    const none = () => assert.fail("the task has none");
    const files = { secret: none, config: none, volume: none };
    const joined: (TaskState | undefined)[] = [];
    const network = {
      join: ({ status: now }: Task) => {
        joined.push(now?.state);
        return Promise.resolve(NO_NETWORK);
      },
      settle: () => Promise.resolve(),
      untilListening: () => Promise.resolve(),
      untilLost: () => undefined,
      beforeStop: () => Promise.resolve(),
    };
    let way: TaskNetworking | undefined;
    const controller: FakeRuntime["controller"] = (of, its, networking) => {
      way = networking;
      return runtime.controller(of, its);
    };
    runtime.hook = async (step, _, signal) => {
      if (step === "prepare" || step === "start") await way?.join(signal);
    };
    const ended = new AbortController();
    const record = (_: Task, { state }: TaskStatus): Promise<void> => {
      if (state === TaskState.RUNNING) ended.abort();
      return Promise.resolve();
    };
    const modules = { files, network, clock: new SimClock(), log: silentLog, record };
    const runner = new TaskRunner({ task, status }, { runtime: { controller }, ...modules });
    await assert.rejects(runner.run(ended.signal));
    assert.deepEqual(joined, [TaskState.PREPARING, TaskState.STARTING]);
  });

  it("logs a repeatedly failing step once a minute, and immediately when it ends", async () => {
    const clock = new SimClock();
    const runtime = new FakeRuntime();
    const warnings: string[] = [];
    const log = pino({ level: "warn" }, { write: (line) => void warnings.push(line) });
    let attempts = 0;
    let error = new SwarmError("unavailable", "the engine is not there");
    runtime.hook = (step) => {
      if (step !== "wait") return;
      attempts++;
      throw error;
    };
    const status = make("TaskStatus", { state: TaskState.ASSIGNED });
    const task = aTask("t1", aService("web"), { status });
    const none = () => assert.fail("the task has none");
    const files = { secret: none, config: none, volume: none };
    const record = () => Promise.resolve();
    const runner = new TaskRunner({ task, status }, { runtime, files, clock, log, record });
    const end = new AbortController();
    const running = runner.run(end.signal).catch((reason: unknown) => {
      if (!end.signal.aborted) throw reason;
    });
    await clock.advance(90_000);
    assert.ok(attempts > 60, `it is tried each second: ${attempts} times`);
    assert.equal(warnings.length, 2);
    error = new SwarmError("internal", "gone");
    await clock.advance(2_000);
    assert.equal(warnings.length, 3);
    assert.match(warnings.at(-1) ?? "", /"retry":false.*gone/);
    end.abort();
    await clock.advance(1_000);
    await running;
  });
});

describe("a running task that loses its link to an overlay", () => {
  const LOSS = "the task is no longer connected to network front";

  /** Runs a task until it is RUNNING. `end` gives the steps from then on, and its last status. */
  async function running() {
    const [runtime, clock, lost] = [new FakeRuntime(), new SimClock(), new Condition()];
    let status = make("TaskStatus", { state: TaskState.ASSIGNED });
    const task = aTask("t1", aService("web"), { status, networks: [on("front", "10.1.1.1")] });
    const none = () => assert.fail("the task has none");
    const files = { secret: none, config: none, volume: none };
    const network = {
      join: () => Promise.resolve(NO_NETWORK),
      untilListening: () => Promise.resolve(),
      untilLost: (_: Task, signal: AbortSignal) => lost.wait(signal).then(() => LOSS),
      settle: () => Promise.resolve(void runtime.steps.push("settle t1")),
      beforeStop: () => Promise.resolve(),
    };
    const record = (_: Task, next: TaskStatus) => Promise.resolve(void (status = next));
    const stop = new AbortController();
    const modules = { runtime, files, network, clock, log: silentLog, record };
    const ran = new TaskRunner({ task, status }, modules).run(stop.signal).catch(() => {});
    await clock.advance(1_000);
    assert.equal(status.state, TaskState.RUNNING);
    runtime.steps.length = 0;
    const lose = async (forMs: number = 4_000): Promise<void> => {
      lost.notifyAll();
      await clock.advance(forMs);
    };
    const end = async () => {
      await clock.advance(1_000);
      stop.abort();
      await ran;
      return { steps: runtime.steps, state: status.state, err: status.err };
    };
    return { runtime, lose, end };
  }

  it("gets no new connections, is stopped, and fails with the reason", async () => {
    const { lose, end } = await running();
    await lose();
    const { steps, state, err } = await end();
    assert.deepEqual([steps, state], [["settle t1", "shutdown t1"], TaskState.FAILED]);
    assert.ok(err.includes(LOSS), err);
  });

  it("is stopped at the next notification if the first attempt fails", async () => {
    const { runtime, lose, end } = await running();
    runtime.hook = () => {
      throw new SwarmError("unavailable", "the engine is not there");
    };
    await lose();
    assert.deepEqual(runtime.running(), ["t1"]);
    runtime.hook = () => {};
    await lose();
    assert.equal((await end()).state, TaskState.FAILED);
  });

  it("keeps its own result if the runtime shows it as running for a moment after its exit", async () => {
    const { runtime, lose, end } = await running();
    await lose(1_000);
    runtime.finish("t1");
    assert.deepEqual(await end(), { steps: [], state: TaskState.COMPLETE, err: "" });
  });

  it("keeps its own result if it has already exited but the runtime has not reported that yet", async () => {
    const { runtime, lose, end } = await running();
    runtime.of("t1").exit = { code: 0, error: "" };
    await lose();
    runtime.finish("t1");
    assert.deepEqual(await end(), { steps: [], state: TaskState.COMPLETE, err: "" });
  });
});
