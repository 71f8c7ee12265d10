import { createHash } from "node:crypto";
import { existsSync, mkdirSync, realpathSync } from "node:fs";
import { join } from "node:path";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { unavailable } from "../../../lib/errors.ts";
import { Limit } from "../../../lib/limit.ts";
import { Scope } from "../../../lib/scope.ts";
import type { Task } from "../../../proto/generated.ts";
import { localSockets, type Sockets } from "../../sockets.ts";
import { CDI_DIRS } from "../cdi.ts";
import { Freezes, systemReflinks } from "../freezes.ts";
import { hostArchitecture, hostResources } from "../describe-host.ts";
import { NetworkDialer } from "../network-dialer.ts";
import { innerProcess } from "../proc.ts";
import type {
  Runtime,
  RuntimeDescription,
  TaskController,
  TaskFiles,
  TaskNetworking,
} from "../runtime.ts";
import { TaskFileDir, taskFileDirOf } from "../task-files.ts";
import { taskScope, type NodeScope } from "../../../model/task-scope.ts";
import { openCgroups } from "./cgroups.ts";
import { CoverWatch } from "./cover-watch.ts";
import { PlainIsolation, type Isolation } from "./isolation.ts";
import { LaunchProcess } from "./launch-process.ts";
import { directLauncher, type Launcher } from "./launch.ts";
import { NetworkNamespaces } from "./network-namespaces.ts";
import { ProcessController, type ProcessModules } from "./process-controller.ts";
import { ProcessPauses } from "./process-pauses.ts";
import { processSpec } from "./process-plan.ts";
import { ProcessTable } from "./process-table.ts";
import { RootImages } from "./root-images.ts";
import { RootlessNetworks } from "./rootless-networks.ts";
import { sandboxRefusal } from "./sandbox.ts";
import { TaskLogs } from "./task-logs.ts";
import { PORTS_DIR, TaskPorts } from "./task-ports.ts";
import { TaskRoots } from "./task-root.ts";
import { SandboxIsolation } from "./sandbox-isolation.ts";
import { Toolbox } from "./toolbox.ts";
import { Volumes } from "./volumes.ts";

/** Maximum concurrent starts. More cost the kernel more CPU and gain nothing (bench/README.md). */
const STARTS_MAX = 2;
/** Log bytes kept per task and stream. */
const LOG_BYTES_MAX = 8 << 20;

export interface ProcessRuntimeOptions {
  /** A private directory; created if missing. Identifies the worker whose tasks are in it. */
  readonly dir: string;
  readonly node: NodeScope;
  /** Whether tasks get namespaces if the host supports them. @default true */
  readonly sandbox?: boolean;
  /** Directories with the node's CDI specifications. @default /etc/cdi and /var/run/cdi */
  readonly cdiDirs?: readonly string[];
  /** Maximum concurrent starts. @default 2 */
  readonly startsMax?: number;
  /** Whether processes are started by a small helper process instead of this one. @default false */
  readonly launchProcess?: boolean;
}

class ProcessRuntime implements Runtime {
  readonly #node: NodeScope;
  readonly #modules: ProcessModules;
  readonly #launcher: Launcher;

  constructor(node: NodeScope, launcher: Launcher, modules: ProcessModules) {
    this.#node = node;
    this.#launcher = launcher;
    this.#modules = modules;
  }

  async describe(): Promise<RuntimeDescription> {
    return {
      runtimes: ["process"],
      engineVersion: "",
      labels: this.#modules.isolation.labels,
      plugins: [],
      architecture: hostArchitecture(),
      os: "linux",
      resources: hostResources(),
    };
  }

  async adopt(known: ReadonlySet<string>): Promise<void> {
    const { table, logs, isolation, ports } = this.#modules;
    for (const id of await table.adopt(known)) table.forget(id);
    for (const id of logs.tasks()) {
      if (known.has(id)) logs.of(id).observe();
      else logs.remove(id);
    }
    for (const id of isolation.tasks()) if (!known.has(id)) await isolation.remove(id);
    for (const id of ports.tasks()) if (!known.has(id)) ports.remove(id);
    isolation.prune();
  }

