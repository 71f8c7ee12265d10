import { conditionText } from "../../contract/node-conditions.ts";
import { deadline } from "../../lib/deadline.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { conditionsOf } from "../../model/conditions.ts";
import { make } from "../../proto/codec.ts";
import { NodeState, type Inventory, type Node, type NodeWork } from "../../proto/generated.ts";
import { hostnameOf, type WithNodes } from "./node-calls.ts";

const ASKED_AT_ONCE = 32;
/** How long a node may take for a list of its images or volumes. */
export const LIST_WAIT_MS = 10_000;

interface Query {
  readonly work: NodeWork;
  readonly waitMs: number;
  readonly onAnswer?: (nodeId: string, answer: Inventory) => Promise<void>;
}

/** The inventories of `nodes`. Nodes that do not answer are named with the reason. */
export async function askAll(
  { nodes: calls, clock }: WithNodes,
  nodes: readonly Node[],
  { work, waitMs, onAnswer }: Query,
  signal: AbortSignal,
): Promise<Inventory> {
  const ask = async (node: Node): Promise<Partial<Inventory>> => {
    const nodeId = node.id;
    const skip = (reason: string): Partial<Inventory> => ({ skippedNodes: [{ nodeId, reason }] });
    if (node.status?.state !== NodeState.READY)
      return skip(`node ${hostnameOf(node)} is not ready`);
    if (conditionsOf(node).some(({ reason }) => reason === "engine-hung"))
      return skip(`node ${hostnameOf(node)}: ${conditionText("engine-hung")}`);
    using limit = deadline(clock, waitMs, signal);
    try {
      const answer = await calls.call({ nodeId, work }, limit.signal);
      await onAnswer?.(nodeId, answer);
      const { images, volumes } = answer;
      return {
        images: images.map((image) => ({ ...image, nodeId })),
        volumes: volumes.map((volume) => ({ ...volume, nodeId, users: [] })),
      };
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      if (limit.signal.aborted) return skip(`node ${hostnameOf(node)}: ${error.message}`);
      return skip(error.message);
    }
  };
  const limit = new Limit(ASKED_AT_ONCE);
  const all = await Promise.all(nodes.map((node) => limit.run(() => ask(node), signal)));
  return make("Inventory", {
    images: all.flatMap(({ images = [] }) => images),
    volumes: all.flatMap(({ volumes = [] }) => volumes),
    skippedNodes: all.flatMap(({ skippedNodes = [] }) => skippedNodes),
  });
}
