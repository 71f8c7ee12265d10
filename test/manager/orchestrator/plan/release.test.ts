import assert from "node:assert/strict";
import * as fc from "fast-check";
import { timelineAt } from "../../../fakes/timeline.ts";
import {
  GATES_WAIT_MAX_MS,
  lastGood,
  nextTurn,
} from "../../../../manager/orchestrator/plan/release.ts";
import { releaseOf, shareAt, slotsOf } from "../../../../model/release.ts";
import { make } from "../../../../proto/codec.ts";
import {
  GateReportVerdict,
  UpdateStatusState,
  type ReleaseStep,
  type Service,
} from "../../../../proto/generated.ts";
import { aService } from "../../../fakes/objects.ts";

const NOW = 1_700_000_000_000;
const { UPDATING, PAUSED } = UpdateStatusState;

/** Any steps that the control API accepts. */
const someSteps: fc.Arbitrary<readonly ReleaseStep[]> = fc
  .array(
    fc.oneof(
      fc.integer({ min: 1, max: 100 }).map((perCent) => ({ action: "perCent", perCent }) as const),
      fc
        .integer({ min: 1, max: 3_600 })
        .map((s) => ({ action: "pauseNs", pauseNs: s * 1e9 }) as const),
      fc.constant({ action: "wait", wait: {} } as const),
    ),
    { maxLength: 8 },
  )
  .map((steps) => {
    let share = 0;
    return steps
      .filter((step, at) => {
        if (step.action === "wait") return steps[at - 1]?.action !== "wait";
        if (step.action !== "perCent") return true;
        if (step.perCent <= share) return false;
        share = step.perCent;
        return true;
      })
      .map((step) => make("ReleaseStep", step));
  });

const releasing = (steps: readonly ReleaseStep[], hasGate: boolean): Service => {
  const gateMetric = hasGate ? make("MetricGate", { url: "http://monitoring.example" }) : null;
  const service = aService("web", {
    replicas: 10,
    spec: { release: make("Release", { steps, gateMetric }) },
  });
  const release = make("ReleaseProgress", { stepSinceMs: NOW });
  const updateStatus = make("UpdateStatus", { state: UPDATING, startedAtMs: NOW, release });
  return { ...service, updateStatus };
};

describe("plan of a release", () => {
  it("reaches a final state or a wait, for any steps and gates", async () => {
    const answers = fc.iterator(fc.constantFrom(...Object.values(GateReportVerdict)), {
      minLength: Infinity,
    });
    await fc.assert(
      fc.property(someSteps, fc.boolean(), answers, (steps, hasGate, verdicts) => {
        let service = releasing(steps, hasGate);
        let now = NOW;
        let waits = 0;
        for (let turns = 0; ; turns++) {
          assert.ok(turns < 200, "it ends");
          const running = releaseOf(service)!;
          const turn = nextTurn(running, now, timelineAt(now));
          if (turn.kind === "is complete" || turn.kind === "fails") break;
          if (turn.kind === "goes on") {
            assert.ok(turn.release.step >= running.progress.step, "no step is repeated");
            assert.notEqual(turn.message, "");
            const { state, message, release } = turn;
            service = {
              ...service,
              updateStatus: make("UpdateStatus", {
                ...service.updateStatus,
                state,
                message,
                release,
              }),
            };
            continue;
          }
          const { progress } = running;
          if (turn.until === Infinity) {
            assert.equal(service.updateStatus?.state, PAUSED, "only a user ends a wait");
            waits++;
            const release = make("ReleaseProgress", { step: progress.step + 1, stepSinceMs: now });
            const updateStatus = make("UpdateStatus", { state: UPDATING, message: "x", release });
            service = { ...service, updateStatus };
          } else if (progress.gatesSinceMs !== 0) {
            const verdict = verdicts.next().value;
            const reason = verdict === GateReportVerdict.UNKNOWN ? "no data" : "";
            const { gatesSinceMs } = progress;
            service = {
              ...service,
              gateReport: make("GateReport", { gatesSinceMs, verdict, reason }),
            };
            now += GATES_WAIT_MAX_MS / 3;
          } else {
            assert.ok(turn.until > now, "it waits for the future");
            now = turn.until;
          }
        }
        assert.equal(waits <= steps.filter(({ action }) => action === "wait").length, true);
      }),
    );
  });

  it("never shrinks a share, and ends with all tasks updated", async () => {
    await fc.assert(
      fc.property(someSteps, fc.integer({ min: 1, max: 1_000 }), (steps, slots) => {
        let before = 0;
        for (let at = 0; at <= steps.length; at++) {
          const count = slotsOf(shareAt(steps, at), slots);
          assert.ok(count >= before && count <= slots);
          if (steps[at]?.action === "perCent") assert.ok(count >= 1);
          before = count;
        }
        assert.equal(before, slots);
      }),
    );
  });

  it("keeps slots on the last good specification only while a share excludes them", async () => {
    await fc.assert(
      fc.property(someSteps, fc.nat(8), (steps, at) => {
        const service = releasing(steps, false);
        const step = Math.min(at, steps.length);
        const release = make("ReleaseProgress", { step });
        const previousSpec = aService("web", {
          spec: { task: make("TaskSpec", { forceUpdate: 1 }) },
        }).spec;
        const midway = {
          ...service,
          previousSpec,
          updateStatus: make("UpdateStatus", { state: UPDATING, release }),
        };
        const isHeldBack = lastGood(midway)?.spec?.task === previousSpec?.task;
        assert.equal(isHeldBack, shareAt(steps, step) < 100);
        const done = make("UpdateStatus", { state: UpdateStatusState.COMPLETED });
        assert.equal(lastGood({ ...midway, updateStatus: done }), undefined);
      }),
    );
  });
});
