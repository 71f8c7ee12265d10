import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import { send, type Api } from "../../../client/api.ts";
import { swarmSchedule } from "../../../contract/views/backups.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import type { SwarmBackups } from "./facts.ts";
import { BACKUP_LABEL } from "./settings.ts";

/** The swarm's backup schedule. It is asked for only if a service has one of its own, which it could take over. */
export async function readSwarmBackups(
  api: Api,
  deployed: readonly Service[],
  earlier: readonly ServiceSpec[],
): Promise<SwarmBackups | undefined> {
  const covered = deployed.filter(({ BackupCoverage }) => BackupCoverage?.Schedule);
  let schedule = covered[0]?.BackupCoverage?.Schedule;
  if (!schedule && earlier.some(({ Labels }) => Labels?.[BACKUP_LABEL]))
    schedule = swarmSchedule((await send(api, "GET /info")).Swarm);
  return schedule ? { schedule, services: covered.map(serviceName) } : undefined;
}
