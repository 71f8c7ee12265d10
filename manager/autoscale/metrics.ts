import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { askMetric, type MetricModules } from "../metric/ask-metric.ts";

const AT_ONCE_MAX = 20;

/** The latest values of the metrics that services are scaled by, by URL. */
export class Metrics {
  readonly #modules: MetricModules;
  readonly #limit = new Limit(AT_ONCE_MAX);
  /** Each value, or why it is unknown. */
  #values: ReadonlyMap<string, number | string> = new Map();
  #isReading = false;

  constructor(modules: MetricModules) {
    this.#modules = modules;
  }

  /** The value of the metric at `url`, or why it is unknown. */
  valueOf(url: string): number | string {
    return this.#values.get(url) ?? "it has not been read yet";
  }

  /** Reads exactly these metrics, unless the previous read is still in progress. */
  async read(urls: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      const ask = async (url: string) => [url, await this.#ask(url, signal)] as const;
      this.#values = new Map(await Promise.all([...urls].map(ask)));
    } finally {
      this.#isReading = false;
    }
  }

  async #ask(url: string, signal: AbortSignal): Promise<number | string> {
    try {
      return await this.#limit.run(() => askMetric(url, this.#modules, signal), signal);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      return messageOf(error);
    }
  }
}
