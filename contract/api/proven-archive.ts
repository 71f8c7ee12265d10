/**
 * Makes the sender of an image prove that it has the layers. An engine does not read the file of a layer that it has
 * already, so knowing the digests of somebody else's layers would be enough to get them.
 */
import { createHash } from "node:crypto";
import { PassThrough, type Readable, type Transform } from "node:stream";
import { buffer } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import { isDeepStrictEqual } from "node:util";
import { createGunzip, createZstdDecompress } from "node:zlib";
import { invalid } from "../../lib/errors.ts";
import { entriesOf, packed, type TarEntry } from "../volume-archive/tar-entries.ts";
import { damaged, FILES_MAX, nameless } from "./image-archive.ts";
import { Documents } from "./image-config.ts";
import { compressionOf, HEAD_BYTES } from "./image-layout.ts";

const LIST = "manifest.json";

function decompressorOf(head: Buffer): Transform {
  const compression = compressionOf(head);
  if (compression === "gzip") return createGunzip();
  return compression === "zstd" ? createZstdDecompress() : new PassThrough();
}

/** The digest of a file's uncompressed content. */
class ContentDigest implements Disposable {
  readonly #hash = createHash("sha256");
  #head: Buffer = Buffer.alloc(0);
  #stream: Transform | undefined;
  #onWritten = (): void => {};

  async add(chunk: Buffer): Promise<void> {
    if (this.#stream) return this.#write(this.#stream, chunk);
    this.#head = Buffer.concat([this.#head, chunk]);
    if (this.#head.length >= HEAD_BYTES) await this.#start();
  }

  /** Empty if the file cannot be decompressed. */
  async result(): Promise<string> {
    const stream = this.#stream ?? (await this.#start());
    return finished(stream.end()).then(
      () => `sha256:${this.#hash.digest("hex")}`,
      () => "",
    );
  }

  [Symbol.dispose](): void {
    this.#stream?.destroy();
  }

  async #start(): Promise<Transform> {
    this.#stream = decompressorOf(this.#head.subarray(0, HEAD_BYTES))
      .on("data", (chunk: Buffer) => this.#hash.update(chunk))
      // A write that fails does not call back.
      .on("error", () => this.#onWritten());
    await this.#write(this.#stream, this.#head);
    return this.#stream;
  }

  #write(stream: Transform, chunk: Buffer): Promise<void> {
    return new Promise((resolve) => {
      this.#onWritten = resolve;
      stream.write(chunk, () => resolve());
    });
  }
}

function parsed(content: Buffer | undefined): unknown {
  try {
    return JSON.parse(content?.toString() ?? "null");
  } catch (cause) {
    throw damaged(cause);
  }
}

/** Undefined if the key also occurs in another case, because Go would read that one too. */
function fieldOf(object: unknown, key: string): unknown {
  const same = Object.entries(object ?? {}).filter(
    ([one]) => one.toUpperCase() === key.toUpperCase(),
  );
  return same.length === 1 && same[0]?.[0] === key ? same[0][1] : undefined;
}

/** The file with the configuration of the list's only image. An engine follows a link in place of a `layer.tar`. */
function configFileIn(list: Buffer | undefined): string {
  const images = parsed(list);
  const name = Array.isArray(images) && images.length === 1 && fieldOf(images[0], "Config");
  if (typeof name === "string" && !name.endsWith("/layer.tar")) return name;
  throw invalid("the archive must have exactly one image, with its configuration");
}

/**
 * The {@link nameless} archive. Its list of images comes last, so that an engine loads nothing from one that is refused.
 * It throws `invalid` unless the archive has one image, whose layers are `layers`, and has the content of all but the lowest `known`.
 */
export function provenArchive(
  archive: Readable,
  layers: readonly string[],
  known: number,
): AsyncIterable<Uint8Array> {
  const documents = new Documents();
  const digests = new Map<string, string>();

  async function* noted(name: string, content: AsyncIterable<Buffer>): AsyncIterable<Buffer> {
    using digest = new ContentDigest();
    for await (const chunk of content) {
      await digest.add(chunk);
      yield chunk;
    }
    digests.set(name, await digest.result());
  }

  async function* entries(): AsyncIterable<TarEntry> {
    let list: Buffer | undefined;
    for await (const { header, content } of entriesOf(nameless(archive, documents), damaged)) {
      if (digests.size >= FILES_MAX)
        throw invalid(`the archive of the image has more than ${FILES_MAX} files`);
      if (header.name === LIST) list = await buffer(content);
      else yield { header, content: header.type === "file" ? noted(header.name, content) : [] };
    }
    const config = parsed(await documents.read(digests.get(configFileIn(list)) ?? ""));
    if (!list || !isDeepStrictEqual(fieldOf(fieldOf(config, "rootfs"), "diff_ids"), layers))
      throw invalid("the archive of the image is damaged: it has other layers than announced");
    const proven = new Set([...layers.slice(0, known), ...digests.values().filter(Boolean)]);
    const lacking = layers.find((layer) => !proven.has(layer));
    if (lacking !== undefined)
      throw invalid(`the archive of the image is damaged: it lacks the layer ${lacking}`);
    yield { header: { name: LIST, type: "file", size: list.length }, content: [list] };
  }

  return packed(entries());
}
