import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  writeFileSync,
  appendFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { isErrnoException, tryOr } from "../../../lib/errno.ts";
import { failedPrecondition, unavailable } from "../../../lib/errors.ts";
import type { ResourceRequirements } from "../../../proto/generated.ts";

export type Controller = "cpu" | "memory" | "pids" | "devices";

/** A file of a control group and the value to write to it. */
export interface Setting {
  readonly controller: Controller;
  readonly file: string;
  readonly value: string;
  /** Whether the task may run if the kernel does not have this file. */
  readonly optional?: boolean;
}

interface CgroupVersion {
  readonly name: "v1" | "v2";
  readonly controllers: readonly Controller[];
  /** Directory of the controller's hierarchy, below the root. */
  hierarchy(controller: Controller): string;
  /**
   * Makes the controller available to children of `base`; returns false if the kernel does not have it. Throws
   * `failed-precondition` if it cannot be delegated.
   */
  enable(root: string, base: string, controller: Controller): boolean;
  settings(limits: TaskLimits): readonly Setting[];
  /** The file with the line `oom_kill <count>`. */
  readonly oomFile: string;
}

const CPU_PERIOD_US = 100_000;
/** The smallest quota that the kernel accepts. */
const CPU_QUOTA_MIN_US = 1_000;

function quotaUs(nanoCpus: number): number {
  return Math.max(CPU_QUOTA_MIN_US, Math.round((nanoCpus / 1e9) * CPU_PERIOD_US));
}

/** Each controller has its own hierarchy. */
const V1: CgroupVersion = {
  name: "v1",
  controllers: ["cpu", "memory", "pids", "devices"],
  hierarchy: (controller) => controller,
  enable: (root, _base, controller) => existsSync(join(root, controller, "cgroup.procs")),
  settings({ nanoCpus, memoryBytes, swapBytes, swappiness, pids, devices }) {
    const settings: Setting[] = [];
    const set = (controller: Controller, file: string, value: number | string, optional = false) =>
      settings.push({ controller, file: `${controller}.${file}`, value: String(value), optional });
    if (nanoCpus > 0) {
      set("cpu", "cfs_period_us", CPU_PERIOD_US);
      set("cpu", "cfs_quota_us", quotaUs(nanoCpus));
    }
    if (memoryBytes > 0) {
      set("memory", "limit_in_bytes", memoryBytes);
      const swap = swapBytes ?? memoryBytes;
      const both = swap < 0 ? -1 : memoryBytes + swap;
      set("memory", "memsw.limit_in_bytes", both, swapBytes === null);
    }
    if (swappiness !== null) set("memory", "swappiness", swappiness);
    if (pids > 0) set("pids", "max", pids);
    if (devices) {
      set("devices", "deny", "a");
      for (const rule of devices) set("devices", "allow", rule);
    }
    return settings;
  },
  oomFile: "memory.oom_control",
};

function handDown(dir: string, controller: Controller): void {
  try {
    appendFileSync(join(dir, "cgroup.subtree_control"), `+${controller}`);
  } catch (error) {
    if (!isErrnoException(error)) throw error;
    // The kernel allows a group either processes or children with controllers.
    const hint =
      error.code === "EBUSY" ? ": move the processes that are in it to a group below" : "";
    throw failedPrecondition(
      `the control group ${dir} cannot delegate its ${controller} controller (${error.code})${hint}`,
      { cause: error },
    );
  }
}

/**
 * One hierarchy for all controllers. Version 2 has no files for devices (it needs a BPF program): a task is confined to
 * the devices in its /dev because it cannot create device nodes.
 */
export const V2: CgroupVersion = {
  name: "v2",
  controllers: ["cpu", "memory", "pids"],
  hierarchy: () => ".",
  enable(root, base, controller) {
    const offered = readFileSync(join(root, "cgroup.controllers"), "latin1").trim().split(" ");
    if (!offered.includes(controller)) return false;
    mkdirSync(join(root, base), { recursive: true });
    let dir = root;
    for (const name of ["", ...base.split("/")]) {
      dir = join(dir, name);
      handDown(dir, controller);
    }
    return true;
  },
  settings({ nanoCpus, memoryBytes, swapBytes, swappiness, pids }) {
    if (swappiness !== null)
      throw failedPrecondition(
        "memory swappiness cannot be set for one task with control groups v2",
      );
    const settings: Setting[] = [];
    if (nanoCpus > 0) {
      const value = `${quotaUs(nanoCpus)} ${CPU_PERIOD_US}`;
      settings.push({ controller: "cpu", file: "cpu.max", value });
    }
    if (memoryBytes > 0) {
      const swap = swapBytes ?? memoryBytes;
      settings.push(
        { controller: "memory", file: "memory.max", value: String(memoryBytes) },
        {
          controller: "memory",
          file: "memory.swap.max",
          value: swap < 0 ? "max" : String(swap),
          optional: swapBytes === null,
        },
      );
    }
    if (pids > 0) settings.push({ controller: "pids", file: "pids.max", value: String(pids) });
    return settings;
  },
  oomFile: "memory.events",
};

/** The resource limits of one task; 0 = no limit. */
export interface TaskLimits {
  readonly nanoCpus: number;
  readonly memoryBytes: number;
  /** Swap on top of memory; -1 = unlimited, null = as much as memory, which is Docker's default. */
  readonly swapBytes: number | null;
  /** 0 to 100; null = the machine's setting. */
  readonly swappiness: number | null;
  readonly pids: number;
  /** The only devices that the task may use, as `c 10:229 rwm`; null = all. */
  readonly devices: readonly string[] | null;
}

