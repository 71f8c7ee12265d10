import { PORT_MAX, splitHostPort } from "../lib/host-port.ts";
import { Command, InvalidArgumentError, Option } from "commander";
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { resolve } from "node:path";
import { invalid, isSwarmError, type SwarmError } from "../lib/errors.ts";
import { make } from "../proto/codec.ts";
import type { ScheduleOptions } from "./backup-schedule.ts";
import type { Setting } from "./config-file.ts";
import type { CsiPluginOptions } from "../proto/csi-plugin.ts";
import type { GenericResource } from "../proto/generated.ts";
import {
  ENGINE_SOCKET,
  SYSTEM_CONFIG,
  SYSTEM_STATE,
  type DefaultPaths,
} from "../contract/default-paths.ts";
import type { LogFormat, LogLevel } from "../lib/log.ts";
import {
  CDI_DIRS,
  type DataPlaneChoice,
  type ImageOptions,
  type RuntimeChoice,
  UNUSED_MIN_MS,
} from "../worker/index.ts";
import { splitPair } from "../lib/split-pair.ts";
import { parseDuration, NS_PER_MS } from "../lib/units.ts";

/** Paths of PEM files. */
export interface TlsFiles {
  /** The CA that signs the certificates of clients. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

export interface SwarmdOptions {
  /** Directory that holds all state; each swarmd needs its own. */
  readonly stateDir: string;
  /** Addresses of the HTTP API, at least one: `unix:///path` or `tcp://host:port`. */
  readonly hosts: readonly string[];
  /** PEM files for the TCP hosts; undefined = no TLS. */
  readonly tls: TlsFiles | undefined;
  /** File with the roles of clients that connect over TCP; undefined = every client certificate may do everything. */
  readonly access?: string | undefined;
  readonly runtime: RuntimeChoice;
  /** Socket of the local Docker Engine, `unix:///path`. */
  readonly dockerHost: string;
  /** The data plane, which carries the traffic of the tasks. */
  readonly dataPlane: DataPlaneChoice;
  readonly images: ImageOptions;
  /** Whether the logs of containers get a size limit if nothing else sets one. @default false */
  readonly limitTaskLogs?: boolean;
  /** Name of the node as others see it. */
  readonly hostname: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly genericResources: readonly GenericResource[];
  /** Devices that tasks may request: paths below /dev and full names of CDI devices. */
  readonly devices: readonly string[];
  /** Directories with CDI specifications; later ones take precedence. */
  readonly cdiDirs: readonly string[];
  readonly csiPlugins: readonly CsiPluginOptions[];
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
  /** `host:port` for Prometheus; undefined = off. */
  readonly metricsAddr: string | undefined;
  /** `host:port` for browsers that show the dashboard. @default none */
  readonly dashboardAddr?: string | undefined;
  /** Scheduled backups, made while this node is a manager. @default none */
  readonly backups?: ScheduleOptions | undefined;
  /** Multiplies the timeouts after which a manager considers a node or the leader dead; a whole number. */
  readonly timeoutFactor: number;
  /** Settings that were given and have no effect: the reason for each, by flag. @default none */
  readonly unusedFlags?: Readonly<Record<string, string>>;
  /** The configuration file that was read. @default none */
  readonly configFile?: string | undefined;
}

interface Defaults extends DefaultPaths {
  readonly hostname: string;
  readonly version: string;
  /** The machine's configuration file, and the state directory to which it applies. @default no such file */
  readonly machine?: { readonly configFile: string; readonly stateDir: string };
}

/** An error about `flags`, separated by ", ". If the configuration file sets one of them, its line is added later. */
export function flagError(flags: string, text: string): SwarmError {
  return invalid(text, { details: { flags } });
}

const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "silent"];

function host(value: string, before: readonly string[] | undefined): readonly string[] {
  if (
    !/^unix:\/\/\/.|^tcp:\/\/[^/]+:\d+$/.test(value) ||
    (value.startsWith("tcp:") && splitHostPort(value).port > PORT_MAX)
  )
    throw new InvalidArgumentError("use unix:///path/to.sock or tcp://host:port.");
  return [...(before ?? []), value];
}

/** The port of a TCP URL is optional, and `http` means the same as `tcp`. */
function engineHost(value: string): string {
  if (/^unix:\/\/\/.|^(tcp|http):\/\/[^/:]+(:\d+)?\/?$/.test(value)) return value;
  throw new InvalidArgumentError("use unix:///path/to/docker.sock or tcp://host:port.");
}

