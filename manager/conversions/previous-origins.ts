/**
 * A stack's `previous`, the JSON text that describes what a rollback returns to, includes `Origins`: where the
 * services' settings came from. Skep before 0.6.0 did not write that field, and 0.6.0 copied the text into the stack's
 * record without adding it.
 */
import type { ServiceSpec as ServiceSpecJson } from "../../contract/api/service-types.ts";
import type { RecordedService } from "../../contract/api/stack-record-types.ts";
import { codec } from "../../proto/codec.ts";
import type { Stack } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { Conversion } from "./conversion.ts";
import { labelled, serviceEntries, type LabelledService } from "./kept-files.ts";

/** The fields of format 1 that are read here. manager/stacks/planner/previous.ts describes them. */
interface Previous {
  readonly Format?: number;
  readonly Services: readonly {
    readonly Name: string;
    readonly ID?: string;
    readonly Revision?: number;
    readonly Spec?: ServiceSpecJson;
  }[];
  readonly Files?: { readonly Data?: string };
}

/** Undefined if the text has today's form, or is one that no client can use either. */
function withoutOrigins(stack: Stack | undefined): Previous | undefined {
  const text = stack?.spec?.previous ?? "";
  // Quotes within a JSON string are escaped, so this finds only a key, and spares a failover the parsing.
  if (text === "" || text.includes('"Origins":[')) return undefined;
  try {
    const previous = JSON.parse(text) as Previous;
    return previous.Format === 1 && Array.isArray(previous.Services) ? previous : undefined;
  } catch {
    return undefined;
  }
}

/** The services that a rollback changes or creates, as they would be afterwards. */
function returning(view: StoreView, { Services }: Previous): readonly LabelledService[] {
  return Services.flatMap(({ Name, ID = "", Revision, Spec }) => {
    if (Spec) return { name: Name, labels: Spec.Labels ?? {} };
    const revision = view.service.get(ID)?.revisions.find(({ number }) => number === Revision);
    return revision ? labelled(codec("ServiceSpec").decode(revision.spec)) : [];
  });
}

export const previousOrigins: Conversion = {
  name: "previous releases of stacks",
  kind: "stack",
  pending: (view) => [...view.stack.all()].filter(withoutOrigins).map(({ id }) => id),
  convert(tx, name) {
    const stack = tx.view.stack.get(name);
    const previous = withoutOrigins(stack);
    if (!stack?.spec || !previous) return;
    const files = Buffer.from(previous.Files?.Data ?? "", "base64").toString();
    const Origins = serviceEntries(name, returning(tx.view, previous), files).map(
      (one): RecordedService => ({ Name: one.name, Written: one.written, Inferred: one.inferred }),
    );
    const spec = { ...stack.spec, previous: JSON.stringify({ ...previous, Origins }) };
    tx.update("stack", { ...stack, spec });
  },
};
