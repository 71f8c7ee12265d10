/** Only a service's name tells which of its replicas has which copy, so under another name they would all get the same one. */
import { failedPrecondition } from "../../../lib/errors.ts";
import { nameOf } from "../../../model/owner.ts";
import { intendedDataOf, separateCopiesOf } from "../../../model/data/shared-data.ts";
import { hostnameOf } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import type { Service, UpdateStackRequest } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";

/** Refuses a deployment in which a new service takes over from a removed one whose replicas have separate copies. */
export function checkSeparateCopies(
  view: StoreView,
  { name: stack, spec }: Pick<UpdateStackRequest, "name" | "spec">,
  { created, gone }: { readonly created: readonly Service[]; readonly gone: readonly Service[] },
): void {
  const lookup = volumeLookupOf(view);
  const names = new Set(created.map(nameOf));
  const formerNames = new Map(spec?.services.map((one) => [one.name, one.formerNames]));
  for (const heir of created) {
    const sources = intendedDataOf(heir, lookup);
    if (sources.length === 0) continue;
    // A service that was removed by an earlier command counts only if the planner has found that this one continues it.
    const earlier = (view.stack.get(stack)?.removed ?? [])
      .map((one) => make("Service", { spec: one }))
      .filter((one) => formerNames.get(nameOf(heir))?.includes(nameOf(one)));
    for (const former of [...gone, ...earlier].filter((one) => !names.has(nameOf(one)))) {
      const source = intendedDataOf(former, lookup).find((one) => sources.includes(one));
      const copies = source ? separateCopiesOf(former, lookup) : [];
      if (!source || copies.length === 0) continue;
      const nodes = new Set(copies.map(({ nodeId }) => hostnameOf(nodeId, lookup.node)));
      throw failedPrecondition(
        `the replicas of ${nameOf(former)} have separate copies of ${source} on ${[...nodes].join(", ")}, and ${nameOf(heir)} would get only one of them, ` +
          `so nothing was deployed: deploy it as ${nameOf(former)}, and join the copies as "swarm doctor" then advises`,
      );
    }
  }
}
