import assert from "node:assert/strict";
import { planVolumeRemoval } from "../../client/stack/own-volumes.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { nameOf } from "../../model/owner.ts";
import { assertMentions } from "../assert-error.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import { answering } from "./project-rig.ts";

const service = (name: string, more = "") => `  ${name}: { image: "${name}:1", ${more} }\n`;

describe("swarm compose down", function () {
  this.timeout(30_000);
  let rig: ComposeRig;

  beforeEach(async () => (rig = await openComposeRig()));
  afterEach(() => rig.close());

  it("removes the project, succeeds again, and leaves the site for the next up", async () => {
    rig.project(service("db") + service("web", "depends_on: [db]"));
    await rig.deploy("--https web=shop.test:80");
    assert.match(
      await rig.compose("down"),
      /service shop_web[^]*service shop_db[^]*network shop_default/,
    );
    assert.equal(await rig.names(), "");
    assert.match(await rig.compose("down"), /No service of project shop had to be removed/);
    await rig.deploy();
    assert.equal(await rig.labels("skep.https"), "shop_web=shop.test:80");
    await rig.swarm("down -p shop");
    assert.equal(await rig.names(), "");
  });

  it("removes a named service, but neither its dependencies nor its dependents", async () => {
    rig.project(
      service("db") + service("web", "depends_on: [db]") + service("cdn", "depends_on: [web]"),
    );
    await rig.deploy();
    await rig.compose("down web wbe", 1);
    assert.doesNotMatch(await rig.compose("down web"), /network/);
    assert.equal(await rig.names(), "cdn db");
  });

  it("asks for the networks only with the last service, since that takes more rights", async () => {
    rig.project(service("db") + service("web"));
    await rig.deploy();
    const asked = new Map<string, string>();
    rig.cluster.store.onCommit(({ events }) => {
      for (const event of events)
        if (event.kind === "service" && event.object.intent)
          asked.set(nameOf(event.object), event.object.intent.stack);
    });
    await rig.compose("down web");
    assert.match(await rig.compose("down db"), /network shop_default/);
    assert.deepEqual(Object.fromEntries(asked), { shop_web: "", shop_db: "shop" });
  });

  it("names the orphans and the services of other profiles that it leaves", async () => {
    const tool = service("tool", "profiles: [tools]");
    rig.project(service("web") + service("old") + tool);
    await rig.deploy("--profile tools");
    rig.project(service("web") + tool);
    assert.match(
      await rig.compose("down"),
      /tool stays, because its profile[^]*old stays, because it is not/,
    );
    await rig.compose("down --remove-orphans");
    assert.equal(await rig.names(), "tool");
    await rig.compose("--profile tools down");
    assert.equal(await rig.names(), "");
  });

  it("kills the tasks sooner with -t, and starts them again with up", async () => {
    rig.project(service("web"));
    await rig.deploy();
    const timeouts = new Set<number>();
    rig.cluster.store.onCommit(({ events }) => {
      for (const event of events)
        if (event.kind === "service" && event.object.spec?.stopped)
          timeouts.add(event.object.spec.stopTimeoutNs?.value ?? 0);
    });
    await rig.compose("down -t 1");
    assert.deepEqual([...timeouts], [1e9]);
    await rig.deploy();
    assert.equal(await rig.labels("skep.stopped"), "");
  });

  it("has rm for the services that are stopped", async () => {
    rig.project(service("db") + service("web"));
    await rig.deploy();
    assert.match(await rig.compose("rm -f"), /No stopped services/);
    await rig.compose("stop web");
    assert.match(await rig.compose("rm", 1), /add --force/);
    await rig.compose("rm -f");
    assert.equal(await rig.names(), "db");
    await rig.compose("rm -s -f db");
    assert.equal(await rig.names(), "");
  });

  describe("--volumes", () => {
    const VOLUMES = "volumes: { rows: , up: , theirs: { external: true } }";
    const db = service("db", 'volumes: ["rows:/rows", "./data:/data", "theirs:/t", /cache]');
    const web = (name: string) => service(name, 'volumes: ["up:/up"]');
    const removed = () => rig.cluster.removedVolumes.toSorted().join(" ");
    let unnamed: string;

    beforeEach(async () => {
      rig.project(db + web("web") + web("worker") + VOLUMES);
      await rig.deploy();
      unnamed = /shop_db\.\w+\./.exec(await rig.mounts())![0] + 1;
      const names = [
        "shop_rows",
        "shop_up",
        "shop_dir.data",
        "theirs",
        "shop_earlier",
        "other_rows",
      ];
      for (const name of [...names, unnamed, "shop_db.1.x-0.skep-image"]) await rig.fill(name);
    });

    it("changes nothing without a yes", async () => {
      assert.match(await rig.compose("down -v", 1), /shop_rows[^]*add --yes/);
      await rig.compose("down -v", 130, answering("n"));
      assert.deepEqual([await rig.names(), removed()], ["db web worker", ""]);
    });

    it("deletes what Compose deletes, also after an earlier down", async () => {
      await rig.compose("down");
      assert.equal(removed(), "");
      const said = await rig.compose("down -v", 0, answering("y"));
      assert.equal(
        removed(),
        [unnamed, "shop_db.1.x-0.skep-image", "shop_rows", "shop_up"].toSorted().join(" "),
      );
      assertMentions(said, "shop_dir.data stays", "theirs stays");
    });

    it("of rm deletes only the volumes without a name, of the services that it removes", async () => {
      await rig.compose("stop web");
      await rig.compose("rm -f -v");
      assert.deepEqual([await rig.names(), removed()], ["db worker", ""]);
      assert.match(await rig.compose("rm -s -v db", 1), /skep-image[^]*add --force/);
      assert.equal(removed(), "");
      await rig.compose("rm -fsv db");
      assert.equal(removed(), [unnamed, "shop_db.1.x-0.skep-image"].toSorted().join(" "));
    });

    it("of rm keeps a volume that has been given a name", async () => {
      const named = db.replace(" /cache]", ' "cache:/cache"]');
      rig.project(named + VOLUMES.replace("rows: ,", "rows: , cache: ,"));
      await rig.deploy("--prune --data keep");
      assert.ok((await rig.mounts()).includes(unnamed.slice(0, -1)));
      await rig.compose("rm -fsv db");
      assert.equal(removed(), "shop_db.1.x-0.skep-image");
    });

    it("keeps a volume that another service uses", async () => {
      assert.match(await rig.compose("down -v --yes web"), /shop_up stays: shop_worker uses it/);
      await rig.compose("down -v --yes db");
      assert.doesNotMatch(removed(), /shop_up/);
      assert.match(removed(), /shop_rows/);
    });

    it("keeps a named volume that has come to stand for a directory", async () => {
      rig.project(db.replace("rows:/", "./rows:/") + VOLUMES);
      await rig.deploy("--prune --data keep");
      await rig.swarm("down -p shop -v --yes");
      assert.doesNotMatch(removed(), /shop_rows|shop_dir/);
      assert.match(removed(), /shop_up/);
    });
  });
});

