import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { cancelled } from "../../../../lib/abort.ts";
import { isSwarmError, SwarmError } from "../../../../lib/errors.ts";
import type { EventListener } from "../../../../worker/runtime/docker/engine-events.ts";
import { Stops } from "../../../../worker/runtime/docker/stops.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const { signal } = new AbortController();
/** How many containers one CPU allows at once. */
const ROOMS = 5;

describe("the container stop queue", () => {
  let clock: SimClock;
  let stops: Stops;
  let listeners: Map<string, EventListener>;
  /** Stops in progress, and the functions that finish them. */
  let under: Map<string, { readonly resolve: () => void; readonly reject: (e: unknown) => void }>;

  const stop = (id: string, until = signal): Promise<void> =>
    stops.run(
      id,
      () => new Promise((resolve, reject) => void under.set(id, { resolve, reject })),
      until,
    );
  const begun = (): string[] => [...under.keys()];
  const all = (count: number): Promise<void>[] =>
    Array.from({ length: count }, (_, i) => stop(`t${i}`));

  beforeEach(() => {
    clock = new SimClock();
    listeners = new Map();
    under = new Map();
    const subscribe = (id: string, listener: EventListener): (() => void) => {
      listeners.set(id, listener);
      return () => listeners.delete(id);
    };
    stops = new Stops(1, { clock, events: { subscribe } });
  });

  it("stops a few containers at a time, and the next when one has stopped", async () => {
    const waiting = all(ROOMS + 2);
    await setImmediate();
    assert.equal(begun().length, ROOMS);
    under.get("t1")?.resolve();
    await waiting[1];
    await setImmediate();
    assert.equal(begun().length, ROOMS + 1);
    under.get("t0")?.resolve();
    await waiting[0];
    await setImmediate();
    assert.equal(begun().length, ROOMS + 2);
    for (const { resolve } of under.values()) resolve();
    await Promise.all(waiting);
    assert.equal(clock.pending, 0);
    assert.equal(listeners.size, 0);
  });

  it("does not make a container wait for another's grace period", async () => {
    const waiting = all(ROOMS + 1);
    await clock.advance(1_000);
    assert.equal(begun().length, ROOMS, "an engine that has not sent the signals is busy");
    listeners.get("t3")?.("kill", "t3");
    await clock.advance(1_000);
    assert.equal(begun().length, ROOMS + 1);
    for (const { resolve } of under.values()) resolve();
    await Promise.all(waiting);
  });

  it("gives the engine a limited time to clean up exited containers", async () => {
    const waiting = all(ROOMS + 1);
    await setImmediate();
    for (const [id, listener] of listeners) listener("die", id);
    await clock.advance(1_000);
    assert.equal(begun().length, ROOMS);
    await clock.advance(10_000);
    assert.equal(begun().length, ROOMS + 1);
    for (const { resolve } of under.values()) resolve();
    await Promise.all(waiting);
  });

  it("propagates a failed stop, and continues with the next", async () => {
    const [first, ...others] = all(ROOMS + 1);
    await setImmediate();
    under.get("t0")?.reject(new SwarmError("not-found", "no such container"));
    await assert.rejects(first ?? Promise.resolve(), (error) => isSwarmError(error, "not-found"));
    await setImmediate();
    assert.equal(begun().length, ROOMS + 1);
    for (const { resolve } of under.values()) resolve();
    await Promise.all(others);
  });

  it("releases a caller that aborts", async () => {
    const leave = new AbortController();
    const waiting = all(ROOMS);
    const left = stop("late", leave.signal);
    leave.abort(cancelled("enough"));
    await assert.rejects(left, (error) => isSwarmError(error, "cancelled"));
    for (const { resolve } of under.values()) resolve();
    await Promise.all(waiting);
    assert.ok(!under.has("late"));
  });
});
