/**
 * Packs and verifies backup archives that one node sends directly to another. When the leader relays an archive, the
 * leader does both itself.
 */
import { Readable } from "node:stream";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { sealedWithKey } from "../../contract/sealed-stream.ts";
import { verified, withManifest } from "../../contract/volume-archive/archive.ts";
import type {
  AccessOutput,
  PackArchiveWork,
  UnpackArchiveWork,
  VolumeWork,
} from "../../proto/generated.ts";

export type RunStep = (work: VolumeWork, input: Readable) => AsyncIterable<AccessOutput>;

function required(work: VolumeWork | null): VolumeWork {
  if (work) return work;
  throw new SwarmError("unimplemented", "the node does not support this request");
}

/** Sends the archive of a volume as it is stored, and then the warnings of the export. */
export async function* packArchive(
  work: PackArchiveWork,
  runStep: RunStep,
  input: Readable,
): AsyncIterable<AccessOutput> {
  const exportWork = required(work.exportWork);
  const warnings: AccessOutput[] = [];
  async function* tar(): AsyncIterable<Uint8Array> {
    for await (const output of runStep(exportWork, input))
      if (output.kind === "stdout") yield output.stdout;
      else warnings.push(output);
  }
  const origin = { volume: exportWork.volume?.name ?? "", dataId: work.dataId };
  const archive = withManifest(tar(), origin);
  const stored = work.key.length === 0 ? archive : sealedWithKey(archive, work);
  for await (const stdout of stored) yield { kind: "stdout", stdout };
  yield* warnings;
}

/**
 * Unpacks a stored archive beside a volume.
 * @throws SwarmError `invalid` if it is damaged
 */
export async function* unpackArchive(
  work: UnpackArchiveWork,
  runStep: RunStep,
  input: Readable,
): AsyncIterable<AccessOutput> {
  let hasManifest = false;
  const archive = verified(input, () => (hasManifest = true));
  yield* runStep(required(work.importWork), Readable.from(archive, { highWaterMark: 1 }));
  if (work.requireManifest && !hasManifest) throw invalid("it has no manifest");
}
