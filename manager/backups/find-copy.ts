/** Finds the copy of a volume that a backup or restore refers to. A copy is the volume of that name on one node. */
import { invalid, SwarmError, unavailable } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { hasRegistered } from "../../model/task-state.ts";
import { isCurrent, roleOf, type Role } from "../../model/data/copy-state.ts";
import { activeClaims, replicaKey, volumeKey } from "../../model/data/volume-copies.ts";
import type { NodeVolume, UserVolumeWork, VolumeCopy } from "../../proto/generated.ts";
import { listVolumes } from "../volumes/inventory.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { PlacedVolume } from "../volumes/records/copy-draft.ts";
import { isVisible } from "../volumes/team-scope.ts";

const RUNTIMES = ["docker", "process"];
/** Maximum number of copies named in an error; the rest are counted. */
const NAMED_MAX = 10;
/** Measuring takes as long as a scan of the volume, so only a lack of progress should end it. */
const MEASURE_MS_MAX = 86_400_000;
const ROLE_TEXTS: Readonly<Record<Role, string>> = {
  unclaimed: "unused",
  "in-use": "in use",
  superseded: "superseded",
  "left-behind": "left behind",
  incoming: "incomplete",
};

export type FoundVolume = PlacedVolume & NodeVolume;

type Request = Pick<UserVolumeWork, "volume" | "node">;

function ambiguous(name: string, places: readonly (readonly [string, string])[]): SwarmError {
  if (new Set(places.map(([node]) => node)).size === 1)
    return invalid(`there is a volume ${name} in two runtimes: choose one with --runtime`);
  const named = places.slice(0, NAMED_MAX).map(([node, use]) => `${node} (${use})`);
  const more = places.length > NAMED_MAX ? ` and ${places.length - NAMED_MAX} more nodes` : "";
  const text = `there is a volume ${name} on ${named.join(", ")}${more}: choose one with --node`;
  return invalid(text);
}

/**
 * Picks the only copy in use, or else the only current copy, or else the only copy. Undefined if there is no copy.
 * @throws SwarmError `invalid` with the users of each copy, if the choice is ambiguous
 */
function currentAmong(copies: readonly VolumeCopy[], namesUsers: boolean): VolumeCopy | undefined {
  const used = copies.filter((copy) => roleOf(copy) === "in-use");
  const current = copies.filter(isCurrent);
  const [found, other] = [used, current, copies].find(({ length }) => length > 0) ?? [];
  if (!found || !other) return found;
  const useOf = (copy: VolumeCopy): string => {
    const users = activeClaims(copy).map((claim) =>
      claim.slot ? replicaKey(claim) : claim.service,
    );
    return users.length > 0 && namesUsers
      ? `used by ${users.join(", ")}`
      : ROLE_TEXTS[roleOf(copy)];
  };
  throw ambiguous(
    found.name,
    copies.map((copy) => [copy.hostname, useOf(copy)]),
  );
}

function unreachable({ name, hostname, nodeId }: VolumeCopy, reason: string): SwarmError {
  const text = `the current copy of volume ${name} is on ${hostname}, but ${reason}. If that node is lost: swarm backup recover ${shellWord(hostname || nodeId)}. Another node can be named with --node`;
  return unavailable(text);
}

/**
 * The one volume that the request refers to. Undefined if its node does not have it, or no node does. `recorded` is its
 * record, which exists even for a deleted volume.
 */
export async function findCopy(
  { volume, node }: Request,
  modules: DataModules,
  withSizes: boolean,
  signal: AbortSignal,
): Promise<{ readonly found: FoundVolume | undefined; readonly recorded: VolumeCopy | undefined }> {
  const { name = "", runtime = "" } = volume ?? {};
  if (name === "") throw invalid("name a volume");
  const query = { name, node, withSizes, sizesWaitMs: MEASURE_MS_MAX };
  const { volumes, skippedNodes } = await listVolumes(modules, query, signal);
  const { view } = modules.store;
  const runtimes = runtime === "" ? RUNTIMES : [runtime];
  const nodeId = node === "" ? "" : view.node.resolve(node).id;
  const recorded = currentAmong(
    runtimes
      .flatMap((one) => [...view.volumeCopy.by("volume", volumeKey({ runtime: one, name }))])
      .filter((copy) => nodeId === "" || copy.nodeId === nodeId)
      .filter((copy) => isVisible(modules, copy)),
    !modules.team,
  );
  // A node that has never connected has run no task, so the search need not wait for it.
  const matters = (id: string): boolean =>
    id === nodeId || !view.node.get(id) || hasRegistered(view.node.get(id));
  const silent = skippedNodes.find((one) =>
    recorded ? one.nodeId === recorded.nodeId : matters(one.nodeId),
  );
  if (recorded && !view.node.get(recorded.nodeId)) throw unreachable(recorded, "it was removed");
  if (recorded && silent && node === "") throw unreachable(recorded, silent.reason);
  const all = volumes.filter((one) =>
    recorded
      ? one.nodeId === recorded.nodeId && one.volume?.runtime === recorded.runtime
      : runtimes.includes(one.volume?.runtime ?? ""),
  );
  const useOf = ({ users }: NodeVolume): string =>
    users.length > 0
      ? `used by ${users.map(({ serviceName }) => serviceName).join(", ")}`
      : "unused";
  if (all.length > 1)
    throw ambiguous(
      name,
      all.map((one) => [modules.nodes.nameOf(one.nodeId), useOf(one)]),
    );
  if (silent) throw unavailable(silent.reason + (node ? "" : ". Name the node with --node"));
  const [found] = all;
  return { found: found?.volume ? { ...found, volume: found.volume } : undefined, recorded };
}

/**
 * Like {@link findCopy}, for a volume that must exist. It also measures the size, which is needed for the limit on the
 * disk space of backups by the default schedule.
 * @param modules with a stall watch, which ends the measuring if it hangs
 */
export async function existingCopy(
  request: Request,
  modules: DataModules,
  signal: AbortSignal,
): Promise<FoundVolume> {
  const { found, recorded } = await findCopy(request, modules, true, signal);
  if (found) return found;
  const node = recorded?.hostname ?? request.node;
  const where = node === "" ? "no node has a" : `node ${node} has no`;
  throw new SwarmError(
    "not-found",
    `${where} volume ${request.volume?.name}. Next: swarm volume ls`,
  );
}
