import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import SwaggerParser from "@apidevtools/swagger-parser";
import { generateSource } from "oazapfts";
import type { DeployedStack, PlannedStack } from "../../../contract/api/stack-types.ts";
import { OPENAPI } from "../../../contract/routes/openapi.ts";
import { splitKey } from "../../../contract/routes/route.ts";
import { SKEP_ROUTES } from "../../../contract/routes/skep.ts";
import type { BodyOf, QueryOf, ResponseOf } from "../../../contract/routes/table.ts";
import { sandboxRefusal } from "../../../worker/runtime/process/sandbox.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { skipWhere } from "../../skip-where.ts";
import { until, useCluster } from "../../system/cluster.ts";
import { openIdentityProvider } from "../../fakes/identity-provider.ts";
import { checkedRequest } from "./checked-request.ts";

type Key = keyof typeof SKEP_ROUTES;
interface Input<K extends Key> {
  /** The parameter in the path. */
  readonly ref?: string;
  readonly query?: QueryOf<K>;
  readonly body?: BodyOf<K>;
  readonly node?: string;
}
type Generated<T> = (name: string, body: object) => Promise<{ status: number; data: T }>;

/** Every other route needs a `call` in one of the tests below. */
const NOT_CALLED: Partial<Record<Key, string>> = {
  "POST /skep/v1/images/push": "needs a container engine",
  "POST /skep/v1/services/run": "has no JSON; test/cli/compose-run.long.test.ts calls it",
  "POST /skep/v1/tasks/:id/archive":
    "needs an engine; test/docker/system/compose-commands.long.test.ts calls it",
  "POST /skep/v1/images/build": "needs a container engine",
  "POST /skep/v1/services/:id/move": "has no JSON; test/system/volume-story.long.test.ts calls it",
  "POST /skep/v1/volumes/:name/restore":
    "has no JSON; test/system/volume-story.long.test.ts calls it",
  "POST /skep/v1/volumes/:name/choose": "needs competing copies of a volume",
  "POST /skep/v1/nodes/:id/recover-volumes": "needs a scheduled backup, which takes a minute",
  "POST /skep/v1/services/:id/drill":
    "needs an engine; test/docker/system/drills.long.test.ts calls it",
  "POST /skep/v1/services/:id/backup": "needs root; test/system/offsite.long.test.ts calls it",
  "POST /skep/v1/services/:id/read-files": "needs a scheduled backup, which takes a minute",
  "POST /skep/v1/services/:id/restore-files": "needs a scheduled backup, which takes a minute",
  "POST /skep/v1/services/:id/restore": "needs a scheduled backup, which takes a minute",
  "POST /skep/v1/sites/maintenance": "needs a site; test/api/site-maintenance.test.ts calls it",
  "POST /skep/v1/offsite": "needs restic; test/system/offsite.long.test.ts calls it",
  "POST /skep/v1/offsite/restore-images": "needs restic; test/system/offsite.long.test.ts calls it",
  "POST /skep/v1/offsite/copy": "needs restic; test/system/offsite.long.test.ts calls it",
  "DELETE /skep/v1/offsite": "needs restic; test/system/offsite.long.test.ts calls it",
  "POST /skep/v1/volume-backups/plan-restore":
    "needs root; test/system/project-backups.long.test.ts calls it",
  "POST /skep/v1/volume-backups/restore":
    "needs root; test/system/project-backups.long.test.ts calls it",
  "POST /skep/v1/stacks/:name/backup":
    "needs root; test/system/project-backups.long.test.ts calls it",
  "POST /skep/v1/volume-backups/read": "needs a scheduled backup, which takes a minute",
  "DELETE /skep/v1/volume-backups": "needs a scheduled backup, which takes a minute",
  "POST /skep/v1/login": "needs a token over TLS; test/cli/login.test.ts calls it",
  "POST /skep/v1/login/keys": "needs a token over TLS; test/cli/login.test.ts calls it",
  "DELETE /skep/v1/login": "needs a token over TLS; test/cli/login.test.ts calls it",
  "POST /skep/v1/proxy/account": "needs an ACME server; test/cli/sites/account.test.ts calls it",
  "POST /skep/v1/renewals": "needs a site; test/cli/sites/renew.test.ts calls it",
  "POST /skep/v1/recovery": "needs a swarm that has lost its quorum",
  "POST /skep/v1/restore": "needs a node outside the swarm",
};
const NEED_ROOT: readonly Key[] = [
  "POST /skep/v1/volumes/:name/backup",
  "DELETE /skep/v1/volumes/:name",
];

