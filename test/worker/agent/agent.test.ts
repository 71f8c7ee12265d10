import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { unknownNodeError } from "../../../ca/removed-node.ts";
import { cancelled } from "../../../lib/abort.ts";
import { sleep, systemClock, type Clock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { openLog, silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { Scope } from "../../../lib/scope.ts";
import { DispatcherService, StandbyService } from "../../../proto/generated.ts";
import type { RpcService } from "../../../proto/method.ts";
import { openWorker } from "../../../worker/worker.ts";
import { FakeDispatcher, Feed } from "../../fakes/dispatcher.ts";
import { eventually } from "../../fakes/eventually.ts";
import { FakeRuntime } from "../../fakes/runtime.ts";
import { TaskState } from "../../../proto/generated.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const CALLER = { nodeId: "node1", role: "worker", clusterId: "cluster1", addr: "" } as const;
/** Only timers without a delay fire. */
const clock: Clock = {
  ...systemClock,
  after: (ms, fire) => (ms === 0 ? systemClock.after(0, fire) : () => {}),
};

type Modules = Parameters<typeof openWorker>[1];

async function startAgent(modules: Partial<Modules> & Pick<Modules, "connect">) {
  const dir = await mkdtemp(join(tmpdir(), "skep-agent-"));
  const node = { hostname: "a", labels: {}, genericResources: [], devices: [], cdiDirs: [] };
  const worker = await openWorker(
    { ...node, version: "1", dir, caller: CALLER, managers: ["m1"] },
    {
      clock,
      random: new SeededRandom("agent"),
      log: silentLog,
      runtime: new FakeRuntime(),
      tlsInfo: () => null,
      onSession: () => {},
      ...modules,
    },
  );
  const scope = new Scope(new AbortController().signal);
  scope.run((signal) => worker.run(signal));
  return {
    worker,
    async [Symbol.asyncDispose]() {
      await scope.close(cancelled("test over"));
      await worker.close();
      await rm(dir, { recursive: true });
    },
  };
}

describe("an agent", () => {
  it("keeps its session while the leader has no room for its reports, or takes minutes for them", async () => {
    const time = new SimClock();
    const leader = new FakeDispatcher();
    leader.heartbeatMs = 5_000;
    const take = leader.updateTaskStatus.bind(leader);
    let calls = 0;
    leader.updateTaskStatus = async (request) => {
      if (++calls === 1) throw new SwarmError("exhausted", "100000 task reports are waiting");
      if (calls === 2) await sleep(time, 120_000, new AbortController().signal);
      return take(request);
    };
    leader.assign(aTask("t1", aService("web"), { nodeId: CALLER.nodeId }));
    await using _ = await startAgent({ clock: time, connect: (addr) => leader.connect(addr) });
    await eventually("the task is reported", async () => {
      await time.advance(10_000);
      return leader.state("t1") === TaskState.RUNNING;
    });
    assert.deepEqual([leader.sessions, leader.dialled.length], [1, 1]);
  });

  it("reconnects as soon as it has a new certificate, if the managers rejected the old one", async () => {
    const leader = new FakeDispatcher();
    leader.refuse = () => new SwarmError("unauthenticated", "the certificate has expired");
    const listeners = new Set<() => void>();
    let ended = 0;
    await using _ = await startAgent({
      connect: (addr) => leader.connect(addr),
      onTlsUpdate: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
      onSessionEnd: () => {
        ended++;
      },
    });
    await eventually("it waits after the refusal", () => ended === 1);
    assert.deepEqual([leader.dialled.length, leader.sessions], [1, 0]);
    leader.refuse = () => null;
    for (const listener of listeners) listener();
    await eventually("it is registered", () => leader.sessions === 1);
  });

  it("says that the leader does not know its node, until it is registered", async () => {
    const leader = new FakeDispatcher();
    leader.refuse = () => unknownNodeError("node1");
    const listeners = new Set<() => void>();
    await using agent = await startAgent({
      connect: (addr) => leader.connect(addr),
      onTlsUpdate: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    });
    await eventually("it is refused", () => agent.worker.refusal.includes("swarm leave --force"));
    leader.refuse = () => null;
    for (const endWait of listeners) endWait();
    await eventually("it is registered", () => agent.worker.refusal === "");
  });

  it("logs why a session has ended once for each cause, and again after it was registered", async () => {
    const leader = new FakeDispatcher();
    const causes = ["refused at 10:01", "refused at 10:02", "no route", "no route", "", "no route"];
    let attempt = 0;
    leader.refuse = () =>
      causes[attempt] ? new SwarmError("unavailable", causes[attempt]!) : null;
    const levels: number[] = [];
    const write = (line: string): void => {
      const { msg, level } = JSON.parse(line) as { msg: string; level: number };
      if (msg === "session ended") levels.push(level);
    };
    const log = openLog({ level: "debug", destination: { write } });
    const listeners = new Set<() => void>();
    let isRegistered = false;
    await using _ = await startAgent({
      log,
      connect: (addr) => leader.connect(addr),
      onSession: () => void (isRegistered = true),
      onTlsUpdate: (listener) => {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    });
    for (const cause of causes) {
      if (cause === "") {
        await eventually("it is registered", () => isRegistered);
        leader.breakSession(new SwarmError("unavailable", "no route"));
      }
      await eventually("the attempt has ended", () => levels.length > attempt);
      if (++attempt < causes.length) for (const endWait of listeners) endWait();
    }
    assert.equal(
      levels.map((level) => log.levels.labels[level]).join(),
      "info,debug,info,debug,info,debug",
    );
  });

  it("leaves a silent leader for one of a later term, on the connection that it already has", async () => {
    const leader = new FakeDispatcher();
    Object.assign(leader, { managers: ["m1", "m2", "m3", ""], term: 5 }); // no address yet, as after a restore
    const terms = new Map(leader.managers.map((addr) => [addr, new Feed<{ term: number }>()]));
    const tried: string[] = [];
    const connect = (addr: string) => {
      const inner = leader.connect(addr);
      const standby = {
        watchLeadership: (_: unknown, { signal }: { signal: AbortSignal }) =>
          terms.get(addr)!.read(signal),
      };
      const api = <Api>(service: RpcService<Api>) => {
        if (Object.is(service, DispatcherService)) tried.push(addr);
        return Object.is(service, StandbyService) ? (standby as Api) : inner.api(service);
      };
      return { ...inner, api };
    };
    await using _ = await startAgent({ connect });
    await eventually("it is connected to all", () => leader.dialled.length === 3);
    terms.get("m2")!.push({ term: 4 });
    await systemClock.turn();
    leader.term = 6;
    terms.get("m3")!.push({ term: 6 });
    await eventually("it waits at the old leader", () => leader.dialled.length === 4);
    assert.deepEqual(tried, ["m1", "m3"]);
    assert.deepEqual(leader.dialled, ["m1", "m2", "m3", "m1"]);
  });
});
