import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { dialing } from "../../client/transport/dial.ts";
import { parseEndpoint, parseSshHost, sshHostText } from "../../client/transport/endpoint.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import { eventually } from "../fakes/eventually.ts";

const SWARM = path.join(import.meta.dirname, "../../dist/cli/main.js");

describe("addresses for ssh", () => {
  for (const text of [
    "host",
    "me@host.example:2222",
    "me@corp@10.0.0.1",
    "fd00::1",
    "me@[fd00::1]:22",
  ])
    it(`include ${text}`, () => assert.equal(sshHostText(parseSshHost(text)), text));

  for (const text of [
    "",
    "-oProxyCommand=x",
    "-l@host",
    "a b",
    "host:0",
    "host:70000",
    "a;b",
    "me@",
  ])
    it(`exclude "${text}"`, () => assert.throws(() => parseSshHost(text), /invalid host/));

  it("may name a socket", () => {
    const machine = { host: "far", user: "me", port: undefined };
    const url = "ssh://me@far/tmp/n1/swarm.sock";
    assert.deepEqual(parseEndpoint(url), { kind: "ssh", machine, path: "/tmp/n1/swarm.sock", url });
  });
});

describe("a program that cannot connect", () => {
  it("is quoted without the carriage returns of ssh", async () => {
    const dialed = dialing(() => ["sh", "-c", String.raw`printf 'one\r\ntwo\r\n' >&2; exit 255`]);
    const target = { endpoint: parseEndpoint("ssh://far"), certificates: undefined, ...dialed };
    await assert.rejects(apiOver(target, new AbortController().signal).ping(), /far: one\ntwo\n/);
  });
});

describe("the API through swarm dial-stdio", () => {
  const life = new AbortController();
  let dir: string;
  let server: http.Server;
  let connections = 0;
  let agent: http.Agent;
  const apiAt = (name: string) => {
    const command = [process.execPath, SWARM, "-H", `unix://${dir}/${name}`, "dial-stdio"];
    const target = { endpoint: parseEndpoint("ssh://far"), certificates: undefined };
    const dialed = dialing(() => command);
    agent = dialed.agent!;
    return apiOver({ ...target, ...dialed }, life.signal);
  };

  before(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-dial-"));
    server = http
      .createServer((request, response) => request.pipe(response))
      .on("connection", () => connections++)
      .on("upgrade", (_, socket) => {
        socket.write("HTTP/1.1 101 Upgraded\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n");
        socket.pipe(socket);
      });
    await once(server.listen(`${dir}/api.sock`), "listening");
  });
  after(() => {
    life.abort();
    server.close().closeAllConnections();
    fs.rmSync(dir, { recursive: true });
  });

  it("uses one process for consecutive requests, however large", async () => {
    const api = apiAt("api.sock");
    const before = connections;
    for (const body of [["x".repeat(2_000_000)], ["y"]])
      assert.deepEqual(await api.request({ method: "POST", path: "/", body }), body);
    assert.equal(connections - before, 1);
  });

  it("starts another process when the server has closed the connection", async () => {
    const api = apiAt("api.sock");
    const ask = () => api.request({ method: "POST", path: "/", body: [1] });
    await ask();
    const [idle] = Object.values(agent.freeSockets).flat();
    server.closeIdleConnections();
    await eventually("the connection is dropped", () => idle?.destroyed);
    assert.deepEqual(await ask(), [1]);
  });

  it("ends each direction of an upgraded connection separately", async () => {
    const socket = await apiAt("api.sock").upgrade({ method: "POST", path: "/" });
    assert.equal((await socket.end("echo").toArray()).join(""), "echo");
  });

  it("reports the remote error message", () =>
    assert.rejects(
      apiAt("none.sock").ping(),
      /cannot reach ssh:\/\/far: .*the socket does not exist/,
    ));
});
