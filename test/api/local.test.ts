import assert from "node:assert/strict";
import http from "node:http";
import type { Duplex } from "node:stream";
import consumers from "node:stream/consumers";
import { LocalEngine } from "../../api/local/local-engine.ts";
import type { LocalReply } from "../../api/local/passthrough.ts";
import { BRIDGE_WAIT_MS } from "../../api/routes/networks.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";
import { OVERLAY_LABEL } from "../../model/overlay.ts";
import { make } from "../../proto/codec.ts";
import { FakeContainerEngine } from "../fakes/container-engine.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { Rig } from "./rig.ts";

const GREETING = new AbortController().signal;

/** Requests an upgraded connection and resolves with it. */
function upgraded(socketPath: string, path: string, body: string, how: string): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const length = how !== "in chunks" && { "Content-Length": body.length };
    const headers = { Connection: "Upgrade", Upgrade: "tcp", ...length };
    const request = http.request({ socketPath, method: "POST", path, headers });
    request.on("upgrade", (_, socket, head) => {
      socket.unshift(head);
      resolve(socket);
    });
    request.on("error", reject);
    if (how === "at once") return void request.end(body);
    request.write(body[0], () => systemClock.after(20, () => request.end(body.slice(1))));
  });
}

describe("a container engine behind the HTTP API", () => {
  let engine: FakeContainerEngine;
  let rig: Rig;

  beforeEach(async () => {
    engine = await FakeContainerEngine.open();
    const passthrough = new LocalEngine(engine.host, { clock: systemClock, log: silentLog });
    await passthrough.greet(GREETING);
    rig = await Rig.open({ passthrough });
    rig.node.activate();
  });
  afterEach(async () => {
    await rig.close();
    await engine.close();
  });

  it("gets reads on one connection, and each change on a new one", async () => {
    engine.used.clear();
    for (let n = 0; n < 3; n++) await rig.get("/networks");
    assert.equal(engine.used.size, 1);
    await rig.post("/networks/create", { Name: "lan", ConfigOnly: true });
    assert.equal(engine.used.size, 2);
  });

  it("gets a read again if it has closed the connection meanwhile", async () => {
    const before = await rig.get("/networks");
    engine.dropsUsed = true;
    const after = await rig.get("/networks");
    assert.deepEqual([after.status, after.text], [200, before.text]);
  });

  it("creates a config-only network in the engine, whatever its driver", async () => {
    await rig.post("/networks/create", { Name: "lan", Driver: "overlay", ConfigOnly: true });
    assert.match(
      engine.seen.at(-1) ?? "",
      /^POST \S*\/networks\/create {"Name":"lan","ConfigOnly":true}$/,
    );
  });

  it("is asked for the digest of a stack's image, with the login for its registry", async () => {
    const digest = `sha256:${"a".repeat(64)}`;
    engine.replies["/distribution/r.example%2Fa%2Fweb:1/json"] = { Descriptor: { digest } };
    const forecasts = { app_web: make("PlanServiceResponse") };
    Object.assign(rig.control, {
      readStack: async () => make("ReadStackResponse"),
      getStackOutcome: async () => make("UpdateStackResponse", { forecasts }),
    });
    const file = "services: { web: { image: 'r.example/a/web:1' } }";
    const login = { username: "ann", password: "pw", serveraddress: "r.example" };
    const { text } = await rig.post("/skep/v1/stacks/app/plan", {
      Files: [{ Path: "c", Data: btoa(file) }],
      ComposeFiles: ["c"],
      RegistryAuths: [login, { ...login, serveraddress: "other.example" }],
    });
    assert.match(text, new RegExp(`"Image":"r.example/a/web:1@${digest}"`));
    assert.deepEqual(
      engine.logins.map((one) => JSON.parse(Buffer.from(one, "base64url").toString())),
      [login],
    );
  });

  it("gets the features of API 1.55 if it supports them, and otherwise is called in its own version", async () => {
    const seen: (readonly unknown[])[] = [];
    for (const max of ["1.55", "1.51"]) {
      const own = await FakeContainerEngine.open({ max, min: "1.40", builder: "2" });
      own.replies["/networks/bridge/connect"] = {};
      own.replies["/containers/c1/json"] = { Name: "/one" };
      const passthrough = new LocalEngine(own.host, { clock: systemClock, log: silentLog });
      const other = await Rig.open({ passthrough });
      try {
        await passthrough.greet(new AbortController().signal);
        other.node.activate();
        const told = (await other.get("/_ping")).headers["api-version"];
        const body = { Container: "c1", EndpointConfig: { MacAddress: "02:42:ac:11:00:02" } };
        const { status } = await other.post("/v1.55/networks/bridge/connect", body);
        const sent = own.seen.at(-1)?.replace(JSON.stringify(body), "BODY");
        seen.push([told, status, sent, (await other.get("/v1.55/nodes")).status]);
      } finally {
        await other.close();
        await own.close();
      }
    }
    assert.deepEqual(seen, [
      ["1.55", 200, "POST /v1.55/networks/bridge/connect BODY", 200],
      ["1.51", 200, "POST /v1.51/networks/bridge/connect BODY", 200],
    ]);
  });

  it("answers non-swarm requests, in no version newer than its own", async () => {
    const list = await rig.get("/v1.47/containers/json?all=1");
    assert.deepEqual(list.json(), [{ Id: "c1" }]);
    await rig.get("/v1.30/containers/json");
    const made = await rig.post("/containers/create?name=x", { Image: "i" });
    assert.deepEqual(made.json(), { Id: "c2" });
    assert.equal((await rig.get("/containers/nope/json")).status, 404);
    assert.deepEqual(engine.seen.filter((line) => line.includes("/containers/")).slice(0, 3), [
      "GET /v1.41/containers/json?all=1",
      "GET /v1.30/containers/json",
      'POST /containers/create?name=x {"Image":"i"}',
    ]);
    const ping = await rig.get("/_ping");
    assert.deepEqual([ping.headers["api-version"], ping.headers["builder-version"]], ["1.41", "1"]);
  });

  it("serves old clients in the oldest version that it supports itself", async () => {
    const modern = await FakeContainerEngine.open({ max: "1.52", min: "1.44", builder: "2" });
    const passthrough = new LocalEngine(modern.host, { clock: systemClock, log: silentLog });
    const other = await Rig.open({ passthrough });
    try {
      assert.equal((await other.get("/v1.41/containers/json")).status, 200);
      assert.equal(modern.seen.at(-1), "GET /v1.44/containers/json");
      const ping = await other.get("/_ping");
      assert.deepEqual(
        [ping.headers["api-version"], ping.headers["builder-version"]],
        ["1.52", "2"],
      );
    } finally {
      await other.close();
      await modern.close();
    }
  });

  for (const how of ["at once", "in parts", "in chunks"])
    it(`takes over upgraded connections, in both directions and half-closed, after a body ${how}`, async () => {
      const socket = await upgraded(rig.socketPath, "/v1.47/exec/1/start", "{}", how);
      let text = "";
      socket.on("data", (chunk) => {
        text += String(chunk);
        if (text.includes("head:{}") && !text.includes("echo")) socket.write("ls");
        if (text.includes("echo:ls")) socket.end();
      });
      await new Promise((resolve) => socket.once("end", resolve));
      assert.match(text, /^head:\{\}\n?echo:lsbye$/);
      assert.equal(engine.seen.at(-1), "upgrade /v1.41/exec/1/start");
    });

  it("passes on the input of dockerode's exec and attach", async () => {
    const options = { hijack: true, stdin: true, stream: true };
    const docker = rig.docker();
    for (const stream of [
      await docker.getExec("1").start(options),
      await docker.getContainer("1").attach(options),
    ]) {
      stream.end("ls");
      assert.match(await consumers.text(stream), /^head:\{.*\}\necho:lsbye$/);
    }
  });

  it("lists its networks together with the cluster's", async () => {
    await rig.post("/networks/create", { Name: "ov", Driver: "overlay" });
    const list = (await rig.get("/networks")).json() as { Name: string }[];
    assert.deepEqual(list.map(({ Name }) => Name).sort(), ["bridge", "ov"]);
    assert.deepEqual((await rig.get("/networks/bridge")).json(), { Id: "n1", Name: "bridge" });
    assert.equal((await rig.get("/networks/nope")).status, 404);
    const made = await rig.post("/networks/create", { Name: "b", Driver: "bridge" });
    assert.deepEqual(made.json(), { Id: "n2", Warning: "" });
    assert.equal((await rig.request("DELETE", "/networks/ov")).status, 204);
  });

  it("prunes its own networks and the cluster's, but not those that implement overlays", async () => {
    const Created = new Date().toISOString();
    engine.networks = [
      { Id: "k1", Name: "kept", Created, Labels: { keep: "1" } },
      { Id: "f1", Name: "free", Created },
      { Id: "o1", Name: "part", Labels: { [OVERLAY_LABEL]: "ov" } },
    ];
    const prune = async (filters: object) => {
      const query = encodeURIComponent(JSON.stringify(filters));
      return (await rig.post(`/networks/prune?filters=${query}`)).json();
    };
    const overlay = (Name: string, Labels = {}) =>
      rig.post("/networks/create", { Name, Driver: "overlay", Labels });
    await overlay("ov", { keep: "1" });
    assert.deepEqual(await prune({ "label!": ["keep"] }), { NetworksDeleted: ["free"] });
    // The form that Docker's command sends.
    assert.deepEqual(await prune({ label: { keep: true } }), { NetworksDeleted: ["ov", "kept"] });
    assert.deepEqual(await prune({ until: { "1h": true } }), { NetworksDeleted: null });
    assert.ok(!engine.seen.some((line) => line === "DELETE /v1.41/networks/o1"));
  });

  it("may be behind a proxy that forbids some requests", async () => {
    for (const path of ["/info", "/networks", "/containers/json"]) engine.barred.add(path);
    const { Name } = (await rig.get("/info")).json() as { readonly Name: string };
    assert.equal(Name, rig.node.hostFacts().hostname);
    await rig.post("/networks/create", { Name: "ov", Driver: "overlay" });
    const list = (await rig.get("/networks")).json() as { Name: string }[];
    assert.deepEqual(
      list.map((network) => network.Name),
      ["ov"],
    );
    assert.equal((await rig.get("/networks/ov")).status, 200);
  });

  it("lets services refer to its networks by its ids, if every node has them", async () => {
    const service = (id: string) => ({
      Name: "web",
      TaskTemplate: { ContainerSpec: { Image: "i" }, Networks: [{ Target: id.repeat(64) }] },
    });
    assert.equal((await rig.post("/services/create", service("a"))).status, 201);
    const { Spec: stored } = (await rig.get("/services/web")).json() as {
      readonly Spec: { readonly TaskTemplate: { readonly Networks: unknown } };
    };
    assert.deepEqual(stored.TaskTemplate.Networks, [{ Target: "host" }]);
    const refused = await rig.post("/services/create", service("b"));
    assert.equal(refused.status, 403);
    assert.match(refused.message(), /^The network mine cannot be used with services/);
    const unknown = { ...service("c"), Name: "other" };
    assert.equal((await rig.post("/services/create", unknown)).status, 201);
  });

  it("is described by /info and /version, with Skep's swarm", async () => {
    const info = (await rig.get("/info")).json() as Record<string, { NodeID: string }>;
    assert.equal(info["Containers"], 1);
    assert.equal(info["Swarm"]?.NodeID, rig.node.state.nodeId);
    const version = (await rig.get("/version")).json() as {
      readonly Version: string;
      readonly Components: readonly { readonly Name: string; readonly Version: string }[];
    };
    assert.equal(version.Version, "20.10.0", "what its API stands for");
    assert.deepEqual(
      version.Components.map(({ Name, Version }) => `${Name} ${Version}`),
      ["Engine 20.10.0", "Skep 0.1.0", "Docker Engine 20.10"],
    );
  });

  it("adds its events to the swarm's", async () => {
    const past = await rig.get("/events?since=1&until=2");
    assert.deepEqual(past.json(), { Type: "container", Action: "start" });
    const named = await rig.get('/events?since=1&until=2&filters={"service":["web"]}');
    assert.deepEqual(named.json(), { Type: "container", Action: "start" });
    const swarm = await rig.get('/events?since=1&until=2&filters={"scope":["swarm"]}');
    assert.equal(swarm.text, "");
  });
});

