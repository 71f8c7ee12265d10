import { existsSync, mkdirSync } from "node:fs";
import { posix } from "node:path";
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import type { Task } from "../../../proto/generated.ts";
import type { DeviceNode } from "../devices.ts";
import { HOST_ACCOUNTS, type AccountFiles, type Identity } from "../identity.ts";
import { networkFiles, overlayFiles, readNodeFile } from "../network-files.ts";
import type { TaskFiles, TaskInterface } from "../runtime.ts";
import { renderTaskFiles, SECRETS_DIR, type PlacedFile, type TaskFileDir } from "../task-files.ts";
import { expand, type TemplateScope } from "../../../model/template.ts";
import { make } from "../../../proto/codec.ts";
import { placeClusterMounts } from "../mounts.ts";
import { isLimited, toLimits, type Cgroups } from "./cgroups.ts";
import { checkMounts, confined } from "./confine.ts";
import type { Cover } from "./covers.ts";
import {
  ISOLATION_LABEL,
  LIMITS_LABEL,
  type Isolation,
  type IsolationRequest,
} from "./isolation.ts";
import { fstabLine, planMounts, pathInRoot, type MountEntry } from "./mount-plan.ts";
import type { NetworkNamespaces } from "./network-namespaces.ts";
import {
  identityOf,
  planProcess,
  privilegesOf,
  processSpec,
  type ProcessPlan,
} from "./process-plan.ts";
import type { RootImages } from "./root-images.ts";
import {
  sandboxEnter,
  sandboxStart,
  type CommandLine,
  type Inside,
  type SandboxPlan,
} from "./sandbox.ts";
import type { TaskRoot, TaskRootRequest, TaskRoots } from "./task-root.ts";
import type { Toolbox } from "./toolbox.ts";
import type { Volumes } from "./volumes.ts";

/** The key under which a task's files lie inside a directory of root's, where no other task of the same user finds them. */
function hiddenKey(taskId: string): string {
  return `${taskId}/own`;
}

export interface SandboxModules {
  readonly dir: string;

  /** Null if there are none that swarmd may write to. */
  readonly cgroups: Cgroups | null;
  readonly volumes: Volumes;
  readonly images: RootImages;
  readonly roots: TaskRoots;
  readonly toolbox: Toolbox;
  readonly networks: NetworkNamespaces;
  readonly fileDir: TaskFileDir;
  readonly cdiDirs: readonly string[];
}

interface SetupTask {
  readonly task: Task;
  readonly scope: TemplateScope;
  readonly plan: ProcessPlan;
}

/** The task with its cluster volumes replaced by their paths on this node. */
function withVolumes(task: Task, files: TaskFiles): Task {
  const process = processSpec(task);
  const mounts = placeClusterMounts(process.mounts, task, files);
  const spec = make("TaskSpec", {
    ...task.spec,
    runtime: "process",
    process: { ...process, mounts },
  });
  return { ...task, spec };
}

/** Runs tasks in sandboxes, and sets up their roots, mounts, limits and networks. Requires swarmd to run as root. */
export class SandboxIsolation implements Isolation {
  readonly labels: Readonly<Record<string, string>>;
  readonly mayEscape = false;
  readonly #modules: SandboxModules;

  constructor(modules: SandboxModules) {
    this.#modules = modules;
    const limits = modules.cgroups ? `cgroup-${modules.cgroups.version}` : "none";
    this.labels = { [ISOLATION_LABEL]: "namespaces", [LIMITS_LABEL]: limits };
  }

  async prepare(request: IsolationRequest): Promise<void> {
    await this.start(request, {});
  }

  async start(
    { task, scope, files, interfaces }: IsolationRequest,
    marks: Readonly<Record<string, string>>,
  ): Promise<CommandLine> {
    const of = this.#plan(withVolumes(task, files), scope, interfaces.length > 0);
    return this.#arrange(of, await this.#write(of, files), interfaces, marks);
  }