function label(value: string, before: Readonly<Record<string, string>>) {
  const [key, text] = splitPair(value);
  if (key === "") throw new InvalidArgumentError("use key=value.");
  return { ...before, [key]: text };
}

/** Parsed like `node-generic-resources` of the Docker Engine: a number is a count, anything else a name. */
function genericResource(value: string, before: readonly GenericResource[]) {
  const at = value.indexOf("=");
  const kind = value.slice(0, at);
  const text = value.slice(at + 1);
  if (at < 1 || text === "") throw new InvalidArgumentError("use kind=name or kind=count.");
  const isCount = /^\d+$/.test(text);
  const names = before.filter((one) => one.resource === "named" && one.named.kind === kind);
  const counts = before.filter((one) => one.resource === "discrete" && one.discrete.kind === kind);
  if (counts.length > 0 || (isCount && names.length > 0))
    throw new InvalidArgumentError("a kind has either names or one count.");
  const resource = isCount
    ? make("GenericResource", { resource: "discrete", discrete: { kind, value: Number(text) } })
    : make("GenericResource", { resource: "named", named: { kind, value: text } });
  return [...before, resource];
}

function device(value: string, before: readonly string[]): readonly string[] {
  if (/^\/dev\/[^:]+$|^[^/]+\/[^=]+=.+$/.test(value)) return [...before, value];
  throw new InvalidArgumentError("use /dev/NAME or vendor.com/class=name.");
}

/** `NAME=unix:///path`; a name may have a tag, as with Docker's plugins. */
function csiPlugin(value: string, before: readonly CsiPluginOptions[]) {
  const [, name, endpoint] = /^([\w][\w./:-]*)=(unix:\/\/\/.+)$/.exec(value) ?? [];
  if (!name || !endpoint) throw new InvalidArgumentError("use NAME=unix:///path/to/csi.sock.");
  if (before.some((plugin) => plugin.name === name))
    throw new InvalidArgumentError(`there is a plugin ${name} already.`);
  return [...before, { name, endpoint }];
}

function address(value: string): string {
  const match = /^(.*):(\d{1,5})$/.exec(value);
  const name = match?.[1]?.replace(/^\[|\]$/g, "");
  if (!match || Number(match[2]) > PORT_MAX || (name && name !== "localhost" && isIP(name) === 0))
    throw new InvalidArgumentError("use IP:PORT, for example 127.0.0.1:9323.");
  return value;
}

const BACKUP_EVERY_LEAST_MS = 60_000;

function backupTime(value: string): number {
  const ms = parseDuration(value) / NS_PER_MS;
  if (ms < BACKUP_EVERY_LEAST_MS) throw new InvalidArgumentError("use a duration of 1m or more.");
  return ms;
}

function backupCount(value: string): number {
  if (/^\d{1,6}$/.test(value) && Number(value) >= 1) return Number(value);
  throw new InvalidArgumentError("use a number of 1 or more.");
}

function backupOptions(flags: SwarmdFlags): ScheduleOptions | undefined {
  const { backupDir: dir, backupEvery: everyMs, backupKeep: keep } = flags;
  if (dir !== undefined) return { dir, everyMs, keep, passphraseFile: flags.backupPassphraseFile };
  if (flags.backupPassphraseFile === undefined) return undefined;
  throw flagError("--backup-passphrase-file", "--backup-passphrase-file needs a --backup-dir");
}

/** All three files or none. Clients are always verified, because the API gives control of the swarm. */
function tlsFiles(flags: SwarmdFlags): TlsFiles | undefined {
  const { tlsverify, tlscacert: ca, tlscert: cert, tlskey: key } = flags;
  if (tlsverify === false && cert)
    throw flagError("--tlsverify", "TLS always verifies clients: remove tlsverify");
  if (ca && cert && key) return { ca, cert, key };
  if (!tlsverify && !ca && !cert && !key) return undefined;
  const missing = Object.entries({ "--tlscacert": ca, "--tlscert": cert, "--tlskey": key })
    .filter(([, file]) => !file)
    .map(([flag]) => flag);
  throw flagError(
    "--tlsverify, --tlscacert, --tlscert, --tlskey",
    `TLS needs ${missing.join(" and ")} as well`,
  );
}

function unusedTime(value: string): number {
  const ms = parseDuration(value) / NS_PER_MS;
  if (ms < UNUSED_MIN_MS) throw new InvalidArgumentError("use a duration of 10m or more.");
  return ms;
}

