import assert from "node:assert/strict";
import { once } from "node:events";
import net, { type AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { credentials, Server, ServerCredentials } from "@grpc/grpc-js";
import { systemClock } from "../../lib/clock.ts";
import { LeaderLink, type LeaderLinkModules } from "../../manager/leader-link.ts";
import { make } from "../../proto/codec.ts";
import { LogBrokerService, type LogBrokerApi } from "../../proto/generated.ts";
import { serve } from "../../proto/rpc-server.ts";

/** A ping is sent after 5 s, and other connections wait 3 s for its answer. */
const STALL_MS = 10_000;

describe("a call that a manager has passed on to a leader that stalls", function () {
  this.timeout(3 * STALL_MS);

  it("gets its answer afterwards", async () => {
    const caller = { nodeId: "n1", role: "manager", clusterId: "c1", addr: "" } as const;
    const sockets: net.Socket[] = [];
    const broker: LogBrokerApi = {
      listenSubscriptions: () => assert.fail("it is not called"),
      async publishLogs() {
        for (const socket of sockets) socket.cork();
        await sleep(STALL_MS);
        for (const socket of sockets) socket.uncork();
        return make("PublishLogsResponse");
      },
    };
    const server = new Server();
    serve(server, LogBrokerService, broker, { authorize: () => caller, onError: () => {} });
    const port = await new Promise<number>((resolve) =>
      server.bindAsync("127.0.0.1:0", ServerCredentials.createInsecure(), (_, at) => resolve(at)),
    );
    const relay = net.createServer((socket) => {
      const onward = net.connect(port, "127.0.0.1");
      for (const one of [socket, onward]) sockets.push(one.on("error", () => {}));
      socket.pipe(onward).pipe(socket);
    });
    await once(relay.listen(0, "127.0.0.1"), "listening");
    const members = [{ id: 2, controlAddr: `127.0.0.1:${(relay.address() as AddressInfo).port}` }];
    const modules = {
      raft: { status: () => ({ id: 1, leaderId: 2, members }) },
      tls: { client: credentials.createInsecure(), onUpdate: () => () => {} },
      clock: systemClock,
    };
    const link = new LeaderLink({ timeoutFactor: 1 }, modules as unknown as LeaderLinkModules);
    try {
      const call = { caller, signal: new AbortController().signal };
      assert.ok(await link.api(LogBrokerService).publishLogs((async function* () {})(), call));
    } finally {
      link.close();
      server.forceShutdown();
      relay.close();
    }
  });
});
