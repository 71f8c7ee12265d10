import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAccessList } from "../../api/access/access-list.ts";
import { privilegesIn } from "../../api/access/operator-rules.ts";
import { rightToEngine } from "../../api/access/rights.ts";
import { findRoute } from "../../api/router.ts";
import { openApiServer, type ApiServer } from "../../api/server.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { splitKey } from "../../contract/routes/route.ts";
import { matcherOf, OWN_ROUTES, ROUTES } from "../../contract/routes/table.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import type { TlsMaterial } from "../../proto/node-tls.ts";
import { createTestCa, type TestCa } from "../fakes/certificates.ts";
import { FakeControl } from "../fakes/control.ts";
import { FakeSwarmNode } from "../fakes/swarm-node.ts";
import { blockWith } from "../docs/blocks.ts";
import { assertRefusal } from "../assert-error.ts";
import { type ControlApi } from "../../proto/generated.ts";

const sha256 = (text: string): string => createHash("sha256").update(text).digest("hex");

describe("rights", () => {
  it("accepts the manual's example as it is, which gives no token a role", () => {
    const { text } = blockWith("docs/access.md", "cn=ada");
    assert.deepEqual(parseAccessList(text, "access").admins, ["ada"]);
    assert.doesNotMatch(text, /[0-9a-f]{64}/);
  });

  it("finds each route with the right of its row", () => {
    for (const [key, { right }] of Object.entries(OWN_ROUTES)) {
      const { method, path } = splitKey(key.replace(/:\w+/, "x"));
      const found = findRoute(method, path);
      assert.deepEqual([found?.key, found?.right], [key, right]);
      assert.equal(matcherOf(ROUTES)(method, path), key);
    }
  });

  it("restricts unlisted routes and engine changes to admins", () => {
    assert.equal(rightToEngine("POST", "/never/heard").role, "admin");
    const engine = (line: string): string =>
      rightToEngine(...(line.split(" ") as [string, string])).role;
    for (const line of ["GET /images/json", "GET /images/a/b/json"])
      assert.equal(engine(line), "viewer", line);
    assert.equal(engine("GET /containers/a/top"), "operator");
    for (const line of [
      "POST /containers/a/start",
      "GET /containers/a/archive",
      "GET /containers/a/attach/ws",
      "GET /containers/a/export",
      "GET /images/a/get",
      "POST /exec/a/start",
      "DELETE /images/a/json",
    ])
      assert.equal(engine(line), "admin", line);
  });
});

describe("an access file", () => {
  it("assigns the role of the first matching line", () => {
    const list = parseAccessList(
      `# people\nadmin cn="Zoë M."\n\noperator ou=web label=team=web\nviewer token=${sha256("t0")} name=grafana\n`,
      "f",
    );
    const found = (cn: string, ...ous: string[]) => list.find({ certificate: { cn, ous } });
    assert.deepEqual(found("Zoë M.", "web"), {
      name: "Zoë M.",
      role: "admin",
      label: "",
      nodeLogin: { certificate: { cn: "Zoë M.", ous: ["web"] } },
    });
    assert.deepEqual(found("bob", "db", "web"), {
      name: "bob",
      role: "operator",
      label: "team=web",
      nodeLogin: { certificate: { cn: "bob", ous: ["db", "web"] } },
    });
    assert.equal(found("bob"), undefined);
    assert.equal(list.find({ token: "t0" })?.name, "grafana");
    assert.equal(list.find({ token: "t1", certificate: { cn: "Zoë M.", ous: [] } }), undefined);
    assert.deepEqual(list.admins, ["Zoë M."]);
  });

  it("is rejected with the invalid line", () => {
    const refusals = {
      "root cn=a": /^f line 1: "root" is none of viewer, operator, admin/,
      viewer: /give one of cn, ou and token/,
      "viewer cn=a ou=b": /give one of/,
      "viewer cn=a cn=b": /twice/,
      'viewer cn=""': /"cn" is empty/,
      "viewer who=a": /"who" is none of/,
      "viewer cn=a b": /expected name=value at "b"/,
      "viewer token=secret name=a": /the token's SHA-256/,
      [`viewer token=${sha256("a")}`]: /a token needs a name/,
      "admin cn=a label=x": /cannot be restricted to a label/,
    };
    for (const [line, message] of Object.entries(refusals))
      assert.throws(() => parseAccessList(line, "f"), { code: "invalid", message });
  });
});

