import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import type {
  IntentRequest,
  IntentTarget,
  RecordedIntent,
  ServiceIntent,
} from "../api/intent-types.ts";
import type { Service } from "../api/service-types.ts";

/** For each action, the actions of a later request that leave a service in the same state, and so also fulfil it. */
const FULFILLED_BY: Readonly<Record<IntentRequest["Action"], readonly ServiceIntent["Action"][]>> =
  {
    stop: ["stop", "remove"],
    start: ["start", "restart", "wait"],
    restart: ["start", "restart", "wait"],
    remove: ["remove"],
  };

export interface IntentProgress {
  /** For each service of the request, by its ID. */
  readonly intents: ReadonlyMap<string, ServiceIntent>;
  /** Whether each service is done, or cannot go on. */
  readonly isSettled: boolean;
  /** Whether nothing more happens unless somebody acts. */
  readonly isOver: boolean;
  /** Set if it is over, but not complete. */
  readonly error?: SwarmError | undefined;
}

type Present = Pick<Service, "ID" | "Version" | "Intent">;

/** The progress of the stop, start, restart or removal request `ID` on one of its services. */
function partOf(
  { ID, Action }: Pick<RecordedIntent, "ID"> & Pick<IntentRequest, "Action">,
  name: string,
  service: Present | undefined,
): ServiceIntent {
  const done = { ID, Action, Phase: "done" } as const;
  const noun = Action === "remove" ? "removal" : Action;
  const during = `during the ${noun}`;
  if (!service)
    return Action === "remove" ? done : { ...done, Error: `${name} was removed ${during}` };
  // The request's ID is a Raft index, like a version. So the manager that answers has not applied the request yet.
  if (service.Version.Index <= ID) return { ID, Action, Phase: "waiting" };
  const { Intent } = service;
  if (Intent && Intent.ID >= ID && FULFILLED_BY[Action].includes(Intent.Action)) {
    const goesOn = `. The managers go on with the ${noun} when that ends`;
    return Intent.Error
      ? { ...Intent, Error: Intent.Error.replace(/(?=\. Next: )|$/, goesOn) }
      : Intent;
  }
  return {
    ...done,
    Error: `${name} was changed by a later request ${during}. Next: swarm ps ${name}`,
  };
}

/** How far a request is, given those of its services that exist now. */
export function intentProgress(
  { Action }: Pick<IntentRequest, "Action">,
  { ID, Targets, Leftovers }: RecordedIntent,
  services: readonly Present[],
): IntentProgress {
  const present = new Map(services.map((one) => [one.ID, one]));
  const intents = new Map(
    Targets.filter(({ Kind }) => Kind === "service").map((target) => [
      target.ID,
      partOf({ ID, Action }, target.Name, present.get(target.ID)),
    ]),
  );
  const all = [...intents.values()];
  const text = all.find(({ Error }) => Error)?.Error;
  const isSettled = all.every(({ Phase, Error }) => Phase === "done" || Error);
  const isOver = isSettled && (Boolean(text) || Action !== "remove" || present.size === 0);
  const failure = isOver && (text ?? Leftovers.join("; "));
  return { intents, isSettled, isOver, error: failure ? failedPrecondition(failure) : undefined };
}

/** The error for a network, secret or config that the leader has left, although it was to go with the services. */
export function notRemoved({ Kind, Name }: IntentTarget): SwarmError {
  return failedPrecondition(
    `${Kind} ${Name} stays, because it was changed or came into use during the removal. Next: swarm ${Kind} rm ${Name}`,
  );
}
