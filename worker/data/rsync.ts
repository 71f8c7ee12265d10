/** The two ends of an rsync run, which talk through swarmd instead of SSH. */
import fs from "node:fs";
import { mkdtemp, realpath, rm, writeFile } from "node:fs/promises";
import { Socket } from "node:net";
import { constants, tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import type { Duplex, Readable, Writable } from "node:stream";
import { abortable } from "../../lib/abort.ts";
import { chunksOf } from "../../lib/chunks.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { MESSAGES_CHARS_MAX } from "../../lib/run-program.ts";
import { runTool, startTool, type Tool } from "./tool.ts";

/** Exit code: files vanished during the copy, which is normal while their task runs. */
export const VANISHED = 24;
/** Exit code: some files were not copied. May be transient while the task runs; the final comparison catches it. */
export const PARTIAL = 23;

/**
 * Every run preserves owners, modes, times, links, devices, ACLs and extended attributes, and compares times exactly.
 * `--xattrs` is given twice to include the attributes of `rsync --fake-super`. SELinux labels are excluded, since they
 * belong to the node, which refuses to remove them. Any attribute filter replaces rsync's default one, so that is
 * repeated: `system.*` is left to `--acls`.
 */
const EXACT = [
  ..."--archive --acls --xattrs --xattrs --numeric-ids --modify-window=-1".split(" "),
  "--filter=-x security.selinux",
  "--filter=-x system.*",
];

/** Makes a whole directory equal to another. */
const MIRROR = ["--hard-links", "--sparse", "--delete"];

/** How a run finds and treats the files that differ. */
const PASSES = {
  // Only the blocks that have changed are written.
  copy: ["--inplace"],
  compare: ["--checksum", "--dry-run", "--out-format=%i %n"],
  // Without `--inplace`, which cannot separate files that are no longer hard links of each other.
  repair: ["--checksum"],
} as const;

/** Remote shell command in place of SSH: connects rsync to descriptor 3, and exits when the other side does. */
const TRANSPORT = "sh -c 'exec 4<&0; cat <&4 >&3 & exec cat <&3'";

/**
 * Resolves symlinks, since rsync 3.5 and later refuses a path through one that another user owns. The last component
 * may be missing.
 */
function withoutLinks(path: string): Promise<string> {
  return realpath(path).catch(async (error: unknown) => {
    if (!isErrnoException(error, "ENOENT")) throw error;
    return join(await withoutLinks(dirname(path)), basename(path));
  });
}

/** The beginning of every command that copies files. `options` add to {@link EXACT}. */
async function commandWith(options: readonly string[]): Promise<readonly string[]> {
  const resolved = options.map(async (option) => {
    const [, name, path] = /^(--files-from|--link-dest)=(.+)$/s.exec(option) ?? [];
    return path ? `${name}=${await withoutLinks(path)}` : option;
  });
  return ["rsync", ...EXACT, ...(await Promise.all(resolved))];
}

/**
 * Exports `path` as an rsync daemon module, so that the other node cannot write, or read anything else. As root it uses
 * a chroot, which prevents escapes through symlinks that a running task may create.
 */
function configOf(path: string, log: string): string {
  const asRoot =
    process.getuid?.() === 0 ? "use chroot = yes\nuid = 0\ngid = 0" : "use chroot = no";
  return `log file = ${log}\nreverse lookup = no\n[volume]\npath = ${path}\nread only = yes\nnumeric ids = yes\nmunge symlinks = no\n${asRoot}\n`;
}

interface DaemonLog extends Disposable {
  /** The last lines, without times and process IDs. Call it after the daemon has ended. */
  end(): Promise<string>;
}

/** A daemon that refuses a run gives its reason only in its log. The log is a named pipe, so that no file names reach a disk. */
async function openLog(path: string, signal: AbortSignal): Promise<DaemonLog> {
  await runTool(["mkfifo", path], signal);
  const { O_RDONLY, O_WRONLY, O_NONBLOCK } = fs.constants;
  const reader = new Socket({ fd: fs.openSync(path, O_RDONLY | O_NONBLOCK), writable: false });
  // Keep a writer open, so that the pipe does not reach its end when the daemon closes its log.
  const writer = new Socket({ fd: fs.openSync(path, O_WRONLY | O_NONBLOCK), readable: false });
  let last = "";
  reader.setEncoding("utf8").on("error", () => {});
  reader.on("data", (text: string) => (last = (last + text).slice(-MESSAGES_CHARS_MAX)));
  const closed = new Promise((resolve) => reader.once("close", resolve));
  return {
    async end(): Promise<string> {
      writer.destroy();
      await abortable(closed, signal);
      return last
        .replaceAll(/^\S+ \S+ \[\d+\] (?:(?:connect from|rsync allowed) .*\n)?/gm, "")
        .trim();
    },
    [Symbol.dispose]: () => [reader, writer].forEach((one) => one.destroy()),
  };
}

/** rsync reports ENODATA for a file that is shorter than expected. */
const { ENODATA, ENOENT, ENOTDIR, EISDIR, ELOOP } = constants.errno;

/** The messages about files that were rewritten, replaced or removed while they were read. No file name can imitate one. */
const FROM_CHANGES = [
  new RegExp(` \\((${[ENODATA, ENOENT, ENOTDIR, EISDIR, ELOOP].join("|")})\\)$`),
  /^(WARNING|ERROR): .* failed verification -- update [\w ().-]+$/,
  /^$|^(file|directory) has vanished: |^rsync (error|warning): some files/,
];

/**
 * Calls `onFault` for each error message that concurrent changes of files do not explain. `Tool` itself keeps only the
 * last messages.
 */
function watchMessages({ child }: Tool, onFault: (line: string) => void): void {
  const lines = createInterface(child.stderr as Readable).on("error", () => {});
  lines.on("line", (line) => {
    if (!FROM_CHANGES.some((pattern) => pattern.test(line))) onFault(line);
  });
}

/**
 * Sends the directory `path`. Reads the receiver's bytes, and yields the bytes to send to it.
 * @param onFailure is called at the end if a file was left out for another reason than that it has changed
 */
export async function* send(
  path: string,
  input: Readable,
  signal: AbortSignal,
  onFailure?: (message: string) => void,
): AsyncIterable<Uint8Array> {
  const directory = await mkdtemp(join(await withoutLinks(tmpdir()), "skep-rsync-"));
  try {
    const config = join(directory, "rsyncd.conf");
    const logPath = join(directory, "log");
    await writeFile(config, configOf(await withoutLinks(path), logPath));
    using log = await openLog(logPath, signal);
    const tool = startTool(["rsync", "--server", "--daemon", `--config=${config}`, "."], signal);
    let fault = "";
    watchMessages(tool, (line) => (fault ||= line));
    input.pipe(tool.child.stdin as Writable);
    yield* chunksOf(tool.child.stdout as Readable);
    const code = await tool.ended([0, VANISHED, PARTIAL]).catch(async (cause: unknown) => {
      const isSilent = isSwarmError(cause, "failed-precondition") && tool.messages() === "";
      const logged = isSilent ? await log.end() : "";
      throw logged === "" ? cause : failedPrecondition(`rsync failed: ${logged}`, { cause });
    });
    if (code === PARTIAL && fault !== "") onFailure?.(fault);
  } finally {
    await rm(directory, { recursive: true });
  }
}

/** Runs the receiving rsync, like {@link send}. The caller waits for the end of the tool that is returned. */
export async function* pull(
  path: string,
  options: readonly string[],
  input: Readable,
  signal: AbortSignal,
  onFault?: (line: string) => void,
): AsyncGenerator<Uint8Array, Tool> {
  const transport = ["--no-motd", "--blocking-io", `--rsh=${TRANSPORT}`];
  const ends = ["source::volume/", `${await withoutLinks(path)}/`];
  const command = [...(await commandWith(options)), ...transport, ...ends];
  const tool = startTool(command, signal, { extraPipes: 1, keepsOutput: true });
  if (onFault) watchMessages(tool, onFault);
  const link = tool.child.stdio[3] as Duplex | null | undefined;
  try {
    if (link) yield* chunksOf(input.pipe(link));
  } catch (error) {
    // rsync exited with unread input. Its exit code is more informative.
    if (!isErrnoException(error, "ECONNRESET", "EPIPE")) throw error;
  }
  return tool;
}

/**
 * Makes the directory `path` equal to the sender's, or compares the two.
 * @throws SwarmError `aborted` if the comparison finds a difference
 */
export async function* receive(
  { path, pass }: { readonly path: string; readonly pass: keyof typeof PASSES },
  input: Readable,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const tool = yield* pull(path, [...MIRROR, ...PASSES[pass]], input, signal);
  await tool.ended(pass === "copy" ? [0, VANISHED, PARTIAL] : [0]);
  const [first = ""] = tool.output().split("\n");
  if (first !== "") throw new SwarmError("aborted", `the copy differs from the original: ${first}`);
}

/** Copies from the directory `from` to the directory `to`, both on this node. Succeeds with the exit codes in `good`. */
export async function copyBetween(
  { from, to }: { readonly from: string; readonly to: string },
  options: readonly string[],
  signal: AbortSignal,
  good?: readonly number[],
): Promise<void> {
  const ends = [`${await withoutLinks(from)}/`, `${await withoutLinks(to)}/`];
  await runTool([...(await commandWith(options)), ...ends], signal, good);
}

/** Fills the directory `to` from `from`, both on this node, as the basis for {@link receive}. */
export async function copyLocally(from: string, to: string, signal: AbortSignal): Promise<void> {
  await copyBetween({ from, to }, MIRROR, signal, [0, PARTIAL]);
  // Delete hard-linked files from the basis. A later run would not split links whose contents match, but it does recreate
  // missing files.
  await runTool(["find", to, "-type", "f", "-links", "+1", "-delete"], signal);
}