function percent(value: string): number {
  if (/^\d{1,3}$/.test(value) && Number(value) >= 1 && Number(value) <= 100) return Number(value);
  throw new InvalidArgumentError("use a number from 1 to 100.");
}

/** Largest `--timeout-factor`: a dead node then keeps its tasks for about a minute. */
const TIMEOUT_FACTOR_MAX = 10;

function timeoutFactor(value: string): number {
  const factor = Number(value);
  if (/^\d+$/.test(value) && factor >= 1 && factor <= TIMEOUT_FACTOR_MAX) return factor;
  throw new InvalidArgumentError(`use a whole number from 1 to ${TIMEOUT_FACTOR_MAX}.`);
}

function imageOptions(flags: SwarmdFlags): ImageOptions {
  const { imageGc, imageGcUnused: unusedMs, imageGcDisk: diskPercent } = flags;
  const preferLocal = flags.preferLocalImages ?? false;
  return { preferLocal, collect: imageGc ? { unusedMs, diskPercent } : null };
}

interface SwarmdFlags {
  readonly configFile?: string;
  readonly validate?: boolean;
  readonly stateDir: string;
  readonly host?: readonly string[];
  readonly runtime: RuntimeChoice;
  readonly dockerHost: string;
  readonly dataPlane: DataPlaneChoice;
  readonly preferLocalImages?: boolean;
  readonly taskLogLimit: boolean;
  readonly imageGc: boolean;
  readonly imageGcUnused: number;
  readonly imageGcDisk: number;
  readonly hostname: string;
  readonly label: Readonly<Record<string, string>>;
  readonly genericResource: readonly GenericResource[];
  readonly device: readonly string[];
  readonly cdiSpecDir?: readonly string[];
  readonly csiPlugin: readonly CsiPluginOptions[];
  readonly logLevel: LogLevel;
  readonly logFormat: LogFormat;
  readonly metricsAddr?: string;
  readonly dashboardAddr?: string;
  readonly backupDir?: string;
  readonly backupEvery: number;
  readonly backupKeep: number;
  readonly backupPassphraseFile?: string;
  readonly timeoutFactor: number;
  readonly tlsverify?: boolean;
  readonly tlscacert?: string;
  readonly tlscert?: string;
  readonly tlskey?: string;
  readonly access?: string;
}

function optionsFrom(flags: SwarmdFlags, defaultHost: string): SwarmdOptions {
  return {
    stateDir: flags.stateDir,
    configFile: flags.configFile,
    hosts: flags.host?.length ? flags.host : [defaultHost],
    tls: tlsFiles(flags),
    access: flags.access,
    runtime: flags.runtime,
    dockerHost: flags.dockerHost,
    dataPlane: flags.dataPlane,
    images: imageOptions(flags),
    limitTaskLogs: flags.taskLogLimit,
    hostname: flags.hostname,
    labels: flags.label,
    genericResources: flags.genericResource,
    devices: flags.device,
    cdiDirs: flags.cdiSpecDir ?? CDI_DIRS,
    csiPlugins: flags.csiPlugin,
    logLevel: flags.logLevel,
    logFormat: flags.logFormat,
    metricsAddr: flags.metricsAddr,
    dashboardAddr: flags.dashboardAddr,
    backups: backupOptions(flags),
    timeoutFactor: flags.timeoutFactor,
  };
}

function givenFlags(command: Command): readonly string[] {
  return command.options
    .filter((option) => command.getOptionValueSource(option.attributeName()) === "cli")
    .flatMap(({ long }) => long ?? []);
}

/** Settings without an effect only get a warning, so that a node still starts after an upgrade. */
function unusedFlags(flags: SwarmdFlags, given: readonly string[]): Record<string, string> {
  const hasTcp =
    flags.host?.some((url) => url.startsWith("tcp:")) || flags.dashboardAddr !== undefined;
  const imageGc = ["--image-gc-unused", "--image-gc-disk"];
  const rules: readonly (readonly [isUnused: boolean, reason: string, names: readonly string[]])[] =
    [
      [
        flags.backupDir === undefined,
        "it applies only to the backups in a --backup-dir",
        ["--backup-every", "--backup-keep"],
      ],
      [!flags.imageGc, "--no-image-gc keeps all images", imageGc],
      [
        flags.runtime === "process",
        "--runtime process uses no images",
        [...imageGc, "--prefer-local-images"],
      ],
      [
        flags.runtime === "process",
        "the logs of processes are always limited",
        ["--no-task-log-limit"],
      ],
      [
        !hasTcp,
        "there is no tcp:// --host and no --dashboard-addr",
        ["--access", "--tlsverify", "--tlscacert", "--tlscert", "--tlskey"],
      ],
    ];
  return Object.fromEntries(
    rules.flatMap(([isUnused, reason, names]) =>
      names.filter((name) => isUnused && given.includes(name)).map((name) => [name, reason]),
    ),
  );
}

