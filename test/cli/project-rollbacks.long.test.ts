import assert from "node:assert/strict";
import { planRollback } from "../../manager/stacks/planner/rollback.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { IMAGE_PATH_LABEL, imageVolumeName } from "../../contract/image-volume.ts";
import { askRollback } from "../api/roll-back.ts";
import { type Ending } from "./harness.ts";
import { answering, openProjectRig, type ProjectRig, printedEffects } from "./project-rig.ts";

const DATA = "/var/lib/postgresql/data";
const pg = (name = "db", more = "", mount = `"./data:${DATA}"`) =>
  `  ${name}: { image: "postgres:16", volumes: [${mount}], ${more} }\n`;
const WEB = '  web: { image: "app:1" }\n';

describe("the rollback of a project", function () {
  this.timeout(30_000);
  let rig: ProjectRig;
  beforeEach(async () => (rig = await openProjectRig()));
  afterEach(() => rig.close());

  /** Most releases cannot run here, so it is forced. */
  const rollBack = (flags: string, expected: Ending, terminal?: ReturnType<typeof answering>) =>
    rig.swarm(`stack rollback -d --force ${flags} shop`, expected, terminal);

  /** Rolls back, and returns the effects of the plan that were printed, as `Kind Action Service Subject`. */
  async function announced(): Promise<readonly string[]> {
    const { Effects: effects } = await askRollback(rig.admin, "shop", { Force: true });
    return printedEffects(effects, await rollBack("", 0));
  }

  it("brings back no second server of a database", async () => {
    await rig.up(pg() + pg("db2"), "--data share");
    await rig.up(pg(), "--prune --yes");
    await rollBack("--yes", {
      reason: "second-writer",
      name: "shop_dir.data",
      service: "shop_db2",
      other: "shop_db",
    });
    assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
  });

  it("brings back no second replica of a database", async () => {
    const rows = (more: string) => `${pg("db", more, `"rows:${DATA}"`)}volumes: { rows: {} }`;
    await rig.up(rows("scale: 2"), "--data share");
    await rig.up(rows(""));
    await rollBack("--yes", {
      reason: "second-writer",
      name: "shop_rows",
      service: "shop_db",
      other: "shop_db",
    });
    await rig.swarm("stop -p shop");
    await rollBack("--yes", {
      reason: "second-writer",
      name: "shop_rows",
      service: "shop_db",
      other: "shop_db",
    });
  });

  const worker = (name: string, more = "") =>
    `  ${name}: { image: "app:1", volumes: ["./data:/files"], ${more} }\n`;

  const NIGHTLY = 'deploy: { labels: { skep.backup.schedule: "0 3 * * *" } }';

  it("ends the warning about backups that it has brought back under the earlier name", async () => {
    await rig.swarm("update --backup-schedule off");
    await rig.up(pg("db", NIGHTLY));
    await rig.up(pg("pg"), "--prune");
    assert.deepEqual(await rig.findings(), ["warning stack-ended-backups"]);
    await rollBack("--yes", 0);
    assert.deepEqual(await rig.findings(), []);
  });

  it("leaves no warning about a removed service whose volume has backups again", async () => {
    await rig.swarm("update --backup-schedule off");
    await rig.up(pg("db", NIGHTLY) + worker("w1"));
    await rig.up(worker("w1"), "--prune");
    assert.deepEqual(await rig.findings(), ["warning stack-ended-backups"]);
    await rig.swarm("service rm shop_w1");
    await rig.up(pg("db", NIGHTLY));
    assert.deepEqual(await rig.findings(), []);
  });

  it("needs a yes for the exact copy of a writer", async () => {
    await rig.up(worker("w1") + worker("w2"));
    await rig.up(worker("w1"), "--prune --yes");
    await rollBack("", {
      reason: "open-questions",
      mentions: ["shop_w1", "shop_w2", "shop_dir.data", "--yes"],
    });
    await rollBack("--yes", 0);
  });

  it("names a second writer that is only alike", async () => {
    await rig.up(worker("w1") + worker("w2", "environment: [QUEUE=2]"));
    await rig.up(worker("w1"), "--prune --yes");
    assert.deepEqual(await announced(), ["data keep shop_w2 shop_dir.data"]);
  });

  it("goes on beside a second server that a user has stopped", async () => {
    await rig.up(pg() + pg("db2"), "--data share");
    await rig.up(pg("db", "environment: [A=1]") + pg("db2"));
    await rig.swarm("stop -p shop db2");
    assert.match(await rollBack("", 0), /Updating service shop_db\b/);
  });

  it("needs a yes before a database looks in another directory", async () => {
    await rig.up(pg());
    await rig.fill("shop_dir.data", "shop_db");
    await rig.up(pg("db", `environment: [PGDATA=${DATA}/pg]`), "--data keep");
    const said = await rollBack("", {
      reason: "open-questions",
      mentions: ["shop_db", "pg in the volume shop_dir.data", "--yes"],
    });
    assert.doesNotMatch(said, /keeps the volume/);
    await rollBack("", 130, answering("n"));
    await rollBack("", 0, answering("y"));
  });

  it("needs a yes before it returns to a path from which the data was moved", async () => {
    await rig.up(pg("db", "", `"/srv/old:${DATA}"`));
    await rig.up(pg("db", "", `"/srv/new:${DATA}"`), "--data keep");
    await rollBack("", { reason: "open-questions", mentions: ["/srv/old", "/srv/new"] });
    await rollBack("--yes", 0);
    assert.equal(await rig.mounts(), "shop_db:/srv/old");
  });

  it("needs a yes before a mount hides the volume of the image again", async () => {
    await rig.up(pg());
    await rig.fill("shop_dir.data", "shop_db");
    await rig.up(pg("db", "", ""), "--data leave");
    await rig.fill(imageVolumeName("shop_db.1", "data"), "shop_db", { [IMAGE_PATH_LABEL]: DATA });
    await rollBack("", {
      reason: "open-questions",
      mentions: [imageVolumeName("shop_db.1", "data")],
    });
  });

  it("needs a yes to bring back a database whose volume has been deleted", async () => {
    await rig.up(pg() + WEB);
    await rig.up(WEB, "--prune --yes");
    await rollBack("", {
      reason: "open-questions",
      mentions: ["shop_db", "empty", "shop_dir.data"],
    });
    await rig.fill("shop_dir.data", "shop_db");
    await rollBack("", 0);
  });

  it("names the data of a service that it removes", async () => {
    await rig.up(WEB);
    await rig.up(pg() + WEB);
    await rig.fill("shop_dir.data", "shop_db");
    assert.deepEqual(await announced(), ["data leave-behind shop_db shop_dir.data"]);
  });

  it("removes no renamed database that cannot get its earlier name back", async () => {
    const step = "pre_start: [{ command: x, per_replica: false, volumes: [] }]";
    await rig.up(pg("db", step) + WEB);
    await rig.up(pg("pg", step) + WEB, "--yes");
    await rollBack("--yes", {
      reason: "cannot-return",
      service: "shop_db",
      mentions: ["shop_pg", "init steps"],
    });
    assert.match(await rig.mounts(), /shop_pg:shop_dir.data/);
  });
});

