import type { AwaitedListener } from "../api/swarm-node.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { sleep } from "../lib/clock.ts";
import { isErrnoException } from "../lib/errno.ts";
import { splitHostPort } from "../lib/host-port.ts";
import { ADDRESS_LOOK_MS } from "./address-reconciler.ts";
import { isAbsent } from "./host-facts.ts";

export interface LateListenersModules extends Pick<BaseModules, "clock" | "log"> {
  /** Called when a listener cannot be opened although its address has appeared. */
  readonly onFailure: (error: unknown) => void;
}

function lacksAddress(error: unknown): boolean {
  if (isErrnoException(error, "EADDRNOTAVAIL")) return true;
  return error instanceof Error && lacksAddress(error.cause);
}

/** Opens swarmd's listeners. If the machine does not have a listener's address yet, the node starts without it. */
export class LateListeners {
  readonly #modules: LateListenersModules;
  readonly #life = new AbortController();
  readonly #waits = new Map<AwaitedListener, Promise<void>>();

  constructor(modules: LateListenersModules) {
    this.#modules = modules;
  }

  get awaited(): readonly AwaitedListener[] {
    return [...this.#waits.keys()];
  }

  /** Calls `listen`. If the host of `addr` (`[tcp://]host:port`) is missing, retries when it appears. Throws other errors. */
  async open(flag: string, addr: string, listen: () => Promise<void>): Promise<void> {
    try {
      await listen();
    } catch (error) {
      if (!lacksAddress(error)) throw error;
      const listener = { flag, address: splitHostPort(addr.replace("tcp://", "")).host };
      this.#modules.log.warn(listener, "waiting for the address of a listener to appear");
      this.#waits.set(listener, this.#wait(listener, listen));
    }
  }

  /** No listener is opened after this. */
  async close(): Promise<void> {
    this.#life.abort();
    await Promise.all(this.#waits.values());
  }

  async #wait(listener: AwaitedListener, listen: () => Promise<void>): Promise<void> {
    const { clock, log, onFailure } = this.#modules;
    const { signal } = this.#life;
    try {
      do await sleep(clock, ADDRESS_LOOK_MS, signal);
      while (await isAbsent(listener.address));
      await listen();
      log.info({ ...listener }, "the address has appeared");
    } catch (error) {
      if (!signal.aborted) onFailure(error);
    }
    this.#waits.delete(listener);
  }
}
