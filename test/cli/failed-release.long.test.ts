import assert from "node:assert/strict";
import { systemClock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, UpdateStatusObstacle } from "../../proto/generated.ts";
import { assertMentions } from "../assert-error.ts";
import { openReleaseRig, QUICK, type ReleaseRig } from "./release-rig.ts";

const BACK = "update_config: { monitor: 50ms, failure_action: rollback }";
const web = (tag: string, deploy = QUICK, more = "") =>
  `  web: { image: "web:${tag}", ${more} deploy: { replicas: 2, ${deploy} } }\n`;
const STEPS = "pre_start: [{ image: first }, { image: second }],";
const JOB = `  migrate: { image: "migrate:1", deploy: { mode: replicated-job, restart_policy: { condition: none } } }\n`;
const NEEDS = "depends_on: { migrate: { condition: service_completed_successfully } },";

describe("a failed release", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;

  beforeEach(async () => (rig = await openReleaseRig()));
  afterEach(() => rig.close());

  it("names the task, what still serves, and the way back", async () => {
    await rig.deploy(web("1"));
    rig.failing.set("web:2", TaskState.REJECTED);
    const text = await rig.swarm("service update --no-resolve-image --image web:2 app_web", 1);
    assert.match(text, /^Task app_web\.\d was rejected: /m);
    assert.match(
      text,
      /^app_web still answers: \d of 2 replicas serve, with the previous release/m,
    );
    assert.match(text, /: swarm service rollback app_web$/m);
    assert.match(await rig.swarm("service wait -q app_web", 1), /^Task app_web\.\d was rejected/m);
  });

  it("says that the service is down", async () => {
    rig.failing.set("web:1", TaskState.FAILED);
    const text = await rig.deploy(web("1", "restart_policy: { condition: none }"), 1);
    assert.match(text, /^Task app_web\.\d failed.*\nIts output is not available/m);
    assert.match(text, /^app_web is down: no replica serves\.$/m);
    assert.doesNotMatch(text, /rollback/);
  });

  it("is explained after an automatic rollback", async () => {
    await rig.deploy(web("1", BACK));
    rig.failing.set("web:2", TaskState.REJECTED);
    const text = await rig.deploy(web("2", BACK), 1);
    assert.match(text, /^Task app_web\.\d was rejected: /m);
    assert.match(
      text,
      /2 of 2 replicas serve, with the previous release\.\napp_web was rolled back/,
    );
    assert.doesNotMatch(text, /stack rollback/);
  });

  it("advises the stack's rollback if the automatic one has left another service changed", async () => {
    const db = (tag: number) => `  db: { image: "db:${tag}", deploy: { ${QUICK} } }\n`;
    const back = `${BACK}, rollback_config: { monitor: 50ms }`;
    await rig.deploy(web("1", back) + db(1));
    rig.failing.set("web:2", TaskState.REJECTED);
    assert.match(await rig.deploy(web("2", back) + db(2), 1), /swarm stack rollback app$/m);
    const plan = await rig.swarm("stack rollback --plan app");
    assert.match(plan, /db:2 → db:1/);
    assert.doesNotMatch(plan, /web:2/);
    // The rig has no real managers, which the status calls broken.
    const status = await rig.swarm("status app", 2);
    await rig.swarm(/whole project back: swarm (.*)/.exec(status)?.[1] ?? assert.fail(status));
    assert.doesNotMatch(await rig.swarm("service ls"), /:2/);
  });

  /** Lets a task of `image` crash as soon as `count` of them run. */
  function crashWhenRunning(image: string, count: number): void {
    const { store } = rig.cluster;
    const running = () =>
      [...store.view.task.all()].filter(
        ({ spec, status }) =>
          spec?.runtime === "container" &&
          spec.container.image === image &&
          status?.state === TaskState.RUNNING,
      );
    let hasCrashed = false;
    store.onCommit(() => {
      if (hasCrashed || running().length < count) return;
      hasCrashed = true;
      const status = make("TaskStatus", {
        state: TaskState.FAILED,
        appliedAtMs: systemClock.now(),
      });
      queueMicrotask(
        () => void store.update((tx) => tx.update("task", { ...running().at(-1)!, status })),
      );
    });
  }

  it("names the monitor period if it has replaced several replicas without one", async () => {
    const create = "service create -q --no-resolve-image --name web --replicas 3";
    await rig.swarm(`${create} --update-monitor 50ms web:1`);
    crashWhenRunning("web:2", 3);
    const update = "service update -q --no-resolve-image --update-monitor 0s --image web:2 web";
    assert.match(await rig.swarm(update, 1), /has replaced 3 replicas\..*: --update-monitor 30s$/m);
  });

  it("names it as in a Compose file for a stack, also after an automatic rollback", async () => {
    const back = "rollback_config: { monitor: 50ms }";
    await rig.deploy(web("1", `${QUICK}, ${back}`));
    crashWhenRunning("web:2", 2);
    const text = await rig.deploy(
      web("2", `update_config: { failure_action: rollback }, ${back}`),
      1,
    );
    assert.match(text, /has replaced 2 replicas\..*: update_config\.monitor: 30s$/m);
  });

  it("does not name the monitor period if it is set, or if no second replica was replaced", async () => {
    await rig.deploy(web("1"));
    rig.failing.set("web:2", TaskState.REJECTED);
    assert.doesNotMatch(await rig.deploy(web("2", ""), 1), /monitor period/);
    crashWhenRunning("web:3", 2);
    const text = await rig.deploy(web("3", "update_config: { monitor: 2s }"), 1);
    assert.doesNotMatch(text, /monitor period/);
  });

  it("advises to correct a job that could not start, and to repeat one that has failed", async () => {
    rig.failing.set("migrate:1", TaskState.REJECTED);
    const text = await rig.deploy(JOB, 1);
    assertMentions(text, "Compose file", "swarm service restart app_migrate");
    assert.doesNotMatch(text, /Run it again/);
    const create =
      "service create --no-resolve-image --mode replicated-job --restart-condition none";
    assert.match(
      await rig.swarm(`${create} --name a migrate:1`, 1),
      /with: swarm service update a/,
    );
    rig.failing.set("migrate:2", TaskState.FAILED);
    assert.match(
      await rig.deploy(JOB.replace(":1", ":2"), 1),
      /^Run it again: swarm service restart app_migrate$/m,
    );
  });

  it("retries a failed step when it is deployed again or continued, but not when it is scaled", async () => {
    const file = web("1", QUICK, STEPS);
    rig.failing.set("second:latest", TaskState.FAILED);
    assert.match(await rig.deploy(file, 1), /Init step pre-start-2 of app_web failed/);
    assert.deepEqual(rig.runs(), ["first:latest", "second:latest"]);
    await rig.swarm("service scale app_web=3", 1);
    await rig.swarm("service update --label-add a=b app_web", 1);
    assert.deepEqual(rig.runs(), []);
    await rig.swarm("service update --continue app_web", 1);
    await rig.deploy(file, 1);
    assert.deepEqual(rig.runs(), ["second:latest", "second:latest"]);
    rig.failing.clear();
    assertMentions(await rig.deploy(file, 0, "--plan"), "retries", "init step");
    await rig.swarm("apply -y -f file --resolve-image never app");
    await rig.deploy(file);
    assert.deepEqual(rig.runs(), ["second:latest"]);
  });

  it("retries a failed job that others depend on, until it has succeeded", async () => {
    const file = JOB + web("1", QUICK, NEEDS);
    rig.failing.set("migrate:1", TaskState.FAILED);
    assert.match(await rig.deploy(file, 1), /^Task app_migrate\.\d failed/m);
    rig.failing.clear();
    assert.match(await rig.deploy(file, 0, "--plan"), /app_migrate\n +retries the job/);
    await rig.swarm("apply -y -f file --resolve-image never app");
    await rig.deploy(file);
    assert.deepEqual(rig.runs(), ["migrate:1", "migrate:1"]);
  });

  it("resumes a release in steps that a dependency has paused", async () => {
    const file = (tag: string) => web(tag, `${QUICK}, labels: { skep.update.steps: "50%, wait" }`);
    await rig.deploy(file("1"));
    await rig.deploy(file("2"));
    const { store } = rig.cluster;
    await store.update((tx) => {
      const [service] = tx.view.service.named("app_web");
      const status = service!.updateStatus!;
      const message = "update paused because service app_migrate has failed";
      const release = { ...status.release!, waits: false };
      tx.update("service", {
        ...service!,
        updateStatus: { ...status, message, release, obstacle: UpdateStatusObstacle.DEPENDENCY },
      });
    });
    const text = await rig.swarm("apply -y -f file --resolve-image never app");
    assertMentions(text, "retries", "dependency", "step 2");
  });
});
