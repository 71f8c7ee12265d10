import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { areKeptApart, databaseFilesOf, keepsRunning } from "../../contract/database.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Api } from "../api.ts";
import { listServices } from "../calls/services.ts";
import { isStopped } from "../views/stopped.ts";
import { serviceName } from "../views/swarm.ts";

/**
 * A second server on a database's files may have been stopped for that very reason. Only a deployment asks about it.
 * @throws SwarmError `failed-precondition` if starting `services` would give a database two servers
 */
export async function mustStartNoSecondServer(
  api: Api,
  services: readonly Service[],
): Promise<void> {
  const due = services.filter(
    ({ Spec }) =>
      Spec.Labels?.[COMPOSE_LABEL] &&
      isStopped(Spec) &&
      keepsRunning(Spec) &&
      databaseFilesOf(Spec).length > 0,
  );
  if (due.length === 0) return;
  const all = await listServices(api, { label: [`${COMPOSE_LABEL}=true`] }, false);
  const running = all.filter(({ Spec }) => keepsRunning(Spec) && !isStopped(Spec));
  for (const one of due)
    for (const { key, source } of databaseFilesOf(one.Spec)) {
      const other = [...running, ...due].find(
        ({ ID, Spec }) =>
          ID !== one.ID &&
          !areKeptApart(Spec, one.Spec) &&
          databaseFilesOf(Spec).some((files) => files.key === key),
      );
      if (other)
        throw failedPrecondition(
          `${serviceName(one)} and ${serviceName(other)} would run two database servers on ${source}, so nothing was started. ` +
            "Take one out of the files. If both may write at once, run swarm up --data share",
        );
    }
}
