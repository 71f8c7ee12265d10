/** Only a service's name tells which of its replicas has which copy, so under another name they would all get the same one. */
import { failedPrecondition } from "../../../lib/errors.ts";
import { nameOf } from "../../../model/owner.ts";
import { intendedDataOf, separateCopiesOf } from "../../../model/shared-data.ts";
import { hostnameOf } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import type { Service } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";

/** Refuses a deployment in which a new service takes over from a removed one whose replicas have separate copies. */
export function checkSeparateCopies(
  view: StoreView,
  stack: string,
  { created, gone }: { readonly created: readonly Service[]; readonly gone: readonly Service[] },
): void {
  if (created.length === 0) return;
  const lookup = volumeLookupOf(view);
  const names = new Set(created.map(nameOf));
  const earlier = (view.stack.get(stack)?.removed ?? [])
    .map((spec) => make("Service", { spec }))
    .filter((one) => !lookup.service(nameOf(one)));
  for (const former of [...gone, ...earlier].filter((one) => !names.has(nameOf(one)))) {
    const copies = separateCopiesOf(former, lookup);
    const sources = copies.length > 0 ? intendedDataOf(former, lookup) : [];
    for (const source of sources) {
      const heir = created.find((one) => intendedDataOf(one, lookup).includes(source));
      if (!heir) continue;
      const nodes = new Set(copies.map(({ nodeId }) => hostnameOf(nodeId, lookup.node)));
      throw failedPrecondition(
        `the replicas of ${nameOf(former)} have separate copies of ${source} on ${[...nodes].join(", ")}, and ${nameOf(heir)} would get only one of them, ` +
          `so nothing was deployed: join the copies under the name ${nameOf(former)} first. Next: swarm doctor`,
      );
    }
  }
}
