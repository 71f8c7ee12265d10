import assert from "node:assert/strict";
import { send } from "../../../client/api.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { ReleaseRecorder } from "../../../manager/stacks/releases.ts";
import { runController } from "../../../manager/store/controller.ts";
import { hasFailed } from "../../../model/task-state.ts";
import { isUpdating } from "../../../model/update-options.ts";
import { TaskState } from "../../../proto/generated.ts";
import { openReleaseRig, QUICK, type ReleaseRig } from "../../cli/release-rig.ts";
import { eventually } from "../../fakes/eventually.ts";

const web = (tag: number, action = "rollback") =>
  `  web: { image: "web:${tag}", deploy: { update_config: { monitor: 300ms, failure_action: ${action} }, rollback_config: { monitor: 50ms } } }\n`;

describe("the state of a stack's releases", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;
  const releases = async () => (await send(rig.admin, "GET /skep/v1/stacks"))[0]!.Releases;
  /** A star marks the one that serves. */
  const states = async () =>
    (await releases()).map(({ State, IsServing }) => State + (IsServing ? "*" : "")).join();
  const stored = () => rig.cluster.store.view.stack.get("app")!;

  beforeEach(async () => {
    rig = await openReleaseRig();
    rig.failing.set("web:9", TaskState.FAILED);
    await rig.deploy(web(1));
  });
  afterEach(() => rig.close());

  it("names its files, and stays done when a service later fails for another reason", async () => {
    assert.match((await releases())[0]!.Files!.join(), /file@[0-9a-f]{12}$/);
    const modules = { store: rig.cluster.store, clock: systemClock, log: silentLog };
    const leading = new AbortController();
    const recording = runController(new ReleaseRecorder(modules), modules, leading.signal);
    await eventually("the state is stored", () => stored().releases[0]!.state === "done");
    leading.abort();
    await recording;
    await rig.swarm(
      "service update --no-resolve-image --image web:9 --update-failure-action pause app_web",
      1,
    );
    assert.equal(await states(), "done*");
    assert.match(await rig.swarm("stack ls"), /^app +1 +1 \(done\)$/m);
  });

  it("is failed while a service that it has changed keeps crashing after it was done, and no rollback returns to it", async () => {
    const { store } = rig.cluster;
    await rig.deploy(web(2));
    const modules = { store, clock: systemClock, log: silentLog };
    const leading = new AbortController();
    const recording = runController(new ReleaseRecorder(modules), modules, leading.signal);
    await eventually("the state is stored", () => stored().releases[1]!.state === "done");
    leading.abort();
    await recording;
    const running = () =>
      [...store.view.task.all()].find(({ status }) => status?.state === TaskState.RUNNING);
    for (const expected of ["done,done*", "done,failed"]) {
      await eventually("a task runs", running, 15_000);
      await store.update((tx) => {
        const task = running()!;
        const status = {
          ...task.status!,
          state: TaskState.FAILED,
          appliedAtMs: systemClock.now() + 1,
        };
        tx.update("task", { ...task, status });
      });
      assert.equal(await states(), expected);
    }
    await rig.swarm("stop app_web");
    assert.equal(stored().releases[1]!.state, "failed");
    await rig.swarm("start app_web");
    await rig.deploy(web(3));
    assert.match(await rig.swarm("stack rollback app"), /returns to release 1,/);
  });

  it("is not judged again at each change of a stack that takes long to judge", async () => {
    const { store } = rig.cluster;
    let [nowMs, looks] = [0, 0];
    // Each look reads the time of day once, and takes 100 ms.
    const now = () => (looks++, (nowMs += 100), 0);
    const clock = { ...systemClock, monotonic: () => nowMs, now };
    const recorder = new ReleaseRecorder({ store, clock, log: silentLog });
    const { signal } = new AbortController();
    const change = async () => {
      recorder.retry("app");
      await recorder.act(signal);
      return looks;
    };
    assert.deepEqual([await change(), await change(), await change()], [1, 1, 1]);
    nowMs += 5_000;
    await recorder.act(signal);
    assert.equal(looks, 2);
  });

  it("says that the earlier one serves after a release has rolled itself back", async () => {
    await rig.deploy(web(9), 1);
    assert.equal(await states(), "done*,rolled-back");
    assert.match((await releases())[1]!.Reason!, /^app_web: /);
    assert.match(await rig.swarm("stack ls"), /2 \(rolled-back, last good: 1\)$/m);
    await rig.deploy(web(2));
    assert.equal(await states(), "done,rolled-back,done*");
  });

  it("keeps a failure, and never counts a release as done that had no result", async () => {
    await rig.deploy(web(9, "pause"), 1);
    rig.cluster.fate = () => ({ prepareMs: 60_000 });
    await rig.deploy(web(2), 0, "--detach");
    await rig.deploy(web(3), 0, "--detach");
    assert.equal(await states(), "done,failed,superseded,rolling-out");
  });

  it("counts a rollback as a release that is done, and waits for the start of a stopped one", async () => {
    await rig.deploy(web(2));
    await rig.swarm("stop app_web");
    await rig.swarm("stack rollback app");
    assert.equal((await releases()).at(-1)!.State, "stopped");
    await rig.swarm("start app_web");
    await eventually("the rollback is done", async () => (await states()).endsWith(",done*"));
  });

  for (const action of ["pause", "continue"])
    it(`does not become done when its failing service is stopped (failure_action: ${action})`, async () => {
      const db = `  db: { image: "db:1", deploy: { ${QUICK} } }\n`;
      await rig.deploy(db + web(2));
      await rig.deploy(db + web(9, action), 0, "--detach");
      await eventually("a task has failed", () =>
        [...rig.cluster.store.view.task.all()].some(hasFailed),
      );
      await rig.swarm("stop app_web");
      assert.equal(await states(), "done,done,failed");
      await rig.deploy(db + web(3));
      assert.match(await rig.swarm("stack rollback app"), /returns to release 2,/);
    });

  for (const line of ["service rm app_web", "service scale -d app_web=0"])
    it(`stays failed after ${line}, so that no rollback returns to it`, async () => {
      const db = (tag: number) => `  db: { image: "db:${tag}", deploy: { ${QUICK} } }\n`;
      await rig.deploy(db(1) + web(2));
      await rig.deploy(db(2) + web(9, "pause"), 1);
      await rig.swarm(line);
      assert.equal(await states(), "done,done,failed");
      await rig.deploy(db(3) + web(3));
      assert.match(await rig.swarm("stack rollback --force --yes app"), /returns to release 2,/);
    });

  it("says of none that it serves while only a part of the latest has rolled itself back", async () => {
    const db = (tag: number) => `  db: { image: "db:${tag}", deploy: { ${QUICK} } }\n`;
    await rig.deploy(db(1) + web(1));
    await rig.deploy(db(1) + web(9), 1);
    assert.equal(await states(), "done,done*,rolled-back");
    await rig.deploy(db(2) + web(9), 1);
    assert.equal(await states(), "done,done,rolled-back,failed");
    await rig.deploy(db(2) + web(9), 1);
    assert.doesNotMatch(await rig.swarm("stack ls"), /serves/);
  });

  it("has no result while a service is stopped in the middle of its update", async () => {
    const db = `  db: { image: "db:1", deploy: { ${QUICK} } }\n`;
    await rig.deploy(db + web(2));
    rig.cluster.fate = () => ({ prepareMs: 60_000 });
    await rig.deploy(db + web(3), 0, "--detach");
    await eventually("the update has begun", () =>
      isUpdating(rig.cluster.store.view.service.resolve("app_web")),
    );
    await rig.swarm("stop app_web");
    assert.equal(await states(), "done,done,stopped");
  });

  it("is done after a rollback of a paused update", async () => {
    await rig.deploy(web(9, "pause"), 1);
    assert.match(await rig.swarm("stack ls"), /^app +1 +2 \(failed\)$/m);
    assert.match(await rig.swarm("stack rollback app"), /returns to release 1,/);
    assert.equal(await states(), "done,rolled-back,done*");
  });

  it("is rolled back after an abort, which itself succeeds", async () => {
    await rig.deploy(web(9, "pause"), 1);
    await rig.swarm("service update --abort app_web");
    assert.equal(await states(), "done*,rolled-back");
  });

  it("claims nothing about the earlier releases of 0.6.0, and judges its latest", async () => {
    await rig.deploy(web(9), 1);
    await rig.cluster.store.update((tx) => {
      const old = stored().releases.map((one) => ({ ...one, state: "", reason: "", files: [] }));
      tx.update("stack", { ...stored(), releases: old });
    });
    assert.equal(await states(), "unknown*,rolled-back");
  });
});
