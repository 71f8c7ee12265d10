import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { send, type Api } from "../../client/api.ts";
import { refuseUnsupportedNodes } from "../../client/hosts/releases.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import { openApi } from "../../client/transport/open-api.ts";
import type { Node } from "../../contract/api/types.ts";
import { isUnsupportedVersion } from "../../contract/baseline.ts";
import { Rig } from "./rig.ts";

const REFUSED = { details: { reason: "unsupported-release" } };

describe("the baseline release", () => {
  it("is compared by number", () => {
    const versions = ["0.1.0", "0.5.9+1a2b.dirty", "0.6.0", "0.10.0", "1.0.0", "", "nightly"];
    assert.deepEqual(versions.filter(isUnsupportedVersion), ["0.1.0", "0.5.9+1a2b.dirty"]);
  });

  it("is required of all nodes before a machine is changed", () => {
    const node = (version: string) =>
      ({
        ID: "n",
        Description: { Hostname: "db1", Engine: { Labels: { "skep.version": version } } },
      }) as unknown as Node;
    refuseUnsupportedNodes([node("0.6.0"), node("0.7.0")]);
    assert.throws(() => refuseUnsupportedNodes([node("0.7.0"), node("0.5.0")]), REFUSED);
  });
});

describe("a client from before the baseline", () => {
  let rig: Rig;
  beforeEach(async () => {
    rig = await Rig.open();
    rig.node.activate();
  });
  afterEach(() => rig.close());

  const LABEL = "com.docker.stack.namespace=shop";
  const configs = (label: object): string =>
    `/configs?${new URLSearchParams({ filters: JSON.stringify({ label }) }).toString()}`;
  /** The reason of the refusal, or the status. */
  async function outcome(path: string, headers = {}): Promise<unknown> {
    const request = http.get({ socketPath: rig.socketPath, path, headers, agent: false });
    const [response] = (await once(request, "response")) as [http.IncomingMessage];
    response.resume();
    return (
      new URLSearchParams(String(response.headers["skep-error"])).get("reason") ??
      response.statusCode
    );
  }

  it("is refused a stack, and requests in a user's name", async () => {
    assert.equal(await outcome(configs({ [LABEL]: true })), "unsupported-release");
    assert.equal(await outcome("/nodes", { "X-Skep-Client": "ada@pc" }), "unsupported-release");
  });

  it("is not confused with Docker's CLI, the baseline's client, or a program without a User-Agent", async () => {
    for (const agent of ["Docker-Client/29.0.0", "swarm", "curl/8"])
      assert.equal(await outcome(configs({ [LABEL]: true }), { "User-Agent": agent }), 200);
    for (const path of [configs([LABEL]), `/v1.44${configs({ [LABEL]: true })}`, "/nodes"])
      assert.equal(await outcome(path), 200);
  });
});

describe("a client, on a swarmd from before the baseline", () => {
  let server: http.Server;
  let paths: string[];
  afterEach(() => {
    server.closeAllConnections();
    server.close();
  });

  async function connect(Version: string, headers = {}): Promise<Api> {
    paths = [];
    server = http.createServer(({ url = "" }, response) => {
      paths.push(url);
      response.writeHead(url.startsWith("/skep") ? 404 : 200, {
        "Api-Version": "1.55",
        ...headers,
      });
      response.end(JSON.stringify({ Components: [{ Name: "Skep", Version }] }));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const { port } = server.address() as AddressInfo;
    return openApi(parseEndpoint(`tcp://127.0.0.1:${port}`), new AbortController().signal);
  }

  it("uses no answer and sends nothing more, except to ask what runs there", async () => {
    const api = await connect("0.5.0");
    await assert.rejects(send(api, "GET /nodes"), REFUSED);
    await assert.rejects(send(api, "DELETE /services/:id", { id: "web" }), REFUSED);
    await api.ping();
    assert.deepEqual(paths, ["/nodes", "/version", "/_ping"]);
  });

  it("gives that as the cause of a failed first request", async () => {
    await assert.rejects(send(await connect("0.5.0"), "GET /skep/v1/health"), REFUSED);
  });

  it("asks a swarmd of the baseline once", async () => {
    const api = await connect("0.6.0");
    for (let count = 0; count < 3; count++) await send(api, "GET /nodes");
    assert.deepEqual(paths, ["/nodes", "/version", "/nodes", "/nodes"]);
  });

  it("does not ask a current one", async () => {
    const api = await connect("0.7.0", { "Skep-Baseline": "0.6.0" });
    for (let count = 0; count < 2; count++) await send(api, "GET /nodes");
    assert.deepEqual(paths, ["/nodes", "/nodes"]);
  });
});
