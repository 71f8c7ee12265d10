/** A fallback listing of volumes for when the normal one hits a bug, so that one bad record does not hide the others. */
import { InvariantError } from "../../lib/assert.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { REQUESTS_APART_MS, type Work } from "../../lib/faults.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { make } from "../../proto/codec.ts";
import {
  PruneClass,
  type Inventory,
  type ListVolumesWork,
  type NodeVolume,
} from "../../proto/generated.ts";
import { askForVolumes } from "./inventory.ts";
import type { DataModules } from "./modules.ts";
import { described, unlisted } from "./records/listing.ts";
import { visibleVolumes } from "./team-scope.ts";

/**
 * The key under which a failed listing is tracked as a fault. Each kind of listing has its own key, so that a
 * successful listing for `swarm doctor` does not clear the fault of another kind.
 */
export function listingOf({ recorded, troubled, name, node }: ListVolumesWork): Work {
  const source = troubled ? "troubled volumes" : recorded ? "volume records" : "volumes";
  const part = name === "" && node === "" ? "all" : "some";
  return { loop: `listing ${part} ${source}`, everyMs: REQUESTS_APART_MS };
}

function idOf({ nodeId, volume }: NodeVolume): string {
  return volume ? copyId(nodeId, volume) : "";
}

/**
 * Describes each volume separately. The result is marked as incomplete, and every volume as protected, since the
 * records may be outdated. Only a request with `partial` gets it, because a caller that protects data would take a
 * missing entry for no data.
 * @param error the error of the normal listing. It is rethrown, unless it is a bug that can be reported
 */
export async function salvagedList(
  modules: DataModules,
  request: ListVolumesWork,
  error: unknown,
  signal: AbortSignal,
): Promise<Inventory> {
  const { store, faults, log } = modules;
  if (!faults || signal.aborted || isSwarmError(error) || error instanceof InvariantError)
    throw error;
  log.error({ err: error }, "the volumes could not be listed completely");
  faults.failed(listingOf(request), error);
  const text = "the records of volumes cannot be read. Next: swarm volume ls, and the leader's log";
  if (!request.partial) throw new SwarmError("internal", text, { cause: error });
  const isAsked = !request.recorded && !request.troubled;
  const found = isAsked ? await askForVolumes(modules, request, signal) : make("Inventory");
  const { view } = store;
  const listed = new Set(found.volumes.map(idOf));
  const nodeId = request.node === "" ? "" : view.node.resolve(request.node).id;
  const others = [...view.volumeCopy.all()].filter(
    (copy) =>
      !listed.has(copy.id) &&
      [copy.name, ""].includes(request.name) &&
      [copy.nodeId, ""].includes(nodeId),
  );
  const failedOn = new Set<string>();
  const volumes = [...found.volumes, ...others.map(unlisted)].flatMap((one) => {
    try {
      return described(view, [one]);
    } catch {
      failedOn.add(one.nodeId);
      return { ...one, record: view.volumeCopy.get(idOf(one)) ?? null };
    }
  });
  const incomplete = failedOn.size > 0 ? failedOn : new Set(volumes.map((one) => one.nodeId));
  const reasonFor = (id: string): string =>
    `the records of some volumes${id && ` on ${modules.nodes.nameOf(id)}`} cannot be read: see "swarm doctor"`;
  return make("Inventory", {
    volumes: visibleVolumes(modules, volumes).map((one) => ({
      ...one,
      isProtected: true,
      pruneClass: PruneClass.KEPT,
    })),
    skippedNodes: [
      ...found.skippedNodes,
      ...(incomplete.size > 0 ? [...incomplete] : [nodeId]).map((id) => ({
        nodeId: id,
        reason: reasonFor(id),
      })),
    ],
  });
}
