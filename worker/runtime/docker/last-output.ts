import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { deadline } from "../../../lib/deadline.ts";
import { taskIdOf } from "../../../contract/api/extra-containers.ts";
import { replaceFile } from "../../../lib/durable-file.ts";
import { onErrno } from "../../../lib/errno.ts";
import { messageOf, SwarmError } from "../../../lib/errors.ts";
import { readJson } from "../../../lib/stored-json.ts";
import type { LogLine, LogRead } from "../runtime.ts";
import type { EngineModules } from "./engine-events.ts";
import { readEngineLog } from "./engine-log.ts";

export const KEPT_LINES_MAX = 100;
/** A longer line is cut. */
export const KEPT_LINE_BYTES_MAX = 2_048;
/** How long the report of a failure waits for the engine's log. */
const READ_TIMEOUT_MS = 2_000;

interface Kept {
  readonly version: 1;
  /** Whether the log had further lines before these. */
  readonly hasEarlier: boolean;
  /** With `data` in base64. */
  readonly lines: readonly (Omit<LogLine, "data"> & { readonly data: string })[];
}

const CUT_MARK = Buffer.from(" [cut]");

function shortened(data: Uint8Array): Buffer {
  if (data.length <= KEPT_LINE_BYTES_MAX) return Buffer.from(data);
  return Buffer.concat([data.subarray(0, KEPT_LINE_BYTES_MAX), CUT_MARK]);
}

/**
 * The last lines of failed tasks, kept in case their containers are removed. They are stored on the node, one file per
 * container (see `containerKey`), and leave it only as the task's log.
 */
export class LastOutput {
  readonly #dir: string;
  readonly #modules: EngineModules;

  constructor(dir: string, modules: EngineModules) {
    this.#dir = dir;
    this.#modules = modules;
  }

  /** Stores the end of a container's log. A failure is only logged: the log is then reported as gone. */
  async keep(
    key: string,
    container: { readonly id: string; readonly tty: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { docker, clock, log } = this.#modules;
    using limit = deadline(clock, READ_TIMEOUT_MS, signal);
    const tail = KEPT_LINES_MAX + 1;
    const read = { follow: false, tail, sinceMs: 0, stdout: true, stderr: true };
    const lines: Kept["lines"][number][] = [];
    // The engine counts a long line as several.
    let hasLongLine = false;
    try {
      for await (const line of readEngineLog(docker, container, read, limit.signal)) {
        hasLongLine ||= line.data.length > KEPT_LINE_BYTES_MAX;
        lines.push({ ...line, data: shortened(line.data).toString("base64") });
      }
      limit.signal.throwIfAborted();
      const hasEarlier = hasLongLine || lines.length > KEPT_LINES_MAX;
      const kept: Kept = { version: 1, hasEarlier, lines: lines.slice(-KEPT_LINES_MAX) };
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
      await replaceFile(this.#path(key), JSON.stringify(kept));
    } catch (error) {
      log.debug({ key, reason: messageOf(error) }, "the last output of a task was not kept");
    }
  }

  /** The log of a task whose container is gone. After the kept lines, throws `not-found` if `read` asks for more. */
  async *read(key: string, read: LogRead): AsyncIterable<LogLine> {
    if (read.endedAtMs === undefined || read.sinceMs > read.endedAtMs || read.tail === 0) return;
    const kept = await this.#load(key);
    if (!kept)
      throw new SwarmError("not-found", "they are gone, because its container was removed");
    const recent = kept.lines.filter(({ timestamp }) => Date.parse(timestamp) >= read.sinceMs);
    const wanted = recent.filter(({ stream }) => read[stream]);
    for (const line of wanted.slice(-(read.tail ?? Infinity)))
      yield { ...line, data: Buffer.from(line.data, "base64") };
    const isEnough = recent.length < kept.lines.length || wanted.length >= (read.tail ?? Infinity);
    if (!kept.hasEarlier || isEnough) return;
    const text = `all but the last ${kept.lines.length} lines are gone, because its container was removed`;
    throw new SwarmError("not-found", text);
  }

  async remove(key: string): Promise<void> {
    await rm(this.#path(key), { force: true });
  }

  /** Deletes the saved lines of all tasks not in `known`. */
  async keepOnly(known: ReadonlySet<string>): Promise<void> {
    const names = await readdir(this.#dir).catch(onErrno([], "ENOENT"));
    for (const name of names) if (!known.has(taskIdOf(name))) await this.remove(name);
  }

  #path(key: string): string {
    return join(this.#dir, key);
  }

  async #load(key: string): Promise<Kept | null> {
    return (await readJson<Kept>(this.#path(key), { advice: "Remove it" })) ?? null;
  }
}
