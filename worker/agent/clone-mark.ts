import { existsSync } from "node:fs";
import { join } from "node:path";
import { replaceFileSync } from "../../lib/durable-file.ts";
import type { Logger } from "../../lib/log.ts";
import type { NodeConditions } from "../conditions/node-conditions.ts";

/** An empty file. */
const MARK_FILE = "clone";

export interface CloneMarkModules {
  readonly conditions: Pick<NodeConditions, "observe">;
  readonly log: Logger;
}

/**
 * Remembers that the leader has refused this machine as a clone (a second machine with a copy of a node's state
 * directory), until it leaves the swarm. Otherwise it would take the node over, with outdated volumes, whenever the
 * original restarts.
 */
export class CloneMark {
  readonly #file: string;
  readonly #modules: CloneMarkModules;
  #isSet = false;

  /** `dir` is the worker's directory. */
  constructor(dir: string, modules: CloneMarkModules) {
    this.#file = join(dir, MARK_FILE);
    this.#modules = modules;
    if (existsSync(this.#file)) this.#raise();
  }

  get isSet(): boolean {
    return this.#isSet;
  }

  /** Sets the mark. If the disk is not writable, it lasts only until swarmd exits. */
  set(): void {
    if (this.#isSet) return;
    this.#raise();
    try {
      replaceFileSync(this.#file, "");
    } catch (error) {
      this.#modules.log.error({ err: error }, "could not record that this machine is a clone");
    }
  }

  #raise(): void {
    this.#isSet = true;
    const detail =
      "the leader has refused it because another machine runs with the same state directory";
    this.#modules.conditions.observe("clone-mark", [{ reason: "node-is-clone", detail }]);
  }
}
