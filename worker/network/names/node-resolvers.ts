import { readFile } from "node:fs/promises";
import { isIP } from "node:net";
import type { BaseModules } from "../../../lib/base-modules.ts";

/** Time for which the content of the file is cached, milliseconds. */
const REREAD_MS = 1_000;
const NAMESERVER = /^\s*nameserver\s+(\S+)/;

/** The resolvers that the node itself uses, as listed in its `resolv.conf` now. */
export class NodeResolvers {
  readonly #file: string;
  readonly #modules: Pick<BaseModules, "clock" | "log">;
  #known: Promise<readonly string[]> = Promise.resolve([]);
  #readAt = -Infinity;

  constructor(file: string, modules: Pick<BaseModules, "clock" | "log">) {
    this.#file = file;
    this.#modules = modules;
  }

  /** Their addresses, in the order in which they are to be tried. */
  addresses(): Promise<readonly string[]> {
    const now = this.#modules.clock.monotonic();
    if (now - this.#readAt >= REREAD_MS) {
      this.#readAt = now;
      this.#known = this.#read(this.#known);
    }
    return this.#known;
  }

  async #read(before: Promise<readonly string[]>): Promise<readonly string[]> {
    try {
      return nameserversIn(await readFile(this.#file, "utf8"));
    } catch (error) {
      this.#modules.log.debug(
        { file: this.#file, err: error },
        "the node's resolvers cannot be read",
      );
      return before;
    }
  }
}

function nameserversIn(text: string): readonly string[] {
  return text
    .split("\n")
    .map((line) => NAMESERVER.exec(line)?.[1] ?? "")
    .filter((address) => isIP(address) !== 0);
}
