/** Drives stock restic, 0.14 or later. Credentials are in its environment, and data goes through pipes. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { linked } from "../lib/abort.ts";
import { isErrnoException } from "../lib/errno.ts";
import { failedPrecondition, invalid, isSwarmError, SwarmError } from "../lib/errors.ts";
import { installAdvice } from "../contract/host-advice.ts";
import { localPackageManager } from "../contract/local-package-manager.ts";
import { startProgram, type Program, type ProgramOptions } from "../lib/run-program.ts";
import { write } from "../lib/stream-write.ts";
import {
  APPEND_ONLY,
  checkAccess,
  type Damage,
  type Part,
  type Repository,
  type RepositoryAccess,
  type Saved,
  type Snapshot,
  type SnapshotLabel,
} from "../contract/offsite/repository.ts";
import { callFor, type ResticCall } from "./restic-call.ts";
import { removeStaleLocks, type Lock, type Locks } from "./restic-locks.ts";
import { causeIn, Signs } from "./restic-messages.ts";

/** The list of about 50,000 snapshots fits. */
const OUTPUT_CHARS_MAX = 64 << 20;

/** How many snapshots one command line names. */
const IDS_AT_ONCE = 500;

/** Restic repeats a failed request for a quarter of an hour. Calls that transfer little are ended earlier. */
const OPEN_MS = 30_000;
const LIST_MS = 10 * 60_000;

/** After SIGINT, restic has this long to remove its lock. */
const GRACE_MS = 5_000;

/** Makes restic report progress only every ten seconds, so that the output of several days stays within its limit. */
const PROGRESS = { RESTIC_PROGRESS_FPS: "0.1" };

/** Minor versions of 0.x. The first reads today's repositories, and the second has `repair packs`. */
const VERSION = { oldest: 14, repairing: 17 };

/** An exit code of restic. */
const NO_REPOSITORY = 10;

type Options = Pick<ProgramOptions, "cwd" | "timeoutMs"> & {
  readonly signal: AbortSignal;
  /** Gets the bytes that a backup has got through, now and then. */
  readonly onProgress?: (doneBytes: number) => void;
  /** Collects what restic says, for a caller that needs it after a failure. */
  readonly signs?: Signs;
};

/** What makes restic read a file that its parent snapshot has: another size or mtime, another inode as well, or nothing at all. */
export type Detection = "times" | "inodes" | "none";

/**
 * Restic's flags for each kind of detection. The ctime is always ignored, because making a hard link to a file changes
 * it.
 */
const DETECTION_FLAGS: Readonly<Record<Detection, readonly string[]>> = {
  times: ["--ignore-ctime", "--ignore-inode"],
  inodes: ["--ignore-ctime"],
  none: ["--force"],
};

export interface FileSource {
  readonly cwd: string;
  /** Below `cwd`. They have the same names in the snapshot. */
  readonly names: readonly string[];
  readonly detection: Detection;
  /** Needed unless `detection` is `none`. */
  readonly parentId: string;
}

export interface SavedFiles {
  readonly id: string;
  /** The regular files in the snapshot, whether they were read or not. */
  readonly files: number;
  readonly bytes: number;
}

interface Result {
  readonly output: string;
  readonly signs: Signs;
}

interface Run extends Program {
  readonly signs: Signs;
}

/** An entry of `restic snapshots --json`. */
interface Listed {
  readonly id: string;
  readonly tree: string;
  readonly time: string;
  readonly hostname: string;
  readonly paths: readonly string[];
  readonly tags?: readonly string[];
}

