/** The local engine may be a node of Docker's own swarm mode, whose ports and networks collide with Skep's. */
import { IN_DOCKER_SWARM } from "../../contract/advice.ts";
import type { ApiRequest } from "../api-request.ts";
import { detailsOf, RequestError, toHttpError } from "../request-error.ts";
import type { Json } from "../translate/common.ts";
import { bodyOf, glanceLocal, NO_QUERY } from "./ask-local.ts";

/** Whether the engine that has sent this answer to `GET /info` is in a swarm. */
export function isInDockerSwarm(info: Json | undefined): boolean {
  const { Swarm } = (info ?? {}) as { readonly Swarm?: { readonly LocalNodeState?: string } };
  return Boolean(Swarm?.LocalNodeState) && Swarm?.LocalNodeState !== "inactive";
}

export async function askInDockerSwarm(request: ApiRequest): Promise<boolean> {
  return isInDockerSwarm(bodyOf(await glanceLocal(request, "/info", NO_QUERY)));
}

/** Adds a hint to an `init` or `join` error if the engine is in a Docker swarm, which is a likely cause. */
export async function withDockerSwarm(request: ApiRequest, error: unknown): Promise<unknown> {
  if (request.call.signal.aborted || !(await askInDockerSwarm(request))) return error;
  const { status, message } = toHttpError(error);
  return new RequestError(status, `${message}\n${IN_DOCKER_SWARM}`, detailsOf(error));
}
