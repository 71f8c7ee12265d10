/** Archives of images, as `docker save` writes and `docker load` reads them. */
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import type { Headers } from "tar-stream";
import { invalid, type SwarmError } from "../../lib/errors.ts";
import { repack, type Fate } from "../volume-archive/repack.ts";
import { DOCUMENT_BYTES_MAX, Documents } from "./image-config.ts";

/** The lists of an archive's images are small. */
const LIST_BYTES_MAX = 1 << 20;

/** Files that are named by their content, and those of engines before 25. */
const CONTENT =
  /^(?:blobs\/sha256\/[0-9a-f]{64}|[0-9a-f]{64}(?:\.json|\/(?:layer\.tar|json|VERSION)))$/;

function damaged(cause: unknown): SwarmError {
  return invalid("the archive of the image is damaged", { cause });
}

function repacked(archive: Readable, fateOf: (header: Headers) => Fate): Readable {
  const headerOf = ({ name, type, linkname, mode, size }: Headers): Headers => {
    return { name: posix.normalize(name), type, linkname, mode, size };
  };
  return repack(archive, { headerOf, fateOf, damaged });
}

/**
 * Leaves out the lowest `known` of `layers`. An engine does not open the file of a layer that it has. Only archives of
 * Engine 25 and later name these files by their digests; others stay whole.
 */
export function withoutLayers(
  archive: Readable,
  layers: readonly string[],
  known: number,
): Readable {
  const needed = new Set(layers.slice(known));
  const skipped = layers.slice(0, known).filter((layer) => !needed.has(layer));
  const names = new Set(skipped.map((layer) => `blobs/${layer.replace(":", "/")}`));
  if (names.size === 0) return archive;
  return repacked(archive, ({ name }) => (names.has(name) ? "drop" : "keep"));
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
function keptIn(documents: Documents, { type, size = 0 }: Headers): Fate {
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
export function nameless(archive: Readable, documents = new Documents()): Readable {
  return repacked(archive, (header) => {
    const { name, type, size = 0 } = header;
    if (name === "manifest.json")
      return type === "file" && size <= LIST_BYTES_MAX ? withoutNames : "drop";
    // Engines before 25 link to a layer that occurs twice.
    const isFile = type === "file" || (type === "symlink" && name.endsWith("/layer.tar"));
    return isFile && CONTENT.test(name) ? keptIn(documents, header) : "drop";
  });
}

/** Reads an archive to its end for its manifests and configurations. */
export async function documentsIn(archive: Readable): Promise<Documents> {
  const documents = new Documents();
  await finished(nameless(archive, documents).resume());
  return documents;
}