  async enter(
    task: Task,
    scope: TemplateScope,
    init: number,
    command: readonly string[],
  ): Promise<CommandLine> {
    const of = this.#plan(task, scope, this.network(task.id) !== "");
    const joined = this.#modules.cgroups?.joinFiles(task.id) ?? [];
    return sandboxEnter(init, joined, await this.#inside(of, command));
  }

  oomKills(taskId: string): number {
    return this.#modules.cgroups?.oomKills(taskId) ?? 0;
  }

  network(taskId: string): string {
    return this.#modules.networks.path(taskId);
  }

  covers(taskId: string): readonly Cover[] {
    return this.#modules.roots.covers(taskId);
  }

  enterMounter(): readonly string[] {
    return [];
  }

  leave(taskId: string): Promise<void> {
    return this.#modules.networks.leave(taskId);
  }

  tasks(): readonly string[] {
    const { cgroups, roots, networks, fileDir } = this.#modules;
    return [...new Set([cgroups, roots, networks, fileDir].flatMap((one) => one?.tasks() ?? []))];
  }

  /** Throws `unavailable` while any of the task's processes runs. */
  async remove(taskId: string): Promise<void> {
    const { cgroups, roots, networks, fileDir } = this.#modules;
    cgroups?.remove(taskId);
    await networks.remove(taskId);
    roots.remove(taskId);
    fileDir.remove(taskId);
  }

  prune(): void {
    this.#modules.images.prune(this.#modules.roots.images());
  }

  /** Checks and expands the task's spec; `onOverlays` says whether it has interfaces on overlays. */
  #plan(task: Task, scope: TemplateScope, onOverlays: boolean): SetupTask {
    return { task, scope, plan: planProcess(task, scope, this.#modules.cdiDirs, onOverlays) };
  }

  async #write({ task, scope, plan }: SetupTask, files: TaskFiles): Promise<readonly PlacedFile[]> {
    const spec = processSpec(task);
    const { secrets, configs } = spec;
    if (secrets.length + configs.length === 0) return [];
    const rendered = renderTaskFiles({ secrets, configs, scope, env: plan.env }, files);
    const owner = identityOf(spec, await this.#accounts(spec));
    return this.#modules.fileDir.write(hiddenKey(task.id), rendered, owner);
  }

  /** The files in which names of users and groups are looked up. Unpacks the root file system if needed. */
  async #accounts({ rootFs }: { readonly rootFs: string }): Promise<AccountFiles> {
    if (rootFs === "") return HOST_ACCOUNTS;
    const image = await this.#modules.images.open(rootFs);
    return { passwd: pathInRoot(image, "/etc/passwd"), group: pathInRoot(image, "/etc/group") };
  }

  /**
   * Creates everything that the task needs and returns the command line that starts it. May be called again.
   * `files` are the task's secrets and configs, `interfaces` its interfaces on overlays.
   */
  async #arrange(
    of: SetupTask,
    files: readonly PlacedFile[],
    interfaces: readonly TaskInterface[],
    marks: Readonly<Record<string, string>>,
  ): Promise<CommandLine> {
    const { task, plan } = of;
    const { networks } = this.#modules;
    const spec = processSpec(task);
    if (spec.readOnly && spec.rootFs === "")
      throw invalid(
        "a read-only root needs a root file system of the process's own (label skep.root-fs)",
      );
    // This comes first, so that nothing is created for a user who is refused.
    const inside = await this.#inside(of);
    const image = spec.rootFs === "" ? "" : await this.#modules.images.open(spec.rootFs);
    const mounts: MountEntry[] = [
      ...(image === "" ? [] : plan.deviceMounts),
      ...(await this.#mounts(of, image, inside.privileges)),
      ...this.#fileMounts(of, files, image),
    ];
    if (image === "") refuseMovedDevices(plan.devices);
    const [first] = interfaces;
    const own = first
      ? overlayFiles(spec, plan.hostname, first, readNodeFile)
      : networkFiles(spec, readNodeFile);
    if (image === "")
      mounts.push(...this.#modules.roots.networkMounts(task.id, own, first !== undefined));
    const root = image === "" ? null : await this.#root(of, { image, mounts, networkFiles: own });
    const sandboxPlan: SandboxPlan = {
      hostname: plan.hostname,
      cgroups: this.#limit(task, root),
      sysctls: plan.sysctls,
      tab: root || mounts.length === 0 ? "" : this.#hostTab(task.id, mounts),
      root,
      network: plan.ownNetwork ? await networks.open(task.id, interfaces) : "",
      ulimits: plan.ulimits,
    };
    return sandboxStart(sandboxPlan, inside, marks);
  }

  /** How to start a program inside the task's sandbox. */
  async #inside({ task, scope, plan }: SetupTask, command = plan.command): Promise<Inside> {
    const spec = processSpec(task);
    let own = privilegesOf(spec, await this.#accounts(spec), this.#forbidden(spec));
    if (task.confinement) {
      const mounts = spec.mounts.map((mount) => ({
        ...mount,
        target: posix.resolve("/", expand(mount.target, scope)),
      }));
      if (spec.rootFs === "") checkMounts(mounts, this.#modules.dir);
      own = await confined(own, spec, task.confinement);
    }
    const groups = [...new Set([...own.groups, ...plan.deviceGroups])];
    return {
      command,
      env: { ...plan.env, ...this.#fileEnv(task) },
      cwd: plan.cwd,
      privileges: { ...own, groups },
      hasRoot: spec.rootFs !== "",
    };
  }

  /** Variables with the directories of secrets and configs. */
  #fileEnv(task: Task): Readonly<Record<string, string>> {
    const { secrets, configs, rootFs } = processSpec(task);
    const paths = this.#modules.fileDir.paths(task.id);
    return {
      ...(secrets.length > 0 && { SKEP_SECRETS_DIR: SECRETS_DIR }),
      ...(configs.length > 0 && { SKEP_CONFIGS_DIR: rootFs === "" ? paths.configs : "/" }),
    };
  }

  /** If no control group confines a task to its devices, it must not be able to create device nodes. */
  #forbidden({ rootFs }: { readonly rootFs: string }): readonly string[] {
    return rootFs !== "" && this.#modules.cgroups?.version !== "v1" ? ["mknod"] : [];
  }

  #hostTab(taskId: string, mounts: readonly MountEntry[]): string {
    const lines = mounts.map((mount) => hostLine(mount));
    return this.#modules.roots.writeTab(taskId, "mounts", lines);
  }

  #limit(task: Task, root: TaskRoot | null): readonly string[] {
    const { cgroups } = this.#modules;
    const limits = toLimits(task.spec?.resources ?? null, root ? root.deviceRules : null);
    if (cgroups) return isLimited(limits) ? cgroups.create(task.id, limits) : [];
    if (!isLimited({ ...limits, devices: null })) return [];
    throw failedPrecondition(
      "this node has no control groups that swarmd may write to: limits cannot be enforced. Mount " +
        "/sys/fs/cgroup for writing",
    );
  }

