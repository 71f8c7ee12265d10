import { createReadStream, readdirSync } from "node:fs";
import { chmod, mkdir, mkdtemp, readFile, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import tar, { type Headers } from "tar-stream";

/** The releases whose state all later versions must open. Each has a folder here; see make.sh. */
export const RELEASES = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0"] as const;

export type Release = (typeof RELEASES)[number];

const STATE_SUFFIX = ".tar.gz";
const BACKUP_SUFFIX = ".backup";

/** Path of a file of `release`. */
export function goldenFile(name: string, release: Release): string {
  return join(import.meta.dirname, release, name);
}

function namesOf(release: Release, suffix: string): readonly string[] {
  const names = readdirSync(goldenFile(".", release)).filter((name) => name.endsWith(suffix));
  return names.map((name) => name.slice(0, -suffix.length));
}

/** Names of the state directories that `release` has written. */
export function goldenStates(release: Release): readonly string[] {
  return namesOf(release, STATE_SUFFIX);
}

/** Names of the backups that `release` has written, without `.backup`. */
export function goldenBackups(release: Release): readonly string[] {
  return namesOf(release, BACKUP_SUFFIX);
}

/** The content of the state or backup `name` as the release itself read it. */
export async function factsOf(name: string, release: Release): Promise<object> {
  return JSON.parse(await readFile(goldenFile(`${name}.json`, release), "utf8")) as object;
}

/** Unpacks the state or the other archive `name` into a new directory, which the caller removes. */
export async function unpackGolden(name: string, release: Release = "0.1.0"): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "skep-golden-"));
  const files = tar.extract();
  files.on("entry", (header, stream, next) => {
    unpack(join(directory, header.name), header, stream).then(() => next(), next);
  });
  await pipeline(createReadStream(goldenFile(name + STATE_SUFFIX, release)), createGunzip(), files);
  return directory;
}

async function unpack(
  path: string,
  { type, mode, linkname }: Headers,
  stream: Readable,
): Promise<void> {
  const content = await buffer(stream);
  if (type === "symlink") return symlink(linkname ?? "", path);
  if (type === "directory") await mkdir(path, { recursive: true });
  else await writeFile(path, content);
  await chmod(path, mode ?? 0o600);
}
