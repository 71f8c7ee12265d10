import assert from "node:assert/strict";
import { abortable } from "../../../../lib/abort.ts";
import { SwarmError } from "../../../../lib/errors.ts";
import { EngineHealth } from "../../../../worker/runtime/docker/engine-health.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const never = (): Promise<never> => new Promise(() => {});
const refused = () => Promise.reject(Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
const answers = () => Promise.resolve({ DockerRootDir: "/data", Driver: "overlay2" });

describe("an engine's health", () => {
  let clock: SimClock;
  let health: EngineHealth;
  let engine: { ping: () => Promise<unknown>; info: () => Promise<unknown>; failure: string };
  let events: { connected: boolean; connections: number; cut: () => void };
  let probes: number;
  let reasons: (string | undefined)[];
  let end: AbortController;
  let running: Promise<unknown>;

  beforeEach(async () => {
    clock = new SimClock();
    engine = { ping: answers, info: answers, failure: "" };
    events = { connected: true, connections: 1, cut: () => {} };
    probes = 0;
    reasons = [];
    end = new AbortController();
    const onInterrupted = (listener: () => void) => {
      events.cut = () => {
        events.connected = false;
        listener();
      };
      return () => {};
    };
    const docker = { ping: () => engine.ping(), info: () => engine.info() } as never;
    const probe = () => Promise.resolve((probes++, engine.failure));
    health = new EngineHealth(
      { docker, events: Object.assign(events, { onInterrupted }), probe, clock },
      end.signal,
    );
    health.onChange(() => reasons.push(health.trouble?.reason));
    running = health.run();
    await clock.advance(60_000);
  });
  afterEach(async () => {
    end.abort();
    await running;
    assert.equal(clock.pending, 0, "no timer is left");
  });

  for (const [how, ping] of [
    ["refuses connections", refused],
    ["is behind systemd's socket", never],
  ] as const)
    it(`is down within 3 s if it ${how}, until its first response`, async () => {
      engine.ping = engine.info = ping;
      events.cut();
      await clock.advance(1_000);
      assert.deepEqual(reasons, []);
      await clock.advance(2_000);
      assert.deepEqual(reasons, ["engine-down"]);
      await clock.advance(100_000);
      engine.ping = engine.info = answers;
      events.connected = true;
      await clock.advance(6_000);
      assert.deepEqual(reasons, ["engine-down", undefined]);
    });

  it("is hanging after two unanswered pings, but not after one", async () => {
    engine.ping = () => {
      engine.ping = answers;
      return never();
    };
    await clock.advance(60_000);
    assert.deepEqual(reasons, []);
    engine.ping = never;
    await clock.advance(16_000);
    assert.deepEqual(reasons, ["engine-hung"]);
  });

  it("is hanging if it answers only pings, but not if it is slow", async () => {
    engine.info = () => new Promise((resolve) => clock.after(25_000, () => resolve({})));
    await clock.advance(120_000);
    assert.deepEqual(reasons, []);
    engine.info = never;
    await clock.advance(66_000);
    assert.deepEqual(reasons, ["engine-hung"]);
  });

  it("is failing from a failed test container until a successful one", async () => {
    assert.deepEqual(await Promise.all([health.isFailing(), health.isFailing()]), [false, false]);
    engine.failure = "runc is missing";
    assert.deepEqual([await health.isFailing(), probes], [false, 1]);
    await clock.advance(30_000);
    assert.equal(await health.isFailing(), true);
    assert.deepEqual(health.trouble, { reason: "engine-failing", detail: "runc is missing" });
    engine.failure = "";
    await clock.advance(21_000);
    assert.deepEqual(reasons, ["engine-failing", undefined]);
  });

  it("aborts guarded work only while the engine is down", async () => {
    const lost = new SwarmError("failed-precondition", "lost");
    let result: unknown;
    health
      .guard(
        () => lost,
        (signal) => abortable(never(), signal),
        end.signal,
      )
      .catch((error: unknown) => (result = error));
    await clock.advance(60_000);
    assert.equal(result, undefined);
    engine.ping = refused;
    events.cut();
    await clock.advance(3_000);
    assert.equal(result, lost);
    await assert.rejects(
      health.guard(
        () => lost,
        () => assert.fail("not begun"),
        end.signal,
      ),
      lost,
    );
  });

  it("knows the engine's storage directories", () => {
    assert.deepEqual(health.storage, [
      "/data",
      "/data/volumes",
      "/data/containers",
      "/data/overlay2",
    ]);
  });
});
