/** Archives of images, as `docker save` writes and `docker load` reads them. */
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { invalid, type SwarmError } from "../../lib/errors.ts";
import { repack, type Fate, type Tap } from "../volume-archive/repack.ts";
import { END } from "../volume-archive/tar-blocks.ts";
import { checked, type TarHeader } from "../volume-archive/tar-entries.ts";
import { DOCUMENT_BYTES_MAX, Documents } from "./image-config.ts";

/** The lists of an archive's images are small. */
const LIST_BYTES_MAX = 1 << 20;

/** An image has at most 128 layers, and old engines write three files for each. */
export const FILES_MAX = 4_096;

/** Files that are named by their content, and those of engines before 25. */
const CONTENT =
  /^(?:blobs\/sha256\/[0-9a-f]{64}|[0-9a-f]{64}(?:\.json|\/(?:layer\.tar|json|VERSION)))$/;

export function damaged(cause: unknown): SwarmError {
  return invalid("the archive of the image is damaged", { cause });
}

function repacked(archive: Readable, fateOf: (header: TarHeader) => Fate, tap?: Tap): Readable {
  const headerOf = ({ name, type, linkname, mode, size }: TarHeader): TarHeader => {
    return { name: posix.normalize(name), type, linkname, mode, size };
  };
  return repack(archive, { headerOf, fateOf, damaged, tap });
}

/** The files of the layers in a `manifest.json`, the lowest first. */
function layerFilesIn(content: Buffer): readonly string[] {
  try {
    const [{ Layers }] = JSON.parse(content.toString()) as [{ Layers: string[] | null }];
    return (Layers ?? []).map((name) => posix.normalize(name));
  } catch (cause) {
    throw damaged(cause);
  }
}

/**
 * The archive that `save` gives, without the lowest `known` of `layers`. An engine does not open the file of a layer that
 * it has. Archives of engines before 25 stay whole.
 *
 * The classic store names a layer's file by the digest in `layers`. containerd's store may have compressed it, and then
 * only the list at the archive's end tells which layer it is. So large files with other names are skipped, and `save` is
 * called again if one of them was needed.
 */
export async function* withoutLayers(
  save: () => Promise<Readable>,
  layers: readonly string[],
  known: number,
): AsyncIterable<Uint8Array> {
  if (known === 0) return yield* await save();
  const files = layers.map((layer) => `blobs/${layer.replace(":", "/")}`);
  const skipped = new Set<string>();
  let listed: readonly string[] = [];
  const fateOf = ({ name, size = 0 }: TarHeader): Fate => {
    if (name === "manifest.json" && size <= LIST_BYTES_MAX)
      return (content) => {
        listed = layerFilesIn(content);
        return content;
      };
    if (files.includes(name)) return files.includes(name, known) ? "keep" : "drop";
    if (!name.startsWith("blobs/") || size <= DOCUMENT_BYTES_MAX) return "keep";
    skipped.add(name);
    return "drop";
  };
  yield* checked(repacked(await save(), fateOf));
  const missing = new Set(listed.slice(known).filter((name) => skipped.has(name)));
  if (missing.size > 0)
    yield* checked(repacked(await save(), ({ name }) => (missing.has(name) ? "keep" : "drop")));
  yield END;
}

function withoutNames(content: Buffer): string {
  try {
    // Go matches the keys of JSON without regard to case, so only known ones may stay.
    const kept = ["Config", "Layers"];
    return JSON.stringify(JSON.parse(content.toString()), kept);
  } catch (cause) {
    throw damaged(cause);
  }
}

/** Keeps an entry, and adds it to `documents` if it may be one. */
function keptIn(documents: Documents, { type, size = 0 }: TarHeader): Fate {
  if (type !== "file" || size > DOCUMENT_BYTES_MAX) return "keep";
  return (content) => {
    documents.add(content);
    return content;
  };
}

/**
 * Reduces an archive to the one image in its `manifest.json`, which both image stores read, and removes its names: the
 * sender must not move the receiver's tags. The manifests that pass by are added to `documents`.
 */
export function nameless(archive: Readable, documents = new Documents(), tap?: Tap): Readable {
  const fateOf = (header: TarHeader): Fate => {
    const { name, type, size = 0 } = header;
    if (name === "manifest.json")
      return type === "file" && size <= LIST_BYTES_MAX ? withoutNames : "drop";
    // Engines before 25 link to a layer that occurs twice.
    const isFile = type === "file" || (type === "symlink" && name.endsWith("/layer.tar"));
    return isFile && CONTENT.test(name) ? keptIn(documents, header) : "drop";
  };
  return repacked(archive, fateOf, tap);
}

/** Reads an archive to its end for its manifests and configurations. */
export async function documentsIn(archive: Readable): Promise<Documents> {
  const documents = new Documents();
  await finished(nameless(archive, documents).resume());
  return documents;
}
