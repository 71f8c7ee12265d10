import { serviceName } from "../client/views/swarm.ts";
import type { Service } from "../lib/docker-api/service-types.ts";
import type { Finding } from "../lib/docker-api/skep-types.ts";
import { aboutService, type Check } from "./check.ts";

function failedBackup(service: Service): readonly Finding[] {
  const { Error: error, MadeAt = "" } = service.BackupStatus ?? {};
  if (!error) return [];
  const name = serviceName(service);
  const last = MadeAt === "" ? "there is none yet" : `the last one is from ${MadeAt}`;
  return [
    {
      Code: "volume-backup-failed",
      Level: "warning",
      Subject: aboutService(service),
      Cause: `the volumes of service ${name} were not backed up; ${last}`,
      Evidence: error,
      Next: "swarm volume ls",
    },
  ];
}

/** Finds scheduled backups of volumes that have failed. */
export const backups: Check = ({ services = [] }) => ({
  well: "",
  findings: services.flatMap(failedBackup),
});
