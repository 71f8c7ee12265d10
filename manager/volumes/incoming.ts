import { deadline } from "../../lib/deadline.ts";
import { messageOf } from "../../lib/errors.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { VolumeWorkStep } from "../../proto/generated.ts";
import type { DataModules } from "./modules.ts";
import { volumeWork } from "../node-work/node-calls.ts";
import type { PlacedVolume } from "./records/copy-draft.ts";

const DISCARD_WAIT_MS = 60_000;

/** Takes the leader's in-memory lease on a volume, which keeps other operations off it. Throws if another operation has it. */
export function leaseVolume({ leases }: DataModules, { nodeId, volume }: PlacedVolume): Disposable {
  return leases.take(copyId(nodeId, volume), `volume ${volume.name}`);
}

/**
 * Removes the temporary "incoming" volume that received new data for a volume, even after the client has disconnected.
 * If its node is unreachable, it stays until the next attempt, and is listed as unused.
 */
export async function discardIncoming(
  { nodes, clock, log }: DataModules,
  { nodeId, volume }: PlacedVolume,
): Promise<void> {
  using limit = deadline(clock, DISCARD_WAIT_MS, new AbortController().signal);
  const work = volumeWork({ step: VolumeWorkStep.DISCARD, volume });
  await nodes.call({ nodeId, work }, limit.signal).catch((error: unknown) => {
    log.warn({ nodeId, volume: volume.name, reason: messageOf(error) }, "a partial copy is left");
  });
}
