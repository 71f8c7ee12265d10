/** No part of the manager can stop a running task without the rule. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { Draft } from "../../../manager/orchestrator/plan/draft.ts";
import { BY_NUMBER, groupTasks } from "../../../manager/orchestrator/plan/slot.ts";
import { ruleContextOf } from "../../../manager/store/rule-context.ts";
import { decide, type Permit } from "../../../model/stop-rule.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { ControlHarness } from "../control/harness.ts";

/** The files below manager/ that match, without that prefix. */
function filesWith(pattern: RegExp): readonly string[] {
  return execFileSync("find", ["manager", "-name", "*.ts"], { encoding: "utf8" })
    .trim()
    .split("\n")
    .filter((file) => pattern.test(readFileSync(file, "utf8")))
    .map((file) => file.slice("manager/".length))
    .toSorted();
}

describe("a planner that stops a running task", () => {
  const service = aService("web");
  const status = make("TaskStatus", { state: TaskState.RUNNING });
  const [task, other] = ["t1", "t2"].map((id) => aTask(id, service, { status, nodeId: "n1" }));
  const slot = () => groupTasks([task!, other!], BY_NUMBER).get(1)!;
  const permitFor = (one = task!) =>
    decide(ruleContextOf(service, new ControlHarness().store.view), {
      kind: "stop",
      cause: "update",
      task: one,
    }) as Permit;

  it("needs the rule's permit for that very task", () => {
    const end = (permit?: Permit) => new Draft().end(slot(), task!, TaskState.SHUTDOWN, permit);
    assert.throws(() => end(), /the stop rule has allowed/);
    assert.throws(() => end(permitFor(other)), /the stop rule has allowed/);
    assert.throws(() => end({ isAllowed: true } as Permit), /the stop rule has allowed/);
    end(permitFor());
  });

  it("cannot write the desired state in another way", () => {
    const ended = { ...task!, desiredState: TaskState.SHUTDOWN };
    assert.throws(() => new Draft().replace(slot(), task!, ended), /only `end` stops a task/);
    // A restored state ends tasks that did not run in it, or whose machine it replaces.
    assert.deepEqual(filesWith(/desiredState: TaskState\.(?:SHUTDOWN|REMOVE)/), [
      "state-backup/restored-state.ts",
    ]);
  });

  it("is listed here if it goes around the rule's conditions", () => {
    const plans = (...names: readonly string[]) =>
      names.map((name) => `orchestrator/plan/${name}.ts`);
    // Services and jobs of steps that are removed.
    assert.deepEqual(filesWith(/\.endStray\(/), plans("pre-start", "reap"));
    // Slots that a user has removed or stopped, and nodes that were given up.
    assert.deepEqual(filesWith(/cause: "loss"/), plans("stops"));
    assert.deepEqual(
      filesWith(/import \{[^}]*\bgiveUp\b[^}]*\} from "\.\/stops\.ts"/),
      plans("global", "job-runs", "provisional-replacements", "replicated", "restarts", "stopped"),
    );
    // Rejections and holds are not checked by a permit, so each new place needs a review.
    assert.deepEqual(
      filesWith(/TaskState\.REJECTED;\n/).filter((file) => file.includes("/plan/")),
      plans("enforce"),
    );
    assert.deepEqual(filesWith(/putHolds\(tx|isReleased: false/), [
      "backups/recover-switch.ts",
      "backups/restore-exchange.ts",
      "volumes/choose.ts",
      "volumes/replicas.ts",
    ]);
  });
});
