import { constants } from "node:os";
import { PORT_MAX } from "../../lib/host-port.ts";
import { failedPrecondition, invalid, noSuchObject, type SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type AccessRequest,
  type ExecAsk,
  type ServiceSpec,
  type SwarmWork,
  type Task,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { auditCommand, type AuditEntry } from "./audit-log.ts";
import { stateOf } from "../../model/task-state.ts";
import { workloadOf } from "../../model/workload.ts";

/** Maximum number of tasks in one request for their resource usage. */
const TASKS_MAX = 1_000;
/** Maximum size of a command and its environment, bytes; Linux's limit for a single argument. */
const COMMAND_BYTES_MAX = 128 << 10;
/** Maximum number of rows or columns of a terminal, which are 16-bit numbers. */
const WINDOW_MAX = 65_535;
const PATH_CHARS_MAX = 4_096;
const CLIENT_CHARS_MAX = 128;
const AUDITED_MOUNTS_MAX = 100;

/** The name of each kind of request in the audit log. */
const ACTIONS = {
  exec: "exec",
  top: "top",
  signal: "signal",
  stats: "stats",
  dial: "port-forward",
  networks: "network-doctor",
  run: "run",
  archive: "copy",
} as const;

/** The audit log names of the leader's own operations. Listings are not recorded. */
const WORK_ACTIONS = {
  listImages: "list",
  listVolumes: "list",
  pushImage: "image-push",
  buildImage: "image-build",
  planMoves: "list",
  move: "move",
  backup: "volume-backup",
  restore: "volume-restore",
  fillVolume: "volume-restore",
  listBackups: "list",
  readBackup: "backup-read",
  removeBackup: "backup-remove",
  recover: "volume-recover",
  backUpService: "service-backup",
  restoreService: "service-restore",
  planRestore: "list",
  restoreData: "service-restore",
  backUpStack: "service-backup",
  readFiles: "files-read",
  restoreFiles: "files-restore",
  setOffsite: "offsite-set",
  copyOffsite: "offsite-copy",
  restoreImages: "image-restore",
  drillService: "service-drill",
  removeVolume: "volume-remove",
  chooseVolume: "volume-choose",
} as const;

/** A valid request and its tasks, all on one node. Node requests have no tasks; leader requests have no node. */
export interface CheckedAsk {
  readonly ask: AccessRequest;
  readonly action: AuditEntry["action"];
  readonly nodeId: string;
  readonly tasks: readonly Task[];
}

function unknownRequest(): SwarmError {
  const details = { reason: "unknown-request" } as const;
  return invalid("unknown kind of request", { details });
}

function runningTask(view: StoreView, id: string): Task {
  const task = view.task.get(id);
  if (!task) throw noSuchObject("task", id);
  const state = stateOf(task);
  if (task.nodeId !== "" && state >= TaskState.STARTING && state <= TaskState.RUNNING) return task;
  const [name = "unknown"] = Object.entries(TaskState).find(([, value]) => value === state) ?? [];
  throw failedPrecondition(`task ${id} does not run: it is ${name.toLowerCase()}`);
}

function checkCommand(ask: ExecAsk): void {
  if (!ask.command[0]) throw invalid("a command is required");
  checkLimits(ask);
}

function checkLimits({ command, env, terminal }: ExecAsk): void {
  const bytes = [...command, ...env].reduce((sum, word) => sum + Buffer.byteLength(word), 0);
  if (bytes > COMMAND_BYTES_MAX) throw invalid("the command and its environment are too long");
  if ([...command, ...env].some((word) => word.includes("\0")))
    throw invalid("the command and its environment must not contain a zero byte");
  if (terminal && (terminal.rows > WINDOW_MAX || terminal.columns > WINDOW_MAX))
    throw invalid("the terminal is too large");
}

function checkKind(ask: AccessRequest): AuditEntry["action"] {
  switch (ask.kind) {
    case "exec":
      checkCommand(ask.exec);
      return ACTIONS.exec;
    case "run":
      checkCommand(ask.run.exec ?? make("ExecAsk"));
      return ACTIONS.run;
    case "runSpec":
      checkLimits(ask.runSpec.exec ?? make("ExecAsk"));
      return ACTIONS.run;
    case "archive":
      if (!/^\/[^\0]*$/.test(ask.archive.path) || ask.archive.path.length > PATH_CHARS_MAX)
        throw invalid(`the path must be absolute, with at most ${PATH_CHARS_MAX} characters`);
      return ACTIONS.archive;
    case "work":
      if (ask.work.kind === undefined) throw unknownRequest();
      return WORK_ACTIONS[ask.work.kind];
    case "dial":
      if (ask.dial.port < 1 || ask.dial.port > PORT_MAX)
        throw invalid(`port ${ask.dial.port} is not between 1 and ${PORT_MAX}`);
      return ACTIONS.dial;
    case "signal":
      if (!Object.hasOwn(constants.signals, ask.signal.name))
        throw invalid("unknown signal: use a name such as SIGHUP");
      return ACTIONS.signal;
    case "networks":
    case "top":
    case "stats":
      return ACTIONS[ask.kind];
    default:
      throw unknownRequest();
  }
}

/**
 * Checks a request against the state of the cluster.
 * @throws SwarmError `invalid`, `not-found`, `failed-precondition` when a task does not run
 */
export function checkAsk(view: StoreView, ask: AccessRequest): CheckedAsk {
  const action = checkKind(ask);
  if (ask.kind === "work" || action === ACTIONS.run) return { ask, action, nodeId: "", tasks: [] };
  if (action === ACTIONS.networks)
    return { ask, action, nodeId: view.node.resolve(ask.nodeId).id, tasks: [] };
  const ids = [...new Set(ask.taskIds)];
  if (ids.length === 0) throw invalid("at least one task is required");
  if (ids.length > (action === "stats" ? TASKS_MAX : 1))
    throw invalid("too many tasks in one request");
  const tasks = ids.map((id) => runningTask(view, id));
  const nodeId = tasks[0]?.nodeId ?? "";
  if (tasks.some((task) => task.nodeId !== nodeId))
    throw invalid("the tasks of a request must be on the same node");
  return { ask, action, nodeId, tasks };
}

function workFields(work: SwarmWork): Pick<AuditEntry, "subject" | "command"> {
  if (work.kind === "pushImage") return { subject: work.pushImage.name };
  if (work.kind === "buildImage") return { subject: work.buildImage.name };
  if (work.kind === "fillVolume") return { subject: work.fillVolume.volume?.name };
  if (work.kind === "move") return { subject: work.move.service };
  if (work.kind === "restore") return { subject: work.restore.volume?.name };
  if (work.kind === "chooseVolume") return { subject: work.chooseVolume.volume?.name };
  if (work.kind === "removeVolume") return { subject: work.removeVolume.volume?.name };
  if (work.kind === "readBackup") return { subject: work.readBackup.id };
  if (work.kind === "removeBackup") return { subject: work.removeBackup.id };
  if (work.kind === "recover") return { subject: work.recover.node };
  if (work.kind === "backUpService") return { subject: work.backUpService.service };
  if (work.kind === "restoreService") return { subject: work.restoreService.service };
  if (work.kind === "restoreData")
    return { subject: work.restoreData.service || work.restoreData.which?.stack };
  if (work.kind === "backUpStack") return { subject: work.backUpStack.stack };
  if (work.kind === "drillService") return { subject: work.drillService.service };
  if (work.kind === "readFiles" || work.kind === "restoreFiles") {
    const { service, path } = work.kind === "readFiles" ? work.readFiles : work.restoreFiles;
    return { subject: auditCommand([`${service}:${path}`]) };
  }
  if (work.kind !== "backup") return {};
  const { volume, command } = work.backup;
  return { subject: volume?.name, ...(command !== "" && { command: auditCommand([command]) }) };
}

/** The audit fields of a run's spec. The spec has not been validated yet, so its image and mounts are truncated. */
function specFields(spec: ServiceSpec | null): Pick<AuditEntry, "subject" | "image" | "mounts"> {
  const { task, annotations } = spec ?? {};
  const mounts = (workloadOf(task)?.mounts ?? [])
    .flatMap(({ source }) => auditCommand([source]) || [])
    .slice(0, AUDITED_MOUNTS_MAX);
  return {
    subject: annotations?.name,
    ...(task?.runtime === "container" && { image: auditCommand([task.container.image]) }),
    ...(mounts.length > 0 && { mounts }),
  };
}

function commandIn(ask: AccessRequest): ExecAsk | null {
  if (ask.kind === "run") return ask.run.exec;
  if (ask.kind === "runSpec") return ask.runSpec.exec;
  return ask.kind === "exec" ? ask.exec : null;
}

/** The fields of an audit entry that are the same at the begin and the end of a request. */
export function auditFields({
  ask,
  action,
  nodeId,
  tasks,
}: CheckedAsk): Omit<AuditEntry, "time" | "id" | "event" | "manager"> {
  const fields = {
    action,
    client: ask.client.slice(0, CLIENT_CHARS_MAX),
    tasks: tasks.map(({ id }) => id),
    services: [...new Set(tasks.map(({ serviceId }) => serviceId))],
    node: nodeId,
    ...(ask.container !== "" && { subject: ask.container }),
  };
  if (ask.kind === "dial") return { ...fields, port: ask.dial.port };
  if (ask.kind === "signal") return { ...fields, command: auditCommand([ask.signal.name]) };
  if (ask.kind === "archive")
    return { ...fields, command: auditCommand([ask.archive.action, ask.archive.path]) };
  if (ask.kind === "work") return { ...fields, ...workFields(ask.work) };
  const exec = commandIn(ask);
  if (!exec) return fields;
  const { command, env, user } = exec;
  return {
    ...fields,
    ...(ask.kind === "run" && { subject: ask.run.service }),
    ...(ask.kind === "runSpec" && specFields(ask.runSpec.spec)),
    command: auditCommand(command),
    ...(env.length > 0 ? { env: env.map((entry) => entry.split("=", 1)[0] ?? "") } : {}),
    ...(user === "" ? {} : { user }),
  };
}
