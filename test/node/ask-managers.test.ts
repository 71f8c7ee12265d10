import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { systemClock } from "../../lib/clock.ts";
import { askManagers, probeManagers, type AskModules } from "../../node/ask-managers.ts";
import { make } from "../../proto/codec.ts";
import type { Call } from "../../proto/call.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const { signal } = new AbortController();
const CALLER = { nodeId: "m1", clusterId: "c1", role: "manager", addr: "" } as const;
const peer = (nodeId: string) => {
  const addrs = { addr: `${nodeId}:2`, controlAddr: `${nodeId}:1` };
  return { nodeId, ...addrs, reachable: true, learner: false };
};

describe("querying the status of managers", () => {
  it("separates clock offset from latency, and has a timeout", async () => {
    const clock = new SimClock();
    const wait = (ms: number): Promise<void> => new Promise((resolve) => clock.after(ms, resolve));
    // 40 ms there and 60 ms back, 100 ms of work, on a clock that is five seconds ahead.
    const answer = async () => {
      await wait(40);
      const askedAtMs = clock.now() + 5_000;
      await wait(100);
      const answeredAtMs = clock.now() + 5_000;
      await wait(60);
      return make("ReportResponse", { nodeId: "m2", askedAtMs, answeredAtMs, version: "1.2.3" });
    };
    const silence = (_: unknown, call: Call): Promise<never> =>
      new Promise((_resolve, reject) =>
        call.signal.addEventListener("abort", () => reject(call.signal.reason as Error)),
      );
    const connect = ((addr: string) => ({
      api: () => ({ report: addr === "m2:1" ? answer : silence }),
      close: () => {},
    })) as unknown as AskModules["connect"];
    const asked = askManagers([peer("m2"), peer("m3")], CALLER, { clock, connect }, signal);
    await clock.advance(4_000);
    const [well, silent] = await asked;
    assert.deepEqual([well?.told?.clockAheadMs, well?.told?.clockErrorMs], [4_990, 50]);
    assert.equal(well?.told?.report.version, "1.2.3");
    assert.deepEqual([silent?.told, silent?.failure], [null, "no answer within 3 s"]);

    const peers = [peer("m3"), { ...peer("m4"), reachable: false }];
    const widened = askManagers(peers, CALLER, { clock, connect, timeoutFactor: 5 }, signal);
    await clock.advance(15_000);
    assert.deepEqual(
      (await widened).map(({ failure }) => failure),
      ["no answer within 15 s", "no answer within 3 s"],
    );
  });

  describe("when addresses have changed hands", () => {
    /** Each peer is asked at `NODE:1`, where the manager that `owners` names answers. */
    function ask(owners: Readonly<Record<string, string>>) {
      const connect = ((addr: string) => {
        const answer = make("ReportResponse", { nodeId: owners[addr.replace(":1", "")] });
        return { api: () => ({ report: () => Promise.resolve(answer) }), close: () => {} };
      }) as unknown as AskModules["connect"];
      const peers = Object.keys(owners).map(peer);
      return askManagers(peers, CALLER, { clock: new SimClock(), connect }, signal);
    }

    it("does not take the answer of a new manager for that of a dead one", async () => {
      const [dead, successor] = await ask({ dead: "new", new: "new" });
      assert.deepEqual(
        [dead?.told, dead?.failure, dead?.otherReport?.nodeId],
        [null, "another manager, new, has its address now", "new"],
      );
      assert.equal(successor?.told?.report.nodeId, "new");
    });

    it("gives each manager its own report, and the address at which it has answered", async () => {
      const answers = await ask({ a: "b", b: "a" });
      assert.deepEqual(
        answers.map(({ nodeId, addr, told }) => [nodeId, addr, told?.report.nodeId]),
        [
          ["a", "b:1", "a"],
          ["b", "a:1", "b"],
        ],
      );
    });

    it("takes any manager's answer for a peer without a node ID", async () => {
      assert.equal((await ask({ "": "a" }))[0]?.told?.report.nodeId, "a");
    });
  });

  it("only tests the connection on workers", async () => {
    const server = createServer((socket) => socket.end()).listen(0, "127.0.0.1");
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    const modules = { clock: systemClock };
    const [open] = await probeManagers([`127.0.0.1:${port}`], modules, signal);
    assert.deepEqual([open?.failure, open?.told], ["", null]);
    server.close();
    await once(server, "close");
    const [shut] = await probeManagers([`127.0.0.1:${port}`], modules, signal);
    assert.match(shut?.failure ?? "", /ECONNREFUSED/);
  });
});
