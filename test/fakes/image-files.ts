/** Small images, as the files of their archives. */
import { Readable } from "node:stream";
import { digestOf } from "../../contract/api/image-config.ts";
import { END, tarMember } from "../../contract/volume-archive/tar-blocks.ts";

export const blobName = (content: Buffer): string => `blobs/${digestOf(content).replace(":", "/")}`;

/** An uncompressed layer with one file. */
export function layerWith(name: string, content: string): Buffer {
  return Buffer.concat([tarMember(name, "0", Buffer.from(content)), END]);
}

/** `blobs` has what is sent in place of the layer at the same position; null for nothing. */
export function imageFiles(layers: readonly Buffer[], blobs: readonly (Buffer | null)[] = []) {
  const rootfs = { type: "layers", diff_ids: layers.map(digestOf) };
  const config = Buffer.from(
    JSON.stringify({ os: "linux", architecture: "amd64", config: {}, rootfs }),
  );
  const stored = layers.map((layer, at) => blobs[at] ?? layer);
  const files: Record<string, Buffer> = {};
  for (const one of [config, ...stored.filter((_, at) => blobs[at] !== null)])
    files[blobName(one)] = one;
  const list = [{ Config: blobName(config), Layers: stored.map(blobName), RepoTags: ["sender:1"] }];
  files["manifest.json"] = Buffer.from(JSON.stringify(list));
  return { id: digestOf(config), files };
}

export function archiveOf(files: Record<string, Buffer>): Readable {
  const members = Object.entries(files).map(([name, content]) => tarMember(name, "0", content));
  return Readable.from([...members, END], { objectMode: false });
}
