import { deadline } from "../../../lib/deadline.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { awaitsComparison } from "../../../model/data/copy-state.ts";
import { isLost } from "../../../model/task-state.ts";
import type { Service } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { DataModules } from "../modules.ts";
import { untilStored } from "../../node-work/until-stored.ts";

/** Long enough for the nodes to list their volumes after a normal restart of the managers. */
const WAIT_MS = 30_000;

/**
 * Waits until the nodes have confirmed the records of the service's volumes, which are in doubt after a restart or
 * restore of the managers. Moving or backing up an older copy would make it look like the latest.
 */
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
