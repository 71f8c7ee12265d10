/**
 * Docker clients treat the end of an exec's connection as the end of its output, then ask for the exit code. The engine
 * answers 0 for a command that still runs or continued without its reader. So swarmd keeps an empty file for each open
 * exec connection. A leftover file marks an exec whose exit code must not be reported.
 */
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isErrnoException } from "../../lib/errno.ts";
import { messageOf } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { RequestError } from "../request-error.ts";

/** How many interrupted execs of earlier runs are remembered. */
export const CUT_EXECS_MAX = 1_024;

const EXEC_PATH = /^(?:\/v[\d.]+)?\/exec\/(\w{1,64})\/(start|json)(?:\?|$)/;

/** The id of the exec that a request starts or inspects; undefined for other requests. */
export function execOf(url: string, verb: "start" | "json"): string | undefined {
  const [, id, found] = EXEC_PATH.exec(url) ?? [];
  return found === verb ? id : undefined;
}

/** The error for inspecting an exec whose input or output may be incomplete. */
export function cutExecError(): RequestError {
  return new RequestError(
    502,
    "swarmd stopped while it carried the input and output of this command, so they may be incomplete. " +
      "The command may still be running. Check with: docker top CONTAINER",
  );
}

/** Tracks execs connected through this swarmd, and those interrupted by its exit or by that of an earlier run. */
export class ExecStreams {
  readonly #dir: string;
  readonly #log: Logger;
  readonly #open = new Set<string>();
  readonly #cut: Set<string>;

  /** `dir` is created when it is first needed. */
  constructor(dir: string, log: Logger) {
    this.#dir = dir;
    this.#log = log;
    this.#cut = new Set(this.#leftOver());
  }

  /** Records a request that takes over its connection. Returns a function to call when the connection has closed. */
  opened(url: string): () => void {
    const id = execOf(url, "start");
    if (id === undefined || this.#open.has(id) || this.#cut.has(id)) return () => {};
    this.#open.add(id);
    // Failures are only logged: a full disk must not prevent the command that may clean it up.
    this.#attempt(() => {
      mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
      writeFileSync(join(this.#dir, id), "", { mode: 0o600 });
    });
    return () => {
      if (this.#open.delete(id)) this.#attempt(() => rmSync(join(this.#dir, id), { force: true }));
    };
  }

  /** Marks all open connections as interrupted. Call it before closing them. */
  cutAll(): void {
    for (const id of this.#open) this.#cut.add(id);
    this.#open.clear();
  }

  /** Throws 502 if the request inspects an interrupted exec. */
  refuseCut(url: string): void {
    if (this.#cut.has(execOf(url, "json") ?? "")) throw cutExecError();
  }

  #leftOver(): readonly string[] {
    let ids: string[] = [];
    this.#attempt(() => {
      ids = readdirSync(this.#dir);
      if (ids.length <= CUT_EXECS_MAX) return;
      const times = new Map(ids.map((id) => [id, statSync(join(this.#dir, id)).mtimeMs]));
      ids.sort((a, b) => (times.get(b) ?? 0) - (times.get(a) ?? 0));
      for (const id of ids.splice(CUT_EXECS_MAX)) rmSync(join(this.#dir, id));
    });
    return ids;
  }

  #attempt(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (isErrnoException(error, "ENOENT")) return;
      const fields = { dir: this.#dir, reason: messageOf(error) };
      this.#log.warn(fields, "the record of running execs cannot be kept");
    }
  }
}
