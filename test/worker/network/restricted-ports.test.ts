import assert from "node:assert/strict";
import type { NetworkInterfaceInfo } from "node:os";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import { localOverlay } from "../../../worker/network/kernel/local-overlay.ts";
import { PortHolder } from "../../../worker/network/kernel/port-holder.ts";
import type { OverlaysInUse } from "../../../worker/network/kernel/reconciler.ts";
import { RelayedPorts } from "../../../worker/network/kernel/relayed-ports.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import type { NodeInterfaces } from "../../../worker/network/port-addresses.ts";
import { PortTroubles } from "../../../worker/network/port-troubles.ts";
import { ownSockets, type PortSockets } from "../../../worker/network/proxy/port-sockets.ts";
import { ask } from "../../fakes/loopback.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

const [FIRST, SECOND] = ["127.0.72.1", "127.0.72.2"];

const having = (...addresses: readonly string[]): NodeInterfaces => ({
  eth1: addresses.map((address) => ({ address }) as NetworkInterfaceInfo),
});

function publishedOnEth1(publishedPort: number): OverlaysInUse {
  const ingress = new WrittenOverlay(0, { ingress: true }).node(0, "192.0.2.1");
  const port = make("PortConfig", { publishedPort, targetPort: 80, hostAddresses: ["eth1"] });
  ingress.service("web", { ports: [port] });
  const task = { taskId: "t", serviceId: "web", nodeId: "n0", address: "10.0.0.9", serves: true };
  ingress.tasks.set("t", make("OverlayTask", task));
  const overlay = localOverlay(ingress, "n0");
  assert.ok(overlay);
  return new Map([["net0", overlay]]);
}

describe("a port on certain addresses of a node with overlays", () => {
  const troubles = new PortTroubles();

  it("is held only on those addresses, and follows address changes", async () => {
    const tools = new Tools(systemClock);
    let interfaces = having(FIRST, "fd00::1");
    const holder = new PortHolder(tools, troubles, silentLog, () => interfaces);
    const port = await reservePort();
    try {
      await holder.reconcile(publishedOnEth1(port));
      await assert.rejects(ask(FIRST, port), { code: "ECONNRESET" });
      await assert.rejects(ask(SECOND, port), { code: "ECONNREFUSED" });
      interfaces = having(SECOND);
      await holder.reconcile(publishedOnEth1(port));
      await assert.rejects(ask(FIRST, port), { code: "ECONNREFUSED" });
      await assert.rejects(ask(SECOND, port), { code: "ECONNRESET" });
      holder.free(`${port}/tcp`);
      await assert.rejects(ask(SECOND, port), { code: "ECONNREFUSED" });
      assert.deepEqual(troubles.list(), []);
    } finally {
      holder.close();
      tools.close();
    }
  });

  const cases = [
    ["on those of IPv6 beside the kernel", { free: () => assert.fail("freed") }, ["fd00::1"]],
    ["on all of them without root", undefined, [FIRST, "fd00::1"]],
  ] as const;
  for (const [title, holder, expected] of cases)
    it(`is relayed ${title}`, async () => {
      const open = new Set<string | undefined>();
      let interfaces = having(FIRST, "fd00::1");
      const sockets: PortSockets = {
        ...ownSockets,
        interfaces: () => Promise.resolve(interfaces),
        listen({ host }) {
          open.add(host);
          return Promise.resolve(() => open.delete(host));
        },
      };
      const modules = { clock: systemClock, random: new SeededRandom("r"), log: silentLog };
      const relayed = new RelayedPorts("n0", holder, { ...modules, troubles, sockets });
      await relayed.reconcile(publishedOnEth1(8080));
      assert.deepEqual([...open], expected);
      interfaces = having();
      await relayed.reconcile(publishedOnEth1(8080));
      assert.deepEqual([...open], []);
    });
});
