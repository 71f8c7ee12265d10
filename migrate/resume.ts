/** How a move continues from its journal. */
import { refuseObstacles } from "../hosts/prerequisites.ts";
import { SwarmError } from "../lib/errors.ts";
import { blockersOf } from "./core/findings.ts";
import type { MoveRecord } from "./journal.ts";
import type { Move } from "./move.ts";
import { readAgain } from "./steps/services.ts";

/** The record that takes an unfinished move to Skep back. Once it finishes, Docker's last manager may be gone. */
export function reversed(record: MoveRecord): MoveRecord {
  if (record.route !== "to-skep") return record;
  return record.phase === "finish"
    ? { ...record, route: "to-docker", phase: "switch" }
    : { ...record, route: "restore", phase: "finish" };
}

/**
 * While a move only prepares, users may go on changing the old swarm. This takes their changes over. With `isChecked`, it
 * throws `failed-precondition` if they block the move.
 */
export async function catchUp(move: Move, isChecked: boolean): Promise<void> {
  if (move.record.phase !== "prepare") return;
  const now = await readAgain(move);
  const known = new Set(move.snapshot.nodes.map(({ id }) => id));
  const added = now.nodes.find(({ id }) => !known.has(id));
  if (isChecked && (added || now.nodes.length !== known.size))
    throw new SwarmError(
      "failed-precondition",
      "nodes have joined or left the swarm since the move began: undo it, and begin again",
    );
  const given = Object.keys(move.record.settings.secretFiles);
  if (isChecked) refuseObstacles(blockersOf(now, move.target, given));
  await move.save({ snapshot: { ...now, nodes: now.nodes.filter(({ id }) => known.has(id)) } });
}
