import { END, tarMember } from "../../contract/volume-archive/tar-blocks.ts";

/** A tar archive of a directory with these files, made in memory. */
export function tarOf(files: Readonly<Record<string, string | Buffer>>): Buffer {
  const members = Object.entries(files).map(([name, content]) =>
    tarMember(`./${name}`, "0", Buffer.from(content)),
  );
  return Buffer.concat([tarMember("./", "5", Buffer.alloc(0)), ...members, END]);
}

/** `bytes` as a stream, in pieces of that size. */
export async function* inPieces(bytes: Buffer, size = 1_000): AsyncIterable<Uint8Array> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}
