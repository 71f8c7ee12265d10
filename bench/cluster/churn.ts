import type { CaseResult } from "../report.ts";
import { residentMb } from "../resident.ts";
import { Inspector } from "./inspector.ts";
import { figure, type Cluster } from "./meter.ts";
import { specOf } from "./services.ts";

const AT_ONCE = 3;
const REPLICAS = 3;
/** The run is split into this many parts, and memory is read after each. */
const PARTS = 4;

/** Creates and removes services for `--minutes`, and reads the leader's memory along the way. */
export async function churn({
  managers,
  options,
  modules,
}: Cluster): Promise<readonly CaseResult[]> {
  const { clock, signal, say } = modules;
  const leader = await managers.leader();
  using inspector = await Inspector.of(leader.process, leader.inspectPort, signal);
  let services = 0;
  const cycle = async (untilMs: number): Promise<void> => {
    while (clock.monotonic() < untilMs && !signal.aborted) {
      const name = `churn-${++services}`;
      await leader.client.call("POST", "/services/create", specOf({ name, replicas: REPLICAS }));
      await leader.client.call("DELETE", `/services/${name}`);
    }
  };
  const results: CaseResult[] = [];
  for (let part = 1; part <= PARTS; part++) {
    const untilMs = clock.monotonic() + (options.minutes * 60_000) / PARTS;
    await Promise.all(Array.from({ length: AT_ONCE }, () => cycle(untilMs)));
    // A follower's heap is some megabytes larger, which would look like a leak.
    if ((await managers.leader()) !== leader)
      throw new Error("another manager has become the leader: repeat this on a less busy machine");
    const resident = residentMb(leader.process.pid ?? 0);
    const heap = await inspector.liveHeapMb();
    say(`churn: ${services} services, ${resident.toFixed()} MB, ${heap.toFixed(1)} MB of heap`);
    results.push(
      figure(`churn/${part}/services`, services, "services", "higher"),
      figure(`churn/${part}/memory`, resident, "MB"),
      figure(`churn/${part}/heap`, heap, "MB"),
    );
  }
  return results;
}
