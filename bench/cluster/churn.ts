import type { CaseResult } from "../report.ts";
import { residentMb } from "../resident.ts";
import { Inspector } from "./inspector.ts";
import { figure, type Cluster } from "./meter.ts";
import { specOf, untilRunning } from "./services.ts";

const AT_ONCE = 3;
const CYCLES_PER_ROUND = 15;
const REPLICAS = 3;
/** The run is split into this many parts, each with its own figures. */
const PARTS = 4;

/** Creates and removes services for `--minutes`, and reads the leader's memory along the way. */
export async function churn(cluster: Cluster): Promise<readonly CaseResult[]> {
  const { managers, options } = cluster;
  const { clock, signal, say } = cluster.modules;
  const leader = await managers.leader();
  using inspector = await Inspector.of(leader.inspectPort, signal);
  let services = 0;
  const cycle = async (replicas: number, meanwhile?: () => Promise<void>): Promise<void> => {
    const name = `churn-${++services}`;
    await leader.client.call("POST", "/services/create", specOf({ name, replicas }));
    await meanwhile?.();
    await leader.client.call("DELETE", `/services/${name}`);
  };
  const round = async (): Promise<void> => {
    for (let i = 0; i < CYCLES_PER_ROUND; i++)
      await Promise.all(Array.from({ length: AT_ONCE }, () => cycle(REPLICAS)));
    // The nodes catch up. Otherwise they fall behind until they miss heartbeats, and the leader hands over.
    await cycle(options.nodes, () => untilRunning(cluster, leader, options.nodes));
    // A follower's heap is some megabytes larger, which would look like a leak.
    if ((await managers.leader()) !== leader)
      throw new Error("another manager has become the leader: repeat this on a less busy machine");
  };
  const results: CaseResult[] = [];
  for (let part = 1; part <= PARTS; part++) {
    const untilMs = clock.monotonic() + (options.minutes * 60_000) / PARTS;
    // Resident memory rises and falls all the time, so one reading says little. The figure is the part's highest.
    let lowest = Infinity;
    let highest = 0;
    while (clock.monotonic() < untilMs && !signal.aborted) {
      await round();
      const resident = residentMb(leader.process.pid ?? 0);
      lowest = Math.min(lowest, resident);
      highest = Math.max(highest, resident);
    }
    const heap = await inspector.liveHeapMb();
    const range = `${lowest.toFixed()} to ${highest.toFixed()} MB`;
    say(`churn: ${services} services, ${range}, ${heap.toFixed(1)} MB of heap`);
    results.push(
      figure(`churn/${part}/services`, services, "services", "higher"),
      figure(`churn/${part}/memory`, highest, "MB"),
      figure(`churn/${part}/heap`, heap, "MB"),
    );
  }
  return results;
}
