import { onAbort } from "../lib/abort.ts";
import type { RaftConfig } from "../proto/generated.ts";
import type { RaftNode } from "../raft/index.ts";
import { CLUSTER_DEFAULTS } from "./control/defaults.ts";
import type { Store } from "./store/store.ts";

/** A setting chosen by the user. If it has Docker's default value, this manager's Raft uses its own default. */
function chosen(
  config: RaftConfig | null | undefined,
  name: "snapshotInterval" | "logEntriesForSlowFollowers",
): number | undefined {
  const value = config?.[name] ?? 0;
  return value === 0 || value === CLUSTER_DEFAULTS.raft?.[name] ? undefined : value;
}

/** Applies the cluster's settings for snapshots and log retention to this manager's Raft until `signal` aborts. */
export async function followRaftSettings(
  { store, raft }: { readonly store: Store; readonly raft: Pick<RaftNode, "setSnapshots"> },
  signal: AbortSignal,
): Promise<void> {
  const follow = (): void => {
    const [cluster] = store.view.cluster.all();
    const config = cluster?.spec?.raft;
    raft.setSnapshots({
      intervalEntries: chosen(config, "snapshotInterval"),
      keepEntries: chosen(config, "logEntriesForSlowFollowers"),
    });
  };
  const unsubscribe = store.onCommit(({ events }) => {
    if (events.some(({ kind }) => kind === "cluster")) follow();
  });
  follow();
  await new Promise<void>((resolve) => onAbort(signal, resolve));
  unsubscribe();
}
