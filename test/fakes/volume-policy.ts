import type { Store } from "../../manager/store/store.ts";
import { make } from "../../proto/codec.ts";
import { VolumePolicy } from "../../proto/generated.ts";

/** Sets the swarm's volume policy, and creates the cluster object if the store has none. */
export async function setVolumePolicy(
  store: Store,
  volumePolicy: VolumePolicy,
  startsEmpty = false,
): Promise<void> {
  await store.update((tx) => {
    const [cluster] = tx.view.cluster.all();
    const spec = make("ClusterSpec", { ...cluster?.spec, volumePolicy, startsEmpty });
    if (cluster) tx.update("cluster", { ...cluster, spec });
    else tx.create("cluster", make("Cluster", { id: "c1", spec }));
  });
}

/** Lets replicas start on another node without their data. */
export function allowEmptyStarts(store: Store): Promise<void> {
  return setVolumePolicy(store, VolumePolicy.UNSET, true);
}
