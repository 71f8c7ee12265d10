import type { ListedContainer } from "../../contract/api/engine-types.ts";
import { TASK_ID_LABEL } from "../../contract/api/labels.ts";
import { make } from "../../proto/codec.ts";
import { ReadConsistency, type RunningContainers } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { bodyOf, glanceLocal } from "./ask-local.ts";
import { overlayBridgesInTime } from "./overlay-bridges.ts";

/** A container from a committed image has the label of a task too, but not its name. */
function isTask({ Names: names = [], Labels: labels }: Partial<ListedContainer>): boolean {
  return names.some((name) => name.endsWith(`.${labels?.[TASK_ID_LABEL]}`));
}

/** The standalone containers that run on the network on this node; null if the engine does not answer. */
async function runningOn(request: ApiRequest, id: string): Promise<RunningContainers | null> {
  const parts = (await overlayBridgesInTime(request)).get(id);
  if (!parts) return null;
  const filters = JSON.stringify({ network: parts.map(({ Name }) => Name) });
  const reply = await glanceLocal(request, "/containers/json", new URLSearchParams({ filters }));
  const listed: unknown = bodyOf(reply);
  if (!Array.isArray(listed)) return null;
  const own = (listed as readonly ListedContainer[]).filter((one) => !isTask(one));
  const { nodeId } = request.modules.node.localState();
  return { nodeId, containerIds: own.map(({ Id }) => Id) };
}

/** Whether this node has the task of a standalone container, on any network. */
async function hasAttachments({ control, modules, call }: ApiRequest): Promise<boolean> {
  const nodeIds = [modules.node.localState().nodeId];
  const filter = make("ListFilter", { nodeIds, runtimes: ["attachment"] });
  const asked = { filter, page: null, consistency: ReadConsistency.RECENT };
  return (await control().listTasks(asked, call)).tasks.length > 0;
}

/**
 * Removes a network of the swarm. The request says which containers run on this node: the previous command may have
 * started or stopped one, and the managers learn of that a moment later.
 */
export async function removeSwarmNetwork(request: ApiRequest, id: string): Promise<void> {
  const running = (await hasAttachments(request)) ? await runningOn(request, id) : null;
  await request.control().removeNetwork({ ref: id, running }, request.call);
}
