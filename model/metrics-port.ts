import type { MetricsConfig } from "../proto/generated.ts";

/** The port that Docker's manual and Prometheus's examples use for an engine's metrics. */
const DEFAULT_PORT = 9323;

/** The port at which every node serves metrics; undefined while they are switched off. */
export function metricsPort(config: MetricsConfig | null | undefined): number | undefined {
  return config?.clients.length ? config.port || DEFAULT_PORT : undefined;
}
