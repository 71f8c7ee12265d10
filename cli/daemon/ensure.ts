import { resolve, join } from "node:path";
import { currentUser } from "../../lib/current-user.ts";
import {
  hasReason,
  isSwarmError,
  messageOf,
  SwarmError,
  unavailable,
  type ErrorReason,
} from "../../lib/errors.ts";
import { lingerAdvice } from "../../contract/advice.ts";
import { parseEndpoint, type Endpoint } from "../../client/transport/endpoint.ts";
import type { Api } from "../../client/api.ts";
import { connectionFlags, type SwarmCommand } from "../command.ts";
import { contextName, defaultHost, nodeEndpointOf, isNamed } from "../connection.ts";
import type { Context } from "../context.ts";
import { followSwarm } from "../contexts/follow-swarm.ts";
import { textFlag, choiceFlag } from "../flags/option.ts";
import { isAbsent } from "../system-swarmd.ts";
import type { StartedDaemon } from "./start.ts";

/** Flags for a swarmd that the command starts. They have no effect on one that runs already. */
export interface DaemonFlags {
  readonly stateDir?: string;
  readonly runtime?: string;
  readonly hostname?: string;
}

export function addDaemonFlags(command: SwarmCommand): SwarmCommand {
  return command.addOptions(
    textFlag("state-dir", "State directory of the swarmd to start"),
    choiceFlag("runtime", "Runtime of the swarmd to start (auto, docker, process)", [
      "auto",
      "docker",
      "process",
    ]),
    textFlag("hostname", "Name of the node for the swarmd to start (default the host's name)"),
  );
}

/**
 * Failures after which swarmd must keep running, because the node is or becomes a member of a swarm: it continues
 * to join in the background, or it was a member before and may be locked.
 */
const OF_MEMBERS: readonly ErrorReason[] = ["work-continues", "already-member", "locked"];

/**
 * Runs `work` with the command's engine. When nothing answers on its unix socket, this starts a swarmd in the
 * background first. If the work succeeds, the user is told how to stop that swarmd; if it fails, the swarmd is
 * stopped again.
 */
export async function withDaemon<T>(
  command: SwarmCommand,
  flags: DaemonFlags,
  context: Context,
  work: (api: Api) => Promise<T>,
): Promise<T> {
  const endpoint = endpointFor(command, flags, context);
  const api = await context.connect(endpoint, context.signal);
  const unreachable = await api.ping().then(
    () => undefined,
    (error: unknown) => error,
  );
  if (unreachable === undefined) {
    warnOfUnusedFlags(flags, endpoint, context);
    const result = await work(api);
    await followSwarm(api, contextName(connectionFlags(command), context), context);
    return result;
  }
  if (!isAbsent(unreachable) || endpoint.kind !== "unix") throw unreachable;
  const started = await startDaemon(api, endpoint, flags, context);
  try {
    const result = await work(api);
    announce(started, endpoint, context);
    return result;
  } catch (error) {
    if (!hasReason(error, ...OF_MEMBERS)) throw await stopAfter(error, started);
    announce(started, endpoint, context);
    throw error;
  }
}

function warnOfUnusedFlags(flags: DaemonFlags, endpoint: Endpoint, context: Context): void {
  const given = [
    flags.stateDir === undefined ? [] : ["--state-dir"],
    flags.runtime === undefined ? [] : ["--runtime"],
    flags.hostname === undefined ? [] : ["--hostname"],
  ].flat();
  if (given.length > 0)
    context.err.write(
      `A swarmd is already running at ${endpoint.url}: ${given.join(", ")} has no effect on it.\n`,
    );
}

/** Stops the swarmd that was started, and returns an error that mentions it after the cause. */
async function stopAfter(error: unknown, started: StartedDaemon): Promise<SwarmError> {
  const failure = await started.stop();
  // A client that only sees the connection break needs the cause from swarmd's log.
  if (failure !== "" && isSwarmError(error, "unavailable"))
    return unavailable(`swarmd started, but exited.${failure}`, { cause: error });
  const code = isSwarmError(error) ? error.code : "internal";
  return new SwarmError(
    code,
    `${messageOf(error)}\n` +
      `The swarmd that was started for this has been stopped again; its log is ${started.logFile}`,
    { cause: error },
  );
}

function startDaemon(
  api: Api,
  endpoint: Extract<Endpoint, { kind: "unix" }>,
  flags: DaemonFlags,
  context: Context,
): Promise<StartedDaemon> {
  const isUp = (): Promise<boolean> =>
    api.ping().then(
      () => true,
      () => false,
    );
  const stateDir = resolve(flags.stateDir ?? context.paths.stateDir);
  return context.daemon(
    { endpoint, stateDir, flags: daemonArguments(flags) },
    isUp,
    context.signal,
  );
}

function announce(started: StartedDaemon, endpoint: Endpoint, context: Context): void {
  context.err.write(
    `Started swarmd in the background: pid ${started.pid}, log ${started.logFile}.\n` +
      `Stop it with: kill ${started.pid}\n`,
  );
  if (endpoint.url !== defaultHost(context) && context.env["SWARM_HOST"] !== endpoint.url)
    context.err.write(`Reach it with: export SWARM_HOST=${endpoint.url}\n`);
  const advice = lingerAdvice(currentUser(context.env));
  context.err.write(advice === "" ? "\n" : `${advice}\n\n`);
}

/** With a state directory and no named engine, the socket is in that directory. */
function endpointFor(command: SwarmCommand, flags: DaemonFlags, context: Context): Endpoint {
  const connection = connectionFlags(command);
  if (!isNamed(connection, context) && flags.stateDir !== undefined)
    return parseEndpoint(`unix://${join(resolve(flags.stateDir), "swarm.sock")}`);
  const endpoint = nodeEndpointOf(connection, context);
  // These commands put the machine into a swarm, which need not be the one of the context.
  return endpoint.kind === "ssh" ? { ...endpoint, swarm: undefined } : endpoint;
}

function daemonArguments({ runtime, hostname }: DaemonFlags): readonly string[] {
  return [
    ...(runtime === undefined ? [] : ["--runtime", runtime]),
    ...(hostname === undefined ? [] : ["--hostname", hostname]),
  ];
}
