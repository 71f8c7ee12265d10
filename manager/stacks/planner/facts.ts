/** What the planner is given. */
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { RecordedService, RecordedVolume } from "../../../contract/api/stack-record-types.ts";
import type { PlanEffect } from "../../../contract/api/stack-types.ts";
import type { Stack } from "../../../compose/load.ts";
import { mayMissVolumes } from "./mode.ts";
import type { DataAnswer, DataQuestion } from "./questions.ts";
import { programOf } from "./renames.ts";
import { byName, nameOf, sourcesOf, usesOf, writesOf } from "../../../contract/views/storage.ts";
import type { VolumeNames } from "../../../compose/volume-names.ts";

/** Adds a line to the warnings of the plan. */
export type Warn = (text: string) => void;

/** The user's options and answers for a deployment, in addition to the files. */
export interface DeployChoices {
  /** Removes the services that the files no longer name. @default false */
  readonly prune?: boolean | undefined;
  /** As in Compose, the services of profiles that are off do not count as having left the files. @default false */
  readonly sparesInactive?: boolean | undefined;
  /**
   * The services that have left the files, and may be removed if another service would write to their storage.
   * @default none
   */
  readonly handOver?: readonly string[] | undefined;
  /** Whether every renamed service may be removed when its successor would write to its storage. @default false */
  readonly handsOverRenamed?: boolean | undefined;
  /** The answers for mounts that get other storage, by the present volume, or `*` for all. @default none */
  readonly data?: Readonly<Record<string, DataAnswer>> | undefined;
  /** The volumes or directories on which two services may run the same program, or `*` for all. @default none */
  readonly shared?: readonly string[] | undefined;
  /** The user has named the mode, so the stack may enter or leave Compose mode. @default false */
  readonly changesMode?: boolean | undefined;
  /** Sites in addition to those in the files, like `web=shop.example.com:8000`. @default those of the last deployment */
  readonly https?: readonly string[] | undefined;
  /** Site options in addition to those in the files, like `web.password=users`. @default those of the last deployment */
  readonly httpsOptions?: readonly string[] | undefined;
}

export interface RunningTask {
  readonly nodeId: string;
  /** The spec of the task's service, with the task's own template. */
  readonly spec: ServiceSpec;
}

/** The swarm's backup schedule, and the deployed services whose volumes it saves. */
export interface SwarmBackups {
  readonly schedule: string;
  readonly services: readonly string[];
}

/** What becomes of the mounted files that tasks have changed. */
export interface FilePlan {
  readonly open: readonly DataQuestion[];
  readonly effects: readonly PlanEffect[];
  /** `volumes` hold the changed files. `left` are those among them that the user has chosen to leave behind. */
  readonly volumes: readonly string[];
  readonly left: readonly string[];
}

export interface Facts {
  /** The stack as its files describe it. */
  readonly loaded: Stack;
  /** Maps volume names in the files to the volumes that they stand for. */
  readonly names: VolumeNames;
  /**
   * `loaded` with `names` applied. In an edit of the stack's stored files, its services also include the changes that
   * were made outside the files.
   */
  readonly stack: Stack;
  readonly live: readonly ServiceSpec[];
  /** The specs that unfinished tasks still run, or that an update may roll back to. */
  readonly lagging: readonly ServiceSpec[];
  /** The running tasks. Empty in an edit, and unless a service of a Compose project is global or has both a site and data. */
  readonly running: readonly RunningTask[];
  /** The last specs of removed services. This field and the next two come from the stack's record. */
  readonly removed: readonly ServiceSpec[];
  readonly services: readonly RecordedService[];
  readonly recordedVolumes: readonly RecordedVolume[];
  readonly networkNames: ReadonlyMap<string, string>;
  /** The swarm's volumes; undefined unless {@link needsVolumes}, or if they cannot be listed. */
  readonly volumes: readonly NodeVolume[] | undefined;
  readonly files: FilePlan;
  /** The swarm-wide backup schedule; undefined if there is none. */
  readonly swarmBackups: SwarmBackups | undefined;
  /**
   * On the client's machine: `filled` are the project's non-empty directories, and `engineVolumes` the volumes that
   * Docker Compose has left.
   */
  readonly filled: ReadonlySet<string>;
  readonly engineVolumes: ReadonlySet<string>;
}

/** Whether the plan depends on what is in the swarm's volumes. Listing them asks every node, which most deployments can do without. */
export function needsVolumes({
  stack,
  live,
  removed,
}: Pick<Facts, "stack" | "live" | "removed">): boolean {
  const [before, after] = [sourcesOf(live), sourcesOf(stack.services)];
  const isVolume = (source: string): boolean => !source.startsWith("/");
  const earlier = [...live, ...removed].flatMap(writesOf).map(({ source }) => source);
  if (earlier.some((source) => isVolume(source) && !after.has(source))) return true;
  // Volumes that an image declares appear only in the nodes' list. A service can lose them when its name or program
  // changes, or when a new mount hides them.
  const has = byName(stack.services);
  const mayLoseImageVolumes = (spec: ServiceSpec): boolean => {
    const next = has.get(nameOf(spec));
    if (!next || programOf(next) !== programOf(spec)) return true;
    return usesOf(next).some(({ target }) => !usesOf(spec).some((use) => use.target === target));
  };
  if ((live.length > 0 ? live : removed).some(mayLoseImageVolumes)) return true;
  if (!stack.compose) return mayMissVolumes(stack, live);
  return [...after].some((source) => isVolume(source) && !before.has(source));
}
