import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer, type Server, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FabricClient } from "../../../../worker/network/fabric/fabric-client.ts";
import { SOCKET_NAME } from "../../../../worker/network/fabric/protocol.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

describe("calls to the fabric's process", () => {
  let dir: string;
  let server: Server;
  before(async () => {
    dir = mkdtempSync(join(tmpdir(), "skep-fabric-"));
    server = createServer().listen(join(dir, SOCKET_NAME));
    await once(server, "listening");
  });
  after(() => {
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });

  it("fail quickly after a timeout, until the process answers or a minute has passed", async () => {
    const clock = new SimClock();
    // As a rootless node, the client never uses the socket of an installed Skep.
    const client = new FabricClient({ dir, hasEngine: false, userNamespace: process.pid }, clock);
    const succeedsAfter = async (ms: number) => {
      const outcome = client.call("heard", []).then(
        () => true,
        () => false,
      );
      const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
      await clock.advance(ms);
      response.end('{"Output":{}}');
      return outcome;
    };
    assert.equal(await succeedsAfter(19_000), true);
    assert.equal(await succeedsAfter(21_000), false);
    assert.equal(await succeedsAfter(3_000), false);
    assert.equal(await succeedsAfter(1_000), true);
    assert.equal(await succeedsAfter(19_000), true);

    assert.equal(await succeedsAfter(20_000), false);
    for (let call = 0; call < 6; call++) assert.equal(await succeedsAfter(10_000), false);
    assert.equal(await succeedsAfter(10_000), true);
  });

  it("keep their connection until the answer is read, and then close it", async () => {
    const options = { dir, hasEngine: false, userNamespace: process.pid };
    const outcome = new FabricClient(options, new SimClock()).call("heard", []);
    const [, response] = (await once(server, "request")) as [unknown, ServerResponse];
    const closed = once(response.socket!, "close");
    // Otherwise the process would close it while Node may still be writing a large request.
    assert.equal(response.shouldKeepAlive, true);
    response.end('{"Output":{}}');
    assert.deepEqual(await outcome, {});
    await closed;
  });
});
