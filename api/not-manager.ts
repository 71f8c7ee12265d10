import { RequestError } from "./request-error.ts";
import type { LocalNodeState, LocalState } from "./swarm-node.ts";
import { DOCKER_TEXTS } from "../model/docker-texts.ts";

/** While the node joins a swarm or resumes its membership, it may turn out to be a manager. */
const PENDING_TEXT =
  "This node is not a swarm manager. It is starting, or joining a swarm, right now: try again in a " +
  "moment.";

const TEXTS: Readonly<Record<LocalNodeState, string>> = {
  inactive: DOCKER_TEXTS.inactive,
  pending: PENDING_TEXT,
  active: DOCKER_TEXTS.worker,
  error: "This node is not a swarm manager at the moment, because it is not active in its swarm",
  locked: DOCKER_TEXTS.locked,
};

/** Docker's 503 for a request that only a manager can answer. Clients match the text. */
export function notManager({ state, error }: LocalState): RequestError {
  if (state === "error") return new RequestError(503, `${TEXTS.error}: ${error}`);
  if (state === "pending" && error !== "")
    return new RequestError(503, `This node is not a swarm manager. ${error}`);
  if (state === "pending") return new RequestError(503, TEXTS[state], { reason: "node-starting" });
  return new RequestError(503, TEXTS[state], state === "locked" ? { reason: state } : {});
}