describe("users over TCP", () => {
  let directory: string;
  let file: string;
  let ca: TestCa;
  const leaves = new Map<string, TlsMaterial>();
  let control: FakeControl;
  let engine: ApiServer;
  let nowMs: number;
  let calls: Call[];

  interface Asked {
    readonly status: number;
    readonly headers: IncomingHttpHeaders;
    message(): string;
    readonly text: string;
  }

  /** A request as `who`: the CN of a certificate, `token:…`, or without credentials. */
  async function open(who: string, line: string, body?: unknown): Promise<IncomingMessage> {
    const [method = "", path = ""] = line.split(" ");
    const { port } = new URL(engine.addresses[0] ?? "");
    const token = /^token:(.*)$/.exec(who)?.[1];
    const hasLeaf = who !== "" && token === undefined;
    if (hasLeaf && !leaves.has(who)) leaves.set(who, await ca.issue({ nodeId: who }));
    const leaf = leaves.get(who);
    const text = body === undefined ? "" : JSON.stringify(body);
    const headers = {
      ...(text !== "" && { "Content-Type": "application/json" }),
      "Content-Length": Buffer.byteLength(text),
      ...(token !== undefined && { Authorization: `Bearer ${token}` }),
    };
    return new Promise((resolve, reject) => {
      const request = https.request({
        host: "127.0.0.1",
        port,
        method,
        path,
        headers,
        agent: false,
        ca: ca.root.certificate,
        checkServerIdentity: () => undefined,
        ...(leaf && { cert: leaf.certificate, key: leaf.key }),
      });
      request.on("error", reject);
      request.on("response", resolve);
      request.end(text);
    });
  }
  async function ask(...args: Parameters<typeof open>): Promise<Asked> {
    const response = await open(...args);
    const parts = await response.setEncoding("utf8").toArray();
    const text = parts.join("");
    const message = (): string => (JSON.parse(text) as { message: string }).message;
    return { status: response.statusCode ?? 0, headers: response.headers, text, message };
  }
  const status = async (...args: Parameters<typeof ask>): Promise<number> =>
    (await ask(...args)).status;
  const service = (Name: string, Labels: object, container: object = {}) => ({
    Name,
    Labels,
    TaskTemplate: { ContainerSpec: { Image: "web", ...container } },
  });

  before(async () => {
    ca = await createTestCa();
  });
  beforeEach(async () => {
    directory = await mkdtemp(join(tmpdir(), "skep-access-"));
    file = join(directory, "access");
    await writeFile(
      file,
      `admin cn=ada\noperator cn=otto\noperator cn=wendy label=team=web\nviewer cn=vera\nviewer name=grafana token=${sha256("t0ken")}\n`,
    );
    control = new FakeControl();
    calls = [];
    const create = control.createService;
    control.createService = (request, call) => {
      calls.push(call);
      return create(request, call);
    };
    nowMs = 0;
    const { certificate, key } = await ca.issue({ nodeId: "server" });
    engine = await openApiServer(
      {
        hosts: ["tcp://127.0.0.1:0"],
        tls: { ca: ca.root.certificate, cert: certificate, key },
        access: file,
      },
      {
        control: () => control.api(),
        logs: () => undefined,
        taskAccess: () => undefined,
        node: new FakeSwarmNode(),
        clock: { ...systemClock, monotonic: () => nowMs },
        random: new SeededRandom("access"),
        log: silentLog,
      },
    );
  });
  afterEach(async () => {
    await engine.close();
    await rm(directory, { recursive: true });
  });

  describe("that upgrade a connection, and have sent only a part of the body", () => {
    /** Node.js hands over a wrapper of the TLS socket then. */
    async function stalled(who: string) {
      const { port } = new URL(engine.addresses[0] ?? "");
      const { certificate: cert, key } = await ca.issue({ nodeId: who });
      const request = https.request({
        host: "127.0.0.1",
        port,
        method: "POST",
        path: "/skep/v1/tasks/t/exec",
        headers: { Connection: "Upgrade", Upgrade: "tcp", "Content-Length": 20 },
        agent: false,
        ca: ca.root.certificate,
        checkServerIdentity: () => undefined,
        cert,
        key,
      });
      request.write("{");
      const answer = once(request, "response").then(
        ([response]: IncomingMessage[]) => response?.resume().statusCode,
        (error: NodeJS.ErrnoException) => error.code,
      );
      await new Promise<void>((resolve) => systemClock.after(300, resolve));
      return { answer };
    }

    it("need the role", async () => {
      assert.equal(await (await stalled("vera")).answer, 403);
    });

    it("are disconnected when they lose it", async () => {
      const { answer } = await stalled("ada");
      await writeFile(file, "admin cn=otto\n");
      nowMs += 60_000;
      assert.equal(await answer, "ECONNRESET");
    }).timeout(20_000);

    it("do not keep swarmd from stopping", async () => {
      const { answer } = await stalled("ada");
      await engine.close();
      assert.equal(await answer, "ECONNRESET");
    }).timeout(20_000);
  });

  it("may do what their role allows, and are told whom to ask for more", async () => {
    const rows = {
      "GET /services": [200, 200, 200],
      "GET /secrets": [403, 200, 200],
      "GET /swarm": [403, 403, 200],
      "GET /swarm/unlockkey": [403, 403, 200],
      "POST /containers/x/start": [403, 403, 503],
    };
    for (const [line, expected] of Object.entries(rows)) {
      const found = [];
      for (const who of ["vera", "otto", "ada"]) found.push(await status(who, line));
      assert.deepEqual(found, expected, line);
    }
    const { text } = await ask("vera", "POST /services/create", service("a", {}));
    const message =
      "vera is a viewer here and may not create services, which requires the role operator: ask an admin (ada)";
    assert.deepEqual(JSON.parse(text), { message });
  });

  it("may not see, add, test or remove receivers of notifications, unless they are admins", async () => {
    const path = "/skep/v1/receivers";
    for (const line of [`GET ${path}`, `POST ${path}`, `POST ${path}/a/test`, `DELETE ${path}/a`])
      for (const who of ["vera", "otto", "wendy"])
        assert.equal(await status(who, line), 403, `${who}: ${line}`);
    assert.equal(await status("ada", `GET ${path}`), 200);
  });

  it("are identified by their token, or rejected as unknown", async () => {
    assert.equal(await status("token:t0ken", "GET /services"), 200);
    assert.equal(await status("token:t0ken", "GET /secrets"), 403);
    assert.equal(await status("token:other", "GET /services"), 403);
    assert.equal(await status("", "GET /services"), 401);
    assertRefusal(await ask("mallory", "GET /_ping"), 403, {
      reason: "no-role",
      mentions: ['"mallory"', "(ada)"],
    });
  });

  it("are recorded as the author of their requests", async () => {
    assert.equal(await status("otto", "POST /services/create", service("a", {})), 201);
    const { person, verb } = calls[0]!.caller;
    assert.deepEqual([person, verb], ["otto", "POST /services/create"]);
  });

  it("see and change only objects with their label", async () => {
    const create = (who: string, name: string, labels: object, container?: object) =>
      status(who, "POST /services/create", service(name, labels, container));
    assert.equal(await create("ada", "db", { team: "db" }), 201);
    assert.equal(await create("wendy", "plain", {}), 403);
    assert.equal(await create("wendy", "site", { team: "web" }), 201);
    const { text } = await ask("wendy", "GET /services?filters={%22label%22:[%22team%22]}");
    const names = (JSON.parse(text) as { Spec: { Name: string } }[]).map(({ Spec }) => Spec.Name);
    assert.deepEqual(names, ["site"]);
    assert.equal(await status("wendy", "GET /services/db"), 403);
    assert.equal(await status("wendy", "DELETE /services/db"), 403);
    const away = await ask("wendy", "POST /services/site/update?version=1", service("site", {}));
    assertRefusal(away, 403, { reason: "other-owner", mentions: ["team=web", "your request"] });
    const db = [...control.services.rows.values()].find(
      ({ spec }) => spec?.annotations?.name === "db",
    )!;
    assert.equal(await status("wendy", `DELETE /skep/v1/tasks/${control.putTask(db).id}`), 403);
    assert.equal(await status("wendy", "GET /events"), 403);
    const secret = { Name: "pw", Labels: { team: "db" }, Data: "eA==" };
    const { ID } = JSON.parse((await ask("ada", "POST /secrets/create", secret)).text) as {
      ID: string;
    };
    const Secrets = [
      { SecretID: ID, SecretName: "pw", File: { Name: "pw", UID: "0", GID: "0", Mode: 292 } },
    ];
    assert.equal(await create("wendy", "thief", { team: "web" }, { Secrets }), 403);
    assert.equal(await status("wendy", "DELETE /services/site"), 200);
  });

  it("see only the services with their label on a network", async () => {
    assert.equal(
      await status("ada", "POST /networks/create", { Name: "shared", Driver: "overlay" }),
      201,
    );
    const networkId = control.networks.find("shared").id;
    const networks = [make("NetworkAttachment", { networkId, addresses: ["10.0.1.5/24"] })];
    for (const team of ["web", "payroll"]) {
      assert.equal(await status("ada", "POST /services/create", service(team, { team })), 201);
      control.putTask(control.services.find(team), { networks });
    }
    const seen = async (who: string) => (await ask(who, "GET /networks/shared?verbose=true")).text;
    assert.deepEqual(Object.keys(JSON.parse(await seen("vera")).Services).toSorted(), [
      "payroll",
      "web",
    ]);
    assert.deepEqual(Object.keys(JSON.parse(await seen("wendy")).Services), ["web"]);
    assert.doesNotMatch(await seen("wendy"), /payroll/);
  });

  it("gain no host privileges through a service, but may keep its existing ones", async () => {
    const Mounts = [{ Type: "bind", Source: "/var/run/docker.sock", Target: "/s" }];
    const spec = service("proxy", {}, { Mounts });
    const { text } = await ask("otto", "POST /services/create", spec);
    assert.match(
      text,
      /may not have the node's \/var\/run\/docker\.sock, because that gives control/,
    );
    assert.equal(await status("ada", "POST /services/create", spec), 201);
    const [proxy] = control.services.rows.values();
    const path = `/services/proxy/update?version=${proxy?.meta?.version?.index}`;
    assert.equal(await status("otto", `POST ${path}`, { ...spec, Labels: { a: "1" } }), 200);
    const other = service("proxy", {}, { Mounts, Command: ["sh"] });
    const { index } = control.services.find("proxy").meta!.version!;
    assert.equal(await status("otto", `POST /services/proxy/update?version=${index}`, other), 403);
    const update = (body: object) =>
      ask("otto", `POST /services/proxy/update?version=${index}`, body);
    assertRefusal(await update(service("proxy", {})), 403, { reason: "needs-admin" });
    const TaskTemplate = { ...spec.TaskTemplate, Resources: { Limits: {}, Reservations: {} } };
    assert.equal((await update({ ...spec, TaskTemplate })).status, 200);
  });

  it("gain no host privileges through labels, on create or update", async () => {
    assert.equal(await status("otto", "POST /services/create", service("web", {})), 201);
    const update = `POST /services/web/update?version=${control.services.find("web").meta?.version?.index}`;
    const labels = {
      privileged: "true",
      devices: "/dev/sda",
      "host-namespaces": "pid",
      "device-cgroup-rules": "b *:* rwm",
    };
    for (const [name, value] of Object.entries(labels))
      for (const line of ["POST /services/create", update])
        assert.equal(
          await status("otto", line, service("web", { [`skep.${name}`]: value })),
          403,
          name,
        );
  });

  it("gain no host privileges through a stack, which is then not written at all", async () => {
    const own = { Name: "app_default", Labels: { "com.docker.stack.namespace": "app" } };
    for (const network of [{ Name: "host" }, own])
      assert.equal(
        await status("ada", "POST /networks/create", { ...network, Driver: "overlay" }),
        201,
      );
    const deployStack: ControlApi["deployStack"] = async ({ writes }, call) => {
      const serviceIds: string[] = [];
      for (const one of writes) {
        assert(one.write === "create");
        serviceIds.push((await control.createService(one.create, call)).service!.id);
      }
      return make("UpdateStackResponse", { serviceIds, isRecorded: true });
    };
    const networks = [...control.networks.rows.values()];
    const readStack = () => Promise.resolve(make("ReadStackResponse", { networks }));
    const getStackOutcome = () => Promise.resolve(make("UpdateStackResponse"));
    Object.assign(control, { readStack, getStackOutcome, deployStack });
    const deploy = (fields: string, AllowPrivileged: boolean): Promise<Asked> =>
      ask("otto", "POST /skep/v1/stacks/app", {
        Files: [
          {
            Path: "c.yml",
            Data: btoa(`services: { first: { image: x }, web: { image: x, ${fields} } }`),
          },
        ],
        ComposeFiles: ["c.yml"],
        ResolveImage: "never",
        AllowPrivileged,
      });
    const refusals = {
      "privileged: true, pid: host": ["privileged", "pid namespace"],
      "security_opt: [seccomp=unconfined], network_mode: host": [
        "own network",
        "reduced protection",
      ],
    };
    for (const [fields, mentions] of Object.entries(refusals)) {
      const refused = await deploy(fields, true);
      assertRefusal(refused, 403, { code: "denied", mentions });
      assert.equal(control.services.rows.size, 0);
    }
    assert.match(
      (await deploy("privileged: true", false)).text,
      /no effect without .*--allow-privileged/,
    );
    assert.deepEqual(
      [...control.services.rows.values()].map(({ spec }) => privilegesIn("ServiceSpec", spec)),
      [[], []],
    );
  });

  it("gain no privileges through a release's gates, or by aborting a release", async () => {
    const web = service("web", { "skep.update.gate.command": "true", "skep.update.steps": "10%" });
    assert.equal(await status("otto", "POST /services/create", web), 201);
    const metric = service("other", { "skep.update.gate.metric": "http://monitoring.example < 1" });
    assertRefusal(await ask("otto", "POST /services/create", metric), 403, {
      reason: "needs-admin",
      mentions: ["http://monitoring.example"],
    });
    const scaled = service("scaled", {
      "skep.autoscale": "max=2,metric=http://monitoring.example / 1",
    });
    assert.match(
      (await ask("otto", "POST /services/create", scaled)).text,
      /may not name a metric/,
    );
    assert.equal(await status("ada", "POST /services/create", scaled), 201);
    const { index } = control.services.find("scaled").meta!.version!;
    assert.equal(
      await status("otto", `POST /services/scaled/update?version=${index}`, scaled),
      200,
    );
    const root = service("root", {}, { CapabilityAdd: ["CAP_SYS_ADMIN"] });
    assert.equal(await status("ada", "POST /services/create", root), 201);
    const path = () =>
      `POST /services/root/update?version=${control.services.find("root").meta?.version?.index}`;
    const gated = { ...root, Labels: { "skep.update.gate.command": "cat /etc/shadow" } };
    assert.equal(await status("otto", path(), gated), 403);
    const Labels = {
      "skep.backup.schedule": "* * * * *",
      "skep.backup.command": "cat /etc/shadow",
    };
    assert.equal(await status("otto", path(), { ...root, Labels }), 403);
    assert.equal(await status("ada", path(), { ...gated, TaskTemplate: web.TaskTemplate }), 200);
    assert.equal(await status("otto", "POST /skep/v1/services/root/abort"), 403);
    assert.equal(await status("otto", "POST /skep/v1/services/root/pause"), 200);
    assert.equal(await status("vera", "POST /skep/v1/services/root/pause"), 403);
  });

  it("are told which routes their role allows", async () => {
    const allowed = async (who: string): Promise<string[]> =>
      JSON.parse((await ask(who, "GET /skep/v1/whoami")).text).Allowed;
    const removals = (await allowed("vera")).filter((route) => route.startsWith("DELETE"));
    assert.deepEqual(removals, ["DELETE /skep/v1/login"]);
    const routes = ["DELETE /services/:id", "POST /skep/v1/images/push"];
    const operator = await allowed("otto");
    assert.deepEqual(
      routes.map((route) => operator.includes(route)),
      [true, false],
    );
  });

  it("get new rights when the file changes, and keep the old ones while it is invalid", async () => {
    await writeFile(file, "admin cn=vera\n");
    assert.equal(await status("vera", "GET /swarm"), 403);
    nowMs += 1_000;
    assert.equal(await status("vera", "GET /swarm"), 200);
    assert.equal(await status("ada", "GET /swarm"), 403);
    await writeFile(file, "admin cn=ada\nviewr cn=vera\n");
    nowMs += 1_000;
    assert.equal(await status("vera", "GET /swarm"), 200);
  });

  it("have their open streams closed when they lose rights, while others keep theirs", async () => {
    const names = ["vera", "otto", "ada", "token:t0ken"];
    const streams = await Promise.all(names.map((who) => open(who, "GET /events")));
    for (const stream of streams) assert.equal(stream.resume().statusCode, 200);
    const ended = streams.slice(0, 3).map((stream) => once(stream, "error"));
    await writeFile(
      file,
      `operator cn=otto label=team=db\noperator cn=ada\nadmin name=grafana token=${sha256("t0ken")}\n`,
    );
    nowMs += 1_000;
    await Promise.all(ended);
    assert.equal(await status("token:t0ken", "GET /swarm"), 200);
    assert.equal(streams[3]?.destroyed, false);
  });

  it("cannot be authenticated without TLS, so an access file requires it", async () => {
    const options = { hosts: ["tcp://127.0.0.1:0"], access: file };
    await assert.rejects(openApiServer(options, {} as never), {
      code: "invalid",
      message: /needs TLS/,
    });
  });
});
