import type Docker from "dockerode";
import type { ContainerCreateOptions } from "dockerode";
import { abortable } from "../../../lib/abort.ts";
import { NODE_ID_LABEL } from "../../../contract/api/labels.ts";
import { isRetryable, isSwarmError } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import { engineCall } from "./engine-client.ts";
import type { EngineEvents } from "./engine-events.ts";

const UNLIMITED_DRIVER = "json-file";

/** The defaults of the engine's `local` driver: 100 MB for each container. */
const LOG_LIMIT = { "max-size": "20m", "max-file": "5" } as const;

/** A log driver and its options. An empty `Type` stands for the engine's default. */
export interface LogConfig {
  readonly Type: string;
  readonly Config?: Readonly<Record<string, string>> | null | undefined;
}

/** The options to add to a task's `own` to limit its log. Options set by the task or the engine are kept. */
export function missingLimit(own: LogConfig, engine: LogConfig): Readonly<Record<string, string>> {
  const driver = own.Type || engine.Type;
  // The engine applies its options only to containers with its default driver.
  const given = { ...(driver === engine.Type && engine.Config), ...own.Config };
  if (driver !== UNLIMITED_DRIVER || "max-size" in given) return {};
  return Object.fromEntries(Object.entries(LOG_LIMIT).filter(([key]) => !(key in given)));
}

export interface LogLimitModules {
  readonly docker: Docker;
  readonly log: Logger;
  readonly events: Pick<EngineEvents, "connected" | "onConnected">;
}

/**
 * Limits the logs of containers. The engine's API does not show its `log-opts`, but it merges them into every container
 * that it creates. So they are read from a container that is never started, once for each run of the engine.
 */
export class LogLimit {
  readonly #nodeId: string;
  readonly #modules: LogLimitModules;
  /** Aborts when the runtime closes. A probe serves several tasks, so none of them may cancel it. */
  readonly #life: AbortSignal;
  #defaults: Promise<LogConfig> | undefined;

  constructor(nodeId: string, modules: LogLimitModules, life: AbortSignal) {
    this.#nodeId = nodeId;
    this.#modules = modules;
    this.#life = life;
    modules.events.onConnected(() => {
      this.#defaults = undefined;
    });
  }

  /** `options` with the limit, if they need one. The image must be present. Throws `unavailable` without an engine. */
  async apply(
    options: ContainerCreateOptions,
    signal: AbortSignal,
  ): Promise<ContainerCreateOptions> {
    const own: LogConfig = options.HostConfig?.LogConfig ?? { Type: "" };
    if (!["", UNLIMITED_DRIVER].includes(own.Type) || own.Config?.["max-size"]) return options;
    const engine = await this.#engineDefaults(options.Image ?? "", signal);
    if (!engine) return options;
    const missing = missingLimit(own, engine);
    if (Object.keys(missing).length === 0) return options;
    const config = { Type: own.Type, Config: { ...own.Config, ...missing } };
    return { ...options, HostConfig: { ...options.HostConfig, LogConfig: config } };
  }

  /** Null if the engine refuses the probe. */
  async #engineDefaults(image: string, signal: AbortSignal): Promise<LogConfig | null> {
    const { events, log } = this.#modules;
    // The engine may have been restarted with other options.
    if (!events.connected) this.#defaults = undefined;
    const probe = (this.#defaults ??= this.#probe(image));
    try {
      return await abortable(probe, signal);
    } catch (error) {
      if (this.#defaults === probe) this.#defaults = undefined;
      if (signal.aborted || !isSwarmError(error) || isRetryable(error)) throw error;
      log.warn({ err: error }, "the engine's log options are unknown: a task's log is not limited");
      return null;
    }
  }

  async #probe(image: string): Promise<LogConfig> {
    const { docker } = this.#modules;
    // With the node's label, a probe left behind by a crash is removed at the next start.
    const labels = { [NODE_ID_LABEL]: this.#nodeId };
    const options = { Image: image, Entrypoint: ["none"], Labels: labels, NetworkDisabled: true };
    const container = await engineCall(() => docker.createContainer(options), this.#life);
    try {
      const found = await engineCall(() => container.inspect(), this.#life);
      return found.HostConfig.LogConfig ?? { Type: "" };
    } finally {
      await engineCall(() => container.remove({ force: true, v: true }), this.#life);
    }
  }
}
