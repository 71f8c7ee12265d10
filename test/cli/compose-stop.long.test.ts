import assert from "node:assert/strict";
import { readService } from "../../client/calls/services.ts";
import type { IntentRequest } from "../../contract/api/intent-types.ts";
import { containersOf } from "../../model/containers.ts";
import { hasEnded, keepsRunning } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  type Service,
  type Task,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { QUICK } from "./release-rig.ts";
import { send } from "../../client/api.ts";
import { isPending } from "../../model/intent.ts";
import { eventually } from "../fakes/eventually.ts";

const PROJECT = `
  db: { image: db, restart: always, deploy: { ${QUICK} } }
  migrate: { image: migrate, depends_on: [db] }
  web:
    image: web
    deploy: { ${QUICK} }
    restart: always
    depends_on:
      db: { condition: service_started, restart: true }
      migrate: { condition: service_completed_successfully }`;

const keyOf = (task: Task): string => containersOf(task.spec)[0]?.image.replace(/:.*/, "") ?? "";
const steps = (text: string): string =>
  [...text.matchAll(/Service shop_(\w+ \w+)/g)].map(([, step]) => step).join(", ");

describe("swarm compose stop, start, restart and kill", function () {
  this.timeout(30_000);
  let rig: ComposeRig;

  beforeEach(async () => (rig = await openComposeRig()));
  afterEach(() => rig.close());

  const tasks = (key: string): Task[] =>
    [...rig.cluster.store.view.task.all()].filter((task) => keyOf(task) === key);
  const running = (): string =>
    ["db", "web"].filter((key) => tasks(key).some(keepsRunning)).join(" ");
  const untilDone = (): Promise<unknown> =>
    eventually(
      "all requests are done",
      () => ![...rig.cluster.store.view.service.all()].some(isPending),
    );
  async function deploy(services: string): Promise<void> {
    rig.project(services);
    await rig.deploy();
    await rig.compose("start --wait");
  }
  /** A rollback returns only to a release that has served well. */
  const untilServed = (): Promise<unknown> =>
    eventually("the release is done", async () => {
      const { Record } = await send(rig.admin, "GET /skep/v1/stacks/:name", { name: "shop" });
      return Record?.Releases.at(-1)?.State === "done";
    });

  it("stops dependents first, and starts them after their dependencies and migration", async () => {
    await deploy(PROJECT);
    assert.equal(
      steps(await rig.compose("stop --timeout 7")),
      "web Stopping, web Stopped, migrate Stopping, migrate Stopped, db Stopping, db Stopped",
    );
    assert.deepEqual(
      tasks("db").map((task) => [hasEnded(task), task.stopGracePeriodNs?.value]),
      [[true, 7e9]],
    );
    assert.equal(
      steps(await rig.compose("start web")),
      "db Starting, db Started, migrate Starting, migrate Started, web Starting, web Started",
    );
    assert.equal(running(), "db web");
    assert.equal((await readService(rig.admin, "shop_web")).PreviousSpec, undefined);
  });

  it("takes the full name of another project's service in a project's folder, but not with -f", async () => {
    rig.project(PROJECT);
    await rig.deploy();
    await eventually("the services run", () => running() === "db web");
    const blog = { files: { "compose.yaml": "name: blog\nservices: { db: { image: other } }" } };
    for (const line of ["stop -f compose.yaml shop_web", "stop shop_cache"])
      assert.match(await rig.swarm(line, 1, blog), /Project blog has db/);
    await rig.swarm("stop shop_web", 0, blog);
    assert.equal(running(), "db");
  });

  it("restarts what says restart: true, and a service whose dependency is stopped", async () => {
    await deploy(PROJECT);
    assert.equal(
      steps(await rig.compose("restart --timeout 3 db")),
      "db Restarting, db Started, web Restarting, web Started",
    );
    assert.equal(tasks("db").find(hasEnded)?.stopGracePeriodNs?.value, 3e9);
    await rig.swarm("stop shop_db shop_web");
    await rig.compose("restart web");
    assert.equal(running(), "web");
    assert.equal(steps(await rig.compose("restart --no-deps db")), "db Restarting, db Started");
  });

  it("restarts although the client is killed after its first write, and makes no release", async () => {
    await deploy("  db: { image: db:1, restart: always }");
    await deploy("  db: { image: db:2, restart: always }");
    const before = await readService(rig.admin, "shop_db");
    const old = tasks("db").find(keepsRunning)!;
    const body = { Action: "restart", Stack: "shop" } as const;
    await send(rig.admin, "POST /skep/v1/intents", { body });
    await untilDone();
    const after = await readService(rig.admin, "shop_db");
    assert.deepEqual([after.Spec, after.PreviousSpec], [before.Spec, before.PreviousSpec]);
    // This only waits, since nothing is stopped.
    assert.equal(steps(await rig.compose("start --wait")), "");
    const runs = tasks("db").filter(keepsRunning);
    assert.deepEqual(
      runs.map(({ id }) => id === old.id),
      [false],
    );
  });

  it("fails to start what is not deployed, fails, or does not run in time", async () => {
    rig.project("  web: { image: web, restart: always }");
    assert.match(await rig.compose("start", 1), /service "web" has no container to start/);
    await rig.deploy();
    await rig.compose("stop");
    rig.cluster.fate = () => ({ prepareMs: 60_000 });
    assert.match(await rig.compose("start --wait --wait-timeout 1", 1), /not all services run/);
  });

  it("takes a migration that a rollback has skipped as complete", async () => {
    await deploy(PROJECT);
    await untilServed();
    await deploy(PROJECT.replace("image: migrate", 'image: "migrate:2"'));
    await rig.swarm("stack rollback --yes shop");
    assert.equal((await readService(rig.admin, "shop_migrate")).JobStatus?.Completions, 1);
    await rig.compose("stop web");
    assert.equal(steps(await rig.compose("start web")), "web Starting, web Started");
    assert.match(await rig.compose("ps --all migrate"), /Exited \(0\)/);
  });

  async function failMigration(): Promise<void> {
    await deploy(PROJECT);
    await rig.compose("stop");
    rig.cluster.fate = (task) =>
      keyOf(task) === "migrate" ? { ends: { state: TaskState.FAILED, afterMs: 0 } } : undefined;
    assert.match(
      await rig.compose("start", 1),
      /shop_migrate did not complete.*The managers go on with the start when that ends\. Next/,
    );
    assert.equal(running(), "db");
    rig.cluster.fate = () => undefined;
  }
  const unfinished = async (): Promise<readonly string[]> =>
    (await send(rig.admin, "GET /skep/v1/health")).Findings.filter(
      ({ Code }) => Code === "request-unfinished",
    )
      .map(({ Subject }) => Subject.Name)
      .toSorted();

  it("leaves a dependent stopped if its migration fails, reports that, and goes on later", async () => {
    await failMigration();
    assert.deepEqual(await unfinished(), ["shop_migrate", "shop_web"]);
    assert.match(await rig.swarm("status", 2), /start of service shop_web is not finished/);
    await rig.compose("start migrate");
    await untilDone();
    assert.equal(running(), "db web");
    assert.deepEqual(await unfinished(), []);
  });

  /** With a manager that is well, so that only the project can be the cause. */
  function statusText(exit: number): Promise<string> {
    const { node } = rig.cluster;
    const { nodeId } = node.state;
    const report = make("ReportResponse", { leaderId: nodeId });
    const told = { report, clockAheadMs: 0, clockErrorMs: 0 };
    const peer = { addr: "m:2377", raftAddr: "", isRaftOpen: true, isLearner: false };
    node.answers = [{ ...peer, nodeId, failure: "", told }];
    return rig.swarm("status shop", exit);
  }

  for (const [command, noun] of Object.entries({
    stop: "stop",
    restart: "restart",
    down: "removal",
  }))
    it(`names a ${command} that is under way in the status, which then fails`, async () => {
      rig.cluster.fate = () => ({ stopMs: 3_000 });
      await deploy("  db: { image: db }\n  web: { image: web, depends_on: [db] }");
      const request = rig.compose(command);
      await eventually("a service stops", () => running() !== "db web");
      const text = await statusText(1);
      assert.match(text, new RegExp(`the ${noun} of shop_db, shop_web is under way`));
      await request;
      assert.deepEqual(await unfinished(), []);
    });

  it("passes the status, as the doctor would, while a service starts for the first time", async () => {
    rig.cluster.fate = () => ({ prepareMs: 60_000 });
    await rig.swarm("service create -d --no-resolve-image --name shop web");
    await eventually("it has a task", () => tasks("web").length > 0);
    assert.match(await statusText(0), /^note +service shop is starting/m);
  });

  it("says that a stopped service may still run on a node that is down", async () => {
    rig.cluster.fate = () => ({ stopMs: 60_000 });
    await deploy("  web: { image: web }");
    await rig.cluster.store.update((tx) => {
      const node = tx.view.node.resolve(tasks("web")[0]!.nodeId);
      tx.update("node", { ...node, status: make("NodeStatus", { state: NodeState.DOWN }) });
      const service = tx.view.service.resolve("shop_web");
      tx.update("service", { ...service, spec: { ...service.spec!, stopped: true } });
    });
    await eventually("it is told to stop", () => running() === "");
    assert.match(await statusText(1), /shop_web is stopped, but may still run on/);
  });

  for (const [Action, expected] of [
    ["stop", "other"],
    ["restart", "db other web"],
  ] as const)
    it(`finishes a ${Action} for the services that a deployment does not select`, async () => {
      rig.cluster.fate = () => ({ stopMs: 3_000 });
      await deploy(
        "  db: { image: db }\n  web: { image: web, depends_on: [db] }\n  other: { image: other }",
      );
      const all = () => ["db", "other", "web"].flatMap(tasks).filter(keepsRunning);
      const first = all().map(({ id }) => id);
      await send(rig.admin, "POST /skep/v1/intents", { body: { Action, Stack: "shop" } });
      await rig.compose("up -d --no-wait --resolve-image never other");
      const state = () => all().map((task) => (first.includes(task.id) ? "old" : keyOf(task)));
      await eventually("it is finished", () => state().join(" ") === expected, 15_000);
    });

  it("lets a deployment end the stop of a job that it selects and leaves as it is", async () => {
    rig.cluster.fate = (task) => (keyOf(task) === "web" ? { stopMs: 3_000 } : undefined);
    await deploy(PROJECT);
    await send(rig.admin, "POST /skep/v1/intents", { body: { Action: "stop", Stack: "shop" } });
    await rig.deploy();
    assert.equal((await readService(rig.admin, "shop_migrate")).Intent, undefined);
  });

  it("goes on with a stop after an edit of the kept files, which starts nothing", async () => {
    rig.cluster.fate = (task) => (keyOf(task) === "web" ? { stopMs: 3_000 } : undefined);
    await deploy(PROJECT);
    const name = "shop";
    const { Files, Revision } = await send(rig.admin, "GET /skep/v1/stacks/:name/files", { name });
    await send(rig.admin, "POST /skep/v1/intents", { body: { Action: "stop", Stack: name } });
    const edited = Files.map((one) => ({ ...one, Data: btoa(`# a comment\n${atob(one.Data)}`) }));
    const body = { Files: edited, ComposeFiles: Files.map(({ Path }) => Path), Base: Revision };
    await send(rig.admin, "POST /skep/v1/stacks/:name", { name, body });
    await untilDone();
    assert.equal(running(), "");
  });

  it("stops a database only after a running init step of its dependent has ended", async () => {
    const ends = { state: TaskState.COMPLETE, afterMs: 2_000 };
    rig.cluster.fate = (task) => (keyOf(task) === "step" ? { ends } : undefined);
    rig.project(
      "  db: { image: db, restart: always }\n  web: { image: web, depends_on: [db], pre_start: [{ image: step }] }",
    );
    await rig.deploy();
    await eventually("the step runs", () => tasks("step").some(keepsRunning), 15_000);
    await rig.compose("stop");
    assert.deepEqual([tasks("step").filter((task) => !hasEnded(task)).length, running()], [0, ""]);
  });

  it("keeps a release failed if up --no-recreate scales its failing service to 0", async () => {
    const project = (tag: string): string =>
      `  db: { image: db, restart: always }\n  web: { image: ${tag}, restart: always, deploy: { update_config: { monitor: 300ms, failure_action: pause } } }`;
    const state = async (): Promise<string | undefined> =>
      (await send(rig.admin, "GET /skep/v1/stacks"))[0]?.Releases.at(-1)?.State;
    const ends = { state: TaskState.FAILED, afterMs: 0 };
    rig.cluster.fate = (task) => (keyOf(task) === "bad" ? { ends } : undefined);
    await deploy(project("web"));
    rig.project(project("bad"));
    await rig.deploy();
    await eventually("the release has failed", async () => (await state()) === "failed", 15_000);
    await rig.compose("up -d --no-recreate --scale web=0");
    assert.equal(await state(), "failed");
  });

  it("refuses service rm while a restore has replaced only a part of its volumes", async () => {
    await deploy("  db: { image: db }");
    const { store } = rig.cluster;
    const copyOn = (nodeId: string): VolumeCopy => {
      const claims = [make("VolumeClaim", { service: "shop_db", slot: 1 })];
      return make("VolumeCopy", { id: `${nodeId}/docker/data`, name: "data", nodeId, claims });
    };
    const present = copyOn(tasks("db")[0]!.nodeId);
    await store.update((tx) => {
      const holds = [make("SlotHold", { slot: 1, isPinned: true })];
      tx.update("service", { ...tx.view.service.resolve("shop_db"), holds });
      tx.create("volumeCopy", present);
      tx.create("volumeCopy", copyOn("removed"));
    });
    await rig.swarm("service rm shop_db", { reason: "half-restored", name: "shop_db.1" });
    await store.update((tx) => tx.remove("volumeCopy", tx.view.volumeCopy.get(present.id)!));
    await rig.swarm("service rm shop_db");
  });

  it("lets a later stop replace a start that is not finished", async () => {
    await failMigration();
    await rig.compose("stop web");
    await rig.compose("start migrate");
    await untilDone();
    assert.equal(running(), "db");
  });

  it("lets two commands start the same services, and a start join a restart", async () => {
    await deploy(PROJECT);
    await rig.compose("stop");
    rig.cluster.fate = (task) => (keyOf(task) === "db" ? { prepareMs: 500 } : undefined);
    await Promise.all([rig.compose("start"), rig.compose("start --wait")]);
    assert.equal(running(), "db web");
    const before = tasks("web").map(({ id }) => id);
    const restart = rig.compose("restart");
    await eventually("db restarts", () => running() === "web");
    await Promise.all([restart, rig.compose("start")]);
    assert.ok(tasks("web").some((task) => keepsRunning(task) && !before.includes(task.id)));
  });

  it("fails a stop that a later start has replaced", async () => {
    rig.cluster.fate = (task) => (keyOf(task) === "web" ? { stopMs: 1_000 } : undefined);
    await deploy(PROJECT);
    const stop = rig.compose("stop", 1);
    await eventually("web stops", () => running() === "db");
    await rig.compose("start");
    assert.match(await stop, /changed by a later request during the stop/);
    assert.deepEqual([running(), tasks("db").length], ["db web", 1]);
  });

  it("fails if a network comes into use while the services stop", async () => {
    rig.cluster.fate = () => ({ stopMs: 2_000 });
    await deploy("  db: { image: db }");
    const down = rig.compose("down", 1);
    await eventually("db stops", () => running() === "");
    await rig.swarm("service create -d --no-resolve-image --name other --network shop_default web");
    assert.match(await down, /network shop_default stays/);
  });

  it("lets a later deployment end a removal that is not finished", async () => {
    rig.cluster.fate = (task) => (keyOf(task) === "web" ? { stopMs: 1_000 } : undefined);
    await deploy(PROJECT);
    const down = rig.compose("down", 1);
    await eventually("web stops", () => running() === "db");
    await rig.deploy();
    await down;
    await eventually("web runs", () => running() === "db web");
    assert.equal(await rig.names(), "db migrate web");
    assert.equal(tasks("db").length, 1);
  });

  it("writes the record once for a removal, and refuses it as a whole while a service is held", async () => {
    const lines = [1, 2, 3, 4, 5].map(
      (n) => `  s${n}: { image: db, volumes: [/data], depends_on: [${n > 1 ? `s${n - 1}` : ""}] }`,
    );
    await deploy(lines.join("\n"));
    const { store } = rig.cluster;
    const hold = (holds: Service["holds"]): Promise<void> =>
      store.update((tx) => tx.update("service", { ...tx.view.service.resolve("shop_s1"), holds }));
    await hold([make("SlotHold", { slot: 1 })]);
    await rig.compose("down", { reason: "busy", name: "shop_s1" });
    assert.equal([...store.view.service.all()].some(isPending), false);
    await hold([]);
    let writes = 0;
    store.onCommit(
      ({ events }) => (writes += events.filter(({ kind }) => kind === "stack").length),
    );
    await rig.compose("down");
    assert.deepEqual([writes, await rig.names()], [1, ""]);
  });

  it("removes the services, and fails, if another service uses their network", async () => {
    await deploy("  db: { image: db }");
    await rig.swarm("service create -d --no-resolve-image --name other --network shop_default web");
    assert.match(await rig.compose("down", 1), /shop_default/);
    assert.equal(rig.cluster.store.view.service.named("shop_db").size, 0);
    assert.equal(rig.cluster.store.view.network.named("shop_default").size, 1);
  });

  it("raises no alarm, and stays stopped through a rollback of the stack", async () => {
    await deploy(`  db: { image: db, restart: always, deploy: { ${QUICK} } }`);
    await untilServed();
    await deploy(`  db: { image: db:2, restart: always, deploy: { ${QUICK} } }`);
    await rig.compose("stop");
    assert.match(await rig.swarm("service ls"), /shop_db .* 0\/0 \(stopped\)/);
    const { Findings } = await send(rig.admin, "GET /skep/v1/health");
    assert.deepEqual(
      Findings.filter(({ Subject }) => Subject.Name === "shop_db"),
      [],
    );
    assert.match(await rig.deploy("--plan"), /is stopped, and starts/);
    await rig.deploy();
    await rig.compose("start --wait");
    await rig.compose("stop");
    // Neither the stops nor the deployment that only started it have become the target.
    await rig.swarm("stack rollback --yes shop");
    assert.equal(await rig.labels("com.docker.stack.image"), "shop_db=db");
    assert.equal(await rig.labels("skep.stopped"), "shop_db=true");
    assert.equal(running(), "");
  });

  it("marks the latest task of a stopped service in the table of swarm ps", async () => {
    await deploy("  db: { image: db, restart: always }\n  web: { image: web, restart: always }");
    await rig.compose("restart db");
    await rig.compose("stop db");
    const marked = (await rig.swarm("ps")).split("\n").filter((line) => line.includes("(stopped)"));
    assert.equal(marked.length, 1);
    assert.match(marked[0]!, /^\w+ +shop_db\.1 .* Shutdown \(stopped\) /);
    assert.equal(
      await rig.swarm("ps --format {{.DesiredState}} shop_db shop_web"),
      "Shutdown\nShutdown\nRunning\n",
    );
  });

  it("lets the operators of a team restart its services, and no others", async () => {
    await deploy("  db: { image: db, restart: always }");
    await rig.swarm("team assign stack shop red");
    const ask = async (
      body: IntentRequest,
      ...who: Parameters<ComposeRig["as"]>
    ): Promise<unknown> => send(await rig.as(...who), "POST /skep/v1/intents", { body });
    for (const Action of ["stop", "start", "restart", "remove"] as const)
      for (const what of [{ Services: ["shop_db"] }, { Stack: "shop" }]) {
        await assert.rejects(ask({ Action, ...what }, "operator", "blue"));
        await assert.rejects(ask({ Action, ...what }, "viewer", "red"));
      }
    await ask({ Action: "remove", Services: [], Stack: "shop" }, "operator", "blue");
    assert.equal(rig.cluster.store.view.network.named("shop_default").size, 1);
    assert.equal(tasks("db").length, 1);
    await assert.rejects(
      ask({ Action: "stop", Services: ["shop_db"], Stack: "blog" }, "operator", "red"),
      /not both/,
    );
    await ask({ Action: "restart", Services: ["shop_db"], Timeout: 1 }, "operator", "red");
    await untilDone();
    assert.equal(tasks("db").length, 2);
  });

  it("kills at once, orphans too, and no sidecar alone", async () => {
    await deploy("  db: { image: db }\n  web: { image: web }");
    rig.project('  web: { image: web }\n  side: { image: side, network_mode: "service:web" }');
    await rig.compose("stop side", { reason: "is-sidecar", name: "side", mentions: ["web"] });
    await rig.compose("kill --signal SIGKILL");
    assert.equal(running(), "db");
    assert.equal(tasks("web")[0]?.stopGracePeriodNs?.value, 0);
    await rig.compose("kill --remove-orphans");
    assert.equal(running(), "");
  });
});
