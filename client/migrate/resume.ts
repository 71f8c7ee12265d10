import { parseSshHost, sshHostText } from "../transport/endpoint.ts";
import { refuseObstacles } from "../hosts/prerequisites.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { blockersOf } from "./core/findings.ts";
import type { MovedNode, Snapshot } from "./core/snapshot.ts";
import type { MoveRecord } from "./journal.ts";
import type { Migration } from "./move.ts";
import { readAgain } from "./steps/services.ts";

/**
 * The record that reverts an unfinished move to Skep. From the phase `finish` on, Docker's last manager may be gone, so
 * a new Docker swarm is created instead of returning to the old one.
 */
export function reversed(record: MoveRecord): MoveRecord {
  if (record.route === "restore-skep") return { ...record, route: "to-docker", phase: "switch" };
  if (record.route !== "to-skep") return record;
  return record.phase === "finish"
    ? { ...record, route: "to-docker", phase: "switch", images: {} }
    : { ...record, route: "restore", phase: "finish" };
}

/** The record that ends an unfinished move in Skep; undefined once Skep's last manager may be gone. */
export function towardsSkep(record: MoveRecord): MoveRecord | undefined {
  if (record.route === "to-skep" || record.route === "restore-skep") return record;
  const isWhole = record.route === "to-docker" && record.phase === "switch";
  return isWhole ? { ...record, route: "restore-skep", phase: "finish" } : undefined;
}

export interface NewLogins {
  /** Destinations by host name. */
  readonly named: ReadonlyMap<string, string>;
  /** For the other nodes that are reached at their addresses, except the last manager. */
  readonly user: string | undefined;
}

/**
 * The nodes with the newly given SSH users. Throws `failed-precondition` for another host or port: the machines were
 * identified when the move began, and another destination might belong to another swarm.
 */
export function withLogins(
  { nodes, lastManager }: Snapshot,
  { named, user }: NewLogins,
  path: string,
): readonly MovedNode[] {
  const machineOf = (way: string): string => sshHostText({ ...parseSshHost(way), user: undefined });
  for (const [name, way] of named)
    if (
      !nodes.some(
        (node) => node.hostname === name && machineOf(node.destination) === machineOf(way),
      )
    )
      throw failedPrecondition(
        `${path} has an unfinished move that does not reach ${name} at ${way}. ` +
          "Continue it without --from and --ssh, or name another --journal for another swarm",
      );
  return nodes.map((node) => {
    const { hostname, address, destination } = node;
    const isOther =
      user !== undefined &&
      hostname !== lastManager &&
      machineOf(destination) === machineOf(address || hostname);
    const asUser = isOther ? sshHostText({ ...parseSshHost(destination), user }) : destination;
    return { ...node, destination: named.get(hostname) ?? asUser };
  });
}

/**
 * Picks up changes that users made to the old swarm during preparation. With `isChecked`, throws `failed-precondition`
 * if they block the migration.
 */
export async function catchUp(move: Migration, isChecked: boolean): Promise<void> {
  if (move.record.phase !== "prepare") return;
  const now = await readAgain(move);
  const known = new Set(move.snapshot.nodes.map(({ id }) => id));
  const added = now.nodes.find(({ id }) => !known.has(id));
  if (isChecked && (added || now.nodes.length !== known.size))
    throw failedPrecondition(
      "nodes have joined or left the swarm since the move began: undo it, and begin again",
    );
  const given = Object.keys(move.record.settings.secretFiles);
  if (isChecked) refuseObstacles(blockersOf(now, move.target, given));
  await move.save({ snapshot: { ...now, nodes: now.nodes.filter(({ id }) => known.has(id)) } });
}