async function ended(program: Run): Promise<void> {
  const code = await program.exit.catch((error: unknown) => {
    if (isErrnoException(error, "ENOENT"))
      throw failedPrecondition(
        `restic is not installed. Next: ${installAdvice(localPackageManager(), ["restic"])}`,
      );
    if (!isSwarmError(error, "deadline")) throw error;
    const text = `the repository does not answer (${causeIn(program.messages()) || error.message})`;
    throw new SwarmError("deadline", text);
  });
  program.signs.exitCode = code;
  if (code === 0) return;
  if (program.signs.damage !== "") throw damaged(program.signs);
  const silent = code === null ? "it was killed" : `exit code ${code}`;
  throw failedPrecondition(`restic failed: ${causeIn(program.messages()) || silent}`);
}

function damaged({ damage }: Pick<Signs, "damage">): SwarmError {
  return invalid(`the off-site repository is damaged: ${damage}`);
}

export class Restic implements Repository {
  readonly #call: ResticCall;

  constructor(access: RepositoryAccess) {
    checkAccess(access);
    this.#call = callFor(access);
  }

  async open(signal: AbortSignal): Promise<void> {
    await this.#version(signal);
    const signs = new Signs();
    await this.#run(["cat", "config", "--no-lock"], { signal, timeoutMs: OPEN_MS, signs }).catch(
      (error: unknown) => {
        if (!isSwarmError(error)) throw error;
        // Restic has that exit code only since 0.17, and some storages report a missing bucket as another error.
        if (signs.exitCode === NO_REPOSITORY || error.message.includes("Is there a repository at"))
          throw new SwarmError("not-found", error.message);
        throw error;
      },
    );
  }

  async create(signal: AbortSignal): Promise<void> {
    await this.#run(["init"], { signal, timeoutMs: OPEN_MS });
  }

  async list(
    anyOf: readonly string[],
    signal: AbortSignal,
    isStrict: boolean = false,
  ): Promise<readonly Snapshot[]> {
    const filters = anyOf.map((tag) => `--tag=${tag}`);
    const listed =
      (await this.#snapshots(filters, signal, isStrict)) ??
      (await this.#readableAmong(await this.#idsOf("snapshots", signal), signal)).filter(
        ({ tags = [] }) =>
          anyOf.length === 0 ||
          anyOf.some((all) => all.split(",").every((tag) => tags.includes(tag))),
      );
    return listed.map(({ id, tree, time, hostname, paths: [path = ""], tags = [] }) => ({
      id,
      tree,
      timeMs: Date.parse(time),
      host: hostname,
      file: path.replace(/^\//, ""),
      tags,
    }));
  }

  async save(
    label: SnapshotLabel,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<Saved> {
    const args = [
      "backup",
      "--json",
      "--quiet",
      "--stdin",
      `--stdin-filename=${label.file}`,
      `--host=${label.host}`,
      ...label.tags.map((tag) => `--tag=${tag}`),
    ];
    const { output } = await this.#runLocking(args, { signal }, content);
    const [, id] = /"snapshot_id":"(\w+)"/.exec(output) ?? [];
    if (id) return { id, file: label.file };
    throw failedPrecondition("restic has not named the new snapshot");
  }

  /** Throws if restic has skipped a file, or has found that the parent lacks data. */
  async saveFiles(
    { host, tags }: Omit<SnapshotLabel, "file">,
    { cwd, names, detection, parentId }: FileSource,
    onProgress: (doneBytes: number) => void,
    signal: AbortSignal,
  ): Promise<SavedFiles> {
    const args = [
      "backup",
      "--json",
      `--host=${host}`,
      ...tags.map((tag) => `--tag=${tag}`),
      ...DETECTION_FLAGS[detection],
      ...(detection === "none" ? [] : [`--parent=${parentId}`]),
      ...names,
    ];
    const { output, signs } = await this.#runLocking(args, { signal, cwd, onProgress });
    if (signs.damage !== "") throw damaged(signs);
    const [, id] = /"snapshot_id":"(\w+)"/.exec(output) ?? [];
    if (!id) throw failedPrecondition("restic has not named the new snapshot");
    const total = (name: string): number =>
      Number(new RegExp(`"total_${name}_processed":(\\d+)`).exec(output)?.[1]);
    return { id, files: total("files"), bytes: total("bytes") };
  }

  async *read({ id, file }: Saved, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const program = this.#start(["dump", "--no-lock", id, `/${file}`], { signal });
    program.child.stdin?.end();
    try {
      yield* program.child.stdout as Readable;
      await this.#dumpEnded(program, signal);
    } finally {
      program.stop(new SwarmError("cancelled", "its output is no longer needed"));
    }
  }

  async forget(ids: readonly string[], signal: AbortSignal): Promise<void> {
    for (let at = 0; at < ids.length; at += IDS_AT_ONCE) {
      const some = ids.slice(at, at + IDS_AT_ONCE);
      await this.#unlock(signal);
      const program = this.#start(["forget", ...some], { signal, timeoutMs: LIST_MS }, () => {});
      program.child.stdin?.end();
      const refusal = failedPrecondition(
        "the off-site repository is append-only: it refuses to delete snapshots",
        {
          details: { reason: APPEND_ONLY },
        },
      );
      // Stop at the first refusal: restic 0.14 would retry the refused request for most of a minute.
      program.child.stderr?.on(
        "data",
        () => program.signs.refusesDeletion && program.stop(refusal),
      );
      // Ignore the exit status for now, and list the snapshots instead: restic 0.18 exits with 0 even when it has
      // deleted nothing.
      await ended(program).catch(() => signal.throwIfAborted());
      if (program.signs.refusesDeletion) throw refusal;
      const left = await this.list([], signal, true);
      if (!left.some((one) => some.some((id) => one.id.startsWith(id)))) continue;
      await ended(program);
      throw failedPrecondition(
        `restic has not deleted the snapshots: ${causeIn(program.messages()) || "it gave no reason"}`,
      );
    }
  }

  async prune(signal: AbortSignal, isThorough: boolean = false): Promise<void> {
    await this.#runLocking(["prune", "--quiet", ...(isThorough ? ["--max-unused=0"] : [])], {
      signal,
    });
  }

  async countPacks(signal: AbortSignal): Promise<number> {
    let count = 0;
    const onOutput = (text: string): void => void (count += text.split("\n").length - 1);
    await ended(
      this.#start(["list", "packs", "--no-lock"], { signal, timeoutMs: LIST_MS }, onOutput),
    );
    return count;
  }

  async check({ number, count }: Part, signal: AbortSignal): Promise<Damage | undefined> {
    await this.#unlock(signal);
    const args = ["check", "--quiet", `--read-data-subset=${number}/${count}`];
    const { damage: cause, damagedPacks } = await this.#examine(args, signal);
    return cause === "" ? undefined : { cause, packs: [...damagedPacks].sort() };
  }

  async isIntact({ id }: Saved, signal: AbortSignal): Promise<boolean> {
    const args = ["dump", "--no-lock", "--no-cache", id, "/"];
    const program = this.#start(args, { signal });
    program.child.stdout?.resume();
    try {
      await this.#dumpEnded(program, signal);
      return true;
    } catch (error) {
      if (isSwarmError(error, "invalid")) return false;
      throw error;
    }
  }

  async repair({ packs }: Damage, signal: AbortSignal): Promise<boolean> {
    const canSalvage = (await this.#version(signal)) >= VERSION.repairing;
    await this.#unlock(signal);
    // Rebuilding the index drops the packs that are missing or cut off. A check that reads no data names those.
    const { damagedPacks: dropped } = await this.#examine(["check", "--quiet"], signal);
    const { output: present } = await this.#run(["list", "packs", "--no-lock"], {
      signal,
      timeoutMs: LIST_MS,
    });
    const changed: string[] = [];
    // `repair packs` gives up what it cannot read at that moment, so each pack must prove wrong a second time.
    for (const pack of packs.filter((id) => present.includes(id))) {
      const { damage } = await this.#examine(
        ["cat", "pack", pack, "--no-lock", "--no-cache"],
        signal,
      );
      if (damage !== "") changed.push(pack);
    }
    if (canSalvage && changed.length > 0) await this.#salvage(changed, signal);
    await this.#runLocking([...(canSalvage ? ["repair", "index"] : ["rebuild-index"]), "--quiet"], {
      signal,
    });
    return canSalvage || changed.every((pack) => dropped.has(pack));
  }

  /** Up to 0.19, restic leaves out a snapshot that it cannot read. Later ones stop at it, and the result is undefined. */
  async #snapshots(
    selection: readonly string[],
    signal: AbortSignal,
    isStrict: boolean = false,
  ): Promise<readonly Listed[] | undefined> {
    const args = ["snapshots", "--json", "--no-lock", ...selection];
    const signs = new Signs();
    const result = await this.#run(args, { signal, timeoutMs: LIST_MS, signs }).catch(
      (error: unknown) => {
        const hasStopped = signs.exitCode !== null && signs.skipped !== "";
        if (isStrict || !hasStopped) throw error;
      },
    );
    if (isStrict && signs.skipped !== "")
      throw signs.damage === ""
        ? failedPrecondition(`restic failed: ${signs.skipped}`)
        : damaged(signs);
    return result ? ((JSON.parse(result.output) as readonly Listed[] | null) ?? []) : undefined;
  }

  /** Halves `ids` until each unreadable snapshot is alone. One run of restic for each snapshot could take hours. */
  async #readableAmong(ids: readonly string[], signal: AbortSignal): Promise<readonly Listed[]> {
    if (ids.length === 0) return [];
    const listed = ids.length <= IDS_AT_ONCE ? await this.#snapshots(ids, signal) : undefined;
    if (listed || ids.length === 1) return listed ?? [];
    const half = Math.ceil(ids.length / 2);
    const first = await this.#readableAmong(ids.slice(0, half), signal);
    return [...first, ...(await this.#readableAmong(ids.slice(half), signal))];
  }

  async #salvage(packs: readonly string[], signal: AbortSignal): Promise<void> {
    // Restic leaves a copy of each pack in its working directory.
    const cwd = await mkdtemp(join(tmpdir(), "skep-repair-"));
    try {
      await this.#runLocking(["repair", "packs", "--quiet", ...packs], { signal, cwd });
    } finally {
      await rm(cwd, { recursive: true, force: true });
    }
  }

  /**
   * Waits for the end of `restic dump`. Data that the dump could not find counts as damage only if a new
   * `restic check`, which reads the current index, misses it too.
   */
  async #dumpEnded(program: Run, signal: AbortSignal): Promise<void> {
    try {
      await ended(program);
    } catch (error) {
      const { doubt } = program.signs;
      if (!doubt || signal.aborted) throw error;
      const { damage, damagedPacks } = await this.#examine(
        ["check", "--quiet", "--no-lock"],
        signal,
      );
      const isConfirmed =
        doubt.pack === ""
          ? damage !== ""
          : [...damagedPacks].some((id) => id.startsWith(doubt.pack));
      if (isConfirmed) throw damaged({ damage: doubt.line });
      throw failedPrecondition(
        `restic could not read data that the repository has, perhaps because of a prune or a broken connection (${doubt.line}). Next: try again`,
      );
    }
  }

  /** Runs a command that looks for damage. Throws if it fails for another reason. */
  async #examine(args: readonly string[], signal: AbortSignal): Promise<Signs> {
    const program = this.#start(args, { signal }, () => {});
    program.child.stdin?.end();
    await ended(program).catch((error: unknown) => {
      if (!isSwarmError(error, "invalid")) throw error;
    });
    return program.signs;
  }

  /** The minor version, or Infinity from 1.0 on. Throws if restic is too old. */
  async #version(signal: AbortSignal): Promise<number> {
    const { output } = await this.#run(["version"], { signal, timeoutMs: OPEN_MS });
    const [found = "this restic", major, minor] = /^restic (\d+)\.(\d+)\S*/.exec(output) ?? [];
    const version = Number(major) > 0 ? Infinity : Number(minor);
    if (version >= VERSION.oldest) return version;
    throw failedPrecondition(
      `${found} is too old: Skep needs 0.${VERSION.oldest} or later. Next: install it from https://github.com/restic/restic/releases`,
    );
  }

  #unlock(signal: AbortSignal): Promise<void> {
    return removeStaleLocks({
      read: () => this.#locks(signal),
      unlock: (...flags) => this.#run(["unlock", ...flags], { signal, timeoutMs: LIST_MS }),
    });
  }

  async #locks(signal: AbortSignal): Promise<Locks> {
    const locks = new Map<string, Lock | "damaged" | "unreadable">();
    for (const id of await this.#idsOf("locks", signal)) {
      const signs = new Signs();
      const options = { signal, timeoutMs: OPEN_MS, signs };
      const read = await this.#run(["cat", "lock", id, "--no-lock"], options).catch(() =>
        signal.throwIfAborted(),
      );
      if (read) locks.set(id, JSON.parse(read.output) as Lock);
      else locks.set(id, signs.hasDamagedLock || signs.damage !== "" ? "damaged" : "unreadable");
    }
    return locks;
  }

  async #idsOf(kind: "locks" | "snapshots", signal: AbortSignal): Promise<readonly string[]> {
    const { output } = await this.#run(["list", kind, "--no-lock"], { signal, timeoutMs: LIST_MS });
    return output.match(/^[0-9a-f]{64}$/gm) ?? [];
  }

  /** For every command that takes a lock. Stale locks are removed first, because the input cannot be read a second time. */
  async #runLocking(
    args: readonly string[],
    options: Options,
    input?: AsyncIterable<Uint8Array>,
  ): Promise<Result> {
    await this.#unlock(options.signal);
    return this.#run(args, options, input);
  }

  async #run(
    args: readonly string[],
    options: Options,
    input: AsyncIterable<Uint8Array> | readonly Uint8Array[] = [],
  ): Promise<Result> {
    let output = "";
    const program = this.#start(args, options, (text) => {
      const [, doneBytes] = /"bytes_done":(\d+)[,}]/.exec(text) ?? [];
      if (doneBytes) options.onProgress?.(Number(doneBytes));
      if (output.length < OUTPUT_CHARS_MAX) output += text;
      else program.stop(new SwarmError("exhausted", "the repository has too many snapshots"));
    });
    const stdin = program.child.stdin as Writable;
    using running = linked(options.signal);
    const end = ended(program).finally(() => running.abort());
    end.catch(() => {}); // it is awaited below
    try {
      for await (const chunk of input) await write(stdin, chunk, running.signal);
      stdin.end();
    } catch (error) {
      // Kill restic before its input closes, or it would take that for the end of the data. If restic has failed by
      // itself, its error is thrown, since that names the cause.
      if (!stdin.destroyed && !running.signal.aborted) program.stop(error);
      await end;
      throw error;
    }
    await end;
    return { output, signs: program.signs };
  }

  #start(args: readonly string[], options: Options, onOutput?: (text: string) => void): Run {
    const { flags } = this.#call;
    const env = { ...this.#call.env, ...(options.onProgress && PROGRESS) };
    // Only a restic with a lock has something to clean up.
    const gently = args.includes("--no-lock")
      ? {}
      : ({ killSignal: "SIGINT", graceMs: GRACE_MS } as const);
    // Without a terminal, ssh fails instead of asking a question.
    const all = { ...options, ...gently, env, detached: true };
    const program = startProgram(["restic", ...args, ...flags], all, onOutput);
    const { signs = new Signs() } = options;
    if (program.child.stderr)
      createInterface(program.child.stderr).on("line", (line) => signs.read(line));
    return { ...program, signs };
  }
}
