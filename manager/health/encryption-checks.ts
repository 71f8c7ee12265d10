import type { KnownFinding } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import {
  ENCRYPTION_OFF_COMMAND,
  OLD_SWARMD,
  plainPort,
  wireguardPort,
} from "../../contract/overlay-encryption.ts";
import { someNames } from "../../contract/views/node-versions.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { groupBy } from "../../lib/group-by.ts";
import { CLUSTER, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

const OPT_OUT = `On a trusted network you may instead run: ${ENCRYPTION_OFF_COMMAND}`;

const isReady = ({ Status }: Node): boolean => Status.State === "ready";

/** An overlay with the option `encrypted` needs WireGuard whatever the swarm's setting is. Nodes of 0.6.0 encrypt it in their own way. */
const isOnEncrypted = ({ ID, Status }: Node, { nodesOnEncrypted = [] }: Facts): boolean =>
  Status.LacksEncryption !== OLD_SWARMD && nodesOnEncrypted.includes(ID);

/** Whether traffic of the node's tasks is dropped because it cannot encrypt. */
export function isCutOff(node: Node, facts: Facts): boolean {
  if (!isReady(node) || !node.Status.LacksEncryption) return false;
  return facts.swarm.OverlayEncryption === "on" || isOnEncrypted(node, facts);
}

/** The ports on which the node exchanges the traffic of tasks, such as `4790/udp`. */
export function overlayPorts(node: Node, facts: Facts): readonly string[] {
  const { OverlayEncryption: state, Cluster } = facts.swarm;
  const isEncrypting = state === "on" || state === "switching" || isOnEncrypted(node, facts);
  return [
    ...(state === "on" ? [] : [plainPort(Cluster?.DataPathPort)]),
    ...(isEncrypting ? [wireguardPort(Cluster?.DataPathPort)] : []),
  ].map((port) => `${port}/udp`);
}

function cutOff(node: Node, facts: Facts): KnownFinding {
  const Name = nodeName(node);
  const where = facts.swarm.OverlayEncryption === "on" ? "" : " on encrypted overlays";
  return {
    Code: "node-cannot-encrypt",
    // A drained node has no tasks to lose.
    Level: node.Spec.Availability === "drain" ? "warning" : "broken",
    Subject: { Kind: "node", ID: node.ID, Name },
    Cause: `node ${Name} cannot encrypt, so no traffic of tasks${where} passes between it and other nodes`,
    Evidence: isOnEncrypted(node, facts)
      ? "it has a task on an overlay with the option encrypted, which is never sent as plain text"
      : `it gets no tasks with overlays or the routing mesh. ${OPT_OUT}`,
    Next: `on ${Name}: ${node.Status.LacksEncryption}`,
  };
}

/** Why traffic in an upgraded swarm is still unencrypted, as pairs of a cause and its remedy. */
function plainCauses({ swarm, nodes = [] }: Facts): readonly (readonly [string, string])[] {
  const unable = nodes.filter(({ Status }) => Status.LacksEncryption);
  const causes = [...groupBy(unable, ({ Status }) => Status.LacksEncryption)].map(
    ([reason, some]) =>
      [`${someNames(some)} cannot encrypt`, `on ${someNames(some)}: ${reason}`] as const,
  );
  const able = new Set(nodes.flatMap(({ ID, Status }) => (Status.LacksEncryption ? [] : ID)));
  const plain = nodes.filter(
    (node) =>
      isReady(node) && able.has(node.ID) && node.Status.PlainPeers?.some((id) => able.has(id)),
  );
  if (plain.length === 0) return causes;
  if (swarm.OverlayEncryption === "waiting")
    return [
      ...causes,
      [`${someNames(plain)} wait until all managers are upgraded`, "swarm upgrade"],
    ];
  // Blame the nodes with the most unencrypted peers. A node with a closed port has all others as such peers, while they
  // have only that node.
  const count = ({ Status }: Node): number =>
    Status.PlainPeers?.filter((id) => able.has(id)).length ?? 0;
  const most = Math.max(...plain.map(count));
  const names = someNames(plain.filter((node) => count(node) === most));
  const port = `${wireguardPort(swarm.Cluster?.DataPathPort)}/udp`;
  return [
    ...causes,
    [
      `no WireGuard handshake of ${names} has worked yet, so port ${port} is probably blocked`,
      `on ${names}: open port ${port} for the other nodes, such as with ufw allow ${port}`,
    ],
  ];
}

/** Finds nodes that are cut off because they cannot encrypt, and traffic that is plain although nobody has asked for that. */
export const encryption: Check = (facts) => {
  const { swarm, nodes = [] } = facts;
  if (nodes.length < 2 || swarm.OverlayEncryption === undefined) return undefined;
  const cut = nodes.filter((node) => isCutOff(node, facts)).map((node) => cutOff(node, facts));
  if (swarm.OverlayEncryption === "off")
    return { passed: "overlay encryption (switched off)", findings: cut };
  if (swarm.OverlayEncryption === "on") return { passed: "", findings: cut };
  const causes = plainCauses(facts);
  // No finding is dropped here: a node that is cut off is always among the causes.
  if (causes.length === 0) return undefined;
  const finding: KnownFinding = {
    Code: "overlays-unencrypted",
    Level: "warning",
    Subject: CLUSTER,
    Cause: "traffic of tasks between some nodes is still plain text",
    Evidence: `${causes.map(([cause]) => cause).join("; ")}. ${OPT_OUT}`,
    Next: causes.map(([, cure]) => cure).join("; "),
  };
  return { passed: "", findings: [...cut, finding] };
};