describe("with a container engine that fails", () => {
  const failures: Readonly<Record<string, () => Promise<LocalReply>>> = {
    "breaks connections": () => Promise.reject(new Error("read ECONNRESET")),
    refuses: () => Promise.resolve({ status: 500, body: { message: "out of order" } }),
    "does not answer": () => new Promise(() => {}),
  };
  for (const [name, fail] of Object.entries(failures))
    it(`still shows the cluster's networks (it ${name})`, async () => {
      const clock = new SimClock();
      const passthrough = new LocalEngine("unix:///nowhere/d.sock", {
        clock: systemClock,
        log: silentLog,
      });
      const asked = new Promise<void>((resolve) => {
        passthrough.call = () => {
          resolve();
          return fail();
        };
      });
      const rig = await Rig.open({ passthrough, clock });
      try {
        rig.node.activate();
        await rig.post("/networks/create", { Name: "ov", Driver: "overlay" });
        const reply = rig.get("/networks/ov");
        await asked;
        await clock.advance(BRIDGE_WAIT_MS);
        const { Name, Containers } = (await reply).json() as Record<string, unknown>;
        assert.deepEqual([Name, Containers], ["ov", null]);
      } finally {
        await rig.close();
      }
    });
});

describe("without a container engine", () => {
  let rig: Rig;
  afterEach(() => rig.close());

  for (const [name, passthrough, text] of [
    [
      "a dead socket",
      new LocalEngine("unix:///nowhere/d.sock", { clock: systemClock, log: silentLog }),
      /Start Docker/,
    ],
    ["none wanted", undefined, /--docker-host/],
  ] as const) {
    it(`says what is missing and what to do (${name})`, async () => {
      rig = await Rig.open({ passthrough });
      rig.node.activate();
      for (const path of ["/containers/json", "/v1.41/images/json", "/system/df"]) {
        const reply = await rig.get(path);
        assert.equal(reply.status, 503, path);
        assert.match(reply.message(), text);
      }
      const made = await rig.post("/containers/create", { Image: "i" });
      assert.equal(made.status, 503);
      // After these, `docker inspect` tries the swarm's kinds.
      for (const path of ["/containers/x/json", "/images/x/json", "/volumes/x", "/networks/x"])
        assert.equal((await rig.get(path)).status, 404, path);
      assert.equal((await rig.get("/nope")).message(), "page not found");
      assert.equal((await rig.get("/networks")).text, "[]\n");
      assert.equal((await rig.get("/info")).status, 200);
      assert.equal((await rig.get("/services")).status, 200);
    });
  }
});
