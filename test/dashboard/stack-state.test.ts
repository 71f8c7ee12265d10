import assert from "node:assert/strict";
import { serviceJson } from "../../api/translate/service.ts";
import { dependencyText, stacksOf } from "../../contract/views/stacks.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { Service, ServiceMode } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { jobsOf } from "../../dashboard/core/jobs.ts";
import { serviceRows, stackTroubles } from "../../dashboard/core/service-rows.ts";
import { make } from "../../proto/codec.ts";
import { UpdateStatusState } from "../../proto/generated.ts";
import { at, findingsIn, MINUTE, NOW, service, swarm, task } from "../fakes/lists.ts";

function member(name: string, Mode: ServiceMode, more: Partial<Service>): Service {
  const one = service(`shop_${name}`, more);
  return { ...one, Spec: { ...one.Spec, Mode, Labels: { [STACK_LABEL]: "shop" } } };
}

function migrate(Index: number, Completions?: number): Service {
  const JobStatus = { JobIteration: { Index }, LastExecution: at(MINUTE), Completions };
  return member("migrate", { ReplicatedJob: { TotalCompletions: 1 } }, { JobStatus });
}

/** Its release has run before, so a manager lets it replace tasks whatever the migration does. */
function web(UpdateStatus?: Service["UpdateStatus"]): Service {
  const Dependencies = [{ Service: "shop_migrate", Condition: "completed", Met: true }] as const;
  const ServiceStatus = { RunningTasks: 1, DesiredTasks: 1, Dependencies };
  return member("web", { Replicated: { Replicas: 1 } }, { ServiceStatus, UpdateStatus });
}

function run(Index: number, State: string, Err = ""): Task {
  const more = { ServiceID: "shop_migrate", DesiredState: "complete", JobIteration: { Index } };
  return task(State, (9 - Index) * MINUTE, more, Err);
}

/** What the screens say, before the findings have arrived unless they are given. */
function shown(job: Service, runs: readonly Task[], app = web(), hasFindings = false) {
  const tasks = [...runs, task("running", MINUTE, { ServiceID: "shop_web" })];
  const lists = swarm({ services: [job, app], tasks });
  const rows = serviceRows(lists, hasFindings ? findingsIn(lists) : []);
  const [stack] = stacksOf(lists);
  assert.ok(stack);
  const dependencies = stack.steps.flat().flatMap((one) => one.dependencies);
  return {
    troubles: stackTroubles(stack, rows, NOW),
    waitsFor: stack.waitsFor,
    order: dependencies.map((one) => dependencyText(one, "shop")).join(),
    services: `${rows[0]?.state.tone} ${rows[0]?.state.text}`,
    jobs: jobsOf(lists)[0]?.runs[0]?.state,
  };
}

describe("the screens of a stack with a migration", () => {
  const first = run(0, "complete");
  const failed = run(1, "failed", "exit (1)");
  const well = {
    troubles: [],
    waitsFor: [],
    order: "migrate has completed",
    services: "idle completed",
    jobs: "completed",
  };

  it("all say that it has failed, although an earlier run has completed", () => {
    assert.deepEqual(shown(migrate(0), [first]), well);
    for (const hasFindings of [false, true])
      assert.deepEqual(shown(migrate(1), [first, failed], web(), hasFindings), {
        troubles: ["migrate has failed: exit (1)"],
        waitsFor: [],
        order: "migrate has failed",
        services: "warn failed",
        jobs: "failed",
      });
  });

  it("do not call it completed while it runs again", () => {
    const { order, waitsFor } = shown(migrate(1), [first, run(1, "running")]);
    assert.equal(order, "migrate has not completed");
    assert.deepEqual(waitsFor, ["migrate"]);
  });

  it("forget the failure after a rollback, which skips the run", () => {
    assert.deepEqual(shown(migrate(2, 1), [first, failed]), well);
  });

  it("forget it before the findings have been read again", () => {
    const before = findingsIn(swarm({ services: [migrate(1)], tasks: [first, failed] }));
    assert.deepEqual(
      before.map(({ Code }) => Code),
      ["job-failed"],
    );
    const after = swarm({ services: [migrate(2, 1)], tasks: [first, failed] });
    assert.deepEqual(serviceRows(after, before)[0]?.state, { tone: "idle", text: "completed" });
    const others = before.map((one) => ({ ...one, Code: "update-paused" }));
    assert.equal(serviceRows(after, others)[0]?.state.tone, "warn");
  });

  it("tell a failed update from a rollback that a user asked for, for an hour", () => {
    const troubles = (failure: string, agoMs: number): readonly string[] => {
      const state = UpdateStatusState.ROLLBACK_COMPLETED;
      const updateStatus = make("UpdateStatus", { state, failure, completedAtMs: NOW - agoMs });
      const { UpdateStatus } = serviceJson(make("Service", { updateStatus }));
      return shown(migrate(0), [first], web(UpdateStatus), true).troubles;
    };
    assert.deepEqual(troubles("task x failed", MINUTE), [
      "The last update of web failed: task x failed",
    ]);
    assert.deepEqual(troubles("", MINUTE), []);
    assert.deepEqual(troubles("task x failed", 61 * MINUTE), []);
  });

  it("do not say that everything runs during a rollback, or beside a warning", () => {
    const back = web({ State: "rollback_started" });
    assert.deepEqual(shown(migrate(0), [first], back).waitsFor, ["web"]);
    const crashes = [3, 2].map((minutes) =>
      task("failed", minutes * MINUTE, { ServiceID: "shop_web" }),
    );
    assert.deepEqual(shown(migrate(0), [first, ...crashes], web(), true).troubles, [
      "web needs attention.",
    ]);
  });
});
