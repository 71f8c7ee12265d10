/** Checksums by which managers compare their state. */
import { ChangeKind, type StateDigest } from "../../proto/generated.ts";
import type { Commit } from "./history.ts";
import { hashOf } from "./table.ts";

/**
 * The `present` digest, and those before each of the latest commits, newest first. A digest is a sum over all objects, so
 * an earlier one follows from undoing a commit's part.
 */
export function digestsOf(
  present: number,
  version: number,
  newestFirst: readonly Commit[],
): readonly StateDigest[] {
  let digest = present;
  const digests: StateDigest[] = [];
  let sinceVersion = version;
  for (const commit of newestFirst) {
    digests.push({ sinceVersion: commit.version, digest });
    // A snapshot stands for many commits, between which the state is not known.
    if (commit.timeMs === 0) return digests;
    for (const { change, object, old } of commit.events) {
      const added = change === ChangeKind.REMOVE ? 0 : hashOf(object);
      digest = (digest - added + (old ? hashOf(old) : 0)) >>> 0;
    }
    sinceVersion = commit.version - 1;
  }
  return [...digests, { sinceVersion, digest }];
}