/**
 * Refuses swarmd's own flags before a subcommand. A tool such as `swarmd raft` has its own `--state-dir`, and would
 * ignore the earlier one and work on the default directory.
 */
function refuseDaemonFlags(swarmd: Command, tool: Command): void {
  const [stray] = givenFlags(swarmd);
  if (stray !== undefined)
    throw invalid(`${stray} before "${tool.name()}" has no effect: the flags of a tool come last`);
}

/** Applies the configuration file to the options of `command`. `unused` has the reasons for settings that do not apply. */
async function configure(
  command: Command,
  { machine, socket }: Defaults,
): Promise<{ settings: readonly Setting[]; unused?: Readonly<Record<string, string>> }> {
  const flags = command.opts<SwarmdFlags>();
  let file = flags.configFile;
  if (file === undefined) {
    if (!machine || !existsSync(machine.configFile)) return { settings: [] };
    const reason = `${machine.configFile} is not read, because the state directory is not ${machine.stateDir}; name the file to use it`;
    // An ordinary user's plain `swarmd --validate` also means the machine's file.
    const isPlainCheck = flags.validate && !givenFlags(command).includes("--state-dir");
    if (resolve(flags.stateDir) !== machine.stateDir && !isPlainCheck)
      return { settings: [], unused: { "--config-file": reason } };
    file = machine.configFile;
    command.setOptionValue("configFile", file);
  }
  // Loaded on demand, with the YAML parser.
  const { applySettings, readSettings } = await import("./config-file.ts");
  const settings = await readSettings(file, command.options);
  if (resolve(file) === machine?.configFile) {
    // `swarm`, `swarmd raft` and the packages rely on the machine's state directory and socket.
    const dir = settings.find(({ option }) => option.long === "--state-dir");
    if (dir && resolve(String(dir.value)) !== machine.stateDir)
      throw errorAt(
        dir,
        `state-dir cannot be changed here: mount your disk at ${machine.stateDir}`,
      );
    if (!flags.host) command.setOptionValue("host", [`unix://${socket}`]);
  }
  return { settings, unused: applySettings(settings, command) };
}

function errorAt({ at }: Setting, text: string): SwarmError {
  return invalid(`${at.file}:${at.line}:${at.column}: ${text}`);
}

