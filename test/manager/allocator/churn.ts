import { SeededRandom } from "../../../lib/random.ts";
import { heldNetworks } from "../../../manager/store/schema.ts";
import { make } from "../../../proto/codec.ts";
import { ChangeKind, TaskState, type Task } from "../../../proto/generated.ts";
import { aNetwork, anAttachedTask, AllocatorHarness, aSubnetwork } from "./harness.ts";

/** Tasks created, and removed, in one transaction. */
const BATCH = 500;
/** Maximum number of live tasks; more than the small network has addresses. */
const TASKS = 3_000;
/** Batches between two changes of leader. */
const TERM = 7;

/** Number of addresses in the small network. */
const SMALL = 253;

/** What happened to the addresses that were assigned and released. */
export interface Churn {
  readonly allocations: number;
  /** Addresses that two tasks had at the same time. */
  readonly duplicates: number;
  /** Addresses that no task has, but that cannot be assigned either. */
  readonly leaks: number;
  readonly leaders: number;
}

/** Tracks which task holds which address, using only the commits. */
class Ledger {
  readonly #holders = new Map<string, string>();
  allocations = 0;
  duplicates = 0;

  get held(): number {
    return this.#holders.size;
  }

  note(task: Task, old: Task | undefined, isGone: boolean): void {
    const before = old ? addressesOf(old) : [];
    const now = isGone ? [] : addressesOf(task);
    for (const address of before) if (!now.includes(address)) this.#holders.delete(address);
    for (const address of now) {
      if (before.includes(address)) continue;
      this.allocations++;
      if (this.#holders.has(address)) this.duplicates++;
      this.#holders.set(address, task.id);
    }
  }
}

const addressesOf = (task: Task): readonly string[] =>
  heldNetworks(task).flatMap((a) => a.addresses.map((cidr) => `${a.networkId} ${cidr}`));

/**
 * Creates and removes tasks on a large network and on one that is often full, under a series of leaders, until
 * `allocations` addresses were assigned.
 */
export async function churn(allocations: number): Promise<Churn> {
  const harness = new AllocatorHarness();
  const random = new SeededRandom("churn");
  const ledger = new Ledger();
  harness.store.onCommit(({ events }) => {
    for (const { kind, object, old, change } of events)
      if (kind === "task") ledger.note(object, old, change === ChangeKind.REMOVE);
  });
  await harness.put("network", aSubnetwork("large", "10.5.0.0/16"), aNetwork("small"));
  const live: string[] = [];
  let made = 0;
  let leaders = 1;
  for (let batch = 1; ledger.allocations < allocations; batch++) {
    await harness.store.update((tx) => {
      // Tasks that ended in the previous batch leave the history.
      for (const task of tx.view.task.all())
        if (task.status?.state === TaskState.SHUTDOWN) tx.remove("task", task);
      for (let i = 0; i < BATCH; i++) {
        const id = `t${made++}`;
        live.push(id);
        tx.create("task", anAttachedTask(id, "", random.int(4) === 0 ? "small" : "large"));
      }
      while (live.length > TASKS) {
        const [id = ""] = live.splice(random.int(live.length), 1);
        const task = tx.view.task.get(id);
        const status = make("TaskStatus", { state: TaskState.SHUTDOWN });
        if (task) tx.update("task", { ...task, status });
      }
    });
    if (batch % TERM === 0) {
      await harness.changeLeader();
      leaders++;
    }
    await harness.settle();
  }
  await harness.store.update((tx) => {
    for (const task of tx.view.task.all()) tx.remove("task", task);
  });
  const given = ledger.allocations;
  const left = ledger.held;
  // Every free address can be assigned again.
  const rest = Array.from({ length: SMALL }, (_, i) => anAttachedTask(`r${i}`, "", "small"));
  await harness.put("task", ...rest);
  const lost = SMALL - (ledger.held - left);
  await harness.stop();
  return { allocations: given, duplicates: ledger.duplicates, leaks: left + lost, leaders };
}
