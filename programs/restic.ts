/** Drives stock restic, 0.14 or later. Credentials are in its environment, and data goes through pipes. */
import { homedir } from "node:os";
import type { Readable, Writable } from "node:stream";
import { linked } from "../lib/abort.ts";
import { isErrnoException } from "../lib/errno.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../lib/errors.ts";
import { installAdvice } from "../contract/host-advice.ts";
import { localPackageManager } from "../contract/local-package-manager.ts";
import { startProgram, type Program, type ProgramOptions } from "../lib/run-program.ts";
import { write } from "../lib/stream-write.ts";
import {
  APPEND_ONLY,
  checkAccess,
  type Repository,
  type RepositoryAccess,
  type Saved,
  type Snapshot,
  type SnapshotLabel,
} from "../contract/offsite/repository.ts";
import { causeIn, refusesDeletion } from "./restic-messages.ts";

/** The list of about 50,000 snapshots fits. */
const OUTPUT_CHARS_MAX = 64 << 20;

/** How many snapshots one command line names. */
const IDS_AT_ONCE = 500;

/** Restic repeats a failed request for a quarter of an hour. Calls that transfer little are ended earlier. */
const OPEN_MS = 30_000;
const LIST_MS = 10 * 60_000;

/** An entry of `restic snapshots --json`. */
interface Listed {
  readonly id: string;
  readonly tree: string;
  readonly time: string;
  readonly hostname: string;
  readonly paths: readonly string[];
  readonly tags?: readonly string[];
}

async function ended(program: Program): Promise<void> {
  const code = await program.exit.catch((error: unknown) => {
    if (isErrnoException(error, "ENOENT"))
      throw failedPrecondition(
        `restic is not installed. Next: ${installAdvice(localPackageManager(), ["restic"])}`,
      );
    if (!isSwarmError(error, "deadline")) throw error;
    const text = `the repository does not answer (${causeIn(program.messages()) || error.message})`;
    throw new SwarmError("deadline", text);
  });
  if (code !== 0)
    throw failedPrecondition(`restic failed: ${causeIn(program.messages()) || "it was killed"}`);
}

export class Restic implements Repository {
  readonly #access: RepositoryAccess;

  constructor(access: RepositoryAccess) {
    checkAccess(access);
    this.#access = access;
  }

  async open(signal: AbortSignal): Promise<void> {
    await this.#run(["cat", "config", "--no-lock"], { signal, timeoutMs: OPEN_MS }).catch(
      (error: unknown) => {
        // Before 0.17, restic has no exit status for a missing repository.
        if (isSwarmError(error) && error.message.includes("Is there a repository at"))
          throw new SwarmError("not-found", error.message);
        throw error;
      },
    );
  }

  async create(signal: AbortSignal): Promise<void> {
    await this.#run(["init"], { signal, timeoutMs: OPEN_MS });
  }

  async list(anyOf: readonly string[], signal: AbortSignal): Promise<readonly Snapshot[]> {
    const args = ["snapshots", "--json", "--no-lock", ...anyOf.map((tag) => `--tag=${tag}`)];
    const listed = JSON.parse(await this.#run(args, { signal, timeoutMs: LIST_MS })) as
      | readonly Listed[]
      | null;
    return (listed ?? []).map(({ id, tree, time, hostname, paths: [path = ""], tags = [] }) => ({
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
    const output = await this.#runLocking(args, { signal }, content);
    const [, id] = /"snapshot_id":"(\w+)"/.exec(output) ?? [];
    if (id) return { id, file: label.file };
    throw failedPrecondition("restic has not named the new snapshot: install 0.14 or later");
  }

  async *read({ id, file }: Saved, signal: AbortSignal): AsyncIterable<Uint8Array> {
    const program = this.#start(["dump", "--no-lock", id, `/${file}`], { signal });
    program.child.stdin?.end();
    try {
      yield* program.child.stdout as Readable;
      await ended(program);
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
      // Its status says little: 0.18 ends with 0 when it has deleted nothing.
      await ended(program).catch(() => signal.throwIfAborted());
      const left = await this.list([], signal);
      if (!left.some((one) => some.some((id) => one.id.startsWith(id)))) continue;
      if (refusesDeletion(program.messages()))
        throw failedPrecondition("the repository is append-only: it refuses to delete snapshots", {
          details: { reason: APPEND_ONLY },
        });
      await ended(program);
      throw failedPrecondition(
        `restic has not deleted the snapshots: ${causeIn(program.messages()) || "it gave no reason"}`,
      );
    }
  }

  async pruneAndCheck(signal: AbortSignal): Promise<void> {
    await this.#runLocking(["prune", "--quiet"], { signal });
    await this.#runLocking(["check", "--quiet"], { signal });
  }

  async #unlock(signal: AbortSignal): Promise<void> {
    await this.#run(["unlock"], { signal, timeoutMs: LIST_MS });
  }

  /**
   * For every command that takes a lock. A restic that was killed leaves its own, and no other command ignores that, however
   * old it is. `unlock` removes only the locks of this host's dead processes, and those not renewed for 30 minutes.
   * It runs first, because the input cannot be read a second time.
   */
  async #runLocking(
    args: readonly string[],
    options: ProgramOptions & { readonly signal: AbortSignal },
    input?: AsyncIterable<Uint8Array>,
  ): Promise<string> {
    await this.#unlock(options.signal);
    return this.#run(args, options, input);
  }

  /** Returns restic's output. */
  async #run(
    args: readonly string[],
    options: ProgramOptions,
    input: AsyncIterable<Uint8Array> | readonly Uint8Array[] = [],
  ): Promise<string> {
    let output = "";
    const program = this.#start(args, options, (text) => {
      if (output.length < OUTPUT_CHARS_MAX) output += text;
      else program.stop(new SwarmError("exhausted", "the repository has too many snapshots"));
    });
    const stdin = program.child.stdin as Writable;
    using running = linked(options.signal ?? new AbortController().signal);
    const end = ended(program).finally(() => running.abort());
    end.catch(() => {}); // it is awaited below
    try {
      for await (const chunk of input) await write(stdin, chunk, running.signal);
      stdin.end();
    } catch (error) {
      // Restic takes the end of its input for the end of the data, so it must die first. If it has failed, it knows the cause.
      if (!stdin.destroyed && !running.signal.aborted) program.stop(error);
      await end;
      throw error;
    }
    await end;
    return output;
  }

  #start(
    args: readonly string[],
    options: ProgramOptions,
    onOutput?: (text: string) => void,
  ): Program {
    const { repository, password, env } = this.#access;
    const variables = {
      ...env,
      PATH: process.env["PATH"],
      // For its cache, which is encrypted, and for the keys of ssh.
      HOME: homedir(),
      RESTIC_REPOSITORY: repository,
      RESTIC_PASSWORD: password,
    };
    // Without a terminal, ssh fails instead of asking a question.
    return startProgram(
      ["restic", ...args],
      { ...options, env: variables, detached: true },
      onOutput,
    );
  }
}
