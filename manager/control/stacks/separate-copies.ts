/**
 * A volume has a separate copy on each node that uses it, and copies are assigned to replicas by the service's name.
 * After a rename, all replicas would get the same copy, and the other copies would be left behind.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { labelOf, nameOf } from "../../../model/owner.ts";
import { intendedDataOf, separateCopiesOf } from "../../../model/data/shared-data.ts";
import { hostnameOf } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import type { Service, StackSpec } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";

interface Replacement {
  readonly created: readonly Service[];
  /** The services that the same transaction removes. @default none */
  readonly gone?: readonly Service[];
  /**
   * The deployment's record, which lists the planned renames. @default a new service that mounts a removed one's data
   * counts as its rename
   */
  readonly planned?: StackSpec | null;
}

/** Refuses a new service that takes over from a removed one of its stack whose replicas have separate copies. */
export function checkSeparateCopies(
  view: StoreView,
  { created, gone = [], planned }: Replacement,
): void {
  const lookup = volumeLookupOf(view);
  const names = new Set(created.map(nameOf));
  const formerNames = new Map(planned?.services.map((one) => [one.name, one.formerNames]));
  for (const successor of created) {
    const sources = intendedDataOf(successor, lookup);
    if (sources.length === 0) continue;
    const isContinued = (name: string): boolean | undefined =>
      planned
        ? formerNames.get(nameOf(successor))?.includes(name)
        : view.service.named(name).size === 0;
    const earlier = (view.stack.get(labelOf(successor.spec, STACK_LABEL))?.removed ?? [])
      .map((spec) => make("Service", { spec }))
      .filter((one) => isContinued(nameOf(one)));
    for (const former of [...gone, ...earlier].filter((one) => !names.has(nameOf(one)))) {
      const source = intendedDataOf(former, lookup).find((one) => sources.includes(one));
      const copies = source ? separateCopiesOf(former, lookup) : [];
      if (!source || copies.length === 0) continue;
      const nodes = new Set(copies.map(({ nodeId }) => hostnameOf(nodeId, lookup.node)));
      throw failedPrecondition(
        `the replicas of ${nameOf(former)} have separate copies of ${source} on ${[...nodes].join(", ")}, and ${nameOf(successor)} would get only one of them, ` +
          `so nothing was deployed: deploy it as ${nameOf(former)}, and join the copies as "swarm doctor" then advises`,
      );
    }
  }
}
