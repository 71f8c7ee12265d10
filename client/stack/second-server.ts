/** Keeps `start` and `run` from giving a database a second server. The API keeps services from starting beside a run. */
import { MAIN_CONTAINER } from "../../contract/api/extra-containers.ts";
import { COMPOSE_LABEL, FILES_OF_LABEL } from "../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import {
  commonStorage,
  databaseFilesOf,
  databasesIn,
  keepsRunning,
  storageOfRun,
} from "../../contract/database.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { ifFound, type Api, type Requests } from "../api.ts";
import { listServices } from "../calls/services.ts";
import { tasksOf } from "../calls/tasks.ts";
import { hasEnded } from "../../contract/views/snapshot.ts";
import { isStopped, wantsNoTasks } from "../../contract/views/stopped.ts";

/**
 * A second server on a database's files may have been stopped for that very reason. Only a deployment asks about it.
 * @throws SwarmError `failed-precondition` if starting `services` would give a database two servers
 */
export async function mustStartNoSecondServer(
  api: Requests,
  services: readonly Service[],
): Promise<void> {
  // Outside Compose mode, services with one volume name may have a copy each, on different nodes.
  const isServer = (spec: ServiceSpec): boolean =>
    Boolean(spec.Labels?.[COMPOSE_LABEL]) && keepsRunning(spec) && databaseFilesOf(spec).length > 0;
  const due = services.map(({ Spec }) => Spec).filter((spec) => isStopped(spec) && isServer(spec));
  if (due.length === 0) return;
  const all = await listServices(api, { label: [`${COMPOSE_LABEL}=true`] }, false);
  const running = all.map(({ Spec }) => Spec).filter((spec) => !isStopped(spec) && isServer(spec));
  for (const spec of due)
    for (const other of [...running, ...due]) {
      const source = other.Name !== spec.Name && commonStorage(spec, other);
      if (source)
        throw failedPrecondition(
          `${spec.Name} and ${other.Name} would run two database servers on ${source}, so nothing was started. ` +
            "Take one out of the files, and run swarm up --remove-orphans. If both may write at once, run swarm up --data share",
          { details: { reason: "second-writer", name: source } },
        );
    }
}

/** @throws SwarmError `failed-precondition` if a run of `spec` would be a second server on storage that is not shared */
export async function mustRunNoSecondServer(
  api: Api,
  spec: ServiceSpec,
  isShared: (source: string) => boolean,
): Promise<void> {
  // A run has no sidecars.
  const own = databasesIn(spec).find(({ container }) => container === MAIN_CONTAINER);
  if (!own?.data || isShared(own.data.source)) return;
  const { key, source } = own.data;
  const serves = (other: ServiceSpec): boolean =>
    !wantsNoTasks(other) &&
    // A template gives the run the source of its own service, and other services another.
    (other.Name === spec.Name || !source.includes("{{")) &&
    databasesIn(other).some(({ name, data }) => name === own.name && data?.key === key);
  for (const { ID, Spec: other } of await listServices(api, {}, false)) {
    const isRun = other.Labels?.[FILES_OF_LABEL] !== undefined;
    if (!(isRun ? storageOfRun(other, spec) : serves(other))) continue;
    // A detached run that has failed stays for its logs.
    const tasks = isRun ? await ifFound(tasksOf(api, ID)) : [];
    if (!tasks || (tasks.length > 0 && tasks.every(hasEnded))) continue;
    const end = isRun ? "swarm service rm" : "swarm stop";
    throw failedPrecondition(
      `this would start a second ${own.name} server on the files of ${other.Name} in ${source}, which destroys them. Name another command, or first run ${end} ${other.Name}. If it starts no server, add --data share`,
    );
  }
}
