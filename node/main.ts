import os from "node:os";
import path from "node:path";
import { cancelled } from "../lib/abort.ts";
import { BLOCK_LOG, logBlocks } from "../lib/block-log.ts";
import { every, systemClock, type Cancel } from "../lib/clock.ts";
import { currentUser } from "../lib/current-user.ts";
import {
  defaultPaths,
  HANG_NOTES,
  SYSTEM_CONFIG,
  SYSTEM_STATE,
} from "../contract/default-paths.ts";
import { exitStatus, messageOf } from "../lib/errors.ts";
import { lingerAdvice } from "../contract/advice.ts";
import { openLog, type Logger } from "../lib/log.ts";
import { LOG_FILE_CHECK_MS, rotateLogFile } from "../lib/log-file.ts";
import { buildVersion } from "../lib/version.ts";
import { systemRandom } from "../lib/random.ts";
import { SystemdWatchdog } from "../lib/systemd-watchdog.ts";
import { Departure } from "../proto/generated.ts";
import { reportOnSignal } from "./diagnostic-report.ts";
import { reportEngineStop, watchForEngineStop } from "./engine-stop.ts";
import { isMachineStopping } from "./machine-state.ts";
import { swarmdCommand, type SwarmdOptions } from "./options.ts";
import { raftCommand, verifyBackupCommand } from "./subcommands.ts";
import { Swarmd } from "./swarmd.ts";
import type { ExporterModules, TraceExporter } from "./traces/exporter.ts";
import { validate } from "./validate.ts";

const VERSION = buildVersion();

/** Timeout for a clean stop. Cutting it short is safe: everything acknowledged is on disk. */
const STOP_LIMIT_MS = 9_500;

/** Ends the process after {@link STOP_LIMIT_MS}, unless cancelled. */
function limitStop(log: Logger): Cancel {
  return systemClock.after(STOP_LIMIT_MS, () => {
    log.warn({}, "stopping took too long");
    process.exit(1);
  });
}

/**
 * Resolves on SIGTERM or SIGINT, with a function that cancels the stop timeout. A second signal ends the
 * process immediately.
 */
function stopSignal(log: Logger): Promise<Cancel> {
  return new Promise((resolve) => {
    for (const name of ["SIGTERM", "SIGINT"] as const) {
      process.once(name, () => {
        log.info({ signal: name }, "stopping");
        resolve(limitStop(log));
        process.on(name, () => process.exit(130));
      });
    }
  });
}

/** Ends the process after a fatal error. The state on disk is intact, and a supervisor restarts swarmd. */
function fail(log: Logger, error: unknown): never {
  log.error({ err: error }, "swarmd cannot continue");
  process.stderr.write(`swarmd: ${messageOf(error)}\n`);
  process.exit(exitStatus(error));
}

/** Sends traces if OpenTelemetry's variables name a collector. Invalid variables are logged, and swarmd still starts. */
async function openTraces(modules: ExporterModules): Promise<TraceExporter | undefined> {
  const { env } = process;
  if (!env["OTEL_EXPORTER_OTLP_ENDPOINT"] && !env["OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"])
    return undefined;
  // Loaded on demand.
  const { readTraceSettings } = await import("./traces/settings.ts");
  const { TraceExporter: Exporter } = await import("./traces/exporter.ts");
  try {
    const settings = readTraceSettings(env);
    return settings && new Exporter(settings, modules);
  } catch (error) {
    modules.log.error({ reason: messageOf(error) }, "no traces are sent");
    return undefined;
  }
}

async function printValidation(options: SwarmdOptions): Promise<void> {
  for (const [flag, reason] of Object.entries(options.unusedFlags ?? {}))
    process.stderr.write(`warning: ${flag}: ${reason}\n`);
  await validate(options);
  process.stdout.write(
    `configuration OK: ${options.configFile ?? `no file was read; its name would be ${SYSTEM_CONFIG}`}\n`,
  );
}

async function run(options: SwarmdOptions, isValidation: boolean): Promise<void> {
  if (isValidation) return printValidation(options);
  const log = openLog({ level: options.logLevel, format: options.logFormat });
  for (const [flag, reason] of Object.entries(options.unusedFlags ?? {}))
    log.warn({ flag, reason }, "a setting has no effect");
  if (options.configFile) log.info({ file: options.configFile }, "read the configuration file");
  reportOnSignal(options.stateDir, { clock: systemClock, log, version: VERSION });
  const starting = new AbortController();
  const stopped = stopSignal(log);
  using watchdog = SystemdWatchdog.start(process, HANG_NOTES.swarmd, { clock: systemClock, log });
  const modules = { clock: systemClock, random: systemRandom, log, version: VERSION, watchdog };
  const tracer = await openTraces({ ...modules, hostname: options.hostname });
  const swarmd = await Swarmd.open(options, { ...modules, tracer }, (error) => fail(log, error));
  log.info({ addresses: swarmd.addresses, version: VERSION }, "swarmd answers");
  const blockLog = process.env[BLOCK_LOG];
  if (blockLog) logBlocks(blockLog);
  const logFile = path.join(options.stateDir, "swarmd.log");
  every(systemClock, LOG_FILE_CHECK_MS, () => void rotateLogFile(logFile, process.stderr.fd));
  const hint = lingerAdvice(user);
  if (hint !== "") log.warn({ hint }, "swarmd loses files that it needs when your session ends");
  const resumed = swarmd.node.resume(starting.signal).catch((error: unknown) => {
    if (!starting.signal.aborted) fail(log, error);
  });
  const liftLimit = await stopped;
  starting.abort(cancelled("swarmd stops"));
  await resumed;
  if (await isMachineStopping(process.env)) {
    liftLimit();
    await swarmd.node.depart(Departure.SHUTDOWN);
    limitStop(log);
  } else await swarmd.node.depart(Departure.RESTART);
  await swarmd.stop();
  // Watch the engine only when running as swarmd.service, which alone has this runtime directory. The watch cannot
  // start while the machine shuts down, because systemd then starts no unit.
  if (process.env["RUNTIME_DIRECTORY"] === "/run/swarm")
    await watchForEngineStop(options.stateDir).catch((error: unknown) =>
      log.info({ reason: messageOf(error) }, "a stop of the engine will not be reported"),
    );
  await tracer?.close();
  log.info({}, "stopped");
  process.exit(0);
}

const user = currentUser(process.env);
const paths = defaultPaths({ ...user, env: process.env });
const machine = { configFile: SYSTEM_CONFIG, stateDir: SYSTEM_STATE };
const command = swarmdCommand(
  { ...paths, machine, hostname: os.hostname(), version: VERSION },
  run,
);
command.addCommand(raftCommand(paths.stateDir, systemClock));
command.addCommand(verifyBackupCommand(systemClock));
command.command("engine-stopped <dir> [containers...]", { hidden: true }).action(reportEngineStop);
process.on("uncaughtException", (error) => fail(openLog({}), error));
command.parseAsync(process.argv).catch((error: unknown) => {
  process.stderr.write(`swarmd: ${messageOf(error)}\n`);
  process.exitCode = exitStatus(error);
});
