import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  connectionLoad,
  metricLoad,
  resourceLoad,
  waitingLoad,
  type Load,
} from "../../../manager/autoscale/load.ts";
import { make } from "../../../proto/codec.ts";
import { ADDING_PAUSE_MS, planReplicas, type Course } from "../../../manager/autoscale/plan.ts";
import { assertMentions } from "../../assert-error.ts";

const LIMITS = { replicasMin: 2, replicasMax: 20 };
const PERIOD_MS = 15_000;
const COOL_DOWN_MS = 300_000;
const METRIC = make("ScaleMetric", { url: "http://monitoring", perTask: 10 });
const SITUATION = { limits: LIMITS, coolDownMs: COOL_DOWN_MS, isStoppedOrAtZero: false };

/** What each measured task uses, per cent of a CPU. */
type Usage = readonly number[];

const all = (count: number, share: number): Usage => Array<number>(count).fill(share);

/** A service that is observed every {@link PERIOD_MS}. */
class Observed {
  replicas: number;
  nowMs = 0;
  reason = "";
  #course: Course | undefined;

  constructor(replicas: number) {
    this.replicas = replicas;
  }

  /** Observes `load` for `ms`. Returns the numbers of tasks after each step. */
  for(ms: number, load: (replicas: number) => Usage): readonly number[] {
    const steps: number[] = [];
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += PERIOD_MS) {
      const { replicas, nowMs } = this;
      const loads = [resourceLoad("CPU", 70, load(replicas), replicas)];
      const situation = { ...SITUATION, isStoppedOrAtZero: replicas === 0, replicas, loads, nowMs };
      const plan = planReplicas(situation, this.#course);
      this.#course = plan.course;
      this.reason = plan.reason;
      if (plan.replicas !== this.replicas) steps.push(plan.replicas);
      this.replicas = plan.replicas;
    }
    return steps;
  }
}

