import { NODE_ID_LABEL, TASK_ID_LABEL } from "../../contract/api/labels.ts";
import type { ApiRequest } from "../api-request.ts";
import { inspectLocal } from "../local/ask-local.ts";
import { RequestError } from "../request-error.ts";
import { param, type Handlers, type ReplyTo } from "../route.ts";

/** The parts of an inspected container that we use. */
interface LocalContainer {
  readonly Name?: string;
  readonly State?: { readonly Status?: string };
  readonly Config?: { readonly Labels?: Readonly<Record<string, string>> | null };
}

/**
 * Refuses to start the container of a task that has ended. The task is replaced, so the restarted container and its
 * replacement would write to the same volumes.
 */
async function start(request: ApiRequest): Promise<ReplyTo<"POST /containers/:id/start">> {
  const { nodeId } = request.modules.node.localState();
  if (nodeId === "") return { kind: "local" };
  const container = await inspectLocal<LocalContainer>(request, param(request, "id"));
  const { Name: name = "", State, Config } = container ?? {};
  const labels = Config?.Labels ?? {};
  // A container from a committed image has the labels too, but not the name.
  const isTask = labels[NODE_ID_LABEL] === nodeId && name.endsWith(`.${labels[TASK_ID_LABEL]}`);
  if (!isTask || State?.Status !== "exited") return { kind: "local" };
  const service = labels["com.docker.swarm.service.name"];
  throw new RequestError(
    409,
    `container ${name.slice(1)} belongs to a task of service ${service} that has ended, and would run beside ` +
      `the task that replaces it. See: docker service ps ${service}. To restart the service: ` +
      `docker service update --force ${service}`,
  );
}

/** Starts of containers. They are left to the engine, except for those of tasks that have ended. */
export const containerStartRoutes = {
  "POST /containers/:id/start": start,
  "POST /containers/:id/restart": start,
} satisfies Handlers;
