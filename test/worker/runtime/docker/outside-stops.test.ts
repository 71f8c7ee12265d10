import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type {
  EngineEvents,
  EventListener,
} from "../../../../worker/runtime/docker/engine-events.ts";
import {
  fatalSignals,
  watchOutsideStop,
  type WatchedContainer,
} from "../../../../worker/runtime/docker/outside-stops.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const STOPPING = "the Docker Engine is stopping the container";

function watch(more: Partial<WatchedContainer> = {}) {
  const clock = new SimClock();
  const reasons: string[] = [];
  let listener: EventListener | undefined;
  const events = {
    connected: true,
    subscribe(_: string, added: EventListener) {
      listener = added;
      return () => (listener = undefined);
    },
  };
  const container = {
    taskId: "t1",
    id: "c1",
    pid: process.pid,
    fatal: fatalSignals({ Config: {} }),
    graceMs: 10_000,
    isRunning: () => Promise.resolve(true),
    ...more,
  };
  const cancel = watchOutsideStop(
    container,
    { events: events as unknown as EngineEvents, clock },
    (reason) => reasons.push(reason),
  );
  const signal = (number: string, ID = "c1") =>
    listener?.("kill", "t1", { ID, Attributes: { signal: number } });
  const loseEngine = () => {
    events.connected = false;
    listener?.(null, "");
  };
  return { clock, reasons, cancel, signal, loseEngine };
}

describe("a container that is stopped externally", () => {
  it("is detected by its stop signal, but not by a reload signal", () => {
    const { reasons, signal } = watch({
      fatal: fatalSignals({ Config: { StopSignal: "SIGQUIT" } }),
    });
    signal("1");
    signal("15");
    signal("3", "a sidecar");
    assert.deepEqual(reasons, []);
    signal("3");
    signal("9");
    assert.deepEqual(reasons, [STOPPING]);
  });

  it("serves again if it outlives its grace period", async () => {
    const { clock, reasons, signal } = watch();
    signal("15");
    await clock.advance(14_000);
    assert.deepEqual(reasons, [STOPPING]);
    await clock.advance(2_000);
    assert.deepEqual(reasons, [STOPPING, ""]);
  });

  it("is detected by its process exit while the engine sends no events", async () => {
    const child = spawn("sleep", ["1000"]);
    const { clock, reasons, cancel, loseEngine } = watch({
      pid: child.pid,
      isRunning: () => Promise.resolve(false),
    });
    loseEngine();
    await clock.advance(1_000);
    const before = [...reasons];
    child.kill();
    await once(child, "exit");
    await clock.advance(60_000);
    assert.deepEqual([before, reasons], [[], [STOPPING]]);
    cancel();
    assert.equal(clock.pending, 0);
  });
});
