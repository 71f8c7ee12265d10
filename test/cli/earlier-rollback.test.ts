import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { openReleaseRig, QUICK, type ReleaseRig } from "./release-rig.ts";

const web = (tag: number, more = "") =>
  `  web: { image: "web:${tag}", deploy: { ${more} ${QUICK}, rollback_config: { monitor: 1h } } }\n`;

describe("a rollback that is still monitored", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;
  const status = async () =>
    (await send(rig.admin, "GET /services/:id", { id: "app_web" })).UpdateStatus;

  beforeEach(async () => {
    rig = await openReleaseRig();
    await rig.deploy(web(1));
    await rig.deploy(web(2));
    await rig.swarm("service rollback app_web");
  });
  afterEach(() => rig.close());

  for (const lines of [
    ["service update --label-add a=b app_web"],
    ["service scale app_web=2"],
    ["stop app_web", "start app_web"],
  ])
    it(`is no failure of: ${lines.join("; ")}`, async () => {
      for (const line of lines) await rig.swarm(line);
      assert.equal((await status())?.State, "rollback_started");
    });

  for (const [title, more] of [
    ["nothing", ""],
    ["a label", "labels: { a: b },"],
  ])
    it(`is no failure of a deployment that changes ${title}`, async () => {
      await rig.deploy(web(1, more));
      assert.equal((await status())?.State, "rollback_started");
    });

  it("is no failure of the command that continues it", async () => {
    await rig.swarm("service update --pause app_web");
    assert.match(await rig.swarm("service update --continue app_web"), /app_web converged/);
  });

  it("does not excuse the next rollback", async () => {
    await rig.swarm("service update -d --label-add a=b app_web");
    assert.equal((await status())?.ChangedSince, true);
    await rig.swarm("service rollback -d app_web");
    assert.equal((await status())?.ChangedSince, undefined);
  });
});
