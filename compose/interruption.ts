/** Tells a user that a service is out of reach during its releases, and what to do about that. */
import type { ServiceSpec } from "../contract/api/service-types.ts";
import { databasesIn } from "../contract/database.ts";
import { sitesIn } from "../contract/sites/site-option.ts";
import { writableIn } from "../contract/views/changed-files.ts";
import { startsFirst } from "../contract/views/mode.ts";
import { writesOf } from "../contract/views/storage.ts";
import { claimsNode } from "./compose-mode.ts";

/**
 * The targets of the writable mounted files because of which the managers update the service stop-first, whatever its
 * update order says.
 */
function filesThatStopFirst(spec: ServiceSpec): readonly string[] {
  if (spec.Labels?.["skep.volume"] === "start-empty") return [];
  return writableIn(spec).flatMap(({ volume, target }) => (volume === "" ? [] : target));
}

/**
 * Whether the service is updated start-first, as far as its spec shows. A volume that its image declares also makes it
 * stop-first, but only a node knows those.
 */
export function seemsToStartFirst(spec: ServiceSpec): boolean {
  return startsFirst(spec) && filesThatStopFirst(spec).length === 0;
}

function remedyFor(spec: ServiceSpec, imagePaths: readonly string[]): string {
  if (databasesIn(spec).length > 0) return "A database needs that.";
  if (claimsNode(spec)) return "Two containers cannot share its host ports, devices or network.";
  const files = filesThatStopFirst(spec);
  if (files.length > 0 && startsFirst(spec))
    return `It may write to ${files.join(", ")} when it stops. Add :ro to the files that it only reads.`;
  const setting = "set order: start-first under its deploy.update_config";
  const may = "at once, as with uploads but never with a database's files";
  if (imagePaths.length > 0)
    return `Its image declares a volume at ${imagePaths.join(", ")}. If two of its containers may write there ${may}, name the path under volumes and ${setting}.`;
  return writesOf(spec).length > 0
    ? `If two of its containers may write to its data ${may}, ${setting}.`
    : `If two of its containers may run at once, ${setting}.`;
}

export const hasClients = (spec: ServiceSpec): boolean =>
  (spec.EndpointSpec?.Ports ?? []).length > 0 || sitesIn(spec).length > 0;

/**
 * What to say about a service that stops first; undefined unless that leaves the clients of a site or a published port without a task.
 * @param runningCount its tasks, which the spec of a global service does not tell
 * @param imagePaths the volumes of its image, if they are the reason
 * @param isNeeded whether a service with such clients depends on it
 */
export function interruptionNote(
  spec: ServiceSpec,
  runningCount: number,
  imagePaths: readonly string[] = [],
  isNeeded = false,
): string | undefined {
  const { Name, Mode, UpdateConfig, EndpointSpec } = spec;
  const ports = EndpointSpec?.Ports ?? [];
  if (!hasClients(spec) && !isNeeded) return undefined;
  const replicas = Mode?.Replicated ? (Mode.Replicated.Replicas ?? 1) : 0;
  const count = Mode?.Global ? runningCount : replicas;
  // Other replicas cover the gap if not all are updated at once, except at a port in host mode, where no other task
  // answers.
  const isCovered =
    count > (UpdateConfig?.Parallelism || Infinity) &&
    ports.every(({ PublishMode }) => PublishMode !== "host");
  if (count === 0 || isCovered) return undefined;
  const direct = ports.length > 0 ? "its ports refuse connections" : "requests to its site wait";
  const effect = hasClients(spec) ? direct : "the services that depend on it cannot reach it";
  return `Service ${Name} stops first in a release, so ${effect} until the new container is ready. ${remedyFor(spec, imagePaths)}`;
}
