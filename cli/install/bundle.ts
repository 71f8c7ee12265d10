import fs from "node:fs";
import path from "node:path";
import { syncPath, syncPathSync } from "../../lib/durable-file.ts";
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
  return fs.existsSync(path.join(directory, BUNDLE_NODE));
}

/**
 * Replaces the bundle at `target` by a copy of `source` that only its owner can change. The old one stays until the
 * copy is complete and `flush` has made it durable. Throws `exists` when `target` is something else, and
 * `denied` when the copy fails.
 */
export async function copyBundle(
  source: string,
  target: string,
  flush: (directory: string) => Promise<void>,
): Promise<void> {
  if (fs.existsSync(target) && !isBundle(target))
    throw new SwarmError(
      "exists",
      `${target} was not made by swarm install: move it away, then run this command again`,
    );
  const next = `${target}.new`;
  const old = `${target}.old`;
  try {
    removeTree(next);
    removeTree(old);
    copyTree(source, next);
    // A full disk shows here, before the programs in use are replaced.
    await flush(next);
    movePrograms(next);
    await flush(next);
    if (fs.existsSync(target)) fs.renameSync(target, old);
    fs.renameSync(next, target);
    await syncPath(path.dirname(target));
    removeTree(old);
  } catch (cause) {
    if (fs.existsSync(next)) removeTree(next);
    throw new SwarmError(
      "denied",
      `cannot copy ${source} to ${target}: ${messageOf(cause)}. Fix the cause, then run this command again`,
      { cause },
    );
  }
}

/** The directory for the programs of a bundle in `PREFIX/lib`. */
export function libexecOf(bundle: string): string {
  return path.join(bundle, "../../libexec/skep");
}

/**
 * Moves the programs of a bundle in `PREFIX/lib` to a `bin` in {@link libexecOf}. SELinux labels everything below `lib` as a
 * library, which systemd starts in its own domain, where V8 gets no executable memory. Relative links take the programs'
 * places, and also work in a package that is only unpacked. No directory becomes a link: dpkg and rpm cannot upgrade that.
 */
export function movePrograms(bundle: string): void {
  const bin = path.join(libexecOf(bundle), BUNDLE_BIN);
  for (const directory of [path.dirname(libexecOf(bundle)), libexecOf(bundle), bin])
    if (fs.mkdirSync(directory, { recursive: true })) fs.chmodSync(directory, 0o755);
  // The commands look for `dist` and the Node.js runtime beside their own directory.
  for (const name of ["dist", path.dirname(BUNDLE_NODE)]) {
    const link = path.join(libexecOf(bundle), name);
    if (!fs.lstatSync(link, { throwIfNoEntry: false }))
      fs.symlinkSync(`../../lib/skep/${name}`, link);
  }
  for (const name of [BUNDLE_NODE, ...COMMANDS.map((command) => `${BUNDLE_BIN}/${command}`)]) {
    const old = path.join(bundle, name);
    const program = path.join(bin, path.basename(name));
    // Copy, because a moved file would keep its SELinux label. Then rename, because a running program cannot be
    // overwritten.
    fs.copyFileSync(old, `${program}.new`);
    syncPathSync(`${program}.new`);
    fs.renameSync(`${program}.new`, program);
    fs.rmSync(old);
    fs.symlinkSync(path.relative(path.dirname(old), program), old);
  }
}

export function removeTree(directory: string): void {
  fs.rmSync(directory, { recursive: true, force: true });
}

/** Owner and modes are not copied, because they depend on whoever unpacked `source`. */
function copyTree(source: string, target: string): void {
  const stat = fs.statSync(source);
  if (stat.isDirectory()) {
    fs.mkdirSync(target, { recursive: true, mode: 0o755 });
    for (const name of fs.readdirSync(source))
      copyTree(path.join(source, name), path.join(target, name));
  } else fs.writeFileSync(target, fs.readFileSync(source), { mode: 0o600 });
  fs.chmodSync(target, stat.mode & fs.constants.S_IXUSR ? 0o755 : 0o644);
}
