import assert from "node:assert/strict";
import { once } from "node:events";
import { stat } from "node:fs/promises";
import { request } from "node:http";
import { assertRefusal } from "../assert-error.ts";
import { eventually } from "../fakes/eventually.ts";
import { Rig } from "./rig.ts";

describe("HTTP transport", () => {
  let rig: Rig;
  beforeEach(async () => {
    rig = await Rig.open();
  });
  afterEach(() => rig.close());

  it("answers pings without a swarm, with the headers clients negotiate by", async () => {
    const reply = await rig.get("/_ping");
    assert.equal(reply.status, 200);
    assert.equal(reply.text, "OK");
    assert.equal(reply.headers["api-version"], "1.55");
    assert.equal(reply.headers["ostype"], "linux");
    assert.equal(reply.headers["skep-baseline"], "0.6.0");
    assert.equal(reply.headers["docker-experimental"], "false");
    assert.equal(reply.headers["server"], "Docker/29.6.0 (linux)");
    assert.equal(reply.headers["swarm"], "inactive");
    assert.equal(reply.headers["cache-control"], "no-cache, no-store, must-revalidate");
    const head = await rig.request("HEAD", "/_ping");
    assert.equal(head.status, 200);
    assert.equal(head.text, "");
    rig.node.activate();
    assert.equal((await rig.get("/v1.41/_ping")).headers["swarm"], "active/manager");
  });

  it("answers an unknown path, method or version form with page not found", async () => {
    for (const [method, path] of [
      ["GET", "/nope"],
      ["PUT", "/nodes"],
      ["POST", "/nodes/x"],
      ["GET", "/vX/nodes"],
      ["GET", "//nodes"],
      ["GET", "/nodes/%zz"],
    ] as const) {
      const reply = await rig.request(method, path);
      assert.equal(reply.status, 404, `${method} ${path}`);
      assert.equal(reply.message(), "page not found");
    }
  });

  it("treats an empty name as no name, never as a prefix of every name", async () => {
    rig.node.activate();
    rig.control.putNode({ hostname: "only" });
    for (const method of ["GET", "DELETE"])
      assert.equal((await rig.request(method, "/nodes/")).message(), "page not found");
    assert.equal(rig.control.nodes.rows.size, 1);
  });

  it("refuses API versions out of range", async () => {
    for (const version of ["1.56", "1.99", "2", "99999999999.1"]) {
      const late = await rig.get(`/v${version}/nodes`);
      assert.equal(late.status, 400);
      assert.equal(
        late.message(),
        `client version ${version} is too new. Maximum supported API version is 1.55`,
      );
    }
    // So old a client expects errors in plain text.
    const early = await rig.get("/v1.10/nodes");
    assert.equal(early.headers["content-type"], "text/plain; charset=utf-8");
    assert.equal(
      early.text,
      "client version 1.10 is too old. Minimum supported API version is 1.24, " +
        "please upgrade your client to a newer version\n",
    );
  });

  it("says why this node cannot answer for the cluster", async () => {
    for (const path of ["/swarm", "/nodes", "/services", "/tasks", "/secrets", "/configs"]) {
      const reply = await rig.get(path);
      assert.equal(reply.status, 503, path);
      assert.match(reply.message(), /^This node is not a swarm manager\. Use "docker swarm init"/);
    }
    rig.node.state = { ...rig.node.state, state: "active" };
    assert.match((await rig.get("/nodes")).message(), /Worker nodes can't be used to view/);
    rig.node.state = { ...rig.node.state, state: "error", error: "its Raft state is damaged" };
    assert.match(
      (await rig.get("/nodes")).message(),
      /^(?!.*Worker).*: its Raft state is damaged$/,
    );
    rig.node.state = { ...rig.node.state, state: "pending", error: "" };
    assertRefusal(await rig.get("/nodes"), 503, { reason: "node-starting" });
    rig.node.state = { ...rig.node.state, state: "locked" };
    assert.match((await rig.get("/services/x")).message(), /^Swarm is encrypted and needs to be/);
  });

  it("accepts only JSON, with case-insensitive keys, and ignores unknown fields", async () => {
    const plain = await rig.post("/swarm/init", "ListenAddr=1", { "Content-Type": "text/plain" });
    assert.equal(plain.status, 400);
    assert.equal(
      plain.message(),
      "unsupported Content-Type header (text/plain): must be 'application/json'",
    );
    const broken = await rig.post("/swarm/init", "{");
    assert.equal(broken.status, 400);
    const wrong = await rig.post("/swarm/init", { ListenAddr: 7 });
    assert.equal(wrong.status, 400);
    assert.equal(wrong.message(), "invalid JSON: ListenAddr must be a string");
    const reply = await rig.post("/swarm/init", {
      listenaddr: "127.0.0.1:4500",
      AcceptancePolicy: { Policies: [] },
      SPEC: null,
    });
    assert.equal(reply.status, 200);
    assert.deepEqual(rig.node.inits[0]?.listen, { host: "127.0.0.1", port: 4500 });
  });

  it("rejects an oversized body", async () => {
    const reply = await rig.post("/swarm/init", { ListenAddr: "x".repeat(5 * 1024 * 1024) });
    assert.equal(reply.status, 413);
  });

  it("refuses a project while others of 256 MiB are held, and takes it after they have ended", async () => {
    const path = "/skep/v1/stacks/app/plan";
    const isBusy = async () => /at most 256 MiB of projects/.test((await rig.post(path, {})).text);
    const senders = Array.from({ length: 4 }, () => {
      const headers = { "Content-Length": 64 << 20, Expect: "100-continue" };
      const sender = request({
        socketPath: rig.socketPath,
        method: "POST",
        path,
        headers,
        agent: false,
      });
      sender.on("error", () => {}).flushHeaders();
      return sender;
    });
    // A request that came between them would have the last one refused.
    await Promise.all(senders.map((sender) => once(sender, "continue")));
    assert.ok(await isBusy());
    assert.equal((await rig.post(path, {})).status, 429);
    assert.equal((await rig.post("/swarm/init", { ListenAddr: "127.0.0.1:4500" })).status, 200);
    for (const sender of senders) sender.destroy();
    await eventually("the bytes are free", async () => !(await isBusy()));
  });

  it("restricts its socket to owner and group", async () => {
    assert.equal((await stat(rig.socketPath)).mode & 0o777, 0o660);
  });

  it("sends JSON with a trailing newline and a content length", async () => {
    const reply = await rig.get("/version");
    assert.ok(reply.text.endsWith("}\n"));
    assert.equal(Number(reply.headers["content-length"]), reply.bytes.byteLength);
    assert.equal(reply.headers["content-type"], "application/json");
  });
});
