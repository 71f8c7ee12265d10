import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { listServices } from "../../client/calls/services.ts";
import { askRollback, rollBack } from "../api/roll-back.ts";
import { mayGoBack } from "../../contract/views/rollback-target.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { CONVERSIONS } from "../../manager/conversions/conversions.ts";
import { Converter } from "../../manager/conversions/converter.ts";
import { nameOf } from "../../model/owner.ts";
import { TaskState } from "../../proto/generated.ts";
import { eventually } from "../fakes/eventually.ts";
import { assertMentions, errorWith } from "../assert-error.ts";
import { openReleaseRig, QUICK, type ReleaseRig } from "./release-rig.ts";

const PREVIOUS_LABELS = { "com.docker.stack.namespace": "app", "skep.stack-files": "previous" };
const AT_ONCE = "rollback_config: { monitor: 50ms }";
const BACK = "update_config: { monitor: 50ms, failure_action: rollback }";
const service = (name: string, tag: number, more = "", deploy = QUICK) =>
  `  ${name}: { image: "${name}:${tag}", ${more} deploy: { ${deploy}, ${AT_ONCE} } }\n`;
const job = (name: string, tag: number) =>
  `  ${name}: { image: "${name}:${tag}", deploy: { mode: replicated-job } }\n`;
const needs = (name: string) =>
  `depends_on: { ${name}: { condition: service_completed_successfully } },`;

