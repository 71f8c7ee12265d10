import { linked } from "../../lib/abort.ts";
import { call, type NodeJson } from "./api.ts";
import type { DemoCluster } from "./cluster.ts";
import type { DemoOptions } from "./options.ts";
import type { DemoNode } from "./swarm-node.ts";
import { Traffic } from "./traffic.ts";
import { waitFor } from "./wait.ts";
import type { WebService } from "./web.ts";

/** Time limit for another manager to accept a write, milliseconds. */
const FAILOVER_LIMIT_MS = 60_000;

/** Number of replicas after scaling up and down. */
const SCALED_UP = 20;
const SCALED_DOWN = 3;

/** The duration of each step in seconds, and the results of the requests during it. */
export interface Measures {
  form_s: number;
  create_to_running_s: number;
  create_to_answered_s: number;
  leader_kill_to_write_s: number;
  worker_kill_to_rescheduled_s: number;
  update_s: number;
  scale_up_s: number;
  rm_s: number;
  requests_sent: number;
  /** Requests not answered by nodes that kept running. */
  requests_lost: number;
  /** Requests in progress on a node when it was killed. */
  requests_cut: number;
}

/** Runs `step` and returns the seconds it took. */
export async function timed(cluster: DemoCluster, step: () => Promise<void>): Promise<number> {
  const { clock } = cluster.modules;
  const start = clock.monotonic();
  await step();
  return Math.round(clock.monotonic() - start) / 1000;
}

async function leader(cluster: DemoCluster): Promise<DemoNode> {
  const nodes = await call<NodeJson[]>(cluster.manager().socket, "GET", "/nodes");
  const found = nodes.find((node) => node.ManagerStatus?.Leader);
  if (!found) throw new Error("no manager is the leader");
  return cluster.node(found.Description.Hostname);
}

/** Kills the leader; resolves when another manager has accepted a write. */
async function killLeader(cluster: DemoCluster, victim: DemoNode): Promise<void> {
  await victim.stop("SIGKILL");
  const survivor = cluster.manager(victim);
  let attempt = 0;
  await waitFor(
    "a survivor accepts a write",
    async () => {
      const Data = Buffer.from("written after the leader was killed").toString("base64");
      const body = { Name: `after-kill-${++attempt}`, Labels: {}, Data };
      await call<unknown>(survivor.socket, "POST", "/configs/create", body, 1_000);
      return true;
    },
    FAILOVER_LIMIT_MS,
    cluster.modules,
  );
}

/**
 * Takes a running cluster and its service through all steps and measures them, while every node gets requests for
 * the page. Throws when a step fails or a request is lost.
 */
export async function runChecks(
  cluster: DemoCluster,
  web: WebService,
  options: DemoOptions,
  measures: Measures,
): Promise<void> {
  const { say, clock, signal } = cluster.modules;
  const traffic = new Traffic(cluster.nodes, web.port, clock);
  const count = (): void => {
    const { sent, lost, cut } = traffic.take();
    say(`  ${sent} requests meanwhile, ${lost} lost${cut ? `, ${cut} cut off with the node` : ""}`);
    measures.requests_sent += sent;
    measures.requests_lost += lost;
    measures.requests_cut += cut;
  };
  using asking = linked(signal);
  const asked = traffic.run(asking.signal);
  try {
    await failAndChange(cluster, web, options, measures, count);
  } finally {
    asking.abort();
    await asked;
  }
  // If the node of a single replica is killed, no other replica can answer.
  if (measures.requests_lost > 0 && options.replicas > 1)
    throw new Error(`requests were lost:\n${traffic.failures.join("\n")}`);
  say("service rm");
  measures.rm_s = await timed(cluster, async () => {
    await web.remove();
    await web.gone();
  });
}

/** The steps during which no request may be lost; `count` is called after each. */
async function failAndChange(
  cluster: DemoCluster,
  web: WebService,
  { managers, replicas }: DemoOptions,
  measures: Measures,
  count: () => void,
): Promise<void> {
  const { say } = cluster.modules;
  const killed: DemoNode[] = [];
  if (managers >= 3) {
    const victim = await leader(cluster);
    say(`kill -9 of the leader, ${victim.name}`);
    measures.leader_kill_to_write_s = await timed(cluster, () => killLeader(cluster, victim));
    killed.push(victim);
    await web.running(replicas);
    count();
  }
  say("rolling update");
  measures.update_s = await timed(cluster, async () => {
    await web.update();
    await web.updated();
    await web.running(replicas, true);
  });
  count();
  const [worker] = cluster.workers;
  if (worker) {
    say(`kill -9 of ${worker.name}`);
    measures.worker_kill_to_rescheduled_s = await timed(cluster, async () => {
      await worker.stop("SIGKILL");
      await rescheduled(cluster, web, worker, replicas);
    });
    killed.push(worker);
    count();
  }
  say("restart of both");
  for (const node of killed) node.start();
  await cluster.allReady();
  say(`scale ${replicas} → ${SCALED_UP} → ${SCALED_DOWN}`);
  measures.scale_up_s = await timed(cluster, async () => {
    await web.scale(SCALED_UP);
    await web.running(SCALED_UP);
  });
  await web.scale(SCALED_DOWN);
  await web.running(SCALED_DOWN);
  count();
}

/** Resolves when the tasks of the dead node run on other nodes. */
async function rescheduled(
  cluster: DemoCluster,
  web: WebService,
  dead: DemoNode,
  replicas: number,
): Promise<void> {
  await waitFor(
    `${dead.name} is Down`,
    async () => {
      const nodes = await call<NodeJson[]>(cluster.manager().socket, "GET", "/nodes");
      const node = nodes.find((n) => n.Description.Hostname === dead.name);
      return node?.Status.State === "down" ? true : undefined;
    },
    FAILOVER_LIMIT_MS,
    cluster.modules,
  );
  await web.running(replicas);
}
