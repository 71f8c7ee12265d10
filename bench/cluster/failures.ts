import { get } from "node:http";
import { createInterface } from "node:readline";
import { sleep } from "../../lib/clock.ts";
import type { CaseResult } from "../report.ts";
import type { Manager } from "./managers.ts";
import { figure, measure, usageResults, type Cluster } from "./meter.ts";
import { probing, WRITE } from "./probes.ts";
import { untilCounted, untilRunning } from "./services.ts";

/** How long to watch for nodes wrongly marked down after all nodes are back. */
const AFTERMATH_MS = 10_000;

interface NodeEvent {
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

/** Collects the hollow nodes that are declared down, and prints why, until it is disposed. */
export function watchDown(
  { socketPath, client }: Manager,
  say: (line: string) => void,
): Disposable & { readonly ids: ReadonlySet<string> } {
  const ids = new Set<string>();
  const explain = async (id: string): Promise<void> => {
    const { Status } = (await client.call("GET", `/nodes/${id}`)) as { Status: unknown };
    say(`node ${id} was declared down: ${JSON.stringify(Status)}`);
  };
  const filters = encodeURIComponent(JSON.stringify({ type: ["node"] }));
  const request = get({ socketPath, path: `/events?filters=${filters}` }, (response) => {
    createInterface(response)
      .on("line", (line) => {
        const { ID, Attributes } = (JSON.parse(line) as NodeEvent).Actor;
        if (Attributes["state.new"] !== "down" || !Attributes["name"]?.startsWith("hollow")) return;
        ids.add(ID);
        explain(ID).catch((error: unknown) =>
          say(`node ${ID} was declared down: ${String(error)}`),
        );
      })
      // The connection is cut when the watch ends.
      .on("error", () => {});
  });
  return { ids, [Symbol.dispose]: () => void request.destroy() };
}

/** Measures the case `name`, from the loss of the leader until all nodes have registered with the next one. */
async function recover(
  cluster: Cluster,
  name: string,
  sessionsBefore: number = cluster.hollow.count("sessions"),
): Promise<readonly CaseResult[]> {
  const { managers, hollow, modules } = cluster;
  using down = watchDown(managers.all[0] as Manager, modules.say);
  const [nodes, started] = [hollow.count("nodes"), hollow.count("started")];
  const sessions = sessionsBefore + nodes;
  const isBack = (): boolean =>
    hollow.count("sessions") >= sessions && hollow.count("connected") === nodes;
  let writes: readonly CaseResult[] = [];
  const usage = await measure(cluster, name, async () => {
    const probes = { name, probes: { write: WRITE } };
    writes = await probing(probes, await managers.leader(), modules, () =>
      untilCounted(cluster, "all nodes are back", isBack),
    );
  });
  await sleep(modules.clock, AFTERMATH_MS, modules.signal);
  return [
    figure(name, (usage.main * 1000) / nodes, "ms of main thread a node"),
    figure(`${name}/down`, down.ids.size, "nodes"),
    figure(`${name}/replaced`, hollow.count("started") - started, "tasks"),
    ...usageResults(name, usage),
    ...writes,
  ];
}

/** SIGSTOP of the leader, which closes no connection. Afterwards it resumes as a follower. */
export async function freezeLeader(cluster: Cluster): Promise<readonly CaseResult[]> {
  using _ = cluster.managers.freeze(await cluster.managers.leader());
  return await recover(cluster, "freeze");
}

/** SIGKILL of the leader. */
export async function killLeader(cluster: Cluster): Promise<readonly CaseResult[]> {
  await cluster.managers.kill(await cluster.managers.leader());
  return recover(cluster, "kill");
}

/** SIGKILL of all managers, so that no node has a connection to the next leader. Counts from its election. */
export async function restartManagers(cluster: Cluster): Promise<readonly CaseResult[]> {
  const sessions = cluster.hollow.count("sessions");
  await cluster.managers.restart();
  await cluster.managers.leader();
  return recover(cluster, "restart", sessions);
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
