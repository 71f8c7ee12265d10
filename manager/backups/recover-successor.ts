/** Chooses the replacement node that gets the data which a global service had on a lost node. Pure. */
import { parseBackupId } from "../../contract/backup-id.ts";
import { shellWord } from "../../lib/words.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { isOutdated } from "../../model/data/copy-state.ts";
import { claimantsOf } from "../../model/data/volume-copies.ts";
import { isLost } from "../../model/task-state.ts";
import type { Node, RecoveryOperation, StoredBackup, VolumeCopy } from "../../proto/generated.ts";
import { hostnameOf } from "../node-work/node-calls.ts";
import type { StoreView } from "../store/tables.ts";
import { replacedOn, type Group } from "./recover-plan.ts";
import { madeAtMs } from "./retention.ts";

const BY_HAND = "To use its backups anyway: swarm backup save, and swarm backup volume restore";

/** For this long after a node has joined, a global service's data there counts as newly initialized, and may be replaced. */
const NEWCOMER_MS = 24 * 3_600_000;

/**
 * A newer backup from another lost node with the same host name, if there is one. The host name then refers to that
 * later node.
 */
function laterNamesake(
  view: StoreView,
  { copies }: Group,
  savedAtMs: number,
  backups: readonly StoredBackup[],
): StoredBackup | undefined {
  // A volume's name may contain its node's ID, so a backup also matches by its service.
  const isLike = (file: StoredBackup, copy: VolumeCopy): boolean =>
    file.sourceHostname === copy.hostname &&
    file.sourceNodeId !== copy.nodeId &&
    (volumeOf(file) === copy.name ||
      claimantsOf(copy).some(({ service }) => service === parseBackupId(file.id)?.service));
  return backups.find(
    (file) =>
      copies.some((copy) => isLike(file, copy)) &&
      madeAtMs(file) > savedAtMs &&
      isLost(view.node.get(file.sourceNodeId)),
  );
}

/**
 * The node that the user named, or else the one with the lost node's host name; or a text that says why there is none.
 * A global service starts on a node as soon as it joins, so the node may have data already. That data is replaced only
 * if the node is new, and has not received another node's data.
 * @param savedAtMs the time of the lost node's latest backup
 */
export function successorFor(
  view: StoreView,
  group: Group,
  {
    nodeId,
    to,
    savedAtMs,
    nowMs,
  }: RecoveryOperation & Readonly<Record<"savedAtMs" | "nowMs", number>>,
  backups: readonly StoredBackup[],
): Node | string {
  const hostname = group.copies[0]?.hostname || nodeId;
  const again = `swarm backup recover ${shellWord(hostname)}`;
  if (view.node.get(nodeId))
    return `its node may return to it. If that is lost: swarm node rm --force ${nodeId}, add a new node, and run ${again}`;
  const later = to === "" ? laterNamesake(view, group, savedAtMs, backups) : undefined;
  if (later)
    return `node ${later.sourceNodeId} was called ${hostname} after it, and has later backups. To use the earlier ones: swarm backup recover ${nodeId} --to NODE`;
  const namesakes = [...view.node.all()].filter(
    (node) => hostnameOf(node) === hostname && !isLost(node),
  );
  const [successor, rival] = to === "" ? namesakes : [view.node.resolve(to)];
  if (!successor || rival)
    return `no node takes the place of ${hostname}. Add a new node, and run ${again} --to NODE`;
  const there = replacedOn(view, group, successor).filter((copy) => !isOutdated(copy));
  const isInherited = ({ dataId }: VolumeCopy): boolean =>
    dataId !== "" &&
    backups.some((file) => file.dataId === dataId && file.sourceNodeId !== successor.id);
  const isEstablished =
    (successor.meta?.createdAtMs ?? 0) < Math.max(savedAtMs, nowMs - NEWCOMER_MS) ||
    there.some(isInherited);
  return there.length > 0 && isEstablished
    ? `node ${hostnameOf(successor)} has data of its own there. ${BY_HAND}`
    : successor;
}
