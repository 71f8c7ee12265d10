import type { BaseModules } from "../../lib/base-modules.ts";
import { every, type Cancel } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { isAddressIn } from "../../lib/subnet.ts";
import { metricsPort } from "../../model/metrics-port.ts";
import type { MetricsConfig } from "../../proto/generated.ts";
import type { Observation } from "../../worker/conditions/damper.ts";
import type { Metrics } from "./endpoint.ts";

/** How often the port is compared with the setting, and a failure is retried. */
const SYNC_MS = 1_000;

export interface MetricsPortModules extends Pick<BaseModules, "clock" | "log"> {
  /** The swarm's setting; null outside of a swarm. */
  readonly setting: () => MetricsConfig | null;
  /** The port of the node's own `--metrics-addr`, which takes precedence. */
  readonly ownPort: number | undefined;
  readonly open: (port: number, allows: (address: string) => boolean) => Promise<Metrics>;
  readonly observe: (found: readonly Observation[]) => void;
}

/** Keeps this node's port for metrics as `swarm update --metrics-allow` has set it. */
export class MetricsPortReconciler {
  readonly #modules: MetricsPortModules;
  readonly #cancel: Cancel;
  #open: { readonly port: number; readonly endpoint: Metrics } | undefined;
  #syncing: Promise<void> | undefined;
  #failures: readonly Observation[] = [];

  constructor(modules: MetricsPortModules) {
    this.#modules = modules;
    this.#cancel = every(modules.clock, SYNC_MS, () => void this.sync());
  }

  /** Applies the setting now. Never rejects. */
  sync(): Promise<void> {
    this.#syncing ??= this.#sync().finally(() => (this.#syncing = undefined));
    return this.#syncing;
  }

  /** Closes the port for good. */
  async stop(): Promise<void> {
    this.#cancel();
    await this.#syncing;
    await this.#open?.endpoint.close();
  }

  async #sync(): Promise<void> {
    const { setting, ownPort, open, observe, log } = this.#modules;
    const port = metricsPort(setting());
    if (this.#open && this.#open.port !== port) {
      await this.#open.endpoint.close();
      this.#open = undefined;
      log.info({}, "the port for metrics is closed");
    }
    const hadFailed = this.#failures.length > 0;
    this.#failures = [];
    if (port !== undefined && port !== ownPort && !this.#open)
      try {
        const allows = (address: string): boolean => isAddressIn(address, setting()?.clients ?? []);
        this.#open = { port, endpoint: await open(port, allows) };
        log.info({ port }, "the port for metrics is open");
      } catch (error) {
        const detail = messageOf(error);
        this.#failures = [{ reason: "metrics-unavailable", subject: String(port), detail }];
      }
    if (hadFailed || this.#failures.length > 0) observe(this.#failures);
  }
}
