import { once } from "node:events";
import http from "node:http";
import { collectDefaultMetrics, Registry, type Metric } from "prom-client";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import type { Health } from "../../contract/api/skep-types.ts";
import { messageOf } from "../../lib/errors.ts";
import type { BackupSchedule } from "../backup-schedule.ts";
import type { LocalNode } from "../local-node.ts";
import type { TraceExporter } from "../traces/exporter.ts";
import { clusterFamilies, totalFamilies } from "./cluster.ts";
import { consensusFamilies } from "./consensus.ts";
import { histogram, type Family } from "./family.ts";
import { failedCheck, healthFamilies } from "./findings.ts";
import {
  backupFamilies,
  identityFamily,
  networkFamilies,
  traceFamily,
  usageFamilies,
} from "./local.ts";
import { LoopDelay } from "./loop-delay.ts";

/** How long a scrape waits for other threads and the Docker Engine. Prometheus gives up after ten seconds. */
const ANSWER_MS = 5_000;

const CONNECTIONS_MAX = 256;

/** How long the connection of a client that may not read the metrics lasts at most. */
const STRANGER_MS = 1_000;

/** Values written between two turns of the event loop. */
const VALUES_PER_SLICE = 1_000;

/** Shared by all endpoints, because the collectors of the process cannot be stopped. */
const ofProcess = new Registry();
collectDefaultMetrics({ register: ofProcess });

export interface MetricsAddress {
  /** Undefined for all addresses of the machine. */
  readonly host: string | undefined;
  readonly port: number;
}

export interface Metrics {
  close(): Promise<void>;
}

export interface MetricsModules {
  readonly clock: Clock;
  /** Whether the client with this IP address may read the metrics. @default every client may */
  readonly allows?: ((address: string) => boolean) | undefined;
  /** @default the node makes no scheduled backups */
  readonly backups?: Pick<BackupSchedule, "counts"> | undefined;
  /** @default no findings are reported */
  readonly health?: (signal: AbortSignal) => Promise<Health>;
  /** @default the node sends no traces */
  readonly tracer?: Pick<TraceExporter, "counts"> | undefined;
}

/**
 * Collects all metrics. A source that times out contributes no values.
 * @param signal ends the wait
 */
async function readFamilies(
  node: Pick<LocalNode, "member">,
  { clock, backups, tracer, health }: MetricsModules,
  signal: AbortSignal,
): Promise<readonly Family[]> {
  const { member } = node;
  const manager = member?.manager;
  using limit = deadline(clock, ANSWER_MS, signal);
  const [latencies, usage, examined] = await Promise.all([
    manager?.raft.latencies(limit.signal).catch(() => undefined),
    member?.worker?.measureTasks(limit.signal),
    // Only managers run the health checks. On workers, each scrape would open a connection to every manager.
    manager && health?.(limit.signal).catch(failedCheck),
  ]);
  const facts = manager && { store: manager.store, counts: manager.counts, clock };
  const ofCluster = facts ? await clusterFamilies(facts, signal) : [];
  return [
    identityFamily(member?.saved.clusterId ?? "", member?.saved.nodeId ?? ""),
    ...consensusFamilies(manager?.raft.status(), latencies),
    ...totalFamilies(manager?.store.view),
    ...ofCluster,
    ...(examined ? healthFamilies(examined) : []),
    ...networkFamilies(member?.worker?.networkCounts),
    ...usageFamilies(usage ?? { measured: [], unmeasured: 0 }),
    ...backupFamilies(backups),
    traceFamily(tracer),
  ];
}

/** The families in Prometheus's text format, written in slices. */
async function textOf(families: readonly Family[], clock: Pick<Clock, "turn">): Promise<string> {
  const registry = new Registry();
  const parts: string[] = [];
  let written = 0;
  for (const family of families) {
    // A registry only asks a metric for its name and its values.
    const metric = { name: family.name, get: () => Promise.resolve(family) };
    registry.registerMetric(metric as unknown as Metric);
    parts.push(await registry.getSingleMetricAsString(family.name));
    written += family.values.length;
    if (written < VALUES_PER_SLICE) continue;
    await clock.turn();
    written = 0;
  }
  return `${parts.join("\n\n")}\n`;
}

/**
 * Serves `GET /metrics` at `address`, unencrypted. The metrics contain counts, and the names of services, networks and tasks.
 * @throws the error of `listen`
 */
export async function openMetrics(
  address: MetricsAddress,
  node: Pick<LocalNode, "member">,
  modules: MetricsModules,
): Promise<Metrics> {
  const ended = new AbortController();
  const loopDelay = new LoopDelay(modules.clock);
  const read = async (): Promise<string> => {
    const delay = histogram(
      "swarm_event_loop_delay_seconds",
      "Event loop delay of swarmd",
      loopDelay.times,
    );
    const families = await readFamilies(node, modules, ended.signal);
    return `${await ofProcess.metrics()}\n${await textOf([delay, ...families], modules.clock)}`;
  };
  /** The scrape in progress; concurrent requests share its result. */
  let scrape: Promise<string> | undefined;
  const server = http.createServer((request, response) => {
    const client = request.socket.remoteAddress ?? "";
    if (modules.allows?.(client) === false) {
      const text = `${client.replace(/^::ffff:/, "")} is not in the swarm's --metrics-allow\n`;
      response.writeHead(403, { connection: "close" }).end(text);
      return;
    }
    if (request.method !== "GET" || request.url !== "/metrics") {
      response.writeHead(404).end();
      return;
    }
    scrape ??= read().finally(() => {
      scrape = undefined;
    });
    scrape.then(
      (text) => response.writeHead(200, { "content-type": ofProcess.contentType }).end(text),
      (error: unknown) =>
        response.writeHead(500).end(`cannot read the metrics: ${messageOf(error)}\n`),
    );
  });
  const close = (): Promise<void> => {
    ended.abort();
    loopDelay.close();
    const closed = new Promise<void>((resolve) => server.close(() => resolve()));
    server.closeAllConnections();
    return closed;
  };
  // Strangers may reach the port, and must not be able to keep file descriptors for long.
  server.maxConnections = CONNECTIONS_MAX;
  server.on("connection", (socket) => {
    if (modules.allows?.(socket.remoteAddress ?? "") === false)
      socket.once(
        "close",
        modules.clock.after(STRANGER_MS, () => socket.destroy()),
      );
  });
  try {
    await once(server.listen(address), "listening");
  } catch (error) {
    await close();
    throw error;
  }
  // A failed accept, as without file descriptors, concerns only that client.
  server.on("error", () => {});
  return { close };
}
