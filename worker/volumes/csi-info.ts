import { abortable } from "../../lib/abort.ts";
import type { BaseModules } from "../../lib/base-modules.ts";
import { deadline } from "../../lib/deadline.ts";
import { messageOf } from "../../lib/errors.ts";
import type { CsiNodeInfo } from "../../proto/generated.ts";
import type { NodeDriver, NodeDrivers } from "./node-driver.ts";

/** Timeout for a driver's node info, for which the node's registration waits. */
const INFO_TIMEOUT_MS = 2_000;

export interface CsiInfoModules extends Pick<BaseModules, "clock" | "log"> {
  readonly drivers: NodeDrivers;
}

export class CsiInfo {
  readonly #modules: CsiInfoModules;
  /** Why drivers did not answer the last call; each reason is logged once. */
  readonly #failures = new Map<string, string>();

  constructor(modules: CsiInfoModules) {
    this.#modules = modules;
  }

  /** The node info of each driver. A driver that does not answer is left out until it does. */
  async describe(signal: AbortSignal): Promise<readonly CsiNodeInfo[]> {
    const { drivers } = this.#modules;
    const found = await Promise.all(
      [...drivers].map(([name, driver]) => this.#ask(name, driver, signal)),
    );
    return found.filter((info) => info !== null);
  }

  async #ask(name: string, driver: NodeDriver, signal: AbortSignal): Promise<CsiNodeInfo | null> {
    const { clock, log } = this.#modules;
    using link = deadline(clock, INFO_TIMEOUT_MS, signal);
    try {
      const info = await abortable(driver.nodeGetInfo(link.signal), link.signal);
      if (this.#failures.delete(name)) log.info({ driver: name }, "csi driver answers again");
      return info;
    } catch (error) {
      signal.throwIfAborted();
      const reason = messageOf(error);
      if (this.#failures.get(name) !== reason)
        log.warn(
          { driver: name, reason },
          "csi driver does not answer; left out of the node's description",
        );
      this.#failures.set(name, reason);
      return null;
    }
  }
}