describe("swarm stack rollback", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;

  beforeEach(async () => (rig = await openReleaseRig()));
  afterEach(() => rig.close());

  const specs = async () => (await listServices(rig.admin, {}, false)).map(({ Spec }) => Spec);
  const images = async () =>
    (await specs())
      .map(({ TaskTemplate }) => TaskTemplate.ContainerSpec?.Image ?? "")
      .toSorted()
      .join(" ");
  const convert = () =>
    new Converter(CONVERSIONS, {
      store: rig.cluster.store,
      clock: systemClock,
      log: silentLog,
    }).convertAll(new AbortController().signal);
  const kept = async () => (await rig.swarm("stack cat app")).replace("services:\n", "");

  it("undoes what the last deployment changed, and nothing else", async () => {
    const file = (web: number, db: number) =>
      `${service("web", web, "secrets: [s],")}${service("db", db)}`;
    const secrets = "secrets: { s: { file: s.txt } }\n";
    rig.write("s.txt", "one");
    await rig.deploy(file(1, 1) + secrets);
    await rig.swarm("stack rollback app", { reason: "no-earlier-deployment" });
    await rig.deploy(file(1, 2) + secrets);
    rig.write("s.txt", "two");
    await rig.deploy(file(2, 2) + service("cache", 1) + secrets);
    await rig.deploy(file(2, 2) + service("cache", 1) + secrets);
    await rig.swarm("service scale -d app_db=2");
    const plan = await rig.swarm("stack rollback --plan app");
    assert.match(plan, /Image web:2 → web:1\n +Secrets.s app_s.2 → app_s\n.*- service app_cache/s);
    assert.equal(await images(), "cache:1 db:2 web:2");
    assert.match(await rig.swarm("stack rollback app"), /All 2 services run/);
    assert.match(await rig.swarm("stack rollback -d app"), /No service of stack app has to change/);
    assert.equal(await images(), "db:2 web:1");
    assert.equal(await kept(), file(1, 2) + secrets);
  });

  it("is done by the API only for the plan that it has shown", async () => {
    const rollBack = (Planned?: string) => askRollback(rig.admin, "app", { Planned });
    await rig.deploy(service("web", 1));
    await rig.deploy(service("web", 2));
    const stale = await rollBack();
    await rig.deploy(service("web", 3) + service("cache", 1));
    await assert.rejects(rollBack(stale.ID), errorWith({ reason: "changed-meanwhile" }));
    const plan = await rollBack();
    assert.deepEqual([plan.Removed, plan.Deployments, plan.Missing], [["app_cache"], 1, []]);
    assert.equal(await images(), "cache:1 web:3");
    await rollBack(plan.ID);
    assert.equal(await images(), "web:2");
  });

  it("passes over failed deployments, and says so", async () => {
    const file = (api: number, web: number) =>
      service("api", api) + service("web", web, "", BACK) + service("worker", web);
    await rig.deploy(file(1, 1));
    for (const image of ["web:2", "worker:2", "web:3", "worker:3"])
      rig.failing.set(image, TaskState.REJECTED);
    assert.match(await rig.deploy(file(2, 2), 1), /swarm stack rollback app/);
    await rig.deploy(file(2, 3), 1);
    const { Release, Deployments } = await askRollback(rig.admin, "app");
    assert.deepEqual([Release?.Number, Deployments], [1, 2]);
    assertMentions(await rig.swarm("stack rollback app"), "release 1,", "the last 2 deployments");
    assert.equal(await images(), "api:1 web:1 worker:1");
    assert.equal(await kept(), file(1, 1));
    await rig.deploy(file(4, 4));
    await rig.deploy(file(5, 4));
    await rig.swarm("stack rollback app");
    assert.equal(await images(), "api:4 web:4 worker:4");
  });

  it("passes over a failed release, also if the next one changes another service", async () => {
    await rig.deploy(service("web", 1) + service("db", 1));
    rig.failing.set("web:2", TaskState.REJECTED);
    assertMentions(await rig.deploy(service("web", 2) + service("db", 1), 1), "to release 1:");
    await rig.deploy(service("web", 2) + service("db", 2), 0, "-d");
    await rig.swarm("stack rollback app");
    assert.equal(await images(), "db:1 web:1");
  });

  it("offers no way back to the release that it has undone", async () => {
    await rig.deploy(service("web", 1));
    await rig.deploy(service("web", 2));
    const read = () => send(rig.admin, "GET /services/:id", { id: "app_web" });
    assert.ok(mayGoBack(await read()));
    await rig.swarm("stack rollback app");
    await rig.swarm("stack rollback app");
    await rig.swarm("service rollback app_web", { reason: "no-previous-spec" });
    for (const line of ["stop app_web", "start app_web", "service update --force app_web"]) {
      await rig.swarm(line);
      assert.ok(!mayGoBack(await read()), line);
    }
    const { Record } = await send(rig.admin, "GET /skep/v1/stacks/:name", { name: "app" });
    assert.deepEqual(
      Record?.Releases.map(({ State, ReturnsTo }) => ReturnsTo ?? State),
      ["done", "rolled-back", 1],
    );
    assert.equal(await images(), "web:1");
  });

  it("undoes a service's rollback only if the undone revision had rolled out", async () => {
    await rig.deploy(service("web", 1));
    await rig.deploy(service("web", 2));
    await rig.swarm("service rollback app_web");
    await rig.swarm("service rollback app_web");
    assert.equal(await images(), "web:2");
    rig.failing.set("web:3", TaskState.REJECTED);
    await rig.deploy(service("web", 3), 1);
    await rig.swarm("service rollback app_web");
    await rig.swarm("service rollback app_web", { reason: "no-previous-spec" });
    assert.equal(await images(), "web:2");
  });

  it("refuses to return to a release that never ran", async () => {
    rig.failing.set("web:1", TaskState.REJECTED);
    await rig.deploy(service("web", 1), 0, "-d");
    await rig.deploy(service("web", 2));
    await rig.swarm("stack rollback app", {
      reason: "unproven-release",
      service: "app_web",
      mentions: ["--force"],
    });
    assert.equal(await images(), "web:2");
  });

  it("refuses after changes that it has not recorded, unless it is forced", async () => {
    await rig.deploy(service("web", 1) + service("db", 1));
    await rig.deploy(service("web", 2) + service("db", 1));
    await rig.swarm("service update -d --no-resolve-image --image db:2 app_db");
    await rig.swarm("stack rollback app", { reason: "changed-meanwhile", service: "app_db" });
    await rig.swarm("stack rollback --force -d app");
    assert.equal(await images(), "db:2 web:1");
  });

  it("runs no job and no init step, also when the earlier files are deployed afterwards", async () => {
    const file = (tag: number) =>
      job("migrate", tag) +
      service("web", tag, `${needs("migrate")} pre_start: [{ image: "step:${tag}" }],`);
    await rig.deploy(file(1));
    await rig.deploy(file(2));
    assert.deepEqual(rig.runs(), ["migrate:1", "step:1", "migrate:2", "step:2"]);
    assert.match(
      await rig.swarm("stack rollback app"),
      /the job does not run again.*app_migrate does not run again\.\nThe other service runs/s,
    );
    assert.equal(await images(), "migrate:1 web:1");
    await rig.deploy(file(1));
    assert.deepEqual(rig.runs(), []);
    await rig.deploy(file(2));
    assert.deepEqual(rig.runs(), ["migrate:2", "step:2"]);
  });

  it("leaves the doctor nothing to say about the failed run of a job", async () => {
    const retried = "replicated-job, restart_policy: { delay: 1ms, max_attempts: 1 }";
    const file = (tag: number) => job("migrate", tag).replace("replicated-job", retried);
    await rig.deploy(file(1));
    rig.failing.set("migrate:2", TaskState.REJECTED);
    await rig.deploy(file(2), 1);
    await rig.swarm("stack rollback app");
    const { Findings } = await send(rig.admin, "GET /skep/v1/health");
    assert.deepEqual(
      Findings.filter(({ Cause }) => Cause.includes("app_migrate")),
      [],
    );
  });

  it("does not stop a job that is running", async () => {
    await rig.deploy(job("migrate", 1));
    const { fate } = rig.cluster;
    rig.cluster.fate = (task) => fate(task) ?? {};
    await rig.deploy(job("migrate", 2), 0, "-d");
    const runs: string[] = [];
    await eventually("the job runs", async () => runs.push(...rig.runs()) === 2);
    await rig.swarm("stack rollback app", { reason: "busy", service: "app_migrate" });
  });

  it("brings a team's pruned services back, and fails for those that cannot come back", async () => {
    const team = "--team red";
    const port = 'ports: ["80:80"],';
    const others = service("old", 1, port) + service("steps", 1, "pre_start: [{ image: step }],");
    await rig.deploy(service("web", 1) + others, 0, team);
    await rig.deploy(service("web", 1, port), 0, `${team} --prune`);
    assert.match(await rig.swarm("stack rollback --team blue app", 1), /no such stack/);
    await assert.rejects(askRollback(await rig.as("viewer", "red"), "app"), {
      code: "denied",
    });
    for (const _ of ["first", "repeated"]) {
      const text = await rig.swarm(`stack rollback ${team} app`, 1);
      assert.match(text, /All 2 services run.*app_steps does not come back: its init steps/s);
      assert.equal(await images(), "old:1 web:1");
    }
  });

  it("gives an admin's rights to a recorded spec only after a review", async () => {
    await rig.deploy(job("seed", 1) + service("web", 1));
    const Files = [{ Path: "c", Data: btoa(`services:\n${service("web", 1)}`) }];
    await send(await rig.as("operator"), "POST /skep/v1/stacks/:name", {
      name: "app",
      body: { Files, ComposeFiles: ["c"], Prune: true, ResolveImage: "never" },
    });
    rig.runs();
    assertMentions(await rig.swarm("stack rollback app", 1), "swarm stack inspect app", "--force");
    assert.equal(await images(), "web:1");
    await rig.swarm("stack rollback --force app");
    assert.deepEqual([await images(), rig.runs()], ["seed:1 web:1", []]);
  });

  it("does not let another operator's record choose what it removes", async () => {
    await rig.deploy(service("db", 1));
    const body = { Name: "other", Role: "operator" } as const;
    const { Token } = await send(rig.admin, "POST /skep/v1/tokens", { body });
    const record = { Format: 1, Skipped: 0, Services: [{ Name: "app_db", Deployed: 1 }] };
    const Data = Buffer.from(JSON.stringify(record)).toString("base64");
    const other = rig.clientWith(Token);
    const { Record } = await send(other, "GET /skep/v1/stacks/:name", { name: "app" });
    await send(other, "POST /skep/v1/stacks/:name/commit", {
      name: "app",
      body: { Version: Record!.Version, Record: { Previous: atob(Data) } },
    });
    await rig.swarm("stack rollback app", { reason: "untrusted-record", service: "app_db" });
    // Nor do the leader and an admin vouch for a config by converting it and deploying afterwards.
    await send(other, "POST /configs/create", {
      body: { Name: "app.previous.9", Labels: PREVIOUS_LABELS, Data: btoa(`${atob(Data)} `) },
    });
    await convert();
    await rig.swarm("stack rollback app", { reason: "untrusted-record", service: "app_db" });
    await rig.deploy(service("db", 1));
    assert.equal(await rig.swarm("config ls -q"), "");
    await rig.swarm("stack rollback app", { reason: "untrusted-record", service: "app_db" });
    assert.equal(await images(), "db:1");
  });

  it("removes a renamed service before its successor gets its data, as the deployment does", async () => {
    const data = 'volumes: ["/srv/db:/data"],';
    await rig.deploy(service("old", 1, data));
    assert.match(
      await rig.deploy(service("new", 1, data), 0, "--prune"),
      /Removing service app_old[^]*Creating service app_new/,
    );
    assert.match(
      await rig.swarm("stack rollback --force app"),
      /Removing service app_new[^]*Creating service app_old/,
    );
  });

  it("is one write, so a kill leaves either release", async () => {
    const file = (tag: number) => service("a", tag) + service("b", tag);
    await rig.deploy(file(1));
    await rig.deploy(file(2) + service("c", 1), 0, "-d");
    const commits: string[][] = [];
    rig.cluster.store.onCommit(({ events }) => {
      if (events.some(({ kind }) => kind === "stack"))
        commits.push(events.flatMap((one) => (one.kind === "service" ? nameOf(one.object) : [])));
    });
    await rollBack(rig.admin, "app");
    assert.deepEqual(commits.flat().toSorted(), ["app_a", "app_b", "app_c"]);
    assert.deepEqual([await images(), await kept()], ["a:1 b:1", file(1)]);
  });

  it("goes on if the swarm itself changes a service after the plan", async () => {
    await rig.deploy(service("a", 1));
    await rig.deploy(service("a", 2));
    const { ID } = await askRollback(rig.admin, "app");
    await rig.cluster.store.update((tx) =>
      tx.update("service", { ...tx.view.service.resolve("app_a"), updateStatus: null }),
    );
    await askRollback(rig.admin, "app", { Planned: ID });
    assert.equal(await images(), "a:1");
  });

  it("refuses a record of a newer format", async () => {
    await rig.deploy(service("web", 1), 0, "-d");
    const body = {
      Name: "app.previous.1",
      Labels: PREVIOUS_LABELS,
      Data: btoa('{"Format":2,"Services":[]}'),
    };
    await send(rig.admin, "POST /configs/create", { body });
    await convert();
    await rig.swarm("stack rollback app", { reason: "wrong-format" });
  });
});
