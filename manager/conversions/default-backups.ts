/**
 * The default backup schedule counts from when the last manager was upgraded. Releases before 0.7.0 had none. Counted from the
 * creation of such a swarm, the backups of all its services would be due in the middle of the upgrade.
 */
import { canSwitchBackupsOff, DEFAULT_RULE, swarmRuleOf } from "../../model/backup-schedule.ts";
import type { Cluster } from "../../proto/generated.ts";
import type { Conversion } from "./conversion.ts";

function lacksTime({ spec, backupScheduleSetAtMs }: Cluster): boolean {
  return swarmRuleOf(spec) === DEFAULT_RULE && backupScheduleSetAtMs === 0;
}

export const defaultBackups: Conversion = {
  name: "default backups",
  kind: "cluster",
  notice:
    "this swarm has no backup schedule, so its volumes and its state are now backed up every night. To switch that off: swarm update --backup-schedule off",
  watches: "node",
  pending: (view) =>
    [...view.cluster.all()]
      .filter((cluster) => lacksTime(cluster) && canSwitchBackupsOff(view.node.all()))
      .map(({ id }) => id),
  convert(tx, id, nowMs) {
    const cluster = tx.view.cluster.get(id);
    if (cluster && lacksTime(cluster))
      tx.update("cluster", { ...cluster, backupScheduleSetAtMs: nowMs });
  },
};
