/**
 * The OCI layout for an image whose lowest layers the receiver has. containerd's store needs every file that a
 * `manifest.json` names, but takes the blobs that a layout lacks from its own content.
 */
import { invalid } from "../../lib/errors.ts";
import { digestOf } from "./image-config.ts";

const OCI = "application/vnd.oci.image";
/** How many of a blob's first bytes show its compression. */
export const HEAD_BYTES = 4;

export interface StoredBlob {
  readonly digest: string;
  readonly size: number;
  /** Its first {@link HEAD_BYTES}. */
  readonly head: Buffer;
}

export interface KnownLayer {
  /** The digest of its uncompressed content. */
  readonly layer: string;
  readonly blob: StoredBlob;
}

/** What an archive has of its image. */
export interface ArrivedImage {
  readonly config: StoredBlob;
  /** The digests of the uncompressed layers, from the configuration. */
  readonly layers: readonly string[];
  /** For each layer in `manifest.json`, its file if the archive has it. */
  readonly blobs: readonly (StoredBlob | undefined)[];
}

export interface Layout {
  /** The digest of the manifest, which becomes the engine's id of the image. */
  readonly id: string;
  readonly files: readonly (readonly [name: string, content: Buffer])[];
}

/** By the content, because `docker load` records zstd as gzip, which only Docker's media types tolerate. */
export function compressionOf(head: Buffer): "gzip" | "zstd" | undefined {
  const magic = head.toString("hex");
  if (magic.startsWith("1f8b08")) return "gzip";
  // zstd may begin with a skippable frame (RFC 8878, 3.1.2).
  return /^(?:28b52ffd|5.2a4d18)$/.test(magic) ? "zstd" : undefined;
}

function layerTypeOf(head: Buffer): string {
  const compression = compressionOf(head);
  return `${OCI}.layer.v1.tar${compression ? `+${compression}` : ""}`;
}

const json = (value: object): Buffer => Buffer.from(JSON.stringify(value));

/**
 * The files that complete an archive. They name no image. `known` are the lowest layers, for which the receiver's own
 * blobs are used even if others arrived.
 * @throws SwarmError `invalid` if the image has other lowest layers, or a layer is neither known nor in the archive
 */
export function layoutOf(image: ArrivedImage, known: readonly KnownLayer[]): Layout {
  // The engine does not compare a blob with the configuration if it has unpacked that layer before.
  const fits = known.every(({ layer }, at) => layer === image.layers[at]);
  if (!fits || image.blobs.length !== image.layers.length)
    throw invalid("the archive of the image is damaged: it has other layers than announced");
  const layers = image.layers.map((layer, at) => {
    const own = known[at] ?? known.find((one) => one.layer === layer);
    const blob = own?.blob ?? image.blobs[at];
    if (!blob) throw invalid(`the archive of the image is damaged: it lacks the layer ${layer}`);
    return { mediaType: layerTypeOf(blob.head), digest: blob.digest, size: blob.size };
  });
  const { digest, size } = image.config;
  const config = { mediaType: `${OCI}.config.v1+json`, digest, size };
  const mediaType = `${OCI}.manifest.v1+json`;
  const manifest = json({ schemaVersion: 2, mediaType, config, layers });
  const id = digestOf(manifest);
  const manifests = [{ mediaType, digest: id, size: manifest.length }];
  return {
    id,
    files: [
      [`blobs/${id.replace(":", "/")}`, manifest],
      ["index.json", json({ schemaVersion: 2, manifests })],
      ["oci-layout", json({ imageLayoutVersion: "1.0.0" })],
    ],
  };
}
