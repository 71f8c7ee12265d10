import type { BaseModules } from "../../../../lib/base-modules.ts";
import { sleep } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/errors.ts";
import type { Family } from "../family.ts";
import type { Tools } from "../tools.ts";
import { tallyEntries, type ConnectionTally } from "./entries.ts";

/** Pause between two passes over the connection table for the same container. */
const PAUSE_MS = 200;
/** The open connections count as long-lived when their number has not fallen for this long. */
export const LASTING_MS = 2_000;
/** No pass starts after this deadline. */
export const DRAIN_MAX_MS = 10_000;

export interface ConnectionDrainModules extends Pick<BaseModules, "clock" | "log"> {
  /** Tools that run in the network namespace with the node's overlays; closed with the drain. */
  readonly tools: Tools;
  readonly families: readonly Family[];
}

type Tallies = readonly ConnectionTally[];

/**
 * Lets the short connections of a container end before it stops: a stopping server drops connections whose request it
 * has not read yet.
 */
export class ConnectionDrain {
  readonly #modules: ConnectionDrainModules;
  readonly #waiting = new Set<string>();
  #passing: Promise<Tallies> = Promise.resolve([]);

  constructor(modules: ConnectionDrainModules) {
    this.#modules = modules;
  }

  /** Resolves when only long-lived connections to `addresses` are left. Rejects only when `signal` aborts. */
  async drain(addresses: readonly string[], signal: AbortSignal): Promise<void> {
    const { clock } = this.#modules;
    const limit = clock.monotonic() + DRAIN_MAX_MS;
    const first = await this.#pass(addresses);
    // No connection was closed lately, so the open ones are long-lived.
    if (first.closed === 0) return;
    let fewest = first.open;
    let fewerAt = clock.monotonic();
    while (fewest > 0 && clock.monotonic() + PAUSE_MS <= limit) {
      await sleep(clock, PAUSE_MS, signal);
      const isLast = clock.monotonic() - fewerAt >= LASTING_MS;
      const { open } = await this.#pass(addresses);
      if (open < fewest) {
        fewest = open;
        fewerAt = clock.monotonic();
      } else if (isLast) return;
    }
  }

  close(): void {
    this.#waiting.clear();
    this.#modules.tools.close();
  }

  /** Addresses that arrive during a pass over the table share the next one. */
  async #pass(
    addresses: readonly string[],
  ): Promise<{ readonly closed: number; readonly open: number }> {
    if (this.#waiting.size === 0) this.#passing = this.#passing.then(() => this.#tally());
    for (const address of addresses) this.#waiting.add(address);
    const own = (await this.#passing).filter(({ address }) => addresses.includes(address));
    const sum = (isWanted: boolean): number =>
      own.reduce((total, { isClosed, count }) => total + (isClosed === isWanted ? count : 0), 0);
    return { closed: sum(true), open: sum(false) };
  }

  async #tally(): Promise<Tallies> {
    const { tools, families, log } = this.#modules;
    const addresses = [...this.#waiting];
    this.#waiting.clear();
    const tallies: ConnectionTally[] = [];
    try {
      for (const family of families)
        if (addresses.some((address) => family.of(address, address) !== ""))
          tallies.push(...(await tallyEntries(tools, family, ["-p", "tcp"])));
    } catch (error) {
      log.warn(
        { addresses, reason: messageOf(error) },
        "tasks stop without waiting for their connections",
      );
    }
    return tallies;
  }
}
