import { execFile } from "node:child_process";
import { readdirSync } from "node:fs";
import { mkdtemp, readFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

/** The releases whose state all later versions must open. Each has a folder here; see make.sh. */
export const RELEASES = ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"] as const;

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
  const archive = goldenFile(name + STATE_SUFFIX, release);
  // Incremental sets rely on hard links, exact times and extended attributes.
  const exactly = ["--same-permissions", "--numeric-owner", "--xattrs", "--warning=no-timestamp"];
  await promisify(execFile)("tar", ["-xzf", archive, "-C", directory, ...exactly]);
  return directory;
}
