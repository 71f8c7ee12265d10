import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { at, service } from "../fakes/lists.ts";
import { runSwarm } from "./harness.ts";

describe("swarm backup ls", () => {
  let api: FakeDockerApi;
  beforeEach(async () => (api = await FakeDockerApi.open()));
  afterEach(() => api.close());

  it("shows the failed drill of an older set, even if that set had passed one before", async () => {
    const Spec = { ...service("db").Spec, Labels: { "skep.backup.check": "true" } };
    const DrillStatus = { PassedAt: at(0), PassedSets: ["db.1/1"], FailedSets: ["db.1/1"] };
    const backup = {
      ID: "db.1/data/1.tar",
      Set: "db.1/1",
      Service: "db",
      CreatedAt: at(0),
      Size: 1,
      StoredOn: [],
    };
    api.script(({ path }) =>
      path === "/services"
        ? { json: [service("db", { Spec, DrillStatus })] }
        : path === "/skep/v1/volume-backups"
          ? { json: { Backups: [backup], SkippedNodes: [] } }
          : undefined,
    );
    const { out, err } = await runSwarm(["backup", "ls", "--format", "{{.Drill}}"], api);
    assert.equal(out, "failed\n", err);
  });

  it("does not call a set a full archive because it is only off-site", async () => {
    const on = (NodeID: string) => ({ ID: NodeID, Size: 1, StoredOn: [{ NodeID, Node: NodeID }] });
    const json = { Backups: [on("m1"), on("off-site")], SkippedNodes: [] };
    api.script(({ path }) => ({ json: path === "/services" ? [] : json }));
    const { out, err } = await runSwarm(["backup", "ls", "--format", "{{.Added}}"], api);
    assert.equal(out, "all\n-\n", err);
  });
});
