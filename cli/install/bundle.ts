import { existsSync } from "node:fs";
import fs from "node:fs/promises";
import path from "node:path";
import { syncPath } from "../../lib/durable-file.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";

/*
 * A bundle is this package together with its dependencies and a Node.js runtime. The .deb and the .tar.gz each
 * contain one.
 */

/** The Node.js runtime in a bundle. It is not in {@link BUNDLE_BIN}, so that it gets on nobody's PATH. */
export const BUNDLE_NODE = "runtime/node";

/** The directory of a bundle that has {@link COMMANDS}. */
export const BUNDLE_BIN = "bin";

export const COMMANDS = ["swarm", "swarmd"] as const;

/** Where dpkg puts the bundle of the .deb. */
export const DEB_BUNDLE = "/usr/lib/skep";

/** Where `swarm install` copies the bundle of the .tar.gz. */
export const LOCAL_BUNDLE = "/usr/local/lib/skep";

/** Whether `directory` is a bundle, and not an installation by npm or something else. */
export function isBundle(directory: string): boolean {
  return existsSync(path.join(directory, BUNDLE_NODE));
}

/**
 * Replaces the bundle at `target` by a copy of `source` that only its owner can change. The old one stays until the
 * copy is complete and durable. Throws `exists` when `target` is something else, and `denied` when the copy fails.
 */
export async function copyBundle(source: string, target: string): Promise<void> {
  if (existsSync(target) && !isBundle(target))
    throw new SwarmError(
      "exists",
      `${target} was not made by swarm install: move it away, then run this command again`,
    );
  const next = `${target}.new`;
  const old = `${target}.old`;
  try {
    await removeTree(next);
    await removeTree(old);
    await copyTree(source, next);
    if (existsSync(target)) await fs.rename(target, old);
    await fs.rename(next, target);
    await syncPath(path.dirname(target));
    await removeTree(old);
  } catch (cause) {
    await removeTree(next).catch(() => {});
    throw new SwarmError(
      "denied",
      `cannot copy ${source} to ${target}: ${messageOf(cause)}. When its cause is gone, run this command again`,
      { cause },
    );
  }
}

/** Removes a directory with its content, if it exists. */
export function removeTree(directory: string): Promise<void> {
  return fs.rm(directory, { recursive: true, force: true });
}

/** Modes are set anew, because those of `source` depend on the umask of whoever unpacked it. */
async function copyTree(source: string, target: string): Promise<void> {
  const stat = await fs.stat(source);
  if (stat.isDirectory()) {
    await fs.mkdir(target, { recursive: true, mode: 0o755 });
    for (const name of await fs.readdir(source))
      await copyTree(path.join(source, name), path.join(target, name));
  } else await fs.writeFile(target, await fs.readFile(source), { mode: 0o600 });
  await fs.chmod(target, stat.mode & fs.constants.S_IXUSR ? 0o755 : 0o644);
  await syncPath(target);
}