describe("the plan of a rollback", () => {
  const spec = (Name: string, Source?: string) => {
    const Mounts = Source ? [{ Type: "volume", Source, Target: "/data" }] : [];
    return { Name, TaskTemplate: { ContainerSpec: { Image: "app", Mounts } } };
  };
  const facts = {
    stack: "shop",
    lagging: [],
    used: new Set<string>(),
    missing: new Map(),
    removed: [],
    isMixed: false,
    recordedVolumes: [],
    volumes: undefined,
  };

  it("counts a task as a writer that its update has not replaced yet", () => {
    const change = { ...facts, live: [spec("a"), spec("b")], returning: [spec("b", "rows")] };
    assert.deepEqual(planRollback(change).obstacles, []);
    assert.deepEqual(
      planRollback({ ...change, lagging: [spec("a", "rows")] }).obstacles.map(
        ({ details }) => details,
      ),
      [{ reason: "second-writer", name: "rows", service: "b", other: "a" }],
    );
  });

  it("asks about a volume that a task has had, although no node has reported it", () => {
    const composed = (source: string) => ({
      ...spec("db", source),
      Labels: { [COMPOSE_LABEL]: "true" },
    });
    const volumes = [{ Name: "old" } as NodeVolume];
    const change = { ...facts, live: [composed("new")], returning: [composed("old")], volumes };
    assert.deepEqual(planRollback(change).questions, []);
    assert.deepEqual(planRollback({ ...change, used: new Set(["new"]) }).questions, [
      "Service db would get the volume old at /data, instead of its data in the volume new.",
    ]);
  });

  it("asks about a volume that is still listed, but as deleted", () => {
    const returning = [{ ...spec("db", "rows"), Labels: { [COMPOSE_LABEL]: "true" } }];
    const asked = (...volumes: Partial<NodeVolume>[]) =>
      planRollback({ ...facts, live: [], returning, volumes: volumes as NodeVolume[] }).questions;
    const deleted = { Name: "rows", DeletedAt: "2026-01-01T00:00:00Z" };
    assert.deepEqual(asked(deleted), [
      "Service db would start empty, because no node has the volume rows any more.",
    ]);
    assert.deepEqual(asked(deleted, { Name: "rows" }), []);
  });

  it("takes away a new mount without a question if no task has had it", () => {
    const web = (...Mounts: object[]) => ({
      Name: "web",
      Labels: { [COMPOSE_LABEL]: "true" },
      TaskTemplate: { ContainerSpec: { Image: "app", Mounts } },
    });
    const live = [web({ Type: "bind", Source: "/srv/files", Target: "/files" })];
    const change = { ...facts, live, returning: [web()], volumes: [] };
    assert.deepEqual(planRollback(change).questions, []);
    assert.equal(planRollback({ ...change, used: new Set(["/srv/files"]) }).questions.length, 1);
  });

  it("has no service under two names after several deployments", () => {
    const change = { ...facts, live: [spec("new", "rows")], returning: [spec("old", "rows")] };
    assert.deepEqual(
      planRollback({ ...change, isMixed: true }).obstacles.map(({ details }) => details),
      [{ reason: "second-writer", name: "rows", service: "old", other: "new" }],
    );
  });
});
