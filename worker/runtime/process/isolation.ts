import type { Task } from "../../../proto/generated.ts";
import type { TaskFiles, TaskInterface } from "../runtime.ts";
import { renderTaskFiles, type TaskFileDir } from "../task-files.ts";
import type { TemplateScope } from "../../../model/template.ts";
import { ungranted } from "./confine.ts";
import type { Cover } from "./covers.ts";
import { memoryUlimit } from "./limits.ts";
import { planProcess, processSpec, type ProcessPlan } from "./process-plan.ts";
import { refuseOtherUser, refuseWithoutSandbox } from "./process-plan.ts";
import type { RootlessNetworks } from "./rootless-networks.ts";
import { ordinaryLimits, programScript, REPORT_START, type CommandLine } from "./sandbox.ts";

export interface IsolationRequest {
  readonly task: Task;
  readonly scope: TemplateScope;
  readonly files: TaskFiles;
  readonly interfaces: readonly TaskInterface[];
  /** See `TaskNetwork.namespace`. */
  readonly namespace?: number | undefined;
}

/** How this node isolates the processes of tasks from itself and from each other. */
export interface Isolation {
  /** Engine labels that describe the isolation, for users and constraints. */
  readonly labels: Readonly<Record<string, string>>;
  /** Whether a process can outlive its task, because no pid namespace holds it. */
  readonly mayEscape: boolean;
  /** Does everything that can fail before the program starts. Throws if the task cannot run here. */
  prepare(request: IsolationRequest): Promise<void>;
  /** The command line that starts the task's program. `marks` are variables that identify its processes. */
  start(request: IsolationRequest, marks: Readonly<Record<string, string>>): Promise<CommandLine>;
  /**
   * The command line that runs `command` in the running task; `init` is the first process of its pid namespace, or the
   * task's first process if it has none.
   */
  enter(
    task: Task,
    scope: TemplateScope,
    init: number,
    command: readonly string[],
  ): Promise<CommandLine>;
  /** The number of the task's processes that the kernel killed because memory ran out. */
  oomKills(taskId: string): number;
  /** File that refers to the task's own network namespace; empty if it uses the node's. */
  network(taskId: string): string;
  /** Command prefix for running in the network of the task's process `pid`. @default `nsenter` alone, as root */
  enterNetwork?(taskId: string, pid: number): readonly string[] | undefined;
  /** The task's files that hide those of the node. */
  covers(taskId: string): readonly Cover[];
  /** Options of `nsenter` that grant permission to mount in the task's mount namespace. */
  enterMounter(taskId: string): readonly string[];
  /** Disconnects an ended task from its networks: its addresses may be assigned again at any time. */
  leave(taskId: string): Promise<void>;
  tasks(): readonly string[];
  /** Deletes everything that was created for an ended task. */
  remove(taskId: string): Promise<void>;
  /** Deletes what no task uses any more. */
  prune(): void;
}

/** Label for whether tasks have namespaces: `namespaces` or `none`. */
export const ISOLATION_LABEL = "skep.process.isolation";
/** Label for what enforces limits: `cgroup-v1`, `cgroup-v2`, `rlimits` or `none`. */
export const LIMITS_LABEL = "skep.process.limits";

/**
 * The shell script around a program without a sandbox. It stays until the program ends and writes its exit status
 * to descriptor 3, so that the status is known even if swarmd was not running. It traps the signals sent to its
 * group, which have their default effect on the program. Messages of the shell itself ("Terminated") are kept out
 * of the task's output.
 */
const WRAPPER = [
  "trap : 1 2 3 10 12 13 14 15",
  "exec 5>&2 2>/dev/null",
  `(exec 2>&3\n${programScript([], REPORT_START)})`,
  'code=$?; echo "$code" >&3; exit "$code"',
].join("\n");

export type PlainProgram = Pick<ProcessPlan, "command" | "env" | "cwd" | "ulimits">;

/** The command line that starts a program without a sandbox, as the user that swarmd runs as. */
export function plainStart(
  { command, env, cwd, ulimits }: PlainProgram,
  marks: Readonly<Record<string, string>>,
): CommandLine {
  const limits = ulimits.length > 0 ? ["/usr/bin/prlimit", ...ulimits, "--"] : [];
  const script = `${ordinaryLimits(ulimits)}\n${WRAPPER}`;
  const argv = [...limits, "/bin/sh", "-c", script, "skep-task", cwd, ...command];
  return { argv, env: { ...env, ...marks } };
}

/** The command line that runs another program in the same way as the task's own. */
function plainEnter({ command, env, cwd }: Omit<PlainProgram, "ulimits">): CommandLine {
  const script = `${ordinaryLimits()}\n${programScript([], 'exec "$@"')}`;
  return { argv: ["/bin/sh", "-c", script, "skep-enter", cwd, ...command], env };
}