/** The limits in a task's resource requirements. Reservations concern the scheduler only. */
export function toLimits(
  requirements: ResourceRequirements | null,
  devices: readonly string[] | null,
): TaskLimits {
  const { nanoCpus = 0, memoryBytes = 0, pids = 0 } = requirements?.limits ?? {};
  const swappiness = requirements?.memorySwappiness?.value ?? -1;
  return {
    nanoCpus,
    memoryBytes,
    swapBytes: requirements?.swapBytes?.value ?? null,
    swappiness: swappiness < 0 ? null : swappiness,
    pids,
    devices,
  };
}

export function isLimited(limits: TaskLimits): boolean {
  const { nanoCpus, memoryBytes, swappiness, pids, devices } = limits;
  return nanoCpus > 0 || memoryBytes > 0 || swappiness !== null || pids > 0 || devices !== null;
}

export interface CgroupsOptions {
  /** @default /sys/fs/cgroup */
  readonly root?: string;
  /** Directory below `skep` in each hierarchy, for all tasks of this worker. */
  readonly name: string;
}

/**
 * The control groups of this worker's tasks: `skep/<name>/<task>` in each hierarchy, like those of an engine below
 * `docker`. A task without limits has none.
 */
export class Cgroups {
  readonly version: "v1" | "v2";
  readonly #version: CgroupVersion;
  readonly #root: string;
  readonly #base: string;

  constructor(options: CgroupsOptions, version: CgroupVersion) {
    this.#root = options.root ?? DEFAULT_ROOT;
    this.#base = join("skep", options.name);
    this.#version = version;
    this.version = version.name;
  }

  /**
   * Creates the groups of a task and sets its limits. Returns the files to which a process writes 0 to join the
   * groups. Throws `failed-precondition` for a limit that this kernel does not support.
   */
  create(taskId: string, limits: TaskLimits): readonly string[] {
    const settings = this.#version.settings(limits);
    const dirs = new Set<string>();
    for (const setting of settings) {
      this.#require(setting.controller);
      const dir = this.#dir(setting.controller, taskId);
      mkdirSync(dir, { recursive: true });
      dirs.add(dir);
      this.#write(dir, setting);
    }
    return [...dirs].map((dir) => join(dir, "cgroup.procs"));
  }

  /** The number of the task's processes that the kernel killed because memory ran out. */
  oomKills(taskId: string): number {
    const path = join(this.#dir("memory", taskId), this.#version.oomFile);
    if (!existsSync(path)) return 0;
    return Number(/^oom_kill (\d+)$/m.exec(readFileSync(path, "latin1"))?.[1] ?? 0);
  }

  /** Removes the groups of a task. Throws `unavailable` while they contain a process. */
  remove(taskId: string): void {
    for (const dir of this.#dirs(taskId)) {
      try {
        rmdirSync(dir);
      } catch (error) {
        if (isErrnoException(error, "ENOENT")) continue;
        throw unavailable(`the control group ${dir} is still in use`, { cause: error });
      }
      removeEmpty(dirname(dir));
    }
  }

  tasks(): readonly string[] {
    const bases = new Set(this.#version.controllers.map((name) => this.#dir(name, "")));
    const found = [...bases]
      .filter((dir) => existsSync(dir))
      .flatMap((dir) =>
        readdirSync(dir, { withFileTypes: true }).filter((entry) => entry.isDirectory()),
      );
    return [...new Set(found.map(({ name }) => name))];
  }

  /** The files to which a process writes 0 to join the task's groups. */
  joinFiles(taskId: string): readonly string[] {
    return this.#dirs(taskId)
      .map((dir) => join(dir, "cgroup.procs"))
      .filter((path) => existsSync(path));
  }

  #dirs(taskId: string): readonly string[] {
    return [...new Set(this.#version.controllers.map((name) => this.#dir(name, taskId)))];
  }

  #dir(controller: Controller, taskId: string): string {
    return join(this.#root, this.#version.hierarchy(controller), this.#base, taskId);
  }

  #require(controller: Controller): void {
    if (this.#version.enable(this.#root, this.#base, controller)) return;
    throw failedPrecondition(
      `this node's kernel has no ${controller} controller in its control groups (${this.version}): ` +
        "boot one that has it, or remove the limit",
    );
  }

  #write(dir: string, { file, value, optional }: Setting): void {
    try {
      writeFileSync(join(dir, file), value);
    } catch (error) {
      if (optional && isErrnoException(error, "ENOENT", "EACCES", "EPERM")) return;
      throw failedPrecondition(`the limit ${file} = ${value} cannot be set on this node`, {
        cause: error,
      });
    }
  }
}

const DEFAULT_ROOT = "/sys/fs/cgroup";

/** Removes the directory shared by all tasks of a worker once it is empty. */
function removeEmpty(dir: string): void {
  tryOr(() => rmdirSync(dir), undefined, "ENOTEMPTY", "EBUSY");
}

/** Opens the control groups of this host; null if there are none that swarmd may write to. */
export function openCgroups(options: CgroupsOptions): Cgroups | null {
  const root = options.root ?? DEFAULT_ROOT;
  const version = existsSync(join(root, "cgroup.controllers")) ? V2 : V1;
  try {
    accessSync(join(root, version.hierarchy("memory")), constants.W_OK);
  } catch {
    return null;
  }
  return new Cgroups(options, version);
}
