import { until } from "../waiting.ts";
import type { Manager } from "./managers.ts";
import type { Cluster } from "./meter.ts";

const PATIENCE_MS = 1_800_000;
const COUNT_POLL_MS = 50;
const API_POLL_MS = 250;

/** What differs between the services of the suite. */
export interface Shape {
  readonly name: string;
  readonly replicas: number;
  /** Changing it replaces the tasks. @default 0 */
  readonly revision?: number;
  /** @default none */
  readonly networks?: readonly string[];
}

interface ServiceInfo {
  readonly ServiceStatus: { readonly RunningTasks: number };
}

/** A service on the hollow nodes, which is updated a tenth at a time. */
export function specOf({ name, replicas, revision = 0, networks = [] }: Shape): object {
  return {
    Name: name,
    Labels: { "skep.runtime": "process" },
    Mode: { Replicated: { Replicas: replicas } },
    UpdateConfig: { Parallelism: Math.ceil(replicas / 10), Monitor: 1e6 },
    TaskTemplate: {
      ContainerSpec: { Image: "process", Args: ["sleep", "86400"], Env: [`REVISION=${revision}`] },
      Placement: { Constraints: ["node.role==worker"] },
      Networks: networks.map((Target) => ({ Target })),
    },
  };
}

/** Waits for a condition on the counts of the hollow nodes, which costs the managers nothing. */
export async function untilCounted(
  { modules }: Cluster,
  what: string,
  holds: () => boolean,
): Promise<void> {
  const ask = (): Promise<true | undefined> => Promise.resolve(holds() || undefined);
  await until(what, ask, modules.signal, PATIENCE_MS, COUNT_POLL_MS);
}

/** Waits for a condition by polling a manager. */
export async function untilTold(
  { modules }: Cluster,
  what: string,
  holds: () => Promise<boolean>,
): Promise<void> {
  const ask = async (): Promise<true | undefined> => (await holds()) || undefined;
  await until(what, ask, modules.signal, PATIENCE_MS, API_POLL_MS);
}

/** Waits until that many tasks run, and the manager knows it. */
export async function untilRunning(
  cluster: Cluster,
  { client }: Manager,
  tasks: number,
): Promise<void> {
  await untilCounted(cluster, `${tasks} tasks run`, () => cluster.hollow.running >= tasks);
  await untilTold(cluster, `the manager counts ${tasks} tasks`, async () => {
    const services = (await client.call("GET", "/services?status=true")) as ServiceInfo[];
    return services.reduce((sum, one) => sum + one.ServiceStatus.RunningTasks, 0) >= tasks;
  });
}
