import { rmSync } from "node:fs";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { messageOf } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import { readJsonSync } from "../../../lib/stored-json.ts";

/** Incremented when earlier versions can no longer read the files. */
const FORMAT = 1;

/** A JSON file from which the next `skep-fabric` process resumes. An unusable file is treated as missing. */
export class StateFile<T> {
  readonly #path: string;
  readonly #log: Logger;
  #hasFailed = false;

  constructor(path: string, log: Logger) {
    this.#path = path;
    this.#log = log;
  }

  /** Passes the content to `use`, which throws if it has the wrong shape. */
  load(use: (state: T) => void): void {
    try {
      const advice = "It is ignored";
      const content = readJsonSync<{ readonly version: number; readonly state: T }>(this.#path, {
        advice,
      });
      if (!content) return;
      const { version, state } = content;
      if (version === FORMAT) use(state);
      else this.#log.warn({ file: this.#path, version }, "a file has an unknown format");
    } catch (error) {
      this.#log.warn({ file: this.#path, reason: messageOf(error) }, "a file cannot be read");
    }
  }

  /**
   * A failure, as on a full disk, is logged: this process continues with its in-memory state.
   * @param flush whether the content has to survive a power failure
   */
  save(state: T, flush: boolean): void {
    try {
      replaceFileSync(this.#path, JSON.stringify({ version: FORMAT, state }), { flush });
      this.#hasFailed = false;
    } catch (error) {
      if (!this.#hasFailed)
        this.#log.error({ file: this.#path, reason: messageOf(error) }, "a file cannot be written");
      this.#hasFailed = true;
    }
  }

  remove(): void {
    rmSync(this.#path, { force: true });
  }
}
