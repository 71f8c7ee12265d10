import { createHash } from "node:crypto";
import type { VolumeCopy } from "./generated.ts";

const DIGEST_CHARS = 16;

/** What a node reports of each named volume. */
export type ReportedVolume = Pick<
  VolumeCopy,
  "runtime" | "name" | "isEmpty" | "isRemote" | "instanceId"
>;

/** Equal for equal reports, in any order. A node sends it with its heartbeats, and the leader compares it with the records. */
export function volumesDigest(volumes: readonly ReportedVolume[]): string {
  return digestOf(
    volumes.map(
      (one) => `${one.runtime} ${one.name} ${one.isEmpty} ${one.isRemote} ${one.instanceId}`,
    ),
  );
}

/** A digest of the volumes' generations (counters that rise with each start on a volume); empty if they have none. */
export function generationsDigest(volumes: readonly Pick<VolumeCopy, "generation">[]): string {
  const lines = volumes.flatMap(({ generation }) => (generation > 0 ? String(generation) : []));
  return lines.length === 0 ? "" : digestOf(lines);
}

function digestOf(lines: readonly string[]): string {
  const hash = createHash("sha256").update(lines.toSorted().join("\n"));
  return hash.digest("base64url").slice(0, DIGEST_CHARS);
}
