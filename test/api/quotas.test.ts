import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { quotaLines, useText, type QuotaRequest } from "../../contract/api/quotas.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import { recordedChanges } from "../../manager/changes/recorded-changes.ts";
import { eventually } from "../fakes/eventually.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("a team's quota", () => {
  let swarm: TeamCluster;
  beforeEach(async () => (swarm = await openTeamCluster()));
  afterEach(() => swarm.close());

  const specOf = (Name: string, Replicas = 1, task = {}): ServiceSpec => ({
    Name,
    Labels: { "skep.team": "red" },
    Mode: { Replicated: { Replicas } },
    TaskTemplate: { ContainerSpec: { Image: "app:1" }, ...task },
  });
  const limit = (body: QuotaRequest) =>
    send(swarm.admin, "POST /skep/v1/teams/:name/quota", { name: "red", body });
  const create = (body: ServiceSpec) => send(swarm.admin, "POST /services/create", { body });
  const read = (id: string) => send(swarm.admin, "GET /services/:id", { id });
  async function update(body: ServiceSpec, rollback?: string): Promise<void> {
    const { ID: id, Version } = await read(body.Name!);
    const query = { version: Version.Index, rollback };
    await send(swarm.admin, "POST /services/:id/update", { id, query, body }).catch((error) =>
      error.code === "out-of-sequence" ? update(body, rollback) : Promise.reject(error),
    );
  }
  const usage = async () =>
    (await send(swarm.admin, "GET /skep/v1/teams"))[0]!.Quota.filter(
      ({ Resource }) => Resource !== "priority",
    )
      .map(useText)
      .join(", ");

  it("caps the priority of each service, not their sum", async () => {
    const ranked = (name: string, priority: string) =>
      create({ ...specOf(name), Labels: { "skep.team": "red", "skep.priority": priority } });
    await ranked("old", "50");
    await limit({ priority: "10" });
    for (const name of ["a", "b"]) await ranked(name, "10");
    await assert.rejects(ranked("c", "11"), /priorities up to 10.*--priority 11 red/);
  });

  for (const places of [5, 19])
    it(`admits ${places} of 20 concurrent requests for ${places} free places`, async () => {
      await limit({ tasks: String(places) });
      const recorded = new Set<string>();
      swarm.cluster.store.onCommit((commit) =>
        recordedChanges(commit).forEach(({ kind }) => recorded.add(kind)),
      );
      const results = await Promise.allSettled(
        Array.from({ length: 20 }, (_, at) => create(specOf(`s${at}`))),
      );
      const refusals = results.flatMap((one) =>
        one.status === "rejected" ? one.reason.details.reason : [],
      );
      assert.deepEqual(refusals, Array(20 - places).fill("quota-exceeded"));
      assert.equal(await usage(), `0, 0B, ${places} of ${places}, 0`);
      assert.deepEqual([...recorded], ["service"]);
    });

  it("counts limits, reservations, ports and the maximum of autoscaling, for its own team only", async () => {
    await assert.rejects(limit({ memory: "8" }), /means 8 bytes/);
    await limit({ cpus: "2", memory: "1g", ports: "0" });
    const Resources = { Limits: { MemoryBytes: 256 << 20 }, Reservations: { NanoCPUs: 1e8 } };
    const spec = specOf("a", 2, { Resources });
    await assert.rejects(
      create(specOf("a")),
      errorWith({ reason: "missing-field", field: "cpus", mentions: ["--limit-cpu"] }),
    );
    await assert.rejects(
      create({ ...spec, EndpointSpec: { Ports: [{ TargetPort: 80 }] } }),
      /quota of ports/,
    );
    const Labels = { ...spec.Labels, "skep.autoscale": "min=1,max=5,cpu=70%" };
    await assert.rejects(create({ ...spec, Labels }), /swarm team update --memory 1.25GiB red/);
    await assert.rejects(create(specOf("a", 40, { Resources })), /--cpus 4 --memory 10GiB red/);
    await create(spec);
    await assert.rejects(update(specOf("a", 2)), /state its share/);
    await create({ ...specOf("b", 3, { Resources }), Labels: { "skep.team": "blue" } });
    await assert.rejects(update(specOf("b", 3, { Resources })), /quota of memory/);
    await limit({ cpus: "none" });
    assert.equal(await usage(), "0.2, 512MiB of 1GiB, 2, 0 of 0");
  });

  it("refuses a stack that an admin gives to the team, unless all its services fit together", async () => {
    for (const name of ["a", "b"])
      await create({ ...specOf(name, 2), Labels: { "com.docker.stack.namespace": "shop" } });
    const assign = (Team?: string) =>
      send(swarm.admin, "POST /skep/v1/ownership", { body: { Kind: "stack", Name: "shop", Team } });
    await limit({ tasks: "3" });
    await assert.rejects(assign("red"), /needs 4 more.*swarm team update --tasks 4 red/);
    await limit({ tasks: "4", memory: "1g" });
    await assert.rejects(assign("red"), /state its share/);
    assert.equal(await usage(), "0, 0B of 1GiB, 0 of 4, 0");
    await limit({ memory: "none" });
    await assign("red");
    assert.equal(await usage(), "0, 0B, 4 of 4, 0");
    await limit({ tasks: "1" });
    await assign("red");
    await assign();
    assert.equal(await usage(), "0, 0B, 0 of 1, 0");
  });

  it("blocks no surge, rollback or reduction", async () => {
    await limit({ tasks: "3" });
    await create(specOf("a", 3));
    const UpdateConfig = { Order: "start-first", Parallelism: 0, MaxFailureRatio: 0, Monitor: 1e6 };
    await update({ ...specOf("a", 3, { ForceUpdate: 1 }), UpdateConfig });
    await eventually(
      "it is updated",
      async () => (await read("a")).UpdateStatus?.State === "completed",
    );
    await update(specOf("a", 1, { ForceUpdate: 1 }));
    await create(specOf("b", 2));
    await update(specOf("a"), "previous");
    assert.equal(await usage(), "0, 0B, 5 of 3 (exceeded), 0");
    await update(specOf("b", 1));
    await assert.rejects(update(specOf("b", 2)), /quota of tasks/);
  });

  it("appears in a stack's plan, and refuses the whole stack before anything is written", async () => {
    const red = await swarm.as("operator", "red");
    const service = "{ image: app, deploy: { replicas: 2 } }";
    const Files = [{ Path: "c.yml", Data: btoa(`services: { a: ${service}, b: ${service} }`) }];
    const stack = {
      name: "shop",
      body: { Files, ComposeFiles: ["c.yml"], ResolveImage: "never" as const },
    };
    await limit({ tasks: "3" });
    await assert.rejects(
      send(red, "POST /skep/v1/stacks/:name", stack),
      /uses 0 of 3, and this needs 4 more/,
    );
    assert.deepEqual(await send(red, "GET /services"), []);
    await limit({ tasks: "4" });
    const plan = await send(red, "POST /skep/v1/stacks/:name/plan", stack);
    assert.ok("Services" in plan);
    assert.deepEqual(quotaLines(plan.Services.flatMap(({ Tasks }) => Tasks.Quota ?? [])), [
      "quota of team red, tasks: 4 of 4 (now 0)",
    ]);
  });
});
