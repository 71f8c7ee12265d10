import type { BackupSummary } from "../../contract/backup-summary.ts";
import { block, field } from "./lines.ts";

const NOT_CURRENT =
  "No quorum answered: the backup holds the state of this one manager, and later changes may be missing.";

export function backupText(summary: BackupSummary): string {
  const { clusterId, takenAtMs, nodeId, hostname, index, isCurrent, objects } = summary;
  const counts = Object.entries(objects).filter(([kind, count]) => kind !== "cluster" && count > 0);
  const lines = [
    field("Cluster", clusterId),
    field("Taken at", new Date(takenAtMs).toISOString()),
    field("Taken from", hostname === "" ? nodeId : `${hostname} (${nodeId})`),
    field("Raft index", index),
    isCurrent ? undefined : NOT_CURRENT,
    ...block(
      "Objects",
      counts.map(([kind, count]) => field(pluralOf(kind), count)),
    ),
  ];
  return `${lines.filter((line) => line !== undefined).join("\n")}\n`;
}

/** `volumeCopy` becomes `volume copies`. */
function pluralOf(kind: string): string {
  return `${kind.replaceAll(/[A-Z]/g, " $&").toLowerCase().replace(/y$/, "ie")}s`;
}
