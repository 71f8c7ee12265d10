import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import type { IntentRequest, RecordedIntent, ServiceIntent } from "../api/intent-types.ts";
import type { Service } from "../api/service-types.ts";

/** Whether the managers still have to stop, start, restart or remove the service. */
export function isPending({ Intent }: Pick<Service, "Intent">): boolean {
  return Intent !== undefined && (Intent.Phase !== "done" || Intent.Action === "remove");
}

export interface IntentProgress {
  /** For each service of the request, by its ID. */
  readonly intents: ReadonlyMap<string, ServiceIntent>;
  /** Whether nothing more happens unless somebody acts. */
  readonly isOver: boolean;
  /** Set if it is over, but not complete. */
  readonly error?: SwarmError | undefined;
}

/** How far a request is, given those of its services that exist now. */
export function intentProgress(
  { Action }: Pick<IntentRequest, "Action">,
  { ID, Targets, Leftovers }: RecordedIntent,
  services: readonly Pick<Service, "ID" | "Version" | "Intent">[],
): IntentProgress {
  const present = new Map(services.map((one) => [one.ID, one]));
  const intents = new Map<string, ServiceIntent>();
  for (const { ID: id, Name } of Targets.filter(({ Kind }) => Kind === "service")) {
    const { Version, Intent } = present.get(id) ?? {};
    const why = `${Name} was ${Version ? "changed by a later request" : "removed"} during the ${Action === "remove" ? "removal" : Action}`;
    if (Intent?.ID === ID) intents.set(id, Intent);
    // The manager that answers has not applied the request yet.
    else if (Version && Version.Index <= ID) intents.set(id, { ID, Action, Phase: "waiting" });
    else
      intents.set(id, {
        ID,
        Action,
        Phase: "done",
        ...((Version || Action !== "remove") && { Error: why }),
      });
  }
  const all = [...intents.values()];
  const text = all.find(({ Error }) => Error)?.Error;
  const isQuiet = all.every(({ Phase, Error }) => Phase === "done" || Error);
  const isOver = isQuiet && (Boolean(text) || Action !== "remove" || present.size === 0);
  const failure = isOver && (text ?? Leftovers.join("; "));
  return { intents, isOver, error: failure ? failedPrecondition(failure) : undefined };
}
