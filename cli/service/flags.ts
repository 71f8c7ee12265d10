import type { SwarmCommand } from "../command.ts";
import { parseHook, parseStep } from "../flags/containers.ts";
import {
  boolFlag,
  bytesFlag,
  choiceFlag,
  cpusFlag,
  durationFlag,
  intFlag,
  listFlag,
  ratioFlag,
  repeatedFlag,
  textFlag,
  uintFlag,
  unlimitedBytesFlag,
  valueFlag,
} from "../flags/option.ts";
import { addOptionFlags } from "../flags/skep-options.ts";
import { SERVICE_OPTIONS } from "../../contract/options/table.ts";
import { splitWords } from "../../lib/words.ts";

/** Flags that affect how the command runs, not the service spec. */
export interface RunFlags {
  readonly detach?: boolean;
  /** Print what would happen instead of doing it. */
  readonly plan?: boolean;
  readonly quiet?: boolean;
  /** False for `--no-resolve-image`. */
  readonly resolveImage?: boolean;
  readonly withRegistryAuth?: boolean;
}

const ACTIONS = ["pause", "continue"];

const ORDERS = ["start-first", "stop-first"];

export function addSharedFlags(command: SwarmCommand): SwarmCommand {
  addRunFlags(command);
  addContainerFlags(command);
  addHealthFlags(command);
  addHookFlags(command);
  addRolloutFlags(command, "update", [...ACTIONS, "rollback"]);
  addRolloutFlags(command, "rollback", ACTIONS);
  addRestartFlags(command);
  addOptionFlags(command, SERVICE_OPTIONS);
  return command.addOptions(
    choiceFlag("endpoint-mode", "Endpoint mode (vip or dnsrr)", ["vip", "dnsrr"]),
    cpusFlag("limit-cpu", "Limit CPUs"),
    bytesFlag("limit-memory", "Limit Memory"),
    intFlag("limit-pids", "Limit maximum number of processes (default 0 = unlimited)"),
    unlimitedBytesFlag("memory-swap", "Swap Bytes (-1 for unlimited)"),
    intFlag("memory-swappiness", "Tune memory swappiness (0-100), -1 to reset to default"),
    textFlag("log-driver", "Logging driver for service"),
    listFlag("log-opt", "Logging driver options"),
    uintFlag("max-concurrent", "Number of job tasks to run concurrently (default: --replicas)"),
    uintFlag("replicas", "Number of tasks"),
    uintFlag("replicas-max-per-node", "Maximum number of tasks per node (default 0 = unlimited)"),
    cpusFlag("reserve-cpu", "Reserve CPUs"),
    bytesFlag("reserve-memory", "Reserve Memory"),
  );
}

/** Adds `--detach` and `--quiet`, for commands that wait until a service has converged. */
export function addDetachFlags(command: SwarmCommand): SwarmCommand {
  return command.addOptions(
    boolFlag("d,detach", "Exit immediately instead of waiting for the service to converge"),
    boolFlag("q,quiet", "Suppress progress output"),
  );
}

function addRunFlags(command: SwarmCommand): void {
  addDetachFlags(command).addOptions(
    boolFlag("no-resolve-image", "Do not query the registry to resolve image digest and platforms"),
    boolFlag("plan", "Print what would happen without changing anything"),
    boolFlag("with-registry-auth", "Send registry authentication details to swarm agents"),
  );
}

function addContainerFlags(command: SwarmCommand): void {
  command.addOptions(
    textFlag(
      "credential-spec",
      "Credential spec for managed service account (Windows only)",
      "credential-spec",
    ),
    valueFlag("entrypoint", "command", "Overwrite the default ENTRYPOINT of the image", splitWords),
    textFlag("hostname", "Container hostname"),
    boolFlag("init", "Use an init to forward signals and reap processes"),
    textFlag("isolation", "Service container isolation mode"),
    intFlag("oom-score-adj", "Tune host's OOM preferences (-1000 to 1000)"),
    boolFlag("read-only", "Mount the container's root filesystem as read only"),
    durationFlag(
      "stop-grace-period",
      "Time to wait before force killing a container (default 10s)",
    ),
    textFlag("stop-signal", "Signal to stop the container"),
    boolFlag("t,tty", "Allocate a pseudo-TTY"),
    textFlag("u,user", "Username or UID (format: <name|uid>[:<group|gid>])"),
    textFlag("w,workdir", "Working directory inside the container"),
  );
}

function addHealthFlags(command: SwarmCommand): void {
  command.addOptions(
    textFlag("health-cmd", "Command to run to check health"),
    durationFlag("health-interval", "Time between running the check"),
    intFlag("health-retries", "Consecutive failures needed to report unhealthy"),
    durationFlag("health-start-interval", "Time between the checks during the start period"),
    durationFlag("health-start-period", "Time to initialize before retries are counted"),
    durationFlag("health-timeout", "Maximum time to allow one check to run"),
    boolFlag("no-healthcheck", "Disable any container-specified HEALTHCHECK"),
  );
}

function addRestartFlags(command: SwarmCommand): void {
  command.addOptions(
    choiceFlag(
      "restart-condition",
      'Restart when condition is met ("none", "on-failure", "any") (default "any")',
      ["none", "on-failure", "any"],
    ),
    durationFlag("restart-delay", "Delay between restart attempts (default 5s)"),
    uintFlag("restart-max-attempts", "Maximum number of restarts before giving up"),
    durationFlag("restart-window", "Window used to evaluate the restart policy"),
  );
}

function addRolloutFlags(
  command: SwarmCommand,
  kind: "update" | "rollback",
  actions: readonly string[],
): void {
  const shown = actions.map((action) => `"${action}"`).join(", ");
  command.addOptions(
    durationFlag(`${kind}-delay`, `Delay between ${kind}s of tasks (default 0s)`),
    choiceFlag(
      `${kind}-failure-action`,
      `Action on ${kind} failure (${shown}) (default "pause")`,
      actions,
    ),
    ratioFlag(`${kind}-max-failure-ratio`, `Failure rate to tolerate during ${kind} (default 0)`),
    durationFlag(
      `${kind}-monitor`,
      kind === "update"
        ? "Duration after each task update to monitor for failure; the first task is watched alone (default: 5s plus the time for a probe or health check to fail)"
        : "Duration after each task rollback to monitor for failure (default 5s)",
    ),
    choiceFlag(
      `${kind}-order`,
      `Order of ${kind} ("start-first", "stop-first") (default "stop-first")`,
      ORDERS,
    ),
    uintFlag(
      `${kind}-parallelism`,
      `Maximum number of tasks in ${kind} simultaneously (0 for all at once) (default 1)`,
    ),
  );
}

function addHookFlags(command: SwarmCommand): void {
  const note = command.name() === "update" ? '; replaces all, "" removes them' : "";
  const hook = `(COMMAND, or command=COMMAND,user=USER,...)${note}`;
  command.addOptions(
    repeatedFlag(
      "pre-start",
      "step",
      `Init step, run once for the service (COMMAND, or command=CMD,image=IMAGE,per-replica)${note}`,
      parseStep,
    ),
    repeatedFlag("post-start", "hook", `Run in the container after its start ${hook}`, parseHook),
    repeatedFlag("pre-stop", "hook", `Run in the container before its stop ${hook}`, parseHook),
  );
}
