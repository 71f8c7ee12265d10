import { PassThrough, Readable, type Writable } from "node:stream";
import { onAbort } from "../../lib/abort.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { CHUNK_BYTES, chunksOf } from "../../lib/chunks.ts";
import { pinnedTo } from "../../contract/api/image.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, invalid, messageOf, SwarmError } from "../../lib/errors.ts";
import { Restic } from "../../programs/restic.ts";
import { write } from "../../lib/stream-write.ts";
import { make, type Fields } from "../../proto/codec.ts";
import type {
  AccessOutput,
  Inventory,
  LoadImageWork,
  NodeWork,
  SaveImageWork,
} from "../../proto/generated.ts";
import type { ImageStore, NodeData } from "../runtime/node-data.ts";
import type { Answer } from "../task-access/answer.ts";
import { packArchive, unpackArchive, type RunStep } from "./archive-work.ts";
import { backupOutputs } from "./backup-work.ts";
import { freezeOutputs } from "./freeze-work.ts";
import { listVolumes } from "./volume-list.ts";
import { VolumeStep } from "./volume-work.ts";

export interface DataModules extends Pick<BaseModules, "clock" | "random"> {
  readonly data: NodeData;
}

function inventory(fields: Fields<Inventory>): AccessOutput {
  return { kind: "inventory", inventory: make("Inventory", fields) };
}

function imagesOf({ images }: NodeData): ImageStore {
  if (images) return images;
  throw failedPrecondition("it has no container engine");
}

async function* saveImage(
  { image, knownLayers }: SaveImageWork,
  store: ImageStore,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const { withoutLayers } = await import("../../contract/api/image-archive.ts");
  const save = (): Promise<Readable> => store.save(image?.id ?? "", signal);
  const parts = withoutLayers(save, image?.layers ?? [], knownLayers);
  for await (const stdout of chunksOf(Readable.from(parts, { objectMode: false })))
    yield { kind: "stdout", stdout };
}

async function* loadImage(
  work: LoadImageWork,
  store: ImageStore,
  input: Readable,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const { id = "", layers = [] } = work.image ?? {};
  if (id === "") throw invalid("an image needs an id");
  // For a team's upload (`layerSources`), the archive is required even if the node has the image: the sender has to
  // prove that it has the layers, and knowing the image's id must not be enough.
  const isThere =
    !work.layerSources && (await store.list(pinnedTo(work.name, id), signal)).length > 0;
  const knownLayers = isThere
    ? 0
    : await store.countKnown(layers, signal, work.layerSources?.imageIds);
  if (!isThere) yield { kind: "knownLayers", knownLayers };
  let archive = isThere ? null : input;
  if (work.layerSources) {
    const { provenArchive } = await import("../../contract/api/proven-archive.ts");
    archive = Readable.from(provenArchive(input, layers, knownLayers), { objectMode: false });
  }
  yield inventory({ images: [await store.load(work, archive, signal, knownLayers)] });
}

async function* outputsOf(
  work: NodeWork,
  modules: DataModules,
  input: Readable,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const { data, clock, random } = modules;
  const runStep: RunStep = (volume, stepInput) =>
    outputsOf({ kind: "volume", volume }, modules, stepInput, signal);
  switch (work.kind) {
    case "listImages":
      return yield inventory({
        images: (await data.images?.list(work.listImages.reference, signal)) ?? [],
      });
    case "saveImage":
      return yield* saveImage(work.saveImage, imagesOf(data), signal);
    case "loadImage":
      return yield* loadImage(work.loadImage, imagesOf(data), input, signal);
    case "buildImage":
      for await (const one of imagesOf(data).build(work.buildImage, input, signal))
        yield one instanceof Uint8Array
          ? { kind: "stdout", stdout: one }
          : inventory({ images: [one] });
      return;
    case "listVolumes":
      return yield inventory({
        volumes: await listVolumes(work.listVolumes, data.volumes, random, signal),
        volumeRuntimes: data.volumes.map(({ runtime }) => runtime),
      });
    case "volume":
      return yield* new VolumeStep(work.volume, data.volumes, clock, signal).run(input);
    case "freeze":
      return yield* freezeOutputs(work.freeze, data.volumes, input, clock, signal);
    case "backupFile":
      return yield* backupOutputs(work.backupFile, data.backups, input, signal);
    case "openOffsite":
      return await new Restic(work.openOffsite).open(signal);
    case "packArchive":
      return yield* packArchive(work.packArchive, runStep, input);
    case "unpackArchive":
      return yield* unpackArchive(work.unpackArchive, runStep, input);
    default:
      throw new SwarmError("unimplemented", "the node does not support this request");
  }
}

/** Work that proceeds as its outputs are read. End `input` only if the data is complete; otherwise abort `signal`. */
export function startWork(
  work: NodeWork,
  modules: DataModules,
  signal: AbortSignal,
): { readonly input: Writable; readonly outputs: AsyncGenerator<AccessOutput, undefined> } {
  const input = new PassThrough({ highWaterMark: CHUNK_BYTES }).on("error", () => {});
  input.once(
    "close",
    onAbort(signal, () => input.destroy(signal.reason as Error)),
  );
  async function* outputs(): AsyncGenerator<AccessOutput, undefined> {
    try {
      yield* outputsOf(work, modules, input, signal);
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      const code = isErrnoException(error, "ENOSPC") ? "exhausted" : "failed-precondition";
      throw new SwarmError(code, messageOf(error), { cause: error });
    } finally {
      // The input has no reader any more, so its writer must not block on it.
      input.destroy();
    }
  }
  return { input, outputs: outputs() };
}

/** The response to the leader's request about images or volumes. Truncated input is never treated as complete. */
export function dataAnswer(work: NodeWork, modules: DataModules, signal: AbortSignal): Answer {
  const { input, outputs } = startWork(work, modules, signal);
  return {
    outputs: () => outputs,
    take: async (next) => {
      if (next.kind === "data") await write(input, next.data, signal);
      else input.end();
    },
    close: () => Promise.resolve(),
  };
}
