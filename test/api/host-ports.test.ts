import assert from "node:assert/strict";
import { send, type Api } from "../../client/api.ts";
import type { Port } from "../../contract/api/types.ts";
import { eventually } from "../fakes/eventually.ts";
import { assertMentions } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("ports that the hosts use", () => {
  let swarm: TeamCluster;
  let operator: Api;
  beforeEach(async () => {
    swarm = await openTeamCluster();
    operator = await swarm.as("operator");
    await swarm.cluster.store.update((tx) => {
      const [node] = tx.view.node.all();
      const description = { ...node!.description!, hostPorts: ["2222/tcp", "30000/tcp"] };
      tx.update("node", { ...node!, description });
    });
  });
  afterEach(() => swarm.close());

  const specOf = (port: Port) => ({
    Name: "git",
    Mode: { Replicated: { Replicas: 0 } },
    TaskTemplate: { ContainerSpec: { Image: "git:1" } },
    EndpointSpec: { Ports: [{ TargetPort: 22, ...port }] },
  });
  const read = () => send(swarm.admin, "GET /services/:id", { id: "git" });
  const published = (port: number) =>
    eventually(
      "the port is allocated",
      async () => (await read()).Endpoint?.Ports?.[0]?.PublishedPort === port,
    );
  async function update(PublishedPort: number, rollback?: string) {
    const query = { version: (await read()).Version.Index, rollback };
    return send(operator, "POST /services/:id/update", {
      id: "git",
      query,
      body: specOf({ PublishedPort }),
    });
  }

  it("are refused to an operator, also in a plan", async () => {
    for (const port of [
      { PublishedPort: 2222 },
      { PublishedPort: 22 },
      { PublishedPort: 22, PublishMode: "host" },
    ])
      for (const route of ["POST /services/create", "POST /skep/v1/services/plan"] as const)
        await assert.rejects(send(operator, route, { body: specOf(port) }), {
          code: "denied",
          message: /is used by/,
        });
    await send(operator, "POST /services/create", {
      body: specOf({ PublishedPort: 2222, Protocol: "udp" }),
    });
  });

  it("give an admin a warning, and an operator can keep them but not get them back", async () => {
    const { Warnings } = await send(swarm.admin, "POST /services/create", {
      body: specOf({ PublishedPort: 2222 }),
    });
    assertMentions(String(Warnings), "2222/tcp", "a program");
    await published(2222);
    await update(2222);
    await update(2223);
    await published(2223);
    await assert.rejects(update(2222), { code: "denied" });
    for (const target of ["previous", "1"])
      await assert.rejects(update(2223, target), { code: "denied" });
  });

  it("are skipped when the swarm chooses a port", async () => {
    await send(operator, "POST /services/create", { body: specOf({}) });
    await published(30_001);
  });
});
