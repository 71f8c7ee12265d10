import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { runScheduler } from "../../manager/scheduler/scheduler.ts";
import { replacementPhase } from "../../model/replacement-phase.ts";
import { make, type Fields } from "../../proto/codec.ts";
import {
  ChangeKind,
  NodeAvailability,
  TaskState,
  type Mount,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from "../../proto/generated.ts";
import { aService } from "../fakes/objects.ts";
import { Harness } from "../manager/orchestrator/harness.ts";
import { NFS, RuleCluster, taskWith } from "../manager/stop-rule/cluster.ts";
import { ALLOWED, checkTransitions } from "../sim/transitions.ts";

const ROOT = path.join(import.meta.dirname, "../..");
const STUCK = { stuckAt: TaskState.ASSIGNED };
const DEPENDENT: Fields<ServiceSpec> = { dependsOn: [{ serviceName: "missing", condition: 0 }] };

/** A node has room for one such task. */
function large(mounts: readonly Mount[] = []): TaskSpec {
  const reservations = make("Resources", { memoryBytes: 5 * 2 ** 30 });
  return taskWith(mounts, { resources: make("ResourceRequirements", { reservations }) });
}

function taskIn(desiredState: TaskState, fields: Fields<Task> = {}): Task {
  return make("Task", { id: "t1", desiredState, ...fields });
}

/** Runs `play`, and returns the changes of tasks that it has caused. */
async function changesIn(harness: Harness, play: () => Promise<void>): Promise<readonly string[]> {
  const changes: (readonly [Task | undefined, Task])[] = [];
  harness.store.onCommit(({ events }) => {
    for (const event of events)
      if (event.kind === "task" && event.change !== ChangeKind.REMOVE)
        changes.push([event.old, event.object]);
  });
  try {
    await play();
  } finally {
    await harness.stop();
  }
  return changes.flatMap(([old, task]) => checkTransitions(old, task));
}

async function inCluster(nodes: number, play: (cluster: RuleCluster) => Promise<void>) {
  const cluster = await RuleCluster.open(nodes);
  return changesIn(cluster.harness, () => play(cluster));
}

async function edit(cluster: RuleCluster, id: string, fields: Fields<ServiceSpec>): Promise<void> {
  await cluster.harness.change(id, (service) => ({
    ...service,
    spec: { ...service.spec, ...fields } as ServiceSpec,
  }));
  await cluster.pass(3);
}

/** A provisional replacement stays in `phase`. It is held, loses its original, and is no longer needed. */
function stuckProvisional(phase: string, mounts: readonly Mount[]): Promise<readonly string[]> {
  return inCluster(2, async (cluster) => {
    await cluster.add("batch", 1, {
      task: large(),
      preemptible: phase === "preflight without room",
    });
    await cluster.add("web", 1, { task: large(mounts), priority: phase === "preparing" ? 0 : 9 });
    const [node] = cluster.nodes("web");
    cluster.fates["web:v1"] = STUCK;
    await cluster.down(node!);
    await cluster.pass(3);
    await edit(cluster, "web", DEPENDENT);
    await cluster.down(node!, "evicted");
    await cluster.pass(3);
    assert.equal(replacementPhase(cluster.waiting("web")!), phase);
    await edit(cluster, "web", { mode: "replicated", replicated: { replicas: 0 } });
  });
}

function preemption(victim: Fields<ServiceSpec>): Promise<readonly string[]> {
  return inCluster(1, async (cluster) => {
    await cluster.add("batch", 1, { task: large(), preemptible: true, ...victim });
    await cluster.add("web", 1, { task: large(), priority: 9 });
    await cluster.pass(5);
  });
}

/** A task's node is lost. Then an update is prepared, and is taken back. */
function lossAndUpdate(): Promise<readonly string[]> {
  return inCluster(2, async (cluster) => {
    await cluster.add("web", 1);
    await cluster.down(cluster.nodes("web")[0]!);
    await cluster.pass(5);
    cluster.fates["v2"] = STUCK;
    for (const image of ["v2", "v1"]) {
      await cluster.deploy("web", image);
      await cluster.pass(5);
    }
  });
}

/** A node gets room before the orchestrator, which is left out here, has reacted to a blocked successor. */
async function lateRoom(successor: Task): Promise<readonly string[]> {
  const harness = await Harness.open({ loops: [runScheduler], nodes: 2, hasScheduler: true });
  const create = async (task: Task): Promise<void> => {
    const placed = { ...task, serviceId: "web", slot: 1, spec: large() };
    await harness.store.update((tx) => tx.create("task", placed));
    await harness.clock.advance(2_000);
  };
  return changesIn(harness, async () => {
    await harness.add(aService("web", { replicas: 1 }));
    await harness.setAvailability("node2", NodeAvailability.PAUSE);
    await create(taskIn(TaskState.RUNNING, { id: "t0" }));
    await create(successor);
    await harness.setAvailability("node2", NodeAvailability.ACTIVE);
    await harness.clock.advance(2_000);
  });
}

describe("the phases of a replacement", () => {
  const PREFLIGHT = taskIn(TaskState.READY, { origin: make("TaskOrigin", { isTrial: true }) });

  it("have no transition in their table that does not occur", async () => {
    const seen = [...(await lossAndUpdate())];
    for (const phase of ["preflight", "preflight without room", "preparing"])
      for (const mounts of [[], [NFS]]) seen.push(...(await stuckProvisional(phase, mounts)));
    for (const victim of [{}, DEPENDENT, { ...DEPENDENT, priority: 1 }])
      seen.push(...(await preemption(victim)));
    for (const successor of [PREFLIGHT, taskIn(TaskState.READY), taskIn(TaskState.RUNNING)])
      seen.push(...(await lateRoom(successor)));
    assert.deepEqual(new Set(seen), ALLOWED);
  });

  it("make the simulations fail at a transition that is not in their table", () => {
    const trying = { ...PREFLIGHT, lacksRoom: true };
    const started = taskIn(TaskState.RUNNING);
    const cases = [
      [trying, { ...trying, desiredState: TaskState.RUNNING }, "preflight without room → started"],
      [started, taskIn(TaskState.READY), "started → preparing"],
      [undefined, { ...started, stopsFirst: true }, "new → +stopping first"],
      [PREFLIGHT, { ...PREFLIGHT, stopsFirst: true }, "preflight → +stopping first"],
    ] as const;
    for (const [old, task, transition] of cases)
      assert.throws(() => checkTransitions(old, task), {
        invariant: "transition",
        message: `the table lacks ${transition}, of task t1`,
      });
  });

  it("are stored in flags that no other source reads or writes", () => {
    const FLAGS =
      /\b(?:stopsFirst|lacksRoom|blockedByPredecessor|isTrial|wasOnlyPrepared|afterPreemption)\b/;
    // Other objects have a field with this name too.
    const HELD = /origin\??\.held\b|origin\b.*[{,] held\b|\bheld\b.*\} = .*origin\b/i;
    const list = ["ls-files", "-co", "--exclude-standard", "*.ts", "*.tsx"];
    const users = execFileSync("git", list, { cwd: ROOT })
      .toString()
      .split("\n")
      .filter((file) => /^(?!test\/|bench\/|proto\/(?:generated|descriptor)\.ts)./.test(file))
      .filter((file) => fs.existsSync(path.join(ROOT, file)))
      .filter((file) => {
        const text = fs.readFileSync(path.join(ROOT, file), "utf8");
        return FLAGS.test(text) || HELD.test(text);
      });
    assert.deepEqual(users, ["model/replacement-phase.ts"]);
  });
});
