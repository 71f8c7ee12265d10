import { Server } from "@grpc/grpc-js";
import { systemRandom } from "../../lib/random.ts";
import { ManagerReport } from "../../manager/manager-report.ts";
import { Store } from "../../manager/store/store.ts";
import { askManagers } from "../../node/ask-managers.ts";
import { ManagersService } from "../../proto/generated.ts";
import { NodeTls } from "../../proto/node-tls.ts";
import { RpcConnection } from "../../proto/rpc-client.ts";
import { serve } from "../../proto/rpc-server.ts";
import { createTestCa } from "../../test/fakes/certificates.ts";
import { LocalRaft } from "../../test/fakes/local-raft.ts";
import { aConfig } from "../../test/fakes/objects.ts";
import { liveBytes } from "../heap.ts";
import { resultOf, type CaseResult } from "../report.ts";
import type { BenchModules, BenchOptions } from "../suite.ts";
import { fillStore } from "./tasks.ts";

const TASKS = 30_000;
const MANAGERS = 5;
const MINUTE_US = 60e6;
const CALLER = { nodeId: "m1", clusterId: "c1", role: "manager", addr: "" } as const;

const unused = (): never => {
  throw new Error("a comparison asks only for the state");
};

/**
 * CPU time of a minute's comparisons, as a share of one core. A manager asks each other one, and is asked by each. So this
 * process, which has both ends of every connection, does the work of one manager.
 */
export async function comparison(
  { rounds }: BenchOptions,
  { clock, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  const store = new Store({ clock, random: systemRandom });
  store.attach(new LocalRaft(store));
  await fillStore(store, TASKS);
  const tls = new NodeTls(await (await createTestCa(CALLER.clusterId)).issue());
  const own = { version: "", disk: unused, beginAnew: unused, isOutvoted: () => false };
  const raft = { status: unused, logEnd: unused };
  const streams = { checkReachability: unused, missing: unused };
  const report = new ManagerReport(CALLER.nodeId, { ...own, clock, raft, store, streams });
  const server = new Server();
  serve(server, ManagersService, report, { authorize: () => CALLER, onError: () => {} });
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", tls.server("required"), (error, bound) =>
      error ? reject(error) : resolve(bound),
    );
  });
  const peer = { nodeId: CALLER.nodeId, addr: "", controlAddr: `127.0.0.1:${port}` };
  const peers = Array.from({ length: MANAGERS - 1 }, () => ({
    ...peer,
    reachable: true,
    learner: false,
  }));
  const connect = (addr: string): RpcConnection =>
    new RpcConnection({ addr, credentials: tls.client, now: () => clock.now() });
  const shares: number[] = [];
  // The garbage from filling the store is collected, and the first round compiles the code.
  liveBytes();
  for (let round = 0; round <= rounds; round++) {
    // Without a change, the digests would not be computed again.
    await store.update((tx) => tx.create("config", aConfig(`c${round}`)));
    const began = process.cpuUsage();
    const answers = await askManagers(peers, CALLER, { clock, connect, onlyState: true }, signal);
    const { user, system } = process.cpuUsage(began);
    for (const { failure } of answers) if (failure !== "") throw new Error(failure);
    if (round > 0) shares.push((100 * (user + system)) / MINUTE_US);
  }
  server.forceShutdown();
  store.close();
  return [resultOf({ case: "comparison/30k", unit: "% of a core", better: "lower", ours: shares })];
}
