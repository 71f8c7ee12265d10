import type { CaseResult } from "../report.ts";
import type { Manager } from "./managers.ts";
import { figure, measure, measureStep, stepResults, usageResults, type Cluster } from "./meter.ts";
import { probing, WRITE } from "./probes.ts";
import { untilCounted, untilRunning } from "./services.ts";

/** How long to watch for nodes wrongly marked down after all nodes are back. */
const AFTERMATH_MS = 10_000;

/** Measures the case `name`, from `fail` until all nodes have registered with the next leader, one of `candidates`. */
async function recover(
  cluster: Cluster,
  { name, candidates }: { readonly name: string; readonly candidates: readonly Manager[] },
  fail: () => unknown,
  sessionsBefore: number = cluster.hollow.count("sessions"),
): Promise<readonly CaseResult[]> {
  const { managers, hollow, modules } = cluster;
  const nodes = hollow.count("nodes");
  const isBack = (): boolean =>
    hollow.count("sessions") >= sessionsBefore + nodes && hollow.count("connected") === nodes;
  let writes: readonly CaseResult[] = [];
  const step = await measureStep(
    cluster,
    { name, candidates, aftermathMs: AFTERMATH_MS },
    async () => {
      await fail();
      const probes = { name, probes: { write: WRITE } };
      writes = await probing(probes, await managers.leader(), modules, () =>
        untilCounted(cluster, "all nodes are back", isBack),
      );
    },
  );
  return [
    figure(name, (step.main * 1000) / nodes, "ms of main thread a node"),
    ...stepResults(name, step),
    ...writes,
  ];
}

/** Waits until every node is connected to every manager, as in a swarm that has run for some minutes. */
async function settled(cluster: Cluster): Promise<{ leader: Manager; candidates: Manager[] }> {
  const { managers, hollow } = cluster;
  const all = hollow.count("nodes") * managers.all.length;
  await untilCounted(cluster, "all connections are open", () => hollow.count("connections") >= all);
  const leader = await managers.leader();
  return { leader, candidates: managers.all.filter((one) => one !== leader) };
}

/** SIGSTOP of the leader, which closes no connection. Afterwards it resumes as a follower. */
export async function freezeLeader(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { leader, candidates } = await settled(cluster);
  using frozen = new DisposableStack();
  const freeze = (): Disposable => frozen.use(cluster.managers.freeze(leader));
  return await recover(cluster, { name: "freeze", candidates }, freeze);
}

/** SIGKILL of the leader. */
export async function killLeader(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { leader, candidates } = await settled(cluster);
  return recover(cluster, { name: "kill", candidates }, () => cluster.managers.kill(leader));
}

/** SIGKILL of all managers, so that no node has a connection to the next leader. Counts from its election. */
export async function restartManagers(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { managers, hollow } = cluster;
  const sessions = hollow.count("sessions");
  await managers.restart();
  await managers.leader();
  return recover(cluster, { name: "restart", candidates: managers.all }, () => {}, sessions);
}

/** SIGKILL of a tenth of the nodes, until their tasks run on the others. */
export async function loseNodes(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { managers, hollow } = cluster;
  const leader = await managers.leader();
  const tasks = hollow.running;
  await hollow.killTenth();
  const usage = await measure(cluster, "lose", () => untilRunning(cluster, leader, tasks));
  return usageResults("lose", usage);
}
