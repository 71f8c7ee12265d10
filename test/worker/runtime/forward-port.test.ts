import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { systemClock } from "../../../lib/clock.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { forwardPort } from "../../../worker/runtime/forward-port.ts";
import { serveUdp } from "../../fakes/loopback.ts";
import { sendFromPortZero } from "../network/port-zero.ts";

const HERE = "127.0.0.1";

describe("a forwarded node port", () => {
  it("survives a datagram from port 0", async function () {
    const heard: string[] = [];
    await using task = await serveUdp(HERE, (text) => {
      heard.push(text);
      return text;
    });
    const to = { host: HERE, port: task.port };
    const forwarded = await forwardPort(PortProtocol.UDP, 0, to, systemClock);
    const client = createSocket("udp4");
    try {
      await sendFromPortZero(this, Buffer.from("nobody"), { address: HERE, port: forwarded.port });
      const answer = once(client, "message") as Promise<[Buffer]>;
      client.send("somebody", forwarded.port, HERE);
      assert.equal((await answer)[0].toString(), "somebody");
      assert.deepEqual(heard, ["somebody"]);
    } finally {
      client.close();
      forwarded.close();
    }
  });
});