  #mounts(
    { task, scope }: SetupTask,
    image: string,
    user: Identity,
  ): Promise<readonly MountEntry[]> {
    const { volumes, roots } = this.#modules;
    const contentAt = (target: string): string | null => {
      const path = image === "" ? "" : pathInRoot(image, target);
      return path !== "" && existsSync(path) ? path : null;
    };
    const anonymousDir = roots.anonymousDir(task.id);
    // With a root file system, the image decides whose a new volume is, as for a container.
    const owner = image === "" ? user : undefined;
    const context = { task, volumes, scope, anonymousDir, contentAt, owner };
    return planMounts(processSpec(task).mounts, context);
  }

  /** A task with its own root finds its files where a container would. */
  #fileMounts(
    { task }: SetupTask,
    files: readonly PlacedFile[],
    image: string,
  ): readonly MountEntry[] {
    const bind = { type: "none", options: ["bind", "ro"] };
    if (image !== "")
      return files.map(({ file, path }) => {
        const base = file.kind === "secret" ? SECRETS_DIR : "/";
        const target = posix.resolve(base, file.target.name);
        return { ...bind, source: path, target, isFile: true };
      });
    if (files.length === 0) return [];
    const { fileDir } = this.#modules;
    const { secrets } = fileDir.paths(hiddenKey(task.id));
    const hidden = posix.dirname(secrets);
    // Only in the task's mount namespace do its files take the place of the directory that hides them.
    const own = { ...bind, source: hidden, target: posix.dirname(hidden), isFile: false };
    if (!files.some(({ file }) => file.kind === "secret")) return [own];
    mkdirSync(SECRETS_DIR, { recursive: true, mode: 0o755 });
    return [{ ...bind, source: secrets, target: SECRETS_DIR, isFile: false }, own];
  }

  async #root(
    { task, plan }: SetupTask,
    files: Pick<TaskRootRequest, "image" | "mounts" | "networkFiles">,
  ): Promise<TaskRoot> {
    const toolbox = await this.#modules.toolbox.open();
    const { readOnly } = processSpec(task);
    const request = { ...files, readOnly, cwd: plan.cwd, devices: plan.devices, toolbox };
    return this.#modules.roots.make(task.id, request);
  }
}

/** The fstab line for a mount over the node's own files. */
function hostLine(mount: MountEntry): string {
  if (existsSync(mount.target)) return fstabLine(mount, mount.target);
  throw invalid(
    `mount target ${mount.target} does not exist on this node: make it, or give the process a ` +
      "root file system of its own (label skep.root-fs)",
  );
}

/** A task that uses the node's own files sees the node's devices under their own names only. */
function refuseMovedDevices(devices: readonly DeviceNode[]): void {
  const moved = devices.find(({ host, target }) => host !== target);
  if (moved)
    throw invalid(
      `device ${moved.host} can be ${moved.target} only in a root file system of the process's own`,
    );
}
