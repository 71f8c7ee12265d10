/** Completes the archive of an image that lacks its lowest layers, for containerd's store. */
import { createHash, type Hash } from "node:crypto";
import { posix } from "node:path";
import type { Readable } from "node:stream";
import { invalid } from "../../lib/errors.ts";
import type { Tap } from "../volume-archive/repack.ts";
import { checked } from "../volume-archive/tar-entries.ts";
import { END, tarMember } from "../volume-archive/tar-blocks.ts";
import { FILES_MAX, nameless } from "./image-archive.ts";
import { configsOf, Documents } from "./image-config.ts";
import {
  HEAD_BYTES,
  layoutOf,
  type ArrivedImage,
  type Layout,
  type StoredBlob,
} from "./image-layout.ts";

interface Passed {
  readonly hash: Hash;
  size: number;
  head: Buffer;
}

/** Describes the files of an archive as they pass. They are hashed, because the engine ignores the digest in a name. */
class Arrivals {
  readonly #files = new Map<string, Passed>();
  readonly #links = new Map<string, string>();
  #list: Buffer[] = [];

  readonly tap: Tap = ({ name, type, linkname }) => {
    if (this.#files.size + this.#links.size >= FILES_MAX)
      throw invalid(`the archive of the image has more than ${FILES_MAX} files`);
    if (name === "manifest.json") {
      this.#list = [];
      return (chunk) => void this.#list.push(chunk);
    }
    const file: Passed = { hash: createHash("sha256"), size: 0, head: Buffer.alloc(0) };
    if (type === "file") this.#files.set(name, file);
    else this.#links.set(name, posix.join(posix.dirname(name), linkname ?? ""));
    return (chunk) => {
      file.hash.update(chunk);
      file.size += chunk.length;
      if (file.head.length < HEAD_BYTES)
        file.head = Buffer.concat([file.head, chunk], Math.min(file.size, HEAD_BYTES));
    };
  };

  async image(documents: Documents): Promise<ArrivedImage> {
    const list = JSON.parse(Buffer.concat(this.#list).toString() || "null") as
      | readonly ({ readonly Config?: unknown; readonly Layers?: unknown } | null)[]
      | null;
    const { Config, Layers } = list?.[0] ?? {};
    const config = this.#blob(Config);
    const [found] = await configsOf(config?.digest ?? "", documents.read);
    if (!config || found?.digest !== config.digest || !Array.isArray(Layers))
      throw invalid("the archive of the image is damaged: it has no configuration");
    const blobs = Layers.map((name) => this.#blob(name));
    return { config, layers: found.layers.split(","), blobs };
  }

  #blob(given: unknown): StoredBlob | undefined {
    const name = typeof given === "string" ? posix.normalize(given) : "";
    const file = this.#files.get(this.#links.get(name) ?? name);
    if (!file) return undefined;
    return { digest: `sha256:${file.hash.copy().digest("hex")}`, size: file.size, head: file.head };
  }
}

/** The {@link nameless} archive, and after it the layout that `complete` gives for what has arrived. */
export async function* withLayout(
  archive: Readable,
  documents: Documents,
  complete: (image: ArrivedImage) => Promise<Layout>,
): AsyncIterable<Uint8Array> {
  const arrivals = new Arrivals();
  yield* checked(nameless(archive, documents, arrivals.tap));
  const { files } = await complete(await arrivals.image(documents));
  for (const [name, content] of files) yield tarMember(name, "0", content);
  yield END;
}

/**
 * The {@link nameless} archive, whose layers keep their bytes. It throws before its end unless it has the image `id` with all
 * layers: containerd's store exports an image without the blobs that it lacks, and reports success.
 */
export function wholeImage(archive: Readable, id: string): AsyncIterable<Uint8Array> {
  const documents = new Documents();
  return withLayout(archive, documents, async (image) => {
    const configs = await configsOf(id, documents.read);
    if (!configs.some(({ digest }) => digest === image.config.digest))
      throw invalid(`the archive of the image ${id} has another image`);
    return { ...layoutOf(image, []), files: [] };
  });
}
