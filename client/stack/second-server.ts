/**
 * Keeps a second server off a database's files where the planner has no say: it knows neither one-off runs, nor what
 * `start` is about to do.
 */
import { MAIN_CONTAINER } from "../../contract/api/extra-containers.ts";
import { COMPOSE_LABEL, FILES_OF_LABEL } from "../../contract/api/labels.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import {
  areKeptApart,
  databaseFilesOf,
  databasesIn,
  keepsRunning,
} from "../../contract/database.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import type { Api } from "../api.ts";
import { listServices } from "../calls/services.ts";
import { isStopped, wantsNoTasks } from "../views/stopped.ts";
import type { Write } from "./write-in-steps.ts";

const isRun = ({ Labels }: ServiceSpec): boolean => Labels?.[FILES_OF_LABEL] !== undefined;

const isServer = (spec: ServiceSpec): boolean => databasesIn(spec).some(({ data }) => data);

/** The storage on which both would run a database server; undefined if there is none. */
function commonStorage(spec: ServiceSpec, other: ServiceSpec): string | undefined {
  if (spec.Name === other.Name || areKeptApart(spec, other)) return undefined;
  const keys = new Set(databaseFilesOf(other).map(({ key }) => key));
  const common = databaseFilesOf(spec).find(({ key }) => keys.has(key));
  // A template gives a run the source of its own service's first replica.
  const isOwnRun = isRun(other) && other.Name?.startsWith(`${spec.Name}-run-`) && isServer(other);
  const templates = databasesIn(spec).flatMap(({ data }) => data?.source ?? []);
  return common?.source ?? (isOwnRun ? templates.find((one) => one.includes("{{")) : undefined);
}

function refuseBeside(spec: ServiceSpec, others: readonly ServiceSpec[]): void {
  for (const other of others) {
    const source = commonStorage(spec, other);
    if (source === undefined) continue;
    const advice = isRun(other)
      ? `Wait until that run has ended, or end it: swarm service rm ${other.Name}`
      : "Take one out of the files. If both may write at once, run swarm up --data share";
    throw failedPrecondition(
      `${spec.Name} and ${other.Name} would run two database servers on ${source}, so nothing was started. ${advice}`,
    );
  }
}

async function activeSpecs(api: Api): Promise<readonly ServiceSpec[]> {
  const all = await listServices(api, {}, false);
  return all.map(({ Spec }) => Spec).filter((spec) => !wantsNoTasks(spec));
}

/**
 * A second server on a database's files may have been stopped for that very reason. Only a deployment asks about it.
 * @throws SwarmError `failed-precondition` if starting `services` would give a database two servers
 */
export async function mustStartNoSecondServer(
  api: Api,
  services: readonly Service[],
): Promise<void> {
  const due = services.map(({ Spec }) => Spec).filter((spec) => isStopped(spec) && isServer(spec));
  if (due.length === 0) return;
  const active = await activeSpecs(api);
  // Outside Compose mode, services with one volume name may have a copy each, on different nodes.
  const isRival = (spec: ServiceSpec): boolean =>
    Boolean(spec.Labels?.[COMPOSE_LABEL]) && keepsRunning(spec);
  const rivals = [...active, ...due].filter(isRival);
  for (const spec of due)
    refuseBeside(spec, [...active.filter(isRun), ...(isRival(spec) ? rivals : [])]);
}

/** @throws SwarmError `failed-precondition` if a deployment or a rollback would start a server beside that of a one-off run */
export async function mustWriteBesideNoRun(api: Api, writes: readonly Write[]): Promise<void> {
  const filesOf = (spec: ServiceSpec | undefined): string =>
    spec && !wantsNoTasks(spec)
      ? databasesIn(spec)
          .flatMap(({ data }) => data?.key ?? [])
          .join("\n")
      : "";
  const due = writes.filter(
    ({ spec, service }) => !["", filesOf(service?.Spec)].includes(filesOf(spec)),
  );
  if (due.length === 0) return;
  const runs = (await activeSpecs(api)).filter(isRun);
  for (const { spec } of due) refuseBeside(spec, runs);
}

/** @throws SwarmError `failed-precondition` if a run of `spec` would be a second server on storage that is not `shared` */
export async function mustRunNoSecondServer(
  api: Api,
  spec: ServiceSpec,
  isShared: (source: string) => boolean,
): Promise<void> {
  // A run has no sidecars.
  const own = databasesIn(spec).find(({ container }) => container === MAIN_CONTAINER);
  if (!own?.data || isShared(own.data.source)) return;
  const { key, source } = own.data;
  const other = (await activeSpecs(api)).find(
    (one) =>
      // A template gives the run the source of its own service, and other services another.
      ((one.Name === spec.Name || !source.includes("{{")) &&
        databasesIn(one).some(({ name, data }) => name === own.name && data?.key === key)) ||
      (isRun(one) && commonStorage(spec, one) !== undefined),
  );
  if (!other) return;
  const end = isRun(other) ? "swarm service rm" : "swarm stop";
  throw failedPrecondition(
    `this would start a second ${own.name} server on the files of ${other.Name} in ${source}, which destroys them. Name another command, or first run ${end} ${other.Name}. If it starts no server, add --data share`,
  );
}
