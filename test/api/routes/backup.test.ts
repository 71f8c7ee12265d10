import assert from "node:assert/strict";
import { Rig } from "../rig.ts";

describe("backups over the API", () => {
  let rig: Rig;
  beforeEach(async () => {
    rig = await Rig.open();
  });
  afterEach(() => rig.close());

  it("are streamed from managers", async () => {
    assert.equal((await rig.get("/skep/v1/backup")).status, 503);
    rig.node.activate();
    const reply = await rig.get("/skep/v1/backup");
    assert.deepEqual([reply.status, reply.text], [200, "the whole state"]);
    assert.equal(reply.headers["content-type"], "application/octet-stream");
  });

  it("need an upgraded connection to be restored", async () => {
    const reply = await rig.post("/skep/v1/restore", {});
    assert.equal(reply.status, 400);
    assert.match(reply.message(), /send Connection: Upgrade/);
  });

  it("are followed by workers that learn the new manager's address", async () => {
    rig.node.activate();
    assert.equal((await rig.post("/skep/v1/managers", { Addrs: [] })).status, 400);
    assert.equal((await rig.post("/skep/v1/managers", { Addrs: ["fd00::1"] })).status, 200);
    assert.deepEqual(rig.node.rejoins, [["[fd00::1]:2377"]]);
  });
});
