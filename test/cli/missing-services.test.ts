import assert from "node:assert/strict";
import { openProjectRig } from "./project-rig.ts";
import { openReleaseRig, type ReleaseRig } from "./release-rig.ts";

describe("a service that is named without its stack", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;

  before(async () => {
    rig = await openReleaseRig();
    await rig.deploy('  web: { image: "web:1" }\n  my_db: { image: "db:1" }\n', 0, "-d");
    await rig.swarm("service create -d --no-resolve-image --name own_cache cache:1");
  });
  after(() => rig.close());

  for (const line of [
    "logs web",
    "ps web",
    "task why web",
    "service exec web true",
    "service inspect web",
    "service rm web",
    "service scale web=2",
    "service update --force web",
  ])
    it(`is suggested by swarm ${line}`, async () => {
      assert.match(await rig.swarm(line, 1), /no such .*: web\..*\nDid you mean app_web\?\n$/);
    });

  it("is suggested after an operation, unless a service has the name that was given", async () => {
    assert.match(await rig.swarm("backup create web", 1), /\nDid you mean app_web\?\n$/);
    await rig.swarm("service create -d --no-resolve-image --name my_db db:1");
    assert.doesNotMatch(await rig.swarm("backup create my_db", 1), /Did you mean/);
  });

  it("is not suggested for a part of its name, or if it is in no stack", async () => {
    for (const name of ["db", "cache"])
      assert.doesNotMatch(await rig.swarm(`logs ${name}`, 1), /Did you mean/);
  });
});

describe("a service of a project that was taken down", () => {
  it("is missing with the advice to start the project", async () => {
    const rig = await openProjectRig();
    try {
      await rig.up('  db: { image: "db:1", volumes: ["data:/data"] }\nvolumes: { data: {} }');
      assert.doesNotMatch(await rig.swarm("backup create shop_db", 1), /taken down/);
      await rig.swarm("stack rm shop");
      for (const line of ["backup create shop_db", "logs shop_db"])
        assert.match(await rig.swarm(line, 1), /\nProject shop was taken down.*swarm up/);
      assert.doesNotMatch(await rig.swarm("logs shop_other", 1), /taken down/);
    } finally {
      await rig.close();
    }
  });
});
