import assert from "node:assert/strict";
import { make } from "../../proto/codec.ts";
import { MountType } from "../../proto/generated.ts";
import { openProjectRig, type ProjectRig } from "./project-rig.ts";

const SHOP = `  db: { image: "db:1", volumes: ["rows:/data"] }
  web: { image: "web:1" }
volumes: { rows: {} }`;

describe("a project with data while its swarm is upgraded from 0.6.0", function () {
  this.timeout(60_000);
  let rig: ProjectRig;

  beforeEach(async () => {
    rig = await openProjectRig();
  });
  afterEach(() => rig.close());

  const setUpgraded = (waitsByDefault: boolean) =>
    rig.cluster.store.update((tx) => {
      for (const node of tx.view.node.all())
        tx.update("node", { ...node, description: { ...node.description!, waitsByDefault } });
    });

  it("gets no label in a swarm that waits by default", async () => {
    await rig.up(SHOP);
    await rig.swarm("service update -d --mount-add source=files,target=/files shop_web");
    assert.equal(await rig.labels("skep.volume"), "");
  });

  it("is sticky while a manager of that release can lead", async () => {
    await setUpgraded(false);
    await rig.up(SHOP);
    assert.equal(await rig.labels("skep.volume"), "shop_db=sticky");
    await rig.swarm("service update -d --mount-add source=files,target=/files shop_web");
    assert.equal(await rig.labels("skep.volume"), "shop_db=sticky shop_web=sticky");
  });

  it("stops first once a bind mount counts as data that was taken for logs", async () => {
    await rig.up(SHOP);
    await rig.cluster.store.update((tx) => {
      const service = tx.view.service.resolve("shop_web");
      const { task } = service.spec!;
      assert(task?.runtime === "container");
      const mounts = [make("Mount", { type: MountType.BIND, source: "/srv/k", target: "/k/logs" })];
      const container = { ...task.container, mounts };
      tx.update("service", {
        ...service,
        spec: { ...service.spec!, task: { ...task, container } },
      });
    });
    await rig.swarm("service update -d --force shop_web");
    const web = (await rig.specs()).find(({ Name }) => Name === "shop_web")!;
    assert.deepEqual(
      [web.UpdateConfig?.Order, web.RollbackConfig?.Order],
      ["stop-first", "stop-first"],
    );
  });

  it("rolls back the user's last change, and not the removal of that label", async () => {
    await setUpgraded(false);
    await rig.up(SHOP);
    const second = SHOP.replace("db:1", "db:2");
    await rig.up(second);
    await setUpgraded(true);
    await rig.up(second);
    // The rig runs no tasks, so no release has served.
    await rig.swarm("stack rollback --force shop");
    const db = (await rig.specs()).find(({ Name }) => Name === "shop_db")!;
    assert.match(db.TaskTemplate.ContainerSpec!.Image!, /^db:1/);
  });

  it("loses nothing but that label when it is deployed after the upgrade", async () => {
    await setUpgraded(false);
    await rig.up(SHOP);
    const templates = async () => (await rig.specs()).map(({ TaskTemplate }) => TaskTemplate);
    const before = await templates();
    await setUpgraded(true);
    await rig.up(SHOP);
    assert.deepEqual([await rig.labels("skep.volume"), await templates()], ["", before]);
  });
});