const COMPOSE = `
services:
  web:
    image: process
    command: [sleep, "3600"]
    environment: [EDITION]
    networks: [host]
    deploy:
      replicas: 2
      labels: { skep.runtime: process, skep.update.steps: "50%,wait" }
      update_config: { max_failure_ratio: 0.5, monitor: 1h }
      resources: { reservations: { memory: 8M } }
networks:
  host: { external: true }
`;

function stackOf(EDITION: string, text = COMPOSE): BodyOf<"POST /skep/v1/stacks/:name"> {
  const Files = [{ Path: "compose.yaml", Data: btoa(text) }];
  return { Files, ComposeFiles: ["compose.yaml"], Variables: { EDITION }, ResolveImage: "never" };
}

/** An empty list would match any schema. */
function assertFilled(list: readonly unknown[] | undefined): void {
  assert(list?.length, "the list is empty");
}

describe("the OpenAPI document and a real swarmd", () => {
  const cluster = useCluster(1, 0);
  const called = new Set<string>();
  const webhook = http.createServer((_, response) => response.end());
  const port = (): number => (webhook.address() as AddressInfo).port;
  const [web, m1] = [{ ref: "shop_web" }, { ref: "m1" }];

  /** Expects a success that is as documented. */
  async function call<K extends Key>(key: K, input: Input<K> = {}): Promise<ResponseOf<K>> {
    const { method, path: pattern } = splitKey(key);
    const query = new URLSearchParams(input.query as Record<string, string>).toString();
    const url = `${pattern.replace(/:\w+/, input.ref ?? "")}?${query}`;
    const headers = SKEP_ROUTES[key].traits.includes("upgrades")
      ? { Connection: "Upgrade", Upgrade: "tcp" }
      : undefined;
    const reply = await checkedRequest(
      cluster.node(input.node ?? "m1").socket,
      method,
      url,
      input.body,
      headers,
    );
    assert(reply.status < 300, `${key}: ${reply.status} ${reply.text}`);
    called.add(key);
    return (
      reply.headers["content-type"]?.endsWith("json") ? reply.json() : undefined
    ) as ResponseOf<K>;
  }

  async function fetchOverSocket(
    url: string,
    { method = "GET", body, headers }: RequestInit,
  ): Promise<Response> {
    const sent = Object.fromEntries(new Headers(headers));
    const reply = await checkedRequest(cluster.node("m1").socket, method, url, body, sent);
    return new Response(reply.text, {
      status: reply.status,
      headers: reply.headers as Record<string, string>,
    });
  }

  before(() => once(webhook.listen(0, "127.0.0.1"), "listening"));
  after(() => webhook.close().closeAllConnections());

  it("serves a document that a standard validator accepts", async () => {
    const served = await call("GET /skep/v1/openapi.json");
    assert.deepEqual(served, OPENAPI);
    await SwaggerParser.validate(served as never);
  });

  it("plans and deploys a stack for a generated client", async () => {
    const file = path.join(cluster.root, "client.mts");
    fs.writeFileSync(
      file,
      await generateSource((await call("GET /skep/v1/openapi.json")) as never),
    );
    fs.symlinkSync(
      path.join(import.meta.dirname, "../../../node_modules"),
      path.join(cluster.root, "node_modules"),
    );
    const client = (await import(file)) as {
      defaults: object;
      planStack: Generated<PlannedStack>;
      deployStack: Generated<DeployedStack>;
    };
    Object.assign(client.defaults, { fetch: fetchOverSocket });

    const plan = await client.planStack("shop", stackOf("1"));
    assert.equal(plan.status, 200, JSON.stringify(plan.data));
    assert.equal(plan.data.Services[0]?.Action, "create");
    const deployed = await client.deployStack("shop", { ...stackOf("1"), Planned: plan.data.ID });
    assert.equal(deployed.data.Services[0]?.Name, web.ref);
    await cluster.running(web.ref, 2);
  });

  it("describes tasks and access to them", async () => {
    const ref = (await cluster.running(web.ref, 2))[0]?.ID ?? "";
    assertFilled((await call("GET /skep/v1/tasks/:id/top", { ref })).Processes);
    assert((await call("GET /skep/v1/stats", { query: { task: [ref] } })).Time);
    await call("POST /skep/v1/tasks/:id/signal", { ref, query: { signal: "SIGCONT" } });
    await call("POST /skep/v1/tasks/:id/exec", { ref, body: { Command: ["true"] } });
    await call("POST /skep/v1/tasks/:id/dial", { ref, query: { port: port() } });
    await call("POST /skep/v1/services/:id/run", { ...web, body: { Command: ["true"] } });
  });

  it("describes a service that cannot be scheduled", async () => {
    const shape = {
      script: "true",
      template: {
        Placement: { Constraints: ["node.labels.disk==ssd"] },
        Resources: { Reservations: { NanoCPUs: 1e8 } },
      },
      spec: { Labels: { "skep.runtime": "process", "skep.autoscale": "min=1,max=2,cpu=70%" } },
    };
    await call("POST /skep/v1/services/plan", { body: cluster.spec("stuck", shape) as never });
    await cluster.create("stuck", shape);
    const { ID: ref } = await until("the task is pending", async () =>
      (await cluster.tasks("stuck")).find(({ Status }) => Status.Err),
    );
    assertFilled((await call("GET /skep/v1/tasks/:id/why", { ref })).Nodes[0]?.Lacks);
    assertFilled((await call("GET /skep/v1/health", { query: { fresh: true } })).Findings);
    await call("GET /skep/v1/services/:id/autoscale", { ref: "stuck" });
    await call("DELETE /skep/v1/tasks/:id", { ref });
  });

  it("describes the nodes", async () => {
    await cluster.join(await cluster.add("w1"), "Worker");
    await cluster.allReady();
    assertFilled(await call("GET /skep/v1/nodes/load"));
    assertFilled(await call("GET /skep/v1/nodes/times"));
    assertFilled(await call("GET /skep/v1/managers"));
    assertFilled((await call("GET /skep/v1/recovery")).Managers);
    assertFilled((await call("GET /skep/v1/nodes/what-if", { query: { down: ["m1"] } })).Services);
    await until(
      "a move is planned",
      async () =>
        (await call("POST /skep/v1/services/rebalance", { body: { DryRun: true } })).Moves[0],
    );
    await call("GET /skep/v1/moves");
    await call("GET /skep/v1/host");
    await call("GET /skep/v1/images");
    await call("GET /skep/v1/images/kept");
    await call("GET /skep/v1/offsite/contents");
    await call("GET /skep/v1/volumes");
    await call("GET /skep/v1/volume-backups");
    await call("GET /skep/v1/volume-operations");
    await call("GET /skep/v1/offsite");
    await call("GET /skep/v1/nodes/:id/drain-plan", m1);
    await call("GET /skep/v1/nodes/:id/plan", { ...m1, query: { availability: "drain" } });
    await call("GET /skep/v1/services/:id/move-plan", { ...web, query: { slot: 1, node: "w1" } });
    await call("POST /skep/v1/nodes/evict");
  });

  it("describes a local volume", async function () {
    skipWhere(this, sandboxRefusal());
    const Target = fs.mkdtempSync(path.join(cluster.root, "mount-"));
    const container = { Mounts: [{ Type: "volume", Source: "data", Target }] };
    await cluster.create("db", { script: "exec sleep 3600", container });
    const ref = (await cluster.running("db", 1))[0]?.NodeID;
    assertFilled((await call("GET /skep/v1/volumes", { query: { size: true } })).Volumes[0]?.Users);
    assertFilled(
      (await call("GET /skep/v1/nodes/:id/drain-plan", { ref, query: { withData: true } })).Moves,
    );
    await call("POST /skep/v1/volumes/:name/backup", { ref: "data" });
    await cluster.removeService("db");
    await until("the volume is unused", async () => {
      await call("DELETE /skep/v1/volumes/:name", { ref: "data", query: { force: true } });
      return true;
    });
  });

  it("describes networks", async () => {
    await cluster.node("m1").post("/networks/create", { Name: "back", Driver: "overlay" });
    await until(
      "the network has a subnet",
      async () =>
        (await call("GET /skep/v1/networks/usage")).Networks.find(({ Name }) => Name === "back")
          ?.Subnets[0],
    );
    const body = { AddSubnets: [{ Subnet: "10.99.0.0/24" }] };
    await call("POST /skep/v1/networks/:id/update", { ref: "back", body });
    await call("GET /skep/v1/nodes/:id/networks", m1);
    await call("POST /skep/v1/nodes/:id/networks/repair", m1);
  });

  it("describes access, notifications and the record of changes", async () => {
    await call("GET /skep/v1/whoami");
    await call("POST /skep/v1/dashboard/links", { body: { Origin: "https://swarm.example.com" } });
    const token = await call("POST /skep/v1/join-tokens", {
      body: { Name: "a", Lifetime: 3600e9 },
    });
    assertFilled(await call("GET /skep/v1/join-tokens"));
    await call("DELETE /skep/v1/join-tokens/:id", { ref: token.ID });
    await call("POST /skep/v1/receivers", {
      body: { Name: "ops", URL: `http://127.0.0.1:${port()}` },
    });
    await call("POST /skep/v1/receivers/:id/test", { ref: "ops" });
    assertFilled(await call("GET /skep/v1/receivers"));
    await call("DELETE /skep/v1/receivers/:id", { ref: "ops" });
    await call("POST /skep/v1/teams", { body: { Name: "limited", Quota: { tasks: "2" } } });
    await call("POST /skep/v1/networks/plan", { body: { Name: "planned", Driver: "overlay" } });
    await call("GET /skep/v1/rule-exceptions");
    await call("POST /skep/v1/teams/:name/quota", { ref: "limited", body: { cpus: "1.5" } });
    await call("POST /skep/v1/teams/:name/domains", { ref: "limited", body: { Add: ["a.test"] } });
    await call("POST /skep/v1/proxy", {
      body: { Image: "caddy:2", Constraints: ["node.role==manager"] },
    });
    await call("GET /skep/v1/proxy");
    await call("GET /skep/v1/sites");
    await call("GET /skep/v1/renewals");
    await call("DELETE /skep/v1/proxy");
    await call("POST /skep/v1/teams/:name/notify", {
      ref: "limited",
      body: { Address: "chat.test" },
    });
    assertFilled(await call("GET /skep/v1/teams"));
    await call("DELETE /skep/v1/teams/:name", { ref: "limited" });
    await checkedRequest(cluster.node("m1").socket, "POST", "/configs/create", {
      Name: "page",
      Data: "eA==",
    });
    await call("POST /skep/v1/ownership", { body: { Kind: "config", Name: "page" } });
    await call("POST /skep/v1/sharing", { body: { Kind: "config", Name: "page", Shared: true } });
    assertFilled((await call("GET /skep/v1/changes", { query: { verify: true } })).Changes);
    await call("GET /skep/v1/backup");
  });

  it("describes the identity provider", async () => {
    const provider = await openIdentityProvider("https://swarm.example.com", {});
    await call("POST /skep/v1/oidc", { body: provider.settings }).finally(() => provider.close());
    await call("GET /skep/v1/oidc");
    await call("DELETE /skep/v1/oidc");
  });

  it("describes the update and removal of a stack", async () => {
    const ref = "shop";
    const invalid = { ref, query: { problems: true }, body: stackOf("2", "services: 1") };
    assert("Problems" in (await call("POST /skep/v1/stacks/:name/plan", invalid)));
    await call("POST /skep/v1/stacks/:name/plan", { ref, body: stackOf("2") });
    await call("POST /skep/v1/stacks/:name", { ref, body: stackOf("2") });
    assertFilled((await call("GET /skep/v1/stacks/:name/files", { ref })).Files);
    assertFilled(await call("GET /skep/v1/stacks"));
    const { Record } = await call("GET /skep/v1/stacks/:name", { ref });
    await call("POST /skep/v1/stacks/:name/commit", {
      ref,
      body: { Version: Record!.Version, Record: Record! },
    });
    await until("the update is in progress", () => call("POST /skep/v1/services/:id/pause", web));
    await call("POST /skep/v1/services/:id/continue", web);
    await call("POST /skep/v1/services/:id/abort", web);
    await call("POST /skep/v1/stacks/:name/rollback", { ref, body: {} });
    assertFilled((await call("GET /skep/v1/services/:id/history", web)).Revisions);
    const { ID } = (
      await checkedRequest(cluster.node("m1").socket, "GET", "/services/shop_web")
    ).json() as { ID: string };
    assertFilled(await call("GET /skep/v1/rollouts", { query: { services: [ID] } }));
    await call("GET /skep/v1/usage");
    await call("GET /skep/v1/nodes/:id/usage", m1);
    await call("GET /skep/v1/services/:id/usage", web);
    const stop = { body: { Action: "stop", Stack: ref } } as const;
    assertFilled((await call("POST /skep/v1/intents", stop)).Targets);
    assertFilled(
      (await call("DELETE /skep/v1/stacks/:name", { ref, query: { detach: true } })).Steps,
    );
  });

  it("describes the access port, invitations, tokens and role bindings", async () => {
    await call("POST /skep/v1/access-port", { body: { Port: await reservePort() } });
    assertFilled((await call("GET /skep/v1/access-port")).Managers);
    await call("POST /skep/v1/role-bindings", { body: { User: "zoe", Role: "viewer" } });
    assertFilled(await call("GET /skep/v1/role-bindings"));
    await call("POST /skep/v1/invitations", { body: { User: "zoe" } });
    await call("POST /skep/v1/tokens", { body: { Name: "job", Role: "viewer" } });
    assertFilled(await call("GET /skep/v1/tokens"));
    await call("DELETE /skep/v1/tokens/:id", { ref: "job" });
    await call("DELETE /skep/v1/role-bindings", { query: { user: "zoe", all: true } });
    await call("DELETE /skep/v1/access-port");
  });

  it("describes changes of addresses", async () => {
    await call("POST /skep/v1/managers", { node: "w1", body: { Addrs: [cluster.addr] } });
    await call("POST /skep/v1/addresses", {
      node: "w1",
      body: { AdvertiseAddr: cluster.node("w1").address },
    });
  });

  it("has been compared on every route but those listed with a reason", () => {
    const excused = [...Object.keys(NOT_CALLED), ...(sandboxRefusal() ? NEED_ROOT : [])];
    const left = Object.keys(SKEP_ROUTES).filter((key) => !called.has(key));
    assert.deepEqual(left.toSorted(), excused.toSorted());
  });
});
