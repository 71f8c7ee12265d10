import { existsSync } from "node:fs";
import {
  ExecStreams,
  LocalEngine,
  openApiServer,
  type ApiServer,
  type Passthrough,
  type TlsOptions,
} from "../api/index.ts";
import { LOCAL } from "../api/access/person.ts";
import type { AwaitedListener } from "../api/swarm-node.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import type { Health } from "../contract/api/skep-types.ts";
import { cancelled } from "../lib/abort.ts";
import { deadline } from "../lib/deadline.ts";
import { failedPrecondition, invalid, messageOf, unavailable } from "../lib/errors.ts";
import { Faults } from "../lib/faults.ts";
import { isWildcard } from "../lib/host-address.ts";
import { splitHostPort } from "../lib/host-port.ts";
import { readInput } from "../lib/read-input.ts";
import { textOf } from "../lib/text-file.ts";
import { canSwitchBackupsOff } from "../model/backup-schedule.ts";
import type { MetricsConfig } from "../proto/generated.ts";
import { AccessPortReconciler, type ManagerFacts } from "./access-port.ts";
import {
  BackupSchedule,
  type BackupPlaces,
  type ManagerSettings,
  type ScheduleModules,
} from "./backup-schedule.ts";
import { NodeDashboard } from "./dashboard.ts";
import { Disk } from "./disk.ts";
import { LateListeners } from "./late-listeners.ts";
import type { MemberModules } from "./member.ts";
import { LocalNode } from "./local-node.ts";
import type { Metrics, MetricsAddress } from "./metrics/endpoint.ts";
import { MetricsPortReconciler } from "./metrics/port-reconciler.ts";
import { startNotifier } from "./notify/start.ts";
import type { SwarmdOptions } from "./options.ts";
import { apiAs } from "./own-api.ts";
import { NOTIFICATIONS_FILE, StateDir } from "./state-dir.ts";
import { openTaskSocket } from "./task-socket.ts";
import type { TraceExporter } from "./traces/exporter.ts";
import { nodeCommand } from "../lib/node-command.ts";

export interface SwarmdModules extends BaseModules {
  readonly version: string;
  /** @default no traces */
  readonly tracer?: TraceExporter | undefined;
  readonly watchdog?: MemberModules["watchdog"];
  /** Checks a backup of the state. @default in a separate process of this program */
  readonly proveBackup?: ScheduleModules["prove"];
}

/** How long the start waits for the version of the local engine. */
const GREETING_TIME_MS = 2_000;

/** Reports a missing Docker Engine at the start, rather than when the first task arrives. */
function requireEngine({ runtime, dockerHost }: SwarmdOptions): void {
  const url = new URL(dockerHost);
  if (runtime !== "docker" || url.protocol !== "unix:" || existsSync(url.pathname)) return;
  throw failedPrecondition(
    `--runtime docker: there is no Docker Engine at ${dockerHost}; ` +
      "start it, name its socket with --docker-host, or use --runtime process",
  );
}

/** The Docker Engine that answers all requests that do not concern the swarm. */
async function localEngine(
  { runtime, dockerHost }: SwarmdOptions,
  { clock, log }: SwarmdModules,
): Promise<Passthrough | undefined> {
  if (runtime === "process") return undefined;
  const docker = new LocalEngine(dockerHost, { clock, log });
  using limit = deadline(clock, GREETING_TIME_MS, new AbortController().signal);
  await docker.greet(limit.signal);
  return docker;
}

