import {
  AssignmentChangeAction,
  VolumePublishStatusState as State,
  type AssignmentChange,
  type Volume,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";

/** What the node must do with the volume: publish it or unpublish it; null if the volume does not concern the node. */
function actionFor(volume: Volume, nodeId: string): AssignmentChangeAction | null {
  const state = volume.publishStatus.find((status) => status.nodeId === nodeId)?.state;
  if (state === State.PUBLISHED) return AssignmentChangeAction.UPDATE;
  return state === State.PENDING_NODE_UNPUBLISH ? AssignmentChangeAction.REMOVE : null;
}

/** The cluster volumes of one node, and what the node was sent about them. */
export class VolumeAssignments {
  readonly #nodeId: string;
  readonly #told = new Map<string, AssignmentChangeAction>();

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /**
   * The changes that the node was not sent yet. A complete set also contains the volumes that the node must
   * unpublish, until it has confirmed that: it may not remember them.
   */
  changes(view: StoreView): readonly AssignmentChange[] {
    const changes: AssignmentChange[] = [];
    const present = new Set<string>();
    for (const volume of view.volume.by("node", this.#nodeId)) {
      const action = actionFor(volume, this.#nodeId);
      if (action === null) continue;
      present.add(volume.id);
      if (this.#told.get(volume.id) === action) continue;
      this.#told.set(volume.id, action);
      changes.push({ action, assignment: { item: "volume", volume: this.#describe(volume) } });
    }
    for (const id of this.#told.keys()) if (!present.has(id)) this.#told.delete(id);
    return changes;
  }

  /** Ids of the secrets that the CSI drivers need on the node. */
  secrets(view: StoreView): readonly string[] {
    const ids: string[] = [];
    for (const volume of view.volume.by("node", this.#nodeId))
      if (actionFor(volume, this.#nodeId) !== null)
        for (const { secret } of volume.spec?.secrets ?? []) ids.push(secret);
    return ids;
  }

  #describe({ id, spec, volumeInfo, publishStatus }: Volume) {
    const status = publishStatus.find(({ nodeId }) => nodeId === this.#nodeId);
    return {
      id,
      volumeId: volumeInfo?.volumeId ?? "",
      driver: spec?.driver ?? null,
      volumeContext: volumeInfo?.volumeContext ?? {},
      publishContext: status?.publishContext ?? {},
      secrets: spec?.secrets ?? [],
      accessMode: spec?.accessMode ?? null,
    };
  }
}

/** Records that the node has unpublished volumes. Ignores volumes that it was not told to unpublish. */
export function noteUnpublished(tx: Transaction, ids: readonly string[], nodeId: string): void {
  for (const id of ids) {
    const volume = tx.view.volume.get(id);
    const isDue = volume?.publishStatus.some(
      (status) => status.nodeId === nodeId && status.state === State.PENDING_NODE_UNPUBLISH,
    );
    if (!volume || !isDue) continue;
    const publishStatus = volume.publishStatus.map((status) =>
      status.nodeId === nodeId ? { ...status, state: State.PENDING_UNPUBLISH } : status,
    );
    tx.update("volume", { ...volume, publishStatus });
  }
}