/** The command line of swarmd. `run` gets the checked options, and whether it is only to validate them. */
export function swarmdCommand(
  defaults: Defaults,
  run: (options: SwarmdOptions, isValidation: boolean) => Promise<void>,
): Command {
  const defaultHost = `unix://${defaults.socket}`;
  return new Command("swarmd")
    .description("Runs a node of a Skep swarm and its HTTP API.")
    .version(defaults.version, "-v, --version")
    .option(
      "--config-file <file>",
      `YAML file with these options (default: ${SYSTEM_CONFIG}, if the state is in ${SYSTEM_STATE})`,
    )
    .option("--validate", "check the configuration and exit")
    .option("--state-dir <dir>", "directory for all state", defaults.stateDir)
    .addOption(
      new Option("-H, --host <url>", "address of the HTTP API (repeatable)")
        .argParser(host)
        .default(undefined, defaultHost),
    )
    .addOption(
      new Option("--runtime <name>", "runtime for tasks")
        .choices(["auto", "docker", "process"])
        .default("auto"),
    )
    .addOption(
      new Option("--docker-host <url>", "socket of the Docker Engine")
        .env("SKEP_DOCKER_HOST")
        .argParser(engineHost)
        // Prefer the engine's own socket: if Skep serves Docker's usual socket, swarmd would connect to itself there.
        .default(`unix://${existsSync(ENGINE_SOCKET) ? ENGINE_SOCKET : "/var/run/docker.sock"}`),
    )
    .addOption(
      new Option("--data-plane <name>", "data plane for the traffic of tasks")
        .choices(["auto", "kernel", "proxy"])
        .default("auto"),
    )
    .option("--prefer-local-images", "use a local image without asking the registry for its tag")
    .option("--no-image-gc", "never remove images that were pulled or built for tasks")
    .addOption(
      new Option(
        "--image-gc-unused <duration>",
        "remove such images after this time without use, 10m or more",
      )
        .argParser(unusedTime)
        .default(7 * 24 * 3_600_000, "168h"),
    )
    .addOption(
      new Option("--image-gc-disk <percent>", "disk usage above which they are removed sooner")
        .argParser(percent)
        .default(85),
    )
    .option("--no-task-log-limit", "do not limit the json-file logs of tasks to 100 MB each")
    .option("--hostname <name>", "name of the node", defaults.hostname)
    .addOption(
      new Option("--label <key=value>", "engine label of the node (repeatable)")
        .argParser(label)
        .default({}, "none"),
    )
    .addOption(
      new Option(
        "--generic-resource <kind=value>",
        "a name, or a count, that tasks can reserve (repeatable)",
      )
        .argParser(genericResource)
        .default([], "none"),
    )
    .addOption(
      new Option(
        "--device <device>",
        "a path below /dev, or a CDI device, that tasks may use (repeatable)",
      )
        .argParser(device)
        .default([], "none"),
    )
    .addOption(
      new Option("--cdi-spec-dir <dir>", "directory with CDI specifications (repeatable)")
        .argParser((dir: string, before: readonly string[] | undefined) => [...(before ?? []), dir])
        .default(undefined, CDI_DIRS.join(" and ")),
    )
    .addOption(
      new Option(
        "--csi-plugin <name=url>",
        "a CSI plugin for cluster volumes, at unix:///path/to/csi.sock (repeatable)",
      )
        .argParser(csiPlugin)
        .default([], "none"),
    )
    .addOption(
      new Option("--log-level <level>", "least severe level that is logged")
        .choices(LOG_LEVELS)
        .default("info"),
    )
    .addOption(
      new Option("--log-format <format>", "format of the log")
        .choices(["text", "json"])
        .default("text"),
    )
    .addOption(
      new Option("--metrics-addr <ip:port>", "serve Prometheus metrics").argParser(address),
    )
    .addOption(
      new Option(
        "--dashboard-addr <ip:port>",
        "serve the dashboard; with TLS unless on a loopback address",
      ).argParser(address),
    )
    .option(
      "--backup-dir <dir>",
      "directory for scheduled backups of volumes, and on a manager of the swarm",
    )
    .addOption(
      new Option("--backup-every <duration>", "interval between backups")
        .argParser(backupTime)
        .default(6 * 3_600_000, "6h"),
    )
    .addOption(
      new Option("--backup-keep <count>", "number of backups to keep")
        .argParser(backupCount)
        .default(28),
    )
    .option("--backup-passphrase-file <file>", "file with the passphrase for backups")
    .addOption(
      new Option(
        "--timeout-factor <number>",
        "wait this many times longer for a slow node or manager",
      )
        .env("SKEP_TIMEOUT_FACTOR")
        .argParser(timeoutFactor)
        .default(1),
    )
    .option("--tlsverify", "use TLS for TCP hosts and verify clients; implied by the files")
    .option("--tlscacert <file>", "CA that signs the certificates of clients")
    .option("--tlscert <file>", "certificate of the HTTP API")
    .option("--tlskey <file>", "key of that certificate")
    .option(
      "--access <file>",
      "who may do what over TCP (default: every client of that CA may do everything)",
    )
    .enablePositionalOptions()
    .showHelpAfterError("(swarmd --help lists the options)")
    .allowExcessArguments(false)
    .hook("preSubcommand", refuseDaemonFlags)
    .action(async (_: unknown, command: Command) => {
      const given = givenFlags(command);
      const { settings, unused } = await configure(command, defaults);
      const inFile = settings.map(({ option }) => `--${option.name()}`);
      const flags = command.opts<SwarmdFlags>();
      const all = { ...unusedFlags(flags, [...given, ...inFile]), ...unused };
      try {
        await run({ ...optionsFrom(flags, defaultHost), unusedFlags: all }, !!flags.validate);
      } catch (error) {
        if (!isSwarmError(error)) throw error;
        const about = error.details["flags"]?.split(", ") ?? [];
        const setting = settings[inFile.findIndex((flag) => about.includes(flag))];
        throw setting ? errorAt(setting, error.message) : error;
      }
    });
}