async function readPem(path: string): Promise<string> {
  try {
    return textOf(await readInput(path), path);
  } catch (cause) {
    throw invalid(`cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

/** Reads the PEM files. Throws `invalid` if one cannot be read. */
export async function readTls(files: SwarmdOptions["tls"]): Promise<TlsOptions | undefined> {
  if (!files) return undefined;
  const { ca, cert, key } = files;
  return { ca: await readPem(ca), cert: await readPem(cert), key: await readPem(key) };
}

interface RunningSchedule {
  readonly schedule: BackupSchedule;
  stop(): Promise<void>;
}

/** The command line of this program, to start it again as a separate process. */
const SELF = nodeCommand(...process.execArgv, process.argv[1] ?? "");

const prove: ScheduleModules["prove"] = async (backup, signal) =>
  (await import("../programs/prove-backup.ts")).proveBackup(SELF, backup, signal);

function startSchedule(places: BackupPlaces, modules: ScheduleModules): RunningSchedule {
  const schedule = new BackupSchedule(places, modules);
  const life = new AbortController();
  const running = schedule.run(life.signal);
  return {
    schedule,
    stop: () => {
      life.abort(cancelled("swarmd stops"));
      return running;
    },
  };
}

function backupSettings(node: LocalNode): ManagerSettings | undefined {
  const { member } = node;
  const [cluster] = member?.manager?.store.view.cluster.all() ?? [];
  const { controlAvailable, isReplaying } = node.localState();
  // While the log is replayed, the store shows old settings.
  if (!member || !cluster || !controlAvailable || isReplaying) return undefined;
  // A manager that has just joined has the key in its state before it locks its files.
  const unlockKey = member.unlockKey ?? (cluster.unlockKey.length > 0 ? cluster.unlockKey : null);
  const isOff = cluster.spec?.makesNoBackups ?? false;
  const isWaiting = !canSwitchBackupsOff(member.manager?.store.view.node.all() ?? []);
  return { clusterId: cluster.id, unlockKey, isOff, isWaiting };
}

function managerFacts({ member }: LocalNode, hostname: string): ManagerFacts | undefined {
  if (!member?.manager) return undefined;
  const { manager, saved } = member;
  const { view } = manager.store;
  const { members } = manager.raft.status();
  return { nodeId: saved.nodeId, hostname, listenHost: saved.listen.host, view, members };
}

/** A manager reads its own store, so that it also serves metrics after a restart without a quorum. */
function metricsSetting({ member }: LocalNode): MetricsConfig | null {
  const manager = member?.manager;
  const [cluster] = manager?.store.view.cluster.all() ?? [];
  // While the log is replayed, the store shows old settings.
  if (!cluster || manager?.raft.status().isReplaying) return member?.metrics ?? null;
  return cluster.spec?.metrics ?? null;
}

/** The host of the node's `--listen-addr`; undefined for all addresses of both IP versions. */
function listenHost({ member }: LocalNode): string | undefined {
  const host = member?.saved.listen.host;
  return host && !isWildcard(host) ? host : undefined;
}

/** A swarmd: the local node, its HTTP API, its dashboard and its metrics. */
export class Swarmd {
  readonly addresses: readonly string[];
  readonly node: LocalNode;
  /** Closes the API, hands leadership over and stops. Tasks keep running. */
  readonly stop: () => Promise<void>;

  private constructor(node: LocalNode, addresses: readonly string[], stop: () => Promise<void>) {
    this.node = node;
    this.addresses = addresses;
    this.stop = stop;
  }

  /**
   * Locks the state directory and opens the HTTP API. {@link LocalNode.resume} then resumes the membership of an
   * earlier run, while the API already reports its progress.
   * @param onFailure called when the node cannot go on
   */
  static async open(
    options: SwarmdOptions,
    given: SwarmdModules,
    onFailure: (error: unknown) => void,
  ): Promise<Swarmd> {
    const modules = { ...given, faults: given.faults ?? new Faults(given.clock) };
    requireEngine(options);
    const state = await StateDir.open(options.stateDir);
    if (state.writeFailure !== "") {
      const fields = { stateDir: state.path, reason: state.writeFailure };
      modules.log.error(fields, "the state directory cannot be written to: running tasks continue");
    }
    let opened: ApiServer | undefined;
    let endpoint: Metrics | undefined;
    let metrics: MetricsPortReconciler | undefined;
    const late = new LateListeners({ ...modules, onFailure });
    const awaitedListeners = (): readonly AwaitedListener[] => late.awaited;
    let schedule: RunningSchedule | undefined;
    let dashboard: NodeDashboard | undefined;
    let made: LocalNode | undefined;
    let accessPort: AccessPortReconciler | undefined;
    let stopNotifier: (() => Promise<void>) | undefined;
    // Also ends a start that has failed, so any part may be missing.
    const stop = async (): Promise<void> => {
      await stopNotifier?.();
      await late.close();
      await accessPort?.stop();
      await metrics?.stop();
      dashboard?.close();
      await opened?.close();
      await schedule?.stop();
      await made?.stop();
      await endpoint?.close();
      await state.close();
    };
    try {
      const saved = await state.load();
      const disk = new Disk(state.path, modules.clock);
      const proveBackup = given.proveBackup ?? prove;
      const node = new LocalNode(
        {
          ...modules,
          state,
          disk,
          options,
          awaitedListeners,
          accessPort: async () => accessPort?.sync() ?? null,
          proveBackup,
          stateBackup: () => schedule?.schedule.report() ?? null,
          backUpState: async (signal) => schedule?.schedule.backUpNow(signal),
          onNewUnlockKey: () => schedule?.schedule.wake(),
          onNews: () => opened?.followEvents(),
        },
        saved,
        onFailure,
      );
      made = node;
      schedule = startSchedule(
        {
          defaultDir: state.stateBackupsDir,
          formerDir: state.formerStateBackupsDir,
          chosen: options.backups,
        },
        { ...modules, node, settings: () => backupSettings(node), prove: proveBackup },
      );
      const backups = schedule.schedule;
      const passthrough = await localEngine(options, modules);
      const tls = await readTls(options.tls);
      dashboard = new NodeDashboard(options.hostname, {
        ...modules,
        apiAs: (person, signal) => apiAs(api, person, signal),
        openSessions: () => api.openSessions(),
      });
      const { dashboardAddr, metricsAddr } = options;
      const page = dashboard;
      if (dashboardAddr)
        await late.open("--dashboard-addr", dashboardAddr, () => page.listen(dashboardAddr, tls));
      const api: ApiServer = await openApiServer(
        {
          hosts: options.hosts,
          tls,
          access: options.access,
          openHost: (host, listen) => late.open("--host", host, listen),
        },
        {
          ...modules,
          node,
          timeoutFactor: options.timeoutFactor,
          passthrough,
          execs: new ExecStreams(state.join("execs"), modules.log),
          resumed: (signal) => node.resumed(signal),
          dashboard,
          control: () => node.member?.manager?.control,
          logs: () => node.member?.manager?.logs,
          taskAccess: () => node.member?.manager?.taskAccess,
        },
      );
      opened = api;
      const serveMetrics = async (
        address: MetricsAddress,
        allows?: (client: string) => boolean,
      ): Promise<Metrics> => {
        // Loaded on demand, because it would slow down every start.
        const { openMetrics } = await import("./metrics/endpoint.ts");
        const { clock, tracer } = modules;
        const health = (signal: AbortSignal): Promise<Health> =>
          api.examiner.examine(LOCAL, signal).then((examination) => examination.health);
        return openMetrics(address, node, { clock, backups, tracer, health, allows });
      };
      const own = metricsAddr ? splitHostPort(metricsAddr) : undefined;
      if (metricsAddr && own)
        await late.open("--metrics-addr", metricsAddr, async () => {
          const address = { host: own.host || "127.0.0.1", port: own.port };
          endpoint = await serveMetrics(address).catch((cause: unknown) => {
            const text = `cannot serve metrics on ${metricsAddr}: ${messageOf(cause)}; choose another --metrics-addr`;
            throw unavailable(text, { cause });
          });
        });
      metrics = new MetricsPortReconciler({
        ...modules,
        setting: () => metricsSetting(node),
        ownPort: own?.port,
        open: (port, allows) => serveMetrics({ host: listenHost(node), port }, allows),
        observe: (found) => node.member?.worker?.conditions.observe("metrics", found),
      });
      const { addresses } = api;
      await openTaskSocket(api, options, { state, log: modules.log });
      stopNotifier = startNotifier(state.join(NOTIFICATIONS_FILE), {
        ...modules,
        manager: () => node.member?.manager,
        facts: (signal, team) => api.examiner.facts(team, signal),
      });
      accessPort = new AccessPortReconciler({
        ...modules,
        api,
        manager: () => managerFacts(node, options.hostname),
      });
      return new Swarmd(node, addresses, stop);
    } catch (error) {
      await stop();
      throw error;
    }
  }
}
