import assert from "node:assert/strict";
import { readService } from "../../client/calls/services.ts";
import { containersOf } from "../../model/containers.ts";
import { hasEnded, keepsRunning } from "../../model/task-state.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { send, type Api } from "../../client/api.ts";
import { restartServices } from "../../client/stack/stopping.ts";
import { stopWorkOf } from "../../cli/compose/stopping.ts";
import { systemClock } from "../../lib/clock.ts";
import { contextOf } from "./harness.ts";

const PROJECT = `
  db: { image: db, restart: always }
  migrate: { image: migrate, depends_on: [db] }
  web:
    image: web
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
  async function deploy(services: string): Promise<void> {
    rig.project(services);
    await rig.deploy();
    await rig.compose("start --wait");
  }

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
    const killed = new Error("killed");
    let hasWritten = false;
    const request: Api["request"] = (call) => {
      if (hasWritten) throw killed;
      hasWritten = call.method === "POST";
      return rig.admin.request(call);
    };
    const work = stopWorkOf({ ...rig.admin, request }, contextOf(undefined));
    await assert.rejects(restartServices({ ...work, clock: systemClock }, [before]), killed);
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
    await deploy(PROJECT.replace("image: migrate", 'image: "migrate:2"'));
    await rig.swarm("stack rollback --yes shop");
    assert.equal((await readService(rig.admin, "shop_migrate")).JobStatus?.Completions, 1);
    await rig.compose("stop web");
    assert.equal(steps(await rig.compose("start web")), "web Starting, web Started");
    assert.match(await rig.compose("ps --all migrate"), /Exited \(0\)/);
  });

  it("leaves a dependent stopped if its migration fails", async () => {
    await deploy(PROJECT);
    await rig.compose("stop");
    rig.cluster.fate = (task) =>
      keyOf(task) === "migrate" ? { ends: { state: TaskState.FAILED, afterMs: 0 } } : undefined;
    assert.match(await rig.compose("start", 1), /shop_migrate did not complete/);
    assert.equal(running(), "db");
  });

  it("raises no alarm, and stays stopped through a rollback of the stack", async () => {
    await deploy("  db: { image: db, restart: always }");
    await deploy("  db: { image: db:2, restart: always }");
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
    const db = await readService(rig.admin, "shop_db");
    const restartAs = async (team: string): Promise<void> => {
      const work = stopWorkOf(await rig.as("operator", team), contextOf(undefined));
      await restartServices({ ...work, clock: systemClock }, [db], { timeoutSeconds: 1 });
    };
    await assert.rejects(restartAs("blue"));
    assert.equal(tasks("db").length, 1);
    await restartAs("red");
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
