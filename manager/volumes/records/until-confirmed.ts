import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { awaitsComparison } from "../../../model/data/copy-state.ts";
import { isLost } from "../../../model/task-state.ts";
import type { Service } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { DataModules } from "../modules.ts";
import { untilStored } from "../../node-work/until-stored.ts";

/** After an ordinary start of the managers, the nodes have listed their volumes by then. */
const WAIT_MS = 30_000;

/** Waits until the disks have confirmed where the service's data is. A move or a backup of an older copy would make that the latest. */
export async function untilConfirmed(
  { spec }: Service,
  { store, clock }: Pick<DataModules, "store" | "clock">,
  signal: AbortSignal,
): Promise<void> {
  const name = spec?.annotations?.name;
  const open = [...store.view.volumeCopy.all()].filter(
    (copy) => awaitsComparison(copy) && copy.claims.some(({ service }) => service === name),
  );
  const areConfirmed = (view: StoreView): true | undefined =>
    open
      .flatMap(({ id }) => view.volumeCopy.get(id) ?? [])
      .every((copy) => !awaitsComparison(copy) || isLost(view.node.get(copy.nodeId))) || undefined;
  using limit = deadline(clock, WAIT_MS, signal);
  await untilStored(store, areConfirmed, limit.signal).catch(() => {
    signal.throwIfAborted();
    const text = `a node that has not returned yet may have newer data of service ${name}. Bring it back, or remove it if it is lost. Next: swarm node ls`;
    throw failedPrecondition(text);
  });
}