/** Without a sandbox, a process has the account of swarmd, whichever that is. */
function refuseUngranted(task: Task): void {
  const { user } = processSpec(task);
  if (task.confinement && !task.confinement.accounts.includes(user)) throw ungranted(user);
}

/** `line` with the `no_new_privs` bit, if the task needs it. Setting the bit needs no privileges. */
function withoutNewPrivileges(task: Task, line: CommandLine): CommandLine {
  if (!processSpec(task).noNewPrivileges && !task.confinement) return line;
  return { ...line, argv: ["/usr/bin/setpriv", "--no-new-privs", "--", ...line.argv] };
}

/** Runs tasks as plain child processes, each in its own process group, with the limits that rlimits allow. */
export class PlainIsolation implements Isolation {
  readonly labels = { [ISOLATION_LABEL]: "none", [LIMITS_LABEL]: "rlimits" };
  readonly mayEscape = true;
  readonly #fileDir: TaskFileDir;
  readonly #refusal: string;
  readonly #cdiDirs: readonly string[];
  readonly #networks: RootlessNetworks;

  /** `refusal` says why there is no sandbox; `cdiDirs` are the directories with the node's CDI specifications. */
  constructor(
    fileDir: TaskFileDir,
    refusal: string,
    cdiDirs: readonly string[],
    networks: RootlessNetworks,
  ) {
    this.#fileDir = fileDir;
    this.#refusal = refusal;
    this.#cdiDirs = cdiDirs;
    this.#networks = networks;
  }

  async prepare({ task, scope, files, interfaces, namespace }: IsolationRequest): Promise<void> {
    refuseWithoutSandbox(task, this.#refusal, interfaces, namespace !== undefined);
    refuseOtherUser(processSpec(task).user);
    refuseUngranted(task);
    this.#write(task, scope, files);
  }

  async start(
    request: IsolationRequest,
    marks: Readonly<Record<string, string>>,
  ): Promise<CommandLine> {
    await this.prepare(request);
    const { task, scope, interfaces, namespace } = request;
    const plan = planProcess(task, scope, this.#cdiDirs);
    const memory = memoryUlimit(task.spec?.resources?.limits?.memoryBytes ?? 0);
    const ulimits = [...memory, ...plan.ulimits];
    const env = { ...plan.env, ...this.#fileEnv(task) };
    const line = withoutNewPrivileges(task, plainStart({ ...plan, env, ulimits }, marks));
    if (namespace === undefined) return line;
    return this.#networks.start(task, plan.hostname, { interfaces, namespace }, line);
  }

  async enter(
    task: Task,
    scope: TemplateScope,
    init: number,
    command: readonly string[],
  ): Promise<CommandLine> {
    refuseUngranted(task);
    const plan = planProcess(task, scope, this.#cdiDirs);
    const env = { ...plan.env, ...this.#fileEnv(task) };
    const line = withoutNewPrivileges(task, plainEnter({ ...plan, env, command }));
    return { ...line, argv: [...(this.enterNetwork(task.id, init) ?? []), ...line.argv] };
  }

  enterNetwork(taskId: string, pid: number): readonly string[] | undefined {
    return this.#networks.enter(taskId, pid);
  }

  oomKills(): number {
    return 0;
  }

  network(taskId: string): string {
    return this.#networks.path(taskId);
  }

  covers(taskId: string): readonly Cover[] {
    return this.#networks.covers(taskId);
  }

  enterMounter(taskId: string): readonly string[] {
    return this.#networks.enterMounter(taskId);
  }

  leave(taskId: string): Promise<void> {
    return this.#networks.leave(taskId);
  }

  tasks(): readonly string[] {
    return [...new Set([...this.#fileDir.tasks(), ...this.#networks.tasks()])];
  }

  async remove(taskId: string): Promise<void> {
    await this.#networks.remove(taskId);
    this.#fileDir.remove(taskId);
  }

  prune(): void {}

  #write(task: Task, scope: TemplateScope, files: TaskFiles): void {
    const { secrets, configs } = processSpec(task);
    const { env } = planProcess(task, scope, this.#cdiDirs);
    if (secrets.length + configs.length === 0) return;
    const rendered = renderTaskFiles({ secrets, configs, scope, env }, files);
    this.#fileDir.write(task.id, rendered, null);
  }

  #fileEnv(task: Task): Readonly<Record<string, string>> {
    const { secrets, configs } = processSpec(task);
    const paths = this.#fileDir.paths(task.id);
    return {
      ...(secrets.length > 0 && { SKEP_SECRETS_DIR: paths.secrets }),
      ...(configs.length > 0 && { SKEP_CONFIGS_DIR: paths.configs }),
    };
  }
}
