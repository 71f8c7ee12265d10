import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client, type Followed, type ServiceSpec, type StackPlan } from "../../client/index.ts";
import { Mirror } from "../../client/follow/mirror.ts";
import { call } from "../../tools/demo/api.ts";
import type { SecretOrConfig } from "../../contract/api/types.ts";
import { PocketCluster } from "../api/pocket-cluster.ts";
import { eventually } from "../fakes/eventually.ts";

const QUICK = "update_config: { monitor: 1ms }";
const NEVER = { resolveImage: "never" } as const;

const spec = (Name: string, more: Partial<ServiceSpec> = {}): ServiceSpec => ({
  Name,
  TaskTemplate: { ContainerSpec: { Image: "x:1" } },
  ...more,
});

describe("the client library, and the routes built on it", function () {
  this.timeout(20_000);
  let directory: string;
  let cluster: PocketCluster;
  let client: Client;

  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-client-"));
    const socket = join(directory, "s.sock");
    cluster = await PocketCluster.open(socket);
    await call(socket, "POST", "/swarm/init", { ListenAddr: "0.0.0.0:2377" });
    client = await Client.open({ host: `unix://${socket}` });
  });

  afterEach(async () => {
    await cluster.close();
    await rm(directory, { recursive: true, force: true });
  });

  async function load(text: string) {
    const file = join(directory, "compose.yaml");
    await writeFile(file, text);
    return client.loadStack([file], { name: "app", variables: {} });
  }

  const names = async () => (await client.services()).map(({ Spec }) => Spec.Name ?? "").toSorted();

  it("plans a stack, deploys it, waits for it and removes it", async () => {
    const web = (image: string) =>
      load(`services: { web: { image: "${image}", deploy: { ${QUICK} } } }`);
    const deployed = await client.deployStack(await web("x:1"), NEVER);
    const [result] = await client.waitForStack(deployed);
    assert.deepEqual([result?.name, result?.state], ["app_web", "running"]);
    const { Services } = await client.planStack(await web("x:2"), NEVER);
    assert.deepEqual(Services[0]?.Fields, [{ Field: "Image", Before: "x:1", After: "x:2" }]);
    await client.removeStack("app");
    assert.deepEqual(await names(), []);
  });

  const { TaskTemplate: task } = spec("web");
  const CHANGES: Record<string, Partial<ServiceSpec>> = {
    network: { TaskTemplate: { ...task, Networks: [{ Target: "back" }] } },
    port: { EndpointSpec: { Ports: [{ TargetPort: 80 }] } },
    constraint: { TaskTemplate: { ...task, Placement: { Constraints: ["node.role==worker"] } } },
  };
  for (const [what, change] of Object.entries(CHANGES))
    it(`tells old tasks from new ones while an update adds a ${what}`, async () => {
      await client.send("POST /networks/create", { body: { Name: "back", Driver: "overlay" } });
      const UpdateConfig = { Parallelism: 1, Delay: 3_600e9, MaxFailureRatio: 0 };
      await client.createService(
        spec("web", { Mode: { Replicated: { Replicas: 2 } }, UpdateConfig }),
      );
      await eventually(
        "both tasks run",
        async () => (await client.services())[0]?.ServiceStatus?.RunningTasks === 2,
      );
      // The task on the worker satisfies the constraint.
      const node = what === "constraint" ? ["m".repeat(25)] : [];
      const old = new Set((await client.tasks({ node })).map(({ ID }) => ID));
      await client.updateService("web", (before) => ({ ...before, ...change }));
      await eventually("one is replaced", async () => (await client.tasks()).length > 2);
      assert.deepEqual((await new Mirror(client.api).refresh()).outdated, old);
    });

  it("gets the code and reason of a refusal from a header, beside Docker's body", async () => {
    await client.createService(spec("web"));
    const { Version, Spec } = await client.service("web");
    const sent = (method: string, path: string, body?: object) =>
      new Promise((resolve, reject) => {
        const socketPath = join(directory, "s.sock");
        request({ socketPath, method, path }, (response) =>
          resolve(response.resume().headers["skep-error"]),
        )
          .on("error", reject)
          .setHeader("Content-Type", "application/json")
          .end(JSON.stringify(body));
      });
    const update = "/services/web/update?version=";
    assert.deepEqual(
      [
        await sent("GET", "/services/d%0Ab"),
        await sent("GET", `/services/${"x".repeat(300)}`),
        await sent("POST", "/services/create", spec("web")),
        await sent("POST", `${update}${Version.Index - 1}`, Spec),
        await sent("POST", "/swarm/init", { ListenAddr: "0.0.0.0:2377" }),
        await sent("GET", "/skep/v1/nothing"),
      ],
      [
        "code=not-found&reason=no-such-object&kind=service&name=d%0Ab",
        "code=not-found&reason=no-such-object&kind=service",
        "code=exists&reason=name-taken&kind=service",
        "code=out-of-sequence",
        "reason=already-member",
        "reason=unknown-request",
      ],
    );
    await assert.rejects(client.service("db"), {
      code: "not-found",
      details: { reason: "no-such-object", kind: "service", name: "db" },
    });
  });

  it("keeps the last deployed file with the stack, without the values of secrets", async () => {
    const configs = () =>
      client.api.request<readonly SecretOrConfig[]>({ method: "GET", path: "/configs" });
    const file = join(directory, "compose.yaml");
    const text = (tag: number) => `services: { web: { image: "x:${tag}", secrets: [key] } }
secrets: { key: { environment: KEY } }`;
    for (const tag of [1, 2, 2]) {
      await writeFile(file, text(tag));
      const stack = await client.loadStack([file], { name: "app", variables: { KEY: "hidden" } });
      await client.deployStack(stack, NEVER);
    }
    const Files = [{ Path: file, Data: btoa(text(2)) }];
    assert.deepEqual(await client.stackFiles("app"), Files);
    const path = "/skep/v1/stacks/app/files";
    const Inputs = {
      Directory: directory,
      Profiles: [],
      AllowPrivileged: false,
      Variables: ["KEY"],
      Paths: [],
    };
    const { Record } = await client.send("GET /skep/v1/stacks/:name", { name: "app" });
    const Revision = `2-${Date.parse(Record!.Releases[1]!.At)}`;
    assert.deepEqual(await client.api.request({ method: "GET", path }), {
      Files,
      Revision,
      Inputs,
      Warnings: [],
    });
    assert.deepEqual(await configs(), []);
    await client.removeStack("app");
    await assert.rejects(client.stackFiles("app"), { code: "not-found" });
  });

  it("keeps no file with an inline secret, and drops the earlier file", async () => {
    const web = "services: { web: { image: x } }";
    await client.deployStack(await load(web), NEVER);
    for (const secrets of [
      "{ key: { content: hidden } }",
      "{ key: { <<: { content: hidden } } }",
    ]) {
      await client.deployStack(await load(`${web}\nsecrets: ${secrets}`), NEVER);
      await assert.rejects(client.stackFiles("app"), { code: "not-found" });
    }
  });

  it("reads kept files of format 1, and refuses other formats", async () => {
    await client.deployStack(await load("services: { web: { image: x } }"), NEVER);
    const name = "app";
    const keep = async (Files: string) => {
      const { Record } = await client.send("GET /skep/v1/stacks/:name", { name });
      const body = { Version: Record!.Version, Record: { Files } };
      await client.send("POST /skep/v1/stacks/:name/commit", { name, body });
    };
    await keep('{"Format":1,"Files":[{"Path":"compose.yaml","Data":"c2VydmljZXM6Cg=="}]}');
    assert.deepEqual(await client.stackFiles(name), [
      { Path: "compose.yaml", Data: btoa("services:\n") },
    ]);
    await keep('{"Format":3,"Files":[]}');
    await assert.rejects(client.stackFiles(name), /written by a newer version/);
  });

  it("writes nothing of a stack that has errors, and names the line of each", async () => {
    const stack = await load(`services:
  good: { image: x, ports: ["80:80"], secrets: [key] }
  tag: { image: "x:\${UNSET}" }
  zone: { image: x, deploy: { placement: { constraints: ["node.labels.zone == \${UNSET}"] } } }
  twin: { image: x, ports: ["80:81"] }
secrets: { key: { external: true } }
`);
    await assert.rejects(client.deployStack(stack, NEVER), ({ message }: Error) => {
      const places = [...message.matchAll(/compose\.yaml:(\d+):\d+: (\w+ \w+)/g)];
      assert.deepEqual(places.map(([, line, what]) => `${line} ${what}`).toSorted(), [
        "3 service app_tag",
        "4 service app_zone",
        "5 service app_twin",
        "6 secret key",
      ]);
      return true;
    });
    assert.deepEqual(await names(), []);
    assert.equal([...cluster.store.view.network.named("app_default")].length, 0);
  });

  it("hands a port from one service to another", async () => {
    const port = 'ports: ["80:80"]';
    const deploy = async (services: string, prune = false) =>
      client.deployStack(await load(`services: { ${services} }`), { ...NEVER, prune });
    await deploy(`b: { image: x, ${port} }`);
    await deploy(`a: { image: x, ${port} }, b: { image: x }`);
    await assert.rejects(
      deploy(`c: { image: x, ${port} }`),
      /already published by app_a.*prune it/,
    );
    await deploy(`c: { image: x, ${port} }`, true);
    assert.deepEqual(await names(), ["app_c"]);
  });

  it("honours privileged only if allowed, and shows changes of it in the plan", async () => {
    const text = "services: { web: { image: x, privileged: true } }";
    const planned = async (more: object) => {
      const body = {
        ComposeFiles: ["c"],
        Files: [{ Path: "c", Data: btoa(text) }],
        ResolveImage: "never",
        ...more,
      };
      const plan = await client.api.request<StackPlan>({
        method: "POST",
        path: "/skep/v1/stacks/app/plan",
        body,
      });
      return plan.Services.map(({ HostAccess }) => HostAccess);
    };
    await client.deployStack(await load(text), NEVER);
    assert.deepEqual(await planned({ AllowPrivileged: true }), [
      { Gained: ["privileged"], Lost: [] },
    ]);
    const options = { name: "app", allowPrivileged: true };
    await client.deployStack(
      await client.loadStack([join(directory, "compose.yaml")], options),
      NEVER,
    );
    assert.deepEqual(await planned({}), [{ Gained: [], Lost: ["privileged"] }]);
  });

  it("deploys a stack from the files in a request, and reads none of the server's", async () => {
    const post = <T>(path: string, files: Readonly<Record<string, string>>, more = {}) => {
      const Files = Object.entries(files).map(([Path, text]) => ({ Path, Data: btoa(text) }));
      const body = { ComposeFiles: ["c.yml"], Files, ResolveImage: "never", ...more };
      return client.api.request<T>({ method: "POST", path: `/skep/v1/stacks/app${path}`, body });
    };
    const files = {
      "c.yml": "services: { web: { image: 'x:$TAG', environment: [PATH] } }",
      ".env": "TAG=7",
    };
    const { ID } = await post<StackPlan>("/plan", files);
    assert.deepEqual(await names(), []);
    await post("", files, { Planned: ID });
    const { Image, Env } = (await client.service("app_web")).Spec.TaskTemplate.ContainerSpec ?? {};
    assert.deepEqual([Image, Env], ["x:7", ["PATH"]]);
    const stealing = "services: { web: { image: x, env_file: /etc/passwd } }";
    await assert.rejects(
      post("", { "c.yml": stealing }),
      /c\.yml:1:\d+: there is no file \/etc\/passwd/,
    );
    await assert.rejects(post("", { "c.yml": "#".repeat(2 << 20) }), /exceed 1 MiB/);
    await client.api.request({ method: "DELETE", path: "/skep/v1/stacks/app" });
    assert.deepEqual(await names(), []);
  });

  it("reports what a service waits for, in its status, its tasks and the findings", async () => {
    await client.createService(spec("web", { Labels: { "skep.depends-on": "db:healthy" } }));
    const found = await eventually("the task is held", async () =>
      (await client.health()).Findings.find(({ Code }) => Code === "dependency-unmet"),
    );
    assert.deepEqual([found.Level, found.Subject.Name], ["broken", "web"]);
    assert.equal((await client.tasks())[0]?.Waiting, "dependency");
    assert.deepEqual((await client.services())[0]?.ServiceStatus?.Dependencies, [
      { Service: "db", Condition: "healthy", Met: false },
    ]);
    await client.createService(spec("db"));
    await eventually("no service has a finding", async () => {
      const { Findings } = await client.health();
      return Findings.every(({ Subject }) => Subject.Kind !== "service");
    });
  });

  it("follows the swarm, and reads only the tasks that have changed", async () => {
    const replicas = (Replicas: number) => ({ Mode: { Replicated: { Replicas } } });
    await client.createService(spec("web", replicas(3)));
    let known: Followed | undefined;
    const stop = client.follow((next) => (known = next));
    const running = (count: number) =>
      eventually(`${count} tasks run, and there are no others`, () => {
        const tasks = known?.swarm?.tasks ?? [];
        return (
          tasks.length === count && tasks.every(({ Status }) => Status.State === "running") && tasks
        );
      });
    try {
      const [first] = await running(3);
      await client.updateService("web", (before) => ({ ...before, ...replicas(5) }));
      assert.equal((await running(5))[0], first, "it is the object that was read before");
      await client.updateService("web", (before) => ({ ...before, ...replicas(1) }));
      await running(1);
    } finally {
      stop();
    }
  });
});
