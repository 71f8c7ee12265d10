import { ENCRYPTION_OFF_COMMAND, isEncrypted } from "../../../contract/overlay-encryption.ts";
import { OverlayEncryption, type Task } from "../../../proto/generated.ts";
import { lackOfEncryption } from "../../../model/node-encryption.ts";
import { isOverlay, swarmEncryption } from "../../../model/overlay.ts";
import { clashOf } from "../../../model/used-subnets.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

/** The task's own networks. The ingress network does not count: any node answers for a published port. */
const networksOf = ({ spec }: Task): readonly string[] =>
  spec?.networks.flatMap(({ target, nodeNetwork }) => (nodeNetwork === "" ? target : [])) ?? [];

/** Why one of a task's networks cannot be created on a node, and what would help. */
interface Lack {
  readonly reason: string;
  readonly change: string;
}

function lackOfNetwork(task: Task, info: NodeInfo): Lack | undefined {
  const { node, facts } = info;
  const { networking } = node.description ?? {};
  if (networking?.overlays) {
    for (const { networkId } of task.networks) {
      const network = facts.network(networkId);
      const reason = network ? clashOf(network, node) : "";
      if (reason === "") continue;
      const name = network?.spec?.annotations?.name ?? networkId;
      return { reason, change: `create network ${name} again with another --subnet (${reason})` };
    }
    return undefined;
  }
  const isNeeded = networksOf(task).some((id) => {
    const network = facts.network(id);
    return !network || isOverlay(network);
  });
  if (!isNeeded) return undefined;
  if (!networking)
    return { reason: "not possible", change: `update swarmd on node ${nameOf(info)}` };
  const reason = networking.lacks || "not possible";
  const change = `make overlay networks possible on node ${nameOf(info)} (${reason})`;
  return { reason, change };
}

/**
 * Why the node cannot encrypt, if one of the task's overlays needs that. The ingress network counts here: other nodes
 * would not reach the task's published ports.
 */
function lackOfKey(task: Task, info: NodeInfo): Lack | undefined {
  const { node, facts } = info;
  const reason = lackOfEncryption(node);
  if (reason === "" || facts.nodeCount() === 1) return undefined;
  const overlays = [...task.networks.map(({ networkId }) => networkId), ...networksOf(task)]
    .flatMap((id) => facts.network(id) ?? [])
    .filter(isOverlay);
  const cluster = facts.cluster();
  const isAsked = overlays.some(({ spec }) => isEncrypted(spec?.driver?.options));
  const isRequired = overlays.length > 0 && swarmEncryption(cluster) === OverlayEncryption.REQUIRED;
  // Nodes of 0.6.0 encrypt among themselves. During an upgrade, they may be the only place for a task's replacement.
  const isOldWay =
    node.description?.networking?.encryption &&
    cluster?.overlayEncryption !== OverlayEncryption.REQUIRED;
  if (!isRequired && (!isAsked || isOldWay)) return undefined;
  const optOut = isAsked ? "" : `, or on a trusted network: ${ENCRYPTION_OFF_COMMAND}`;
  const change = `make encryption possible on node ${nameOf(info)} (${reason})${optOut}`;
  return { reason: "not possible", change };
}

function filterOf(
  name: string,
  what: string,
  lackOf: (task: Task, info: NodeInfo) => Lack | undefined,
): Filter {
  return {
    name,
    about: "node",
    prepare(task) {
      if (task.networks.length === 0 && networksOf(task).length === 0) return undefined;
      return (info) => !lackOf(task, info);
    },
    shortages(task, info) {
      const lack = lackOf(task, info);
      if (!lack) return [];
      return [{ what, needed: "possible", available: lack.reason, change: lack.change, cost: 1 }];
    },
    explain: (count) => `${what} not possible on ${nodes(count)}`,
  };
}

/** Accepts nodes on which the task's overlay networks can be created. */
export const overlayFilter: Filter = filterOf("overlays", "overlay networks", lackOfNetwork);

/** Accepts nodes that can encrypt, if one of the task's overlays needs that. */
export const encryptionFilter: Filter = filterOf("encryption", "encryption", lackOfKey);