describe("the plan of an autoscaled service", () => {
  it("scales up to reach the target load, at most doubling at once", () => {
    const web = new Observed(2);
    assert.deepEqual(
      web.for(ADDING_PAUSE_MS, () => all(2, 300)),
      [],
    );
    assert.equal(
      web.reason,
      "CPU is at 300% on average, and should be at 70%; it can scale up again in 15s",
    );
    assert.deepEqual(
      web.for(5 * 60_000, (n) => all(n, 700 / n)),
      [4, 8, 10],
    );
    assert.equal(web.reason, "CPU is at 70% on average, and should be at 70%");
  });

  it("scales down only when fewer tasks were enough for the whole window", () => {
    const web = new Observed(10);
    const calm = (n: number): Usage => all(n, 100 / n);
    assert.deepEqual(web.for(COOL_DOWN_MS - PERIOD_MS, calm), []);
    assertMentions(web.reason, "300s");
    assert.deepEqual(
      web.for(PERIOD_MS, (n) => all(n, 70)),
      [],
    );
    assert.deepEqual(web.for(COOL_DOWN_MS, calm), [], "the busy moment begins a new window");
    assert.deepEqual(web.for(3 * COOL_DOWN_MS, calm), [5, 3, 2]);
  });

  it("may scale up, but never down, while some tasks are unmeasured", () => {
    const web = new Observed(4);
    assert.deepEqual(
      web.for(3 * COOL_DOWN_MS, () => all(3, 1)),
      [],
    );
    assert.match(web.reason, /; 1 of 4 tasks are not measured$/);
    assert.deepEqual(
      web.for(3 * COOL_DOWN_MS, () => []),
      [],
    );
    assert.equal(web.reason, "CPU is not measured yet");
    assert.deepEqual(
      web.for(PERIOD_MS, () => all(3, 210)),
      [8],
    );
  });

  it("scales by the resource that needs the most tasks", () => {
    const loads = [
      resourceLoad("CPU", 70, all(4, 10), 4),
      resourceLoad("memory", 50, all(4, 80), 4),
    ];
    const situation = { ...SITUATION, replicas: 4, loads, nowMs: ADDING_PAUSE_MS };
    const { replicas, reason } = planReplicas(situation, { replicas: 4, sinceMs: 0, needs: [] });
    assert.deepEqual([replicas, reason], [7, "memory is at 80% on average, and should be at 50%"]);
  });

  it("ignores a service that a user has scaled to 0, and brings others within their limits", () => {
    assert.deepEqual(
      new Observed(0).for(COOL_DOWN_MS, () => []),
      [],
    );
    assert.deepEqual(
      new Observed(1).for(PERIOD_MS, () => []),
      [2],
    );
    assert.deepEqual(
      new Observed(30).for(PERIOD_MS, () => []),
      [20],
    );
  });

  it("scales to zero after a cool-down without external traffic, and up on the first demand", () => {
    const limits = { replicasMin: 0, replicasMax: 20 };
    const counting = { counting: 2, nodes: 2 };
    const idle = connectionLoad(0, 0, counting);
    const busy = resourceLoad("CPU", 70, all(4, 90), 4);
    const plan = (
      replicas: number,
      nowMs: number,
      loads: readonly Load[],
      needs: Course["needs"],
    ) =>
      planReplicas(
        { ...SITUATION, limits, replicas, loads, nowMs },
        { replicas, sinceMs: 0, needs },
      );
    const past = (replicas: number): Course["needs"] => [{ atMs: 1, replicas }];
    assert.equal(plan(4, COOL_DOWN_MS - 1, [busy, idle], past(0)).replicas, 4);
    assert.equal(plan(4, COOL_DOWN_MS, [busy, idle], past(1)).replicas, 2);
    assert.equal(plan(4, COOL_DOWN_MS, [busy, idle], past(0)).replicas, 0);
    const partly = connectionLoad(0, 0, { counting: 1, nodes: 2 });
    assert.equal(plan(4, COOL_DOWN_MS, [partly], past(0)).replicas, 4);
    assert.equal(plan(4, COOL_DOWN_MS, [idle, metricLoad(METRIC, 7)], past(0)).replicas, 2);

    assert.equal(plan(0, 1, [idle, metricLoad(METRIC, 0)], []).replicas, 0);
    const first = plan(0, 1, [waitingLoad(0), metricLoad(METRIC, 0)], []);
    assert.deepEqual([first.replicas, first.reason], [1, "clients wait for a task"]);
    assert.equal(plan(0, 1, [idle, metricLoad(METRIC, 31)], []).replicas, 1);
    assert.equal(plan(1, COOL_DOWN_MS, [waitingLoad(1)], past(0)).replicas, 1);
  });

  it("converges under any steady load, without oscillating", async () => {
    const total = fc.integer({ min: 0, max: 3_000 });
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 20 }), total, (replicas, work) => {
        const web = new Observed(replicas);
        const load = (n: number): Usage => all(n, work / n);
        const steps = [replicas, ...web.for(10 * COOL_DOWN_MS, load)];
        assert.equal(new Set(steps).size, steps.length, steps.join());
        assert.deepEqual(web.for(3 * COOL_DOWN_MS, load), []);
        const average = work / web.replicas;
        assert.ok(average <= 77.01 || web.replicas === LIMITS.replicasMax, `${average}%`);
      }),
    );
  });

  it("respects its limits and its scaling rate under any load", async () => {
    const shares = fc.array(fc.double({ min: 0, max: 400, noNaN: true }), { maxLength: 25 });
    await fc.assert(
      fc.property(fc.integer({ min: 2, max: 20 }), fc.array(shares), (replicas, rounds) => {
        const web = new Observed(replicas);
        let changedAt = 0;
        for (const used of rounds) {
          const before = web.replicas;
          const now = web.nowMs;
          web.for(PERIOD_MS, () => used);
          const after = web.replicas;
          if (after === before) continue;
          assert.ok(after >= 2 && after <= 20 && after <= before * 2 && after * 2 >= before);
          assert.ok(now - changedAt >= (after > before ? ADDING_PAUSE_MS : COOL_DOWN_MS));
          assert.ok(after > before || used.length >= before, "fewer only if all are measured");
          changedAt = now;
        }
      }),
    );
  });
});
