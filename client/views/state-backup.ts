/** How recently the swarm's state was saved, and where. */
import type { Health } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { ago } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import { namesText } from "../../lib/counted.ts";
import { byTime } from "../../contract/views/by-time.ts";
import { nodeName } from "../../contract/views/swarm.ts";

export interface LastStateBackup {
  /** When the newest backup was made, the name of its manager, and its file there. */
  readonly At: string;
  readonly Node: string;
  readonly Path: string;
  /** The names of the other managers that have one. */
  readonly OtherNodes: readonly string[];
  /** Whether the swarm has a single manager, so that no other machine can have a backup of the state. */
  readonly HasOneManager: boolean;
  /** Whether the swarm has a single node, which then has the backups of volumes too. */
  readonly HasOneNode: boolean;
}

export function lastStateBackup(
  health: Health | undefined,
  nodes: readonly Node[],
): LastStateBackup | undefined {
  const made = (health?.StateBackups ?? []).flatMap(({ NodeID, MadeAt, Path }) => {
    const node = nodes.find(({ ID }) => ID === NodeID);
    return node && MadeAt && Path ? { At: MadeAt, Node: nodeName(node), Path } : [];
  });
  const [newest, ...others] = made.toSorted((a, b) => byTime(b.At, a.At));
  if (!newest) return undefined;
  return {
    ...newest,
    OtherNodes: others.map((one) => one.Node).toSorted(byName),
    HasOneManager: nodes.filter(({ Spec }) => Spec.Role === "manager").length === 1,
    HasOneNode: nodes.length === 1,
  };
}

/** Where the newest backup is, and on a further line what the loss of one machine would take with it. */
export function stateBackupLines(backup: LastStateBackup, nowMs: number): readonly string[] {
  const { At, Node: name, Path, OtherNodes, HasOneManager, HasOneNode } = backup;
  const others = OtherNodes.length > 0 ? `, and on ${namesText(OtherNodes)}` : "";
  const where = `State backup: ${ago(At, nowMs).toLowerCase()}, in ${Path} on ${name}${others}`;
  if (!HasOneManager) return [where];
  const what = HasOneNode ? "Backups" : "Backups of the state";
  return [
    where,
    `${what} are kept on ${name} alone, and would not survive that machine unless they are copied off-site.`,
  ];
}
