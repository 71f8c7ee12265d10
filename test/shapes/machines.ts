/** What is on the simulated machines: programs that behave as their release says, and the storage that they write to. */
import { extname } from "node:path/posix";
import type { SeededRandom } from "../../lib/random.ts";
import { BindSourceState, type Task } from "../../proto/generated.ts";
import type { HostPaths } from "../../worker/data/host-paths.ts";
import { mountsOf, SHARE, type Mounted } from "./sim/mounts.ts";
import type { SimNode } from "./sim/node.ts";
import type { Fate } from "../sim/cluster/fate.ts";
import type { Body } from "../sim/cluster/machine.ts";
import { STACK } from "./shapes.ts";

/** A release is an image tag such as `2-good`. */
export type Quality = "good" | "missing" | "crashes" | "unmigratable";

/** How long a release that crashes serves first. */
const CRASH_AFTER_MS = 3_000;

/** The quality of a release. Tags of other images, such as `17`, are good. */
export function qualityOf(release: string): Quality {
  return (release.split("-")[1] ?? "good") as Quality;
}

function releaseOf({ spec }: Task): string {
  return spec?.runtime === "container" ? spec.container.image.split(":")[1]! : "";
}

/** How a task's program behaves. One that is its own `migrator` fails with its migration, before it is healthy. */
export function fateOf(task: Task, random: SeededRandom, isMigrator: boolean): Fate {
  const quality = qualityOf(releaseOf(task));
  const upTo = (usualMs: number, rareMs: number): number =>
    20 + random.int(random.int(4) === 0 ? rareMs : usualMs);
  const healthyMs = task.jobIteration ? 0 : upTo(1_000, 4_000);
  const exit = (afterMs: number, code: number): Fate["ends"] => ({
    afterMs,
    exit: { code, error: "" },
  });
  let ends: Fate["ends"] = null;
  if (task.jobIteration) ends = exit(upTo(2_000, 8_000), quality === "unmigratable" ? 1 : 0);
  else if (quality === "crashes") ends = exit(healthyMs + CRASH_AFTER_MS, 1);
  else if (quality === "unmigratable" && isMigrator) ends = exit(healthyMs / 2, 1);
  return {
    prepareMs: upTo(1_000, 6_000),
    startMs: upTo(200, 500),
    healthyMs,
    stopMs: upTo(1_000, 9_000),
    unpullable: quality === "missing",
    hangs: false,
    unhealthy: false,
    ends,
    flapsMs: 0,
  };
}

/** A directory or a volume that a program has mounted. */
export interface Storage extends Mounted {
  /** The same for all programs that see the same files. */
  readonly place: string;
  readonly isShared: boolean;
  /** The map that has its rows under `source`. */
  readonly disk: Map<string, readonly number[]>;
}

/** A container, as its machine knows it. */
export interface Program {
  readonly body: Body;
  readonly node: SimNode;
  /** See {@link roleOf}. */
  readonly service: string;
  /** `SERVICE.SLOT` */
  readonly replica: string;
  readonly release: string;
  readonly storages: readonly Storage[];
}

/** A service's name in its shape. One that edits may rename has it in the variable `ROLE`. */
export function roleOf(name = "", variables: readonly string[] = []): string {
  const role = variables.find((one) => one.startsWith("ROLE="));
  return role?.replace("ROLE=", "") ?? name.replace(`${STACK}_`, "");
}

/** See {@link roleOf}. */
export function serviceOf({ serviceAnnotations, spec }: Task): string {
  return roleOf(serviceAnnotations?.name, spec?.runtime === "container" ? spec.container.env : []);
}

/** Whether the program answers requests. */
export function serves({ body }: Program): boolean {
  return body.running && body.phase === "serves" && !body.task.jobIteration;
}

/** Whether a backup keeps the program from writing. */
export function isPaused({ body, node }: Program): boolean {
  return node.freezes.isPaused(body);
}

/** The disks of all nodes, and the file server. */
export class Machines {
  readonly #share: Storage["disk"] = new Map();
  readonly #programs = new WeakMap<Body, Program>();
  readonly #nodes: () => readonly SimNode[];

  constructor(nodes: () => readonly SimNode[]) {
    this.#nodes = nodes;
  }

  hostPathsOf(nodeId: string): HostPaths {
    const isNetwork = (path: string): boolean => path.startsWith(SHARE);
    return {
      networkTest: () => isNetwork,
      inspect: async (path) => {
        const own = this.#nodes().find(({ id }) => id === nodeId)?.disk.paths;
        // A file was copied to every node with the project.
        const isFilled = extname(path) !== "" || (isNetwork(path) ? this.#share : own)?.has(path);
        const state = isFilled ? BindSourceState.FILLED : BindSourceState.EMPTY;
        return { state, isNetwork: isNetwork(path) };
      },
    };
  }

  /** The containers that exist, whether they run or not. */
  programs(): readonly Program[] {
    return this.#nodes().flatMap((node) =>
      [...node.worker.programs.bodies.values()].map((body) => this.#program(node, body)),
    );
  }

  /** Each with the id of its node, or the path of the file server. */
  disks(): readonly (readonly [string, Storage["disk"]])[] {
    const own = this.#nodes().flatMap(({ id, disk }) => [
      [id, disk.paths] as const,
      [id, disk.volumes] as const,
    ]);
    return [[SHARE, this.#share], ...own];
  }

  /** The rows in each volume or directory with that name, by its node or file server. */
  copies(source: string): ReadonlyMap<string, ReadonlySet<number>> {
    const disks = this.disks().filter(([, disk]) => disk.has(source));
    return new Map(disks.map(([owner, disk]) => [owner, new Set(disk.get(source))]));
  }

  /** The rows in the volumes that restores have put aside, each with its node. */
  replaced(source: string): readonly (readonly [string, ReadonlySet<number>])[] {
    return this.#nodes().flatMap(({ id, disk }) =>
      [...disk.volumes]
        .filter(([name]) => name.startsWith(`${source}.skep-replaced-`))
        .map(([, rows]) => [id, new Set(rows)] as const),
    );
  }

  #program(node: SimNode, body: Body): Program {
    const known = this.#programs.get(body);
    if (known) return known;
    const { task } = body;
    const storages = mountsOf(task).map((mount): Storage => {
      const isShared = mount.kind === "shared";
      const isVolume = ["volume", "kept", "file"].includes(mount.kind);
      const disk = isShared ? this.#share : node.disk[isVolume ? "volumes" : "paths"];
      return { ...mount, place: `${isShared ? SHARE : node.id}:${mount.source}`, isShared, disk };
    });
    const service = serviceOf(task);
    const replica = `${service}.${task.slot}`;
    const program = { body, node, service, replica, release: releaseOf(task), storages };
    this.#programs.set(body, program);
    return program;
  }
}
