import assert from "node:assert/strict";
import type { ServiceRollout } from "../../contract/api/rollout-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { changedLines, progressLines, redraw } from "../../cli/progress/render.ts";
import { viewOf } from "../../cli/progress/watch.ts";
import { service } from "./objects.ts";

function rollout(
  states: readonly string[],
  more: Partial<ServiceRollout> = {},
  UpdateStatus?: object,
): ServiceRollout {
  return {
    Service: service("s", "web", states.length, { UpdateStatus }) as unknown as Service,
    State: "converging",
    Done: states.filter((state) => state === "running").length,
    Total: states.length,
    Slots: states.map((State, at) => ({ Name: `${at + 1}/${states.length}`, State })),
    ...more,
  };
}

describe("the progress display of a service", () => {
  it("draws bars that fit the terminal", () => {
    const view = viewOf(rollout(["running", "assigned"]));
    assert.deepEqual(progressLines(view, 80), [
      "overall progress: 1 out of 2 tasks",
      `1/2: running   [${"=".repeat(49)}>]`,
      `2/2: assigned  [${"=".repeat(21)}>${" ".repeat(28)}]`,
    ]);
    for (const columns of [10, 30, 60])
      for (const line of progressLines(view, columns)) assert.ok(line.length < columns);
  });

  it("says what holds an update, and why it is rolled back", () => {
    const held = { State: "updating", Message: "held", HeldByDependency: true };
    assert.equal(viewOf(rollout([], {}, held)).release, "held");
    const back = viewOf(
      rollout(["running", "ready"], {}, { State: "rollback_started", Message: "task t failed" }),
    );
    assert.equal(back.overall, "overall progress: rolling back update: 1 out of 2 tasks");
    assert.equal(back.note, "task t failed");
  });

  it("does not call a release converged that waits for a user", () => {
    const waits = {
      State: "paused",
      Message: "waits",
      Release: { Step: 2, Steps: 2, Phase: "wait" },
    };
    const { release, verify } = viewOf(rollout(["running"], { State: "running" }, waits));
    assert.deepEqual([release, verify], ["waits", undefined]);
  });

  it("escapes control characters in an error", () => {
    const lines = [{ id: "1/1", text: "no \u001B[2J", step: 0 }];
    const view = { overall: "all", lines, note: undefined, verify: undefined };
    const shown = ["all", "1/1: no \\u001b[2J"];
    assert.deepEqual(progressLines(view, 80), shown);
    assert.deepEqual(changedLines(view, undefined), shown);
  });

  it("redraws over what it drew before", () => {
    assert.equal(redraw(["a"], 0), "\r\u001B[2Ka\n");
    assert.equal(redraw(["a"], 2), "\r\u001B[2A\u001B[2Ka\n\u001B[0J");
  });

  it("writes each change once without a terminal", () => {
    const rounds = [
      rollout(["starting"]),
      rollout(["running"], { WatchMs: 5_000 }),
      rollout(["running"], { WatchMs: 3_000 }),
      rollout(["failed"]),
      rollout(["running"], { State: "running" }),
    ];
    const views = rounds.map((one, at) => viewOf(one, rounds[at - 1]));
    const [none, one] = [0, 1].map((done) => `overall progress: ${done} out of 1 tasks`);
    assert.deepEqual(
      views.map((view, at) => changedLines(view, views[at - 1])),
      [
        [none, "1/1: starting"],
        [one, "1/1: running", "verify: Waiting 5 seconds to verify that tasks are stable..."],
        [],
        [none, "1/1: failed", "verify: Detected task failure"],
        [one, "1/1: running", "verify: Service web converged"],
      ],
    );
  });
});
