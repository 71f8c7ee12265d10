/** The engine treats a volume without a container as unused. Only the leader knows if a stopped replica needs it. */
import { isSwarmError } from "../../lib/errors.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";
import type { NeededVolume } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { RequestError } from "../request-error.ts";

/**
 * The volumes of the local engine that must not be removed; with a name, only that one. None outside a swarm. Throws
 * 503 if the leader does not answer.
 */
export async function neededHere(
  { modules, call }: ApiRequest,
  name = "",
): Promise<readonly NeededVolume[]> {
  const { node } = modules;
  if (node.localState().state === "inactive") return [];
  try {
    return await node.neededVolumes(name, call.signal);
  } catch (error) {
    if (call.signal.aborted || !isSwarmError(error)) throw error;
    throw new RequestError(
      503,
      `nothing was removed: the swarm's leader cannot tell whether a service needs ${name === "" ? "the named volumes" : `volume ${name}`} (${error.message}). ` +
        `Try again later, or delete the data anyway with "docker volume rm --force ${name || "VOLUME"}"`,
      { reason: "use-unknown" },
    );
  }
}

/** Throws 409 if the local engine's volume must not be removed, and 503 if that is not known. */
export async function mustBeUnneeded(request: ApiRequest, name: string): Promise<void> {
  if (isAnonymousName(name)) return;
  const needed = (await neededHere(request, name)).find((one) => one.name === name);
  if (!needed) return;
  const why =
    needed.neededBy.length > 0
      ? `it has data that ${needed.neededBy.join(", ")} may need`
      : "a move, backup or restore works on it";
  throw new RequestError(
    409,
    `remove ${name}: volume is in use - ${why}. Next: swarm volume ls. To delete the data anyway, add --force`,
  );
}
