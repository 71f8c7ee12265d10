/** From the digest of an index or a manifest to the configurations of its images (OCI image specification). */
import { createHash } from "node:crypto";

/** The largest index, manifest or configuration; containerd has the same limit for manifests. */
export const DOCUMENT_BYTES_MAX = 4 << 20;
/** Most documents that are read for one image, and most bytes of them that are kept from one archive. */
const DOCUMENTS_MAX = 256;
const KEPT_BYTES_MAX = 32 << 20;

/** The content that is said to have a digest; undefined if it is not there. */
export type ReadBlob = (digest: string) => Promise<Buffer | undefined>;

export interface ImageConfig {
  readonly digest: string;
  readonly architecture: string;
  /** Digests of the uncompressed layers, joined by commas. */
  readonly layers: string;
  /** The digest of the first manifest with this configuration, and those of its layers as they are stored. */
  readonly manifest?: { readonly digest: string; readonly blobs: readonly string[] } | undefined;
}

interface Document {
  readonly manifests?: unknown;
  readonly config?: { readonly digest?: unknown } | null;
  readonly layers?: unknown;
  readonly os?: unknown;
  readonly architecture?: unknown;
  readonly rootfs?: { readonly diff_ids?: unknown } | null;
}

export function digestOf(content: Buffer): string {
  return `sha256:${createHash("sha256").update(content).digest("hex")}`;
}

export const isDigest = (value: unknown): value is string =>
  typeof value === "string" && /^sha256:[0-9a-f]{64}$/.test(value);

async function documentOf(digest: unknown, read: ReadBlob): Promise<Document | undefined> {
  if (!isDigest(digest)) return undefined;
  const content = await read(digest);
  if (!content || digestOf(content) !== digest) return undefined;
  try {
    return (JSON.parse(content.toString()) as Document | null) ?? undefined;
  } catch {
    // It is a layer.
    return undefined;
  }
}

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : []);

/** The configurations that `root` leads to, without attestations and platforms that are missing. Every digest is verified. */
export async function configsOf(root: string, read: ReadBlob): Promise<readonly ImageConfig[]> {
  const configs: ImageConfig[] = [];
  const digests = new Set<unknown>([root]);
  const manifestOf = new Map<unknown, ImageConfig["manifest"]>();
  const follow = (descriptor: unknown): void => {
    if (digests.size < DOCUMENTS_MAX) digests.add((descriptor as Document["config"])?.digest);
  };
  for (const digest of digests) {
    const document = (await documentOf(digest, read)) ?? {};
    const { manifests, config, os, architecture, rootfs } = document;
    const blobs = listOf(document.layers).map((one) => (one as Document["config"])?.digest);
    if (config?.digest && !manifestOf.has(config.digest) && blobs.every(isDigest))
      manifestOf.set(config.digest, { digest: String(digest), blobs });
    if (!rootfs) [config, ...listOf(manifests)].forEach(follow);
    else if (os !== "unknown" && typeof architecture === "string") {
      const layers = listOf(rootfs.diff_ids).filter((layer) => typeof layer === "string");
      const manifest = manifestOf.get(digest);
      configs.push({ digest: String(digest), architecture, layers: layers.join(), manifest });
    }
  }
  return configs;
}

/** The JSON documents of an archive, by their digests. */
export class Documents {
  readonly #contents = new Map<string, Buffer>();
  #bytes = 0;

  add(content: Buffer): void {
    const isJson = content.toString("latin1", 0, 16).trimStart().startsWith("{");
    if (!isJson || this.#bytes + content.length > KEPT_BYTES_MAX) return;
    this.#bytes += content.length;
    this.#contents.set(digestOf(content), content);
  }

  readonly read: ReadBlob = (digest) => Promise.resolve(this.#contents.get(digest));
}