  controller(task: Task, files: TaskFiles, network?: TaskNetworking): TaskController {
    processSpec(task);
    const scope = taskScope(task, this.#node);
    const controlled = { task, scope, files, networking: network ?? null };
    return new ProcessController(controlled, this.#modules);
  }

  async close(): Promise<void> {
    this.#modules.pauses.close();
    this.#modules.table.close();
    this.#modules.logs.close();
    this.#modules.dialer.close();
    this.#modules.ports.close();
    this.#modules.covers.close();
    await this.#launcher.close();
  }
}

function openIsolation(dir: string, wanted: boolean, cdiDirs: readonly string[]): Isolation {
  const fileDir = new TaskFileDir(taskFileDirOf(dir));
  const refusal = wanted ? sandboxRefusal() : "its swarmd was told not to";
  const rootless = new RootlessNetworks(join(dir, "rootless-networks"));
  if (refusal !== "") return new PlainIsolation(fileDir, refusal, cdiDirs, rootless);
  const cgroups = openCgroups({
    name: createHash("sha256").update(dir).digest("hex").slice(0, 16),
  });
  return new SandboxIsolation({
    dir,

    cgroups,
    volumes: new Volumes(join(dir, "volumes")),
    images: new RootImages(join(dir, "images")),
    roots: new TaskRoots(join(dir, "roots")),
    toolbox: new Toolbox(join(dir, "toolbox")),
    networks: new NetworkNamespaces(join(dir, "networks")),
    fileDir,
    cdiDirs,
  });
}

/** Opens the process runtime. Needs Linux's /proc, but no privileges. */
export async function openProcessRuntime(
  options: ProcessRuntimeOptions,
  { clock, log }: Pick<BaseModules, "clock" | "log">,
): Promise<Runtime> {
  if (!existsSync(options.dir)) mkdirSync(options.dir, { recursive: true, mode: 0o700 });
  const dir = realpathSync(options.dir);
  const logs = new TaskLogs({ dir: join(dir, "logs"), bytesMax: LOG_BYTES_MAX }, { clock, log });
  const onEnded = (taskId: string): void => logs.of(taskId).finish();
  const launcher = options.launchProcess ? new LaunchProcess(dir) : directLauncher;
  const isolation = openIsolation(dir, options.sandbox ?? true, options.cdiDirs ?? CDI_DIRS);
  const { mayEscape } = isolation;
  const table = new ProcessTable(
    { dir, worker: dir, mayEscape },
    { clock, log, launcher, onEnded },
  );
  const dialer = new NetworkDialer(clock);
  /** The host has no route to a task on overlays, so such a task is reached from its own network namespace. */
  const reach = (taskId: string): Sockets => {
    if (isolation.network(taskId) === "") return localSockets;
    const leader = table.pid(taskId);
    if (leader === null) throw unavailable("the task does not run");
    const pid = innerProcess(leader);
    return dialer.socketsOf(pid, isolation.enterNetwork?.(taskId, pid));
  };
  const pauses = new ProcessPauses(join(dir, "pauses"), { clock, log, table, worker: dir });
  const freezeParts = { clock, log, reflinks: systemReflinks, pause: pauses.pause.bind(pauses) };
  // The scope only removes clones that an earlier swarmd has left. If this one exits first, the next goes on with that.
  const cleanup = new Scope(new AbortController().signal);
  const freezes = new Freezes(join(dir, "clones"), freezeParts, cleanup);
  const roots = new TaskRoots(join(dir, "roots"));
  const modules: ProcessModules = {
    pauses,
    clock,
    log,
    anonymousDir: (taskId) => roots.anonymousDir(taskId),
    table,
    logs,
    isolation,
    starts: new Limit(options.startsMax ?? STARTS_MAX),
    worker: dir,
    dialer,
    ports: new TaskPorts(join(dir, PORTS_DIR), { clock, log, reach }),
    covers: new CoverWatch({ clock, log, table, isolation }),
    volumes: new Volumes(join(dir, "volumes"), freezes),
  };
  // Deleting a large volume must not delay the adoption of tasks.
  modules.volumes.finishRemovals().catch((error: unknown) => {
    log.warn({ err: error }, "the files of a removed volume are left");
  });
  const data = { volumes: [modules.volumes] };
  return Object.assign(new ProcessRuntime(options.node, launcher, modules), { data });
}
