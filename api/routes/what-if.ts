import { nodeName } from "../../contract/views/swarm.ts";
import type { NodeLoss } from "../../contract/api/skep-types.ts";
import { deadline } from "../../lib/deadline.ts";
import type { ApiRequest } from "../api-request.ts";
import { cutOffFrom, isQuorumLinked } from "../../manager/health/manager-checks.ts";
import { some } from "../translate/common.ts";
import { whatIfJson } from "../translate/forecast.ts";
import { JsonObject } from "../json-object.ts";
import { nodeJson, readNodeSpec } from "../translate/node.ts";
import { findNode } from "./nodes.ts";
import { answerJson } from "./status.ts";

/** A worker that cannot reach its leader must still be able to leave at once. */
const WORKER_WAIT_MS = 3_000;

/**
 * The forecast for the loss of nodes. If the leader is among them, it lists the nodes that each remaining manager would
 * be cut off from as the next leader. A worker answers only for its own ID.
 */
export async function whatIf(request: ApiRequest, refs: readonly string[]): Promise<NodeLoss> {
  const { call, consistency, modules } = request;
  const { controlAvailable, nodeId, state } = modules.node.localState();
  if (state === "active" && !controlAvailable && refs.length === 1 && refs[0] === nodeId) {
    using limit = deadline(modules.clock, WORKER_WAIT_MS, call.signal);
    return whatIfJson(await modules.node.forecastLeave(limit.signal));
  }
  const control = request.control();
  const loss = whatIfJson(await control.whatIf({ down: refs }, call));
  const named = await Promise.all(refs.map((ref) => control.getNode({ ref, consistency }, call)));
  if (!loss.KeepsQuorum || !named.some(({ node }) => node?.managerStatus?.leader)) return loss;
  const down = new Set(named.map(({ node }) => node?.id ?? ""));
  const managers = (await modules.node.askManagers(call.signal)).map(answerJson);
  if (!isQuorumLinked(managers, down)) return { ...loss, KeepsQuorum: false };
  const all = await control.listNodes({ filter: null, page: null, consistency }, call);
  const left = all.nodes.filter(({ id }) => !down.has(id)).map(nodeJson);
  const unreached = managers.flatMap((manager) => {
    const own = left.find(({ ID }) => ID === manager.NodeID);
    const From = cutOffFrom(manager, left).map(nodeName);
    return own && From.length > 0 ? { Hostname: nodeName(own), Addr: manager.Addr, From } : [];
  });
  return { ...loss, Unreached: some(unreached) };
}

/** A change of a node. An empty field leaves that setting as it is. */
interface NodeChange {
  readonly availability: string;
  readonly role: string;
  readonly labelAdd: readonly string[];
  readonly labelRm: readonly string[];
  readonly remove: boolean;
}

/** The forecast for an update or the removal of a node. Throws 400 and 404. */
export async function planNode(
  request: ApiRequest,
  ref: string,
  { availability, role, labelAdd, labelRm, remove }: NodeChange,
): Promise<NodeLoss> {
  const node = await findNode(request, ref);
  const { Spec } = nodeJson(node);
  const added = labelAdd.map((pair) => {
    const [key = "", ...value] = pair.split("=");
    return [key, value.join("=")] as const;
  });
  const labels = [...Object.entries(Spec.Labels ?? {}), ...added];
  const changed = new JsonObject({
    ...Spec,
    Availability: availability || Spec.Availability,
    Role: role || Spec.Role,
    Labels: Object.fromEntries(labels.filter(([key]) => !labelRm.includes(key))),
  });
  const spec = remove ? null : readNodeSpec(changed);
  return whatIfJson(await request.control().planNode({ id: node.id, spec }, request.call));
}
