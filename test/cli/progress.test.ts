import assert from "node:assert/strict";
import type { Service } from "../../contract/api/service-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { changedLines, progressLines, redraw } from "../../cli/progress/render.ts";
import {
  needsOtherSpecs,
  newestTasks,
  ofAllSpecs,
  type Snapshot,
} from "../../contract/views/snapshot.ts";
import {
  PROGRESS_START,
  stepProgress as stepWith,
  type ProgressState,
  type ProgressStep,
} from "../../client/progress/step.ts";
import { service, task } from "./objects.ts";

type Seen = Omit<Snapshot, "newest" | "wanted">;

/** By default, the newest tasks are those of the current spec. */
function stepProgress(
  state: ProgressState,
  seen: Seen & Partial<Snapshot>,
  now: number,
): ProgressStep {
  return stepWith(state, { ...ofAllSpecs(seen.tasks), ...seen }, now);
}

const NODES = new Map([["n1".padEnd(25, "0"), "one"]]);

function snapshot(replicas: number, states: readonly string[], more: object = {}): Seen {
  return {
    service: service("s", "web", replicas, { ...more }) as unknown as Service,
    tasks: states.map(
      (state, n) =>
        task(`t${n}`, { service: "s", slot: n + 1, node: "n1" }, state) as unknown as Task,
    ),
    activeNodes: NODES,
  };
}

function withMode(base: Seen, Mode: object): Seen {
  return { ...base, service: { ...base.service, Spec: { ...base.service.Spec, Mode } } };
}