describe("the volumes that down deletes", () => {
  const copy = (Name: string, fields: Partial<NodeVolume>) =>
    ({ Name, Labels: {}, Users: [], ...fields }) as NodeVolume;
  const plan = (Source: string, volumes: readonly NodeVolume[]) => {
    const VolumeOptions = { Labels: { "com.docker.stack.namespace": "shop" } };
    const Mounts = [{ Type: "volume" as const, Source, Target: "/a", VolumeOptions }];
    const described = [{ Name: "shop_db", TaskTemplate: { ContainerSpec: { Mounts } } }];
    const facts = { stack: "shop", described, deployed: [], staying: [], recorded: [], volumes };
    return planVolumeRemoval(facts).deleted;
  };

  it("are not those with a fixed name that production has used first", () => {
    assert.deepEqual(plan("rows", [copy("rows", { Owner: "prod" })]), []);
    assert.equal(plan("rows", [copy("rows", { Owner: "shop" })]).length, 1);
  });

  it("are not all that a template would match", () => {
    assert.deepEqual(plan("shop_{{.Task.Slot}}", [copy("shop_rows", { Owner: "shop" })]), []);
  });

  it("end with the current copy", () => {
    const copies = [copy("shop_a", { State: "current" }), copy("shop_a", { State: "superseded" })];
    assert.deepEqual(plan("shop_a", copies), copies.toReversed());
  });
});
