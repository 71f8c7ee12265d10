import type { Store } from "../../manager/store/store.ts";
import type { Transaction } from "../../manager/store/transaction.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Service, type Task } from "../../proto/generated.ts";
import { aNode, aService, aTask } from "../../test/fakes/objects.ts";

const SERVICES = 100;
const NODES = 1000;

/** Objects in one transaction, which may have 4 MiB. A node has about 9 kB. */
const BATCH = 250;

const id = (kind: string, number: number): string =>
  `${kind}${number.toString(36).padStart(24, "0")}`;

/** A realistic service: a command, an environment, labels. */
function service(number: number): Service {
  const container = make("ContainerSpec", {
    image: "registry.example.com/shop/web:1.27.3",
    args: ["serve", "--port", "8080"],
    env: ["TZ=UTC", "LOG_LEVEL=info", "DATABASE_URL=postgres://db:5432/shop"],
    labels: { team: "shop", tier: "web" },
  });
  const task = make("TaskSpec", { runtime: "container", container });
  return aService(id("s", number), { name: `service-${number}`, replicas: 1000, spec: { task } });
}

function task(number: number, slot: number, of: Service): Task {
  const status = make("TaskStatus", {
    state: TaskState.RUNNING,
    message: "started",
    timestampMs: 1_700_000_000_000 + number,
    container: make("ContainerStatus", { containerId: id("c", number), pid: number }),
  });
  const nodeId = id("n", number % NODES);
  return aTask(id("t", number), of, { slot, nodeId, status });
}

/** Fills a store with `count` running tasks of so many services on a thousand nodes. */
export async function fillStore(store: Store, count: number, ofServices = SERVICES): Promise<void> {
  const services = Array.from({ length: ofServices }, (_, i) => service(i));
  const taskAt = (i: number): Task =>
    task(i, Math.floor(i / ofServices) + 1, services[i % ofServices] as Service);
  await inBatches(store, NODES, (tx, i) => tx.create("node", aNode(id("n", i))));
  await inBatches(store, ofServices, (tx, i) => tx.create("service", services[i] as Service));
  await inBatches(store, count, (tx, i) => tx.create("task", taskAt(i)));
}

/** Makes `count` changes, in transactions that stay below the store's size limit. */
export async function inBatches(
  store: Store,
  count: number,
  change: (tx: Transaction, index: number) => void,
): Promise<void> {
  for (let from = 0; from < count; from += BATCH)
    await store.update((tx) => {
      for (let i = from; i < Math.min(count, from + BATCH); i++) change(tx, i);
    });
}
