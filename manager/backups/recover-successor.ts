/** Which node gets the data that a global service had on a lost one. Changes nothing. */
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

/** For this long after a node has joined, what a global service writes there counts as a fresh start. */
const NEWCOMER_MS = 24 * 3_600_000;

/** A backup from a lost node that had the host name after the group's own. The host name now stands for that node. */
function laterNamesake(
  view: StoreView,
  { copies }: Group,
  savedAtMs: number,
  backups: readonly StoredBackup[],
): StoredBackup | undefined {
  // The name of a volume may include the ID of its node, so the service counts too.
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
 * The node that the user has named, or else the one with the lost node's host name; or why there is none. The service starts on
 * a node as soon as that joins, so files there are set aside, but only on a newcomer that has not got another node's data.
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