describe("progress of a service", () => {
  it("converges only after every task ran for the whole monitor period", () => {
    const wait = stepProgress(PROGRESS_START, snapshot(2, ["running", "starting"]), 0);
    assert.deepEqual(wait.outcome, { kind: "waiting" });
    assert.equal(wait.view.overall, "overall progress: 1 out of 2 tasks");
    assert.equal(wait.view.verify, undefined);
    const all = stepProgress(wait.state, snapshot(2, ["running", "running"]), 1000);
    assert.deepEqual(all.outcome, { kind: "waiting" });
    assert.match(all.view.verify ?? "", /Waiting 5 seconds/);
    const almost = stepProgress(all.state, snapshot(2, ["running", "running"]), 5999);
    assert.match(almost.view.verify ?? "", /Waiting 1 seconds/);
    const done = stepProgress(almost.state, snapshot(2, ["running", "running"]), 6000);
    assert.deepEqual(done.outcome, { kind: "converged" });
    assert.equal(done.view.verify, "verify: Service web converged");
  });

  it("says what holds an update: a dependency, or the minimum of available tasks", () => {
    const Message = "update in progress, but held until service migrate has completed";
    const held = snapshot(1, [], {
      UpdateStatus: { State: "updating", Message, HeldByDependency: true },
    });
    assert.equal(stepProgress(PROGRESS_START, held, 0).view.release, Message);

    const reason = "service web would have 1 available task, and needs 2 (skep.min-available)";
    const prepared = snapshot(1, ["ready"]);
    const Labels = { "skep.waits-for": reason };
    const tasks = prepared.tasks.map((one) => ({ ...one, DesiredState: "ready", Labels }) as Task);
    const { view, trouble } = stepProgress(PROGRESS_START, { ...prepared, tasks }, 0);
    assert.equal(view.lines[0]?.text, reason);
    assert.equal(trouble?.text, `web.1 waits: ${reason}`);
  });

  it("is scaled to 0 only when its last task has ended", () => {
    const after = (state: string) => {
      const first = stepProgress(PROGRESS_START, snapshot(0, [state]), 0);
      const { outcome, view } = stepProgress(first.state, snapshot(0, [state]), 60_000);
      return [outcome.kind, view.lines.map(({ id, text }) => `${id}: ${text}`)];
    };
    assert.deepEqual(after("running"), ["waiting", ["one: stopping"]]);
    assert.deepEqual(after("shutdown"), ["converged", []]);
  });

  it("restarts the period when a task leaves running", () => {
    const all = stepProgress(PROGRESS_START, snapshot(1, ["running"]), 0);
    const lost = stepProgress(all.state, snapshot(1, ["failed"]), 100);
    assert.equal(lost.view.verify, "verify: Detected task failure");
    assert.equal(lost.state.convergedSince, undefined);
    const again = stepProgress(lost.state, snapshot(1, ["running"]), 200);
    assert.equal(again.state.convergedSince, 200);
  });

  it("takes the monitor period from the update configuration", () => {
    const base = snapshot(1, ["running"]);
    const quick = {
      ...base,
      service: {
        ...base.service,
        Spec: {
          ...base.service.Spec,
          UpdateConfig: { Parallelism: 1, MaxFailureRatio: 0, Monitor: 1e9 },
        },
      },
    };
    const first = stepProgress(PROGRESS_START, quick, 0);
    assert.deepEqual(stepProgress(first.state, quick, 1000).outcome, { kind: "converged" });
  });

  it("accepts a completed update at once, unless it is already verifying", () => {
    const completed = { UpdateStatus: { State: "completed", Message: "update completed" } };
    const early = stepProgress(PROGRESS_START, snapshot(2, ["running"], completed), 0);
    assert.deepEqual(early.outcome, { kind: "converged" });
    const verifying: ProgressState = { ...PROGRESS_START, convergedSince: 0 };
    const late = stepProgress(verifying, snapshot(1, ["running"], completed), 10);
    assert.deepEqual(late.outcome, { kind: "waiting" });
  });

  it("fails with the server's message when the update or the rollback pauses", () => {
    for (const [State, what] of [
      ["paused", "service update paused: too many failures"],
      ["rollback_paused", "service rollback paused: too many failures"],
    ]) {
      const paused = { UpdateStatus: { State, Message: "too many failures" } };
      const step = stepProgress(PROGRESS_START, snapshot(1, ["running"], paused), 0);
      assert.deepEqual(step.outcome, { kind: "failed", message: what });
    }
  });

  it("reports a rollback and its reason, and still waits for the tasks", () => {
    const back = { UpdateStatus: { State: "rollback_started", Message: "task t failed" } };
    const step = stepProgress(PROGRESS_START, snapshot(2, ["running"], back), 0);
    assert.equal(step.view.overall, "overall progress: rolling back update: 1 out of 2 tasks");
    assert.equal(step.view.note, "task t failed");
    assert.deepEqual(step.outcome, { kind: "waiting" });
  });

  it("fails when an update is rolled back, unless the user requested that", () => {
    const back = { UpdateStatus: { State: "rollback_completed", Message: "task t failed" } };
    const settled = snapshot(1, ["running"], back);
    const first = stepProgress(PROGRESS_START, settled, 0);
    assert.deepEqual(stepProgress(first.state, settled, 5000).outcome, {
      kind: "failed",
      message: "the service was rolled back: task t failed",
    });
    const wanted = stepProgress({ ...PROGRESS_START, isRollbackWanted: true }, settled, 0);
    assert.deepEqual(stepProgress(wanted.state, settled, 5000).outcome, { kind: "converged" });
  });

  it("does not fail for a rollback that began before the change, unless it has seen the change undone", () => {
    const back = (ChangedSince: boolean) =>
      snapshot(1, ["running"], { UpdateStatus: { State: "rollback_completed", ChangedSince } });
    const after = (first: Seen) =>
      stepProgress(stepProgress(PROGRESS_START, first, 0).state, back(true), 5000).outcome.kind;
    assert.deepEqual([after(back(true)), after(back(false))], ["converged", "failed"]);
    const updating = snapshot(1, ["running"], { UpdateStatus: { State: "updating" } });
    const seen = stepProgress(stepProgress(PROGRESS_START, updating, 0).state, back(true), 0);
    assert.equal(stepProgress(seen.state, back(true), 5000).outcome.kind, "failed");
  });

  describe("whose tasks are not restarted", () => {
    const ended = (base: Seen, desired: string, ...reasons: readonly string[]): Seen => ({
      ...base,
      tasks: base.tasks.map((one, n) => {
        if (one.Status.State === "running") return one;
        const Status = { ...one.Status, Err: reasons[n] ?? "" };
        return { ...one, DesiredState: desired, Status };
      }),
    });
    const outcome = (of: Seen) => stepProgress(PROGRESS_START, of, 0).outcome;

    it("ends when all have completed", () => {
      const done = snapshot(2, ["complete", "running"]);
      assert.deepEqual(outcome(ended(done, "shutdown")), { kind: "converged" });
      const global = withMode(snapshot(1, ["complete"]), { Global: {} });
      assert.deepEqual(outcome(ended(global, "shutdown")), { kind: "converged" });
    });

    it("waits for one that a backup has stopped", () => {
      const stopped = ended(snapshot(1, ["shutdown"]), "shutdown");
      const held = { ...stopped, service: { ...stopped.service, HeldSlots: [1] } };
      assert.deepEqual([outcome(stopped).kind, outcome(held).kind], ["failed", "waiting"]);
    });

    it("waits if a stand-in was withdrawn, because the node with the data is back", () => {
      const withdrawn = ended(snapshot(1, ["shutdown"]), "remove", "no suitable node");
      assert.deepEqual(outcome(withdrawn), { kind: "waiting" });
    });

    it("fails with a reason when one has failed", () => {
      const failed = snapshot(2, ["complete", "failed"]);
      assert.deepEqual(outcome(ended(failed, "shutdown", "", "task: non-zero exit (1)")), {
        kind: "failed",
        message: "1 of 2 tasks failed and are not restarted: task: non-zero exit (1)",
      });
      const job = withMode(failed, { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } });
      assert.equal(outcome(ended(job, "shutdown", "", "it broke")).kind, "failed");
      assert.equal(outcome(ended(job, "complete", "", "it broke")).kind, "waiting");
      const half = withMode(failed, { ReplicatedJob: { MaxConcurrent: 2, TotalCompletions: 3 } });
      assert.equal(outcome(ended(half, "shutdown", "", "it broke")).kind, "waiting");
    });

    it("keeps waiting while a restart decision, placement or replacement is pending", () => {
      const waiting = { kind: "waiting" };
      const failed = snapshot(1, ["failed"]);
      assert.deepEqual(outcome(ended(failed, "running")), waiting);
      assert.deepEqual(outcome(ended(snapshot(2, ["failed"]), "shutdown")), waiting);
      const updating = snapshot(1, ["failed"], { UpdateStatus: { State: "updating" } });
      assert.deepEqual(outcome(ended(updating, "shutdown")), waiting);
      const [old] = ended(failed, "shutdown").tasks as [Task];
      const next = { ...old, ID: "new", CreatedAt: "2999-01-01T00:00:00Z" };
      const again = { ...next, DesiredState: "ready", Status: { State: "preparing" } };
      assert.deepEqual(outcome({ ...failed, tasks: [old, again] }), waiting);
    });
  });

  it("ignores ended tasks of an earlier update with the same settings", () => {
    const base = snapshot(1, ["failed"]);
    const [earlier] = base.tasks as [Task];
    const old: Task = { ...earlier, DesiredState: "shutdown" };
    const between: Task = { ...earlier, ID: "between", CreatedAt: "2999-01-01T00:00:00.5Z" };
    const seen = { ...base, tasks: [old] };
    const alone = stepProgress(PROGRESS_START, seen, 0);
    assert.equal(alone.outcome.kind, "failed");
    const newest = newestTasks([old, between]);
    assert.deepEqual(stepProgress(PROGRESS_START, { ...seen, newest }, 0).outcome, {
      kind: "waiting",
    });
  });

  it("judges a slot by its task that still runs, not by a successor that has failed", () => {
    const base = snapshot(2, ["running", "failed"]);
    const [runs, other] = base.tasks as [Task, Task];
    const givenUp: Task = { ...other, DesiredState: "shutdown" };
    const successor: Task = { ...givenUp, ID: "next", Slot: 1, CreatedAt: "2999-01-01T00:00:00Z" };
    const all = [runs, successor, givenUp];
    // The successor has another spec after a rollback, and the same one after a failed move.
    for (const tasks of [[runs, givenUp], all])
      assert.deepEqual(
        stepProgress(PROGRESS_START, { ...base, tasks, ...ofAllSpecs(all) }, 0).outcome,
        {
          kind: "failed",
          message: "1 of 2 tasks failed and are not restarted",
        },
      );
  });

  it("reports repeated failures with their count", () => {
    const at = (second: number, state: string, Err = ""): Task => ({
      ...(snapshot(1, [state]).tasks[0] as Task),
      ID: `t${second}`,
      CreatedAt: `2026-11-20T09:00:0${second}Z`,
      DesiredState: state === "failed" ? "shutdown" : "ready",
      Status: { State: state, Err },
    });
    const rounds = [
      [at(1, "starting")],
      [at(1, "failed", "exit 3"), at(2, "ready")],
      [at(1, "failed", "exit 3"), at(2, "failed", "exit 4"), at(3, "ready")],
    ];
    let step: ProgressStep | undefined;
    const texts = rounds.map((tasks) => {
      const state: ProgressState = step?.state ?? PROGRESS_START;
      step = stepProgress(state, { ...snapshot(1, []), tasks }, 0);
      return [step.view.lines[0]?.text, step.trouble?.text];
    });
    assert.deepEqual(texts, [
      ["starting", undefined],
      ["failed once: exit 3", undefined],
      ["failed 2 times: exit 4", "web.1 failed 2 times: exit 4"],
    ]);
  });

  it("counts no task on a node that is down", () => {
    const base = snapshot(1, ["running"]);
    const step = stepProgress(PROGRESS_START, { ...base, activeNodes: new Map() }, 0);
    assert.equal(step.view.overall, "overall progress: 0 out of 1 tasks");
  });

  it("prefers the wanted task of a slot over the one that is being stopped", () => {
    const base = snapshot(1, ["running"]);
    const [old] = base.tasks as [Task];
    const stopping: Task = { ...old, ID: "old", DesiredState: "shutdown" };
    const fresh: Task = { ...old, ID: "new", Status: { State: "preparing" } };
    const step = stepProgress(PROGRESS_START, { ...base, tasks: [stopping, fresh] }, 0);
    assert.equal(step.view.lines[0]?.text, "preparing");
    assert.equal(step.view.overall, "overall progress: 0 out of 1 tasks");
  });

  it("is converged at zero replicas", () => {
    const step = stepProgress(PROGRESS_START, snapshot(0, []), 0);
    assert.match(step.view.verify ?? "", /Service web converged/);
  });

  it("counts a global service by node and names the nodes", () => {
    const step = stepProgress(
      PROGRESS_START,
      withMode(snapshot(1, ["running"]), { Global: {} }),
      0,
    );
    assert.equal(step.view.overall, "overall progress: 1 out of 1 tasks");
    assert.equal(step.view.lines[0]?.id, "one");
    const none = stepProgress(PROGRESS_START, withMode(snapshot(1, []), { Global: {} }), 0);
    assert.equal(none.state.convergedSince, undefined, "no node yet is not converged");
  });

  describe("while one of two nodes has the new task of a global service", () => {
    const updating = { UpdateStatus: { State: "updating" } };
    const first = withMode(snapshot(1, ["running"], updating), { Global: {} });
    const onSecond = (state: string): Task =>
      ({
        ...first.tasks[0],
        ID: "other",
        NodeID: "n2",
        Slot: undefined,
        Status: { State: state },
      }) as Task;
    const activeNodes = new Map([...NODES, ["n2", "two"]]);

    function assertWaits(seen: Seen & Partial<Snapshot>): void {
      const { state } = stepProgress(PROGRESS_START, seen, 0);
      const later = stepProgress(state, seen, 60_000);
      assert.deepEqual(later.outcome, { kind: "waiting" });
      assert.equal(later.view.overall, "overall progress: 1 out of 2 tasks");
    }

    it("waits for a successor that is being prepared on the other", () => {
      const prepared = { ...onSecond("preparing"), DesiredState: "ready" } as Task;
      assertWaits({ ...first, activeNodes, tasks: [...first.tasks, prepared] });
    });

    it("waits for the restart of a task that has crashed on the other", () => {
      const crashed = { ...onSecond("failed"), ID: "crashed", DesiredState: "shutdown" } as Task;
      const CreatedAt = "2100-01-01T00:00:00Z";
      const restart = { ...onSecond("ready"), DesiredState: "ready", CreatedAt } as Task;
      const { UpdateStatus: _, ...service } = first.service;
      assertWaits({ service, activeNodes, tasks: [...first.tasks, crashed, restart] });
    });

    it("waits for the update to reach the other", () => {
      assert.ok(needsOtherSpecs(first.service, first.tasks));
      assertWaits({ ...first, activeNodes, ...ofAllSpecs([...first.tasks, onSecond("running")]) });
    });

    it("waits for the other, although an earlier successor has failed there", () => {
      const CreatedAt = "2100-01-01T00:00:00Z";
      const failed = { ...onSecond("rejected"), DesiredState: "shutdown", CreatedAt } as Task;
      const all = [...first.tasks, onSecond("running"), failed];
      assertWaits({ ...first, activeNodes, ...ofAllSpecs(all) });
    });

    it("counts the other while the update is paused", () => {
      const service = { ...first.service, UpdateStatus: { State: "paused" } } as Service;
      assert.ok(needsOtherSpecs(service, first.tasks));
      const all = ofAllSpecs([...first.tasks, onSecond("running")]);
      const { view } = stepProgress(PROGRESS_START, { ...first, service, activeNodes, ...all }, 0);
      assert.equal(view.overall, "overall progress: 1 out of 2 tasks");
    });
  });

  it("ends a job as soon as its tasks are complete", () => {
    const mode = { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 2 } };
    const half = stepProgress(
      PROGRESS_START,
      withMode(snapshot(2, ["complete", "running"]), mode),
      0,
    );
    assert.equal(half.view.overall, "job progress: 1 out of 2 complete");
    assert.deepEqual(half.outcome, { kind: "waiting" });
    const done = stepProgress(half.state, withMode(snapshot(2, ["complete", "complete"]), mode), 1);
    assert.deepEqual(done.outcome, { kind: "converged" });
    assert.equal(done.view.verify, "job complete");
  });

  it("shows a task's error in place of its state", () => {
    const base = snapshot(1, ["pending"]);
    const [pending] = base.tasks as [Task];
    const stuck: Task = { ...pending, Status: { State: "pending", Err: "no suitable node" } };
    const step = stepProgress(PROGRESS_START, { ...base, tasks: [stuck] }, 0);
    assert.equal(step.view.lines[0]?.text, "no suitable node");
  });

  it("draws bars that fit the terminal", () => {
    const { view } = stepProgress(PROGRESS_START, snapshot(2, ["running", "assigned"]), 0);
    assert.deepEqual(progressLines(view, 80), [
      "overall progress: 1 out of 2 tasks",
      `1/2: running   [${"=".repeat(49)}>]`,
      `2/2: assigned  [${"=".repeat(21)}>${" ".repeat(28)}]`,
    ]);
    for (const columns of [10, 30, 60])
      for (const line of progressLines(view, columns)) assert.ok(line.length < columns);
  });

  it("shows the steps of a release, and is done at its end or where it waits for a user", () => {
    const at = (State: string, Message: string) => {
      const Release = { Step: 1, Steps: 2, Phase: State === "paused" ? "wait" : "tasks" } as const;
      const seen = snapshot(1, ["running"], { UpdateStatus: { State, Message, Release } });
      const Labels = { "skep.update.steps": "10%, wait" };
      const { service: web } = seen;
      return { ...seen, service: { ...web, Spec: { ...web.Spec, Labels } } };
    };
    const text = "update in progress: step 1 of 2, 10%";
    const first = stepProgress(PROGRESS_START, at("updating", text), 0);
    assert.ok(progressLines(first.view, 80).includes(text));
    const later = stepProgress(first.state, at("updating", text), 60_000);
    assert.deepEqual(later.outcome, { kind: "waiting" }, "running tasks are not the end");
    const waits = "update waits at step 2 of 2: continue it with …";
    const rests = stepProgress(later.state, at("paused", waits), 61_000);
    assert.deepEqual(rests.outcome, { kind: "converged" });
    assert.deepEqual(changedLines(rests.view, later.view), [waits]);
    const done = stepProgress(later.state, at("completed", "update completed"), 61_000);
    assert.deepEqual(done.outcome, { kind: "converged" });
  });

  it("escapes control characters in an error", () => {
    const lines = [{ id: "1/1", text: "no \u001B[2J", step: 0 }];
    const view = { overall: "all", lines, note: undefined, verify: undefined };
    const shown = ["all", "1/1: no \\u001b[2J"];
    assert.deepEqual(progressLines(view, 80), shown);
    assert.deepEqual(changedLines(view, undefined), shown);
  });

  it("shows no bars for many tasks", () => {
    const { view } = stepProgress(PROGRESS_START, snapshot(21, ["running"]), 0);
    assert.deepEqual(view.lines, []);
  });

  it("redraws over what it drew before", () => {
    assert.equal(redraw(["a"], 0), "\r\u001B[2Ka\n");
    assert.equal(redraw(["a"], 2), "\r\u001B[2A\u001B[2Ka\n\u001B[0J");
  });

  it("writes each change once without a terminal", () => {
    const first = stepProgress(PROGRESS_START, snapshot(1, ["starting"]), 0);
    assert.deepEqual(changedLines(first.view, undefined), [
      "overall progress: 0 out of 1 tasks",
      "1/1: starting",
    ]);
    assert.deepEqual(changedLines(first.view, first.view), []);
    const second = stepProgress(first.state, snapshot(1, ["running"]), 0);
    assert.deepEqual(changedLines(second.view, first.view), [
      "overall progress: 1 out of 1 tasks",
      "1/1: running",
      "verify: Waiting 5 seconds to verify that tasks are stable...",
    ]);
    const third = stepProgress(second.state, snapshot(1, ["running"]), 2000);
    assert.deepEqual(changedLines(third.view, second.view), [], "a countdown is one line");
  });
});
