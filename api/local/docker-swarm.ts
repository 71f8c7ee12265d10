/** The local engine may be a node of Docker's own swarm mode, whose ports and networks collide with Skep's. */
import { IN_DOCKER_SWARM } from "../../lib/advice.ts";
import type { ApiRequest } from "../api-request.ts";
import { RequestError, toHttpError } from "../request-error.ts";
import { askLocal } from "./ask-local.ts";
import type { LocalReply } from "./passthrough.ts";

/** Whether the engine that has sent this answer to `GET /info` is in a swarm. */
export function isInDockerSwarm(info: LocalReply | undefined): boolean {
  if (info?.status !== 200) return false;
  const { Swarm } = info.body as { readonly Swarm?: { readonly LocalNodeState?: string } };
  return Boolean(Swarm?.LocalNodeState) && Swarm?.LocalNodeState !== "inactive";
}

/** Asks the engine whether it is in a swarm. */
export async function askInDockerSwarm(request: ApiRequest): Promise<boolean> {
  const noQuery = new URLSearchParams();
  return isInDockerSwarm(await askLocal(request, { method: "GET", path: "/info" }, noQuery));
}

/** Adds to the failure of `init` or `join` that the engine is in a swarm, which is a likely cause. */
export async function withDockerSwarm(request: ApiRequest, error: unknown): Promise<unknown> {
  if (request.call.signal.aborted || !(await askInDockerSwarm(request))) return error;
  const { status, message } = toHttpError(error);
  return new RequestError(status, `${message}\n${IN_DOCKER_SWARM}`);
}
