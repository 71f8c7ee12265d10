import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import type { Duplex } from "node:stream";
import type { Clock } from "../../../lib/clock.ts";
import { failedPrecondition, SwarmError, unavailable } from "../../../lib/errors.ts";
import { spawn } from "../../../lib/spawn.ts";
import type { NetworkDialer } from "../network-dialer.ts";
import type {
  ExecRequest,
  ExecSession,
  NetworkLocation,
  ProcessList,
  TaskAccess,
  TaskUsage,
} from "../task-access.ts";
import { innerProcess } from "../proc.ts";
import { SCRIPT, withTerminal, ProcessExec } from "./process-exec.ts";
import { processList, processUsage } from "./process-usage.ts";
import type { CommandLine } from "./sandbox.ts";

/** With this flag, nsenter remains as a process between swarmd and the command. */
const ENTERS_PIDS = "--pid";

export interface TaskProcess {
  /** Pid of the leader of the task's processes; null if none runs. */
  readonly pid: () => number | null;
  readonly kill: (name: NodeJS.Signals) => void;
  readonly ended: () => Promise<unknown>;
  /**
   * The command line that runs the request in the task whose first process is `init`. Throws if that is not
   * possible.
   */
  readonly enter: (request: ExecRequest, init: number, signal: AbortSignal) => Promise<CommandLine>;
  /** Command prefix for running in the network of the task's process `pid`. @default `nsenter` alone */
  readonly enterNetwork?: (pid: number) => readonly string[] | undefined;
  readonly ports?: () => NetworkLocation["ports"];
}

export interface ProcessTaskAccessModules {
  readonly clock: Clock;
  readonly dialer: NetworkDialer;
}

export class ProcessTaskAccess implements TaskAccess {
  readonly #task: TaskProcess;
  readonly #modules: ProcessTaskAccessModules;

  constructor(task: TaskProcess, modules: ProcessTaskAccessModules) {
    this.#task = task;
    this.#modules = modules;
  }

  async exec(request: ExecRequest, signal: AbortSignal): Promise<ExecSession> {
    signal.throwIfAborted();
    const { terminal, stdin } = request;
    if (terminal && !existsSync(SCRIPT))
      throw new SwarmError("unimplemented", `a terminal needs ${SCRIPT}, which this node lacks`);
    const line = await this.#task.enter(request, innerProcess(this.#pid()), signal);
    const { argv, env } = terminal ? withTerminal(line, terminal) : line;
    const [file = "", ...args] = argv;
    const child = spawn(file, args, {
      cwd: "/",
      env,
      detached: true,
      stdio: [stdin || terminal ? "pipe" : "ignore", "pipe", terminal ? "ignore" : "pipe"],
    });
    await once(child, "spawn").catch((error: Error) => {
      throw unavailable(`the command could not be started: ${error.message}`);
    });
    const wrappers = (terminal ? 1 : 0) + (line.argv.includes(ENTERS_PIDS) ? 1 : 0);
    const shape = { hasTerminal: terminal !== null, wrappers };
    const session = new ProcessExec(child, shape, this.#modules.clock);
    closeWith(this.#task.ended(), session, child);
    return session;
  }

  async kill(name: NodeJS.Signals): Promise<void> {
    this.#pid();
    this.#task.kill(name);
  }

  async top(): Promise<ProcessList> {
    return processList(this.#pid());
  }

  async usage(): Promise<TaskUsage> {
    return processUsage(this.#pid(), this.#modules.clock.now());
  }

  async dial(port: number, signal: AbortSignal): Promise<Duplex> {
    const pid = innerProcess(this.#pid());
    return this.#modules.dialer.dial(pid, port, signal, this.#task.enterNetwork?.(pid));
  }

  async locate(): Promise<NetworkLocation> {
    const pid = innerProcess(this.#pid());
    return { pid, enter: this.#task.enterNetwork?.(pid), ports: this.#task.ports?.() };
  }

  #pid(): number {
    const pid = this.#task.pid();
    if (pid !== null) return pid;
    throw failedPrecondition("the task does not run");
  }
}

/** The commands running in each task, keyed by the promise of the task's end. */
const running = new WeakMap<Promise<unknown>, Set<ExecSession>>();

/** Closes the session when the task ends, and forgets it if the command ends first. */
function closeWith(ended: Promise<unknown>, session: ExecSession, child: ChildProcess): void {
  let sessions = running.get(ended);
  if (!sessions) {
    const all = (sessions = new Set<ExecSession>());
    running.set(ended, all);
    void ended.then(() => Promise.all([...all].map((each) => each.close())));
  }
  sessions.add(session);
  child.once("exit", () => sessions.delete(session));
}
