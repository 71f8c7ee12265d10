/** What the leader remembers of the images that clients have uploaded, so that an engine need not export them again. */
import { BoundedMap } from "../../lib/bounded-map.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { NodeImage } from "../../proto/generated.ts";

/** An id that no node has. An upload with it makes the client send its archive. */
export const UNKNOWN_ID = `sha256:${"0".repeat(64)}`;

const IDS_MAX = 1_000;
/** How many archives stay in memory, and the maximum size of one. */
const ARCHIVES_MAX = 4;
export const ARCHIVE_BYTES_MAX = 8 << 20;
/** Each chunk counts as at least this many bytes, which bounds the number of chunks that are kept. */
const CHUNK_COST_BYTES = 512;

/** Yields the archive of an image without its lowest `knownLayers`. */
export type Archive = (knownLayers: number, signal: AbortSignal) => AsyncIterable<Uint8Array>;

interface Recorded {
  readonly knownLayers: number;
  readonly chunks: readonly Uint8Array[];
}

/** The id alone is not enough: a multi-platform image has one id for all its platforms. */
function keyOf({ id, os, architecture, layers }: NodeImage): string {
  return [id, os, architecture, ...layers].join();
}

/** It is only a cache: a new leader starts without it, and nodes verify what they receive. */
export class Uploads {
  /**
   * The id of each uploaded image in the swarm, by its id in the client's engine. The two differ with containerd's
   * image store.
   */
  readonly #ids = new BoundedMap<string, string>(IDS_MAX);
  /** The recorded uploads, by the image's id in the swarm. */
  readonly #archives = new BoundedMap<string, Recorded>(ARCHIVES_MAX);

  /** Lets `load` give a client's image to a node, under the id that it got last time. Returns the node's image. */
  async receive(
    image: NodeImage,
    archive: Archive,
    load: (image: NodeImage, archive: Archive) => Promise<NodeImage>,
  ): Promise<NodeImage> {
    let recorded: Recorded | undefined;
    const recording: Archive = async function* (knownLayers, signal) {
      const chunks: Uint8Array[] = [];
      let bytes = 0;
      for await (const chunk of archive(knownLayers, signal)) {
        bytes += Math.max(chunk.length, CHUNK_COST_BYTES);
        // A copy, because the chunk may be part of a larger buffer.
        if (bytes <= ARCHIVE_BYTES_MAX) chunks.push(new Uint8Array(chunk));
        yield chunk;
      }
      // Keep only uploads that left out lower layers. If a whole image is this small, an engine can export it cheaply.
      if (knownLayers > 0 && bytes <= ARCHIVE_BYTES_MAX) recorded = { knownLayers, chunks };
    };
    const loaded = await load({ ...image, id: this.#ids.get(keyOf(image)) ?? image.id }, recording);
    if (image.id !== UNKNOWN_ID) this.#ids.set(keyOf(image), loaded.id);
    // Keep the upload with the most layers. A team uploads an image again for each of its names, and those uploads
    // contain no layers.
    const before = this.#archives.get(loaded.id)?.knownLayers ?? Infinity;
    if (recorded && recorded.knownLayers < before) this.#archives.set(loaded.id, recorded);
    return loaded;
  }

  /** The upload of an image's new layers, if it is still here. It throws for a node that lacks one of the others. */
  archiveOf(id: string): Archive | undefined {
    const recorded = this.#archives.get(id);
    if (!recorded) return undefined;
    return async function* (knownLayers) {
      if (knownLayers < recorded.knownLayers)
        throw new SwarmError("not-found", "the node lacks layers that were not uploaded");
      yield* recorded.chunks;
    };
  }
}
