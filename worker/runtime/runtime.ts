import type {
  Config,
  EngineDescriptionPlugin,
  PortConfig,
  Resources,
  Secret,
  Task,
  ExtraContainerStatus,
} from "../../proto/generated.ts";
import type { Observation } from "../conditions/damper.ts";
import type { NodeData } from "./node-data.ts";
import type { ProbeFaults } from "./probes/faults.ts";
import type { TaskAccess } from "./task-access.ts";

/** A runtime's capabilities. They become part of the node's description. */
export interface RuntimeDescription {
  /** Names of the runtimes on offer: `docker`, `process`. */
  readonly runtimes: readonly string[];
  /** Version of the engine; empty if there is none. */
  readonly engineVersion: string;
  /** The engine's own labels, for `engine.labels.*` constraints. */
  readonly labels: Readonly<Record<string, string>>;
  readonly plugins: readonly EngineDescriptionPlugin[];
  /** `x86_64`, `aarch64` …, as Docker names them. */
  readonly architecture: string;
  readonly os: string;
  readonly resources: Resources;
}

/** The secrets, configs and cluster volumes that a task may use. */
export interface TaskFiles {
  /** Throws `unavailable` until the managers have sent it. */
  secret(secretId: string): Secret;
  /** Throws `unavailable` until the managers have sent it. */
  config(configId: string): Config;
  /** Path of a cluster volume assigned to the task. Throws `unavailable` while it is not published. */
  volume(volumeId: string): string;
}

/**
 * A task's interface on an overlay: one end of a link whose other end is in the fabric, the network namespace with the
 * node's overlays.
 */
export interface TaskInterface {
  readonly networkId: string;
  /** Name for the engine: that of the network, with a number for each additional subnet. */
  readonly networkName: string;
  /** File that refers to the fabric, the network namespace that has the node's overlays. */
  readonly fabric: string;
  /** The network's VXLAN id. */
  readonly vni: number;
  /** CIDR of the subnet that contains the task's address. */
  readonly subnet: string;
  /** The network's other IPv4 subnets, which the task reaches through this interface too. */
  readonly otherSubnets: readonly string[];
  readonly address: string;
  /** The node's own address on the network: the task's router and DNS server. */
  readonly gateway: string;
  /** If the gateway is in another subnet than the task: the reserved gateway address of the task's subnet. */
  readonly furtherGateway?: string;
  readonly ipv6?: Ipv6Interface;
  readonly mtu: number;
  /** Whether the network has no route to the outside. */
  readonly isInternal: boolean;
  /** Set on the ingress network, with the target ports of the UDP ports that are published there. */
  readonly ingress?: { readonly udpPorts: readonly number[] };
}

export interface Ipv6Interface extends Pick<TaskInterface, "subnet" | "address" | "gateway"> {}

export interface TaskNetwork {
  /** In the order of the task's networks, with the ingress interface last. */
  readonly interfaces: readonly TaskInterface[];
  /**
   * Published ports for a node without overlays: every node forwards them to a port of this node. The runtime picks
   * a port for each and lists it in {@link TaskFacts.ports}.
   */
  readonly nodePorts: readonly PortConfig[];
  /** A process in the fabric of a rootless node, and in its user namespace. @default the node has root */
  readonly namespace?: number;
}

export const NO_NETWORK: TaskNetwork = Object.freeze({ interfaces: [], nodePorts: [] });

/** Those of these TCP target ports on which a task listens; null if it has ended, or if the runtime cannot tell. */
export type ListeningProbe = (ports: readonly number[]) => Promise<readonly number[] | null>;

export interface TaskNetworking {
  /**
   * Returns when every network of the task is set up on this node. Throws `unavailable` with the reason if that
   * takes too long.
   */
  join(signal: AbortSignal): Promise<TaskNetwork>;
  /**
   * If clients may be waiting for the started task, returns when it listens on their ports, or after a timeout.
   * @default returns at once
   */
  untilListening?(probe: ListeningProbe, signal: AbortSignal): Promise<void>;
}

export interface TaskExit {
  /** Exit status; 128 + signal number if a signal ended it. */
  readonly code: number;
  /** Why the end counts as a failure whatever its code (unhealthy, out of memory); empty otherwise. */
  readonly error: string;
}

/**
 * Called with the reason before a running task is stopped; the stop waits until it has resolved. An empty reason means
 * that the task keeps running after all.
 */
export type BeforeStop = (reason: string) => Promise<void>;

export interface TaskFacts {
  /** Id of the container; empty for a process. */
  readonly containerId: string;
  /** 0 if the task is not running. */
  readonly pid: number;
  readonly exitCode: number;
  /** The node's ports that were actually bound: published in host mode, or {@link TaskNetwork.nodePorts}. */
  readonly ports: readonly PortConfig[];
  /** Its volumes that were created with another driver or other options than its spec has. @default none */
  readonly outdatedVolumes?: readonly string[];
  /**
   * The named volumes in which the node keeps the task's anonymous volumes (`ContainerStatus.imageVolumes`).
   * @default none
   */
  readonly imageVolumes?: readonly string[];
  /** Those of `imageVolumes` that have files. @default none */
  readonly filledImageVolumes?: readonly string[];
  /** The targets of writable secrets that were changed on this node, but are in no volume. @default none */
  readonly changedFiles?: readonly string[];
  /**
   * The names of the files and volumes on this node with changes to a writable secret that the task does not have.
   * @default none
   */
  readonly setAsideFiles?: readonly string[];
  /** Whether its processes are frozen. @default false */
  readonly isPaused?: boolean;
  /** Why it must get no new connections although it runs. @default it is ready */
  readonly notReady?: string;
  /** What went wrong while it was stopped. @default nothing */
  readonly warning?: string;
  /** Its init steps and sidecars. @default none */
  readonly extras?: readonly ExtraContainerStatus[];
  /** For a standalone container: see `ContainerStatus`. */
  readonly attached?: { readonly names: readonly string[]; readonly stopped: boolean };
}

/** Called with the facts of a running task when they may have changed; resolves when they are recorded. */
export type OnFacts = (facts: TaskFacts) => Promise<void>;

export interface LogRead {
  /** A sidecar or init step. @default the main container */
  readonly container?: string;
  /** Continue with new lines until the task ends. */
  readonly follow: boolean;
  /** Only the last `tail` lines so far; null = all. */
  readonly tail: number | null;
  /** Nothing older than this, in milliseconds since the epoch; 0 = from the start. */
  readonly sinceMs: number;
  readonly stdout: boolean;
  readonly stderr: boolean;
  /** When the task ended, if it has run and should still have a log. */
  readonly endedAtMs?: number | undefined;
}

export interface LogLine {
  /** RFC 3339 with up to nine decimals, as the runtime recorded it. */
  readonly timestamp: string;
  readonly stream: "stdout" | "stderr";
  /** Without its newline. */
  readonly data: Uint8Array;
  /** Labels and variables of the task that the log driver was configured to add. */
  readonly attrs: Readonly<Record<string, string>>;
}

export const NO_ATTRS: LogLine["attrs"] = Object.freeze({});

/**
 * Runs one task. Every step is idempotent and checks the actual state first: after a restart of swarmd, a new
 * controller of the same task continues where the old one stopped, and never starts a second instance.
 *
 * Errors whose code allows a retry (lib/errors.ts) are temporary, and the step is tried again. All others end the
 * task; those of interruption.ts say that its program is not at fault. A step that was aborted leaves nothing behind that would make the next one fail.
 */
export interface TaskController {
  /** Does everything that can fail before the task's program runs: image, mounts, files, container. */
  prepare(signal: AbortSignal): Promise<void>;
  /** Id of the container that this controller has prepared; undefined if there is none. */
  readonly createdId?: string | undefined;
  /**
   * Returns when the task runs and, if it has a health check, is healthy; see also {@link TaskNetworking.untilListening}.
   * `onFacts` is called before it waits for the health check.
   */
  start(signal: AbortSignal, onFacts?: OnFacts): Promise<void>;
  /**
   * Returns when the task has ended, at once if it already had. A task that becomes unhealthy or loses one of its
   * networks is stopped after `beforeStop`, as others may still send it work.
   */
  wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit>;
  /**
   * Sends the stop signal, waits for the grace period, then kills the task. Returns when no part of it is running, even
   * if none was. `graceNs` overrides the grace period of the spec; with 0 the task is killed at once.
   */
  shutdown(signal: AbortSignal, graceNs?: number): Promise<void>;
  /** Shuts the task down and deletes everything that was kept for it. */
  remove(signal: AbortSignal, graceNs?: number): Promise<void>;
  /** The current facts; null before the task was started, unless a failed start has left an exit code. */
  facts(signal: AbortSignal): Promise<TaskFacts | null>;
  /**
   * `TaskFacts.filledImageVolumes`, read from the disk alone: an engine that shuts down lets its containers save their
   * data, but cannot be asked for `facts` afterwards.
   * @default none
   */
  filledImageVolumes?(): Promise<readonly string[]>;
  /**
   * Like `filledImageVolumes`, for the volumes of changed writable secrets, which belong to `TaskFacts.imageVolumes`.
   * Call it when the task has ended.
   * @default none
   */
  lastFileVolumes?(signal: AbortSignal): Promise<readonly string[]>;
  /** Whether a backup has had the task paused at any time since the monotonic time `sinceMs`. @default never */
  wasFrozenSince?(sinceMs: number): boolean;
  /** The lines in the order they were recorded. Ends when no more will come; throws `not-found` if some are gone. */
  logs(read: LogRead, signal: AbortSignal): AsyncIterable<LogLine>;
  /** Access to the running task: commands, processes, usage, ports. `container` selects a sidecar or init step. */
  taskAccess(container?: string): TaskAccess;
}

export interface RuntimeHealth {
  /** Why it cannot run new tasks; undefined if it can. */
  readonly trouble: Observation | undefined;
  /** Where it keeps images and volumes: its main directory, and then others that may not exist. */
  readonly storage: readonly string[];
  /** Calls the listener when `trouble` has changed; returns the unsubscriber. */
  onChange(listener: () => void): () => void;
}

/** Runs tasks on this node. Nothing in this interface assumes a container engine. */
export interface Runtime {
  describe(signal: AbortSignal): Promise<RuntimeDescription>;
  /**
   * Called before the first controller is created, and again after it failed. Finds what earlier runs left behind:
   * tasks in `known` keep running for their new controllers; all other tasks of this node are ended and removed.
   * With `mayDefer`, a runtime whose engine does not answer returns, and catches up before it changes any task.
   */
  adopt(known: ReadonlySet<string>, signal: AbortSignal, mayDefer?: boolean): Promise<void>;
  /**
   * Without `network`, the task is on none of the cluster's networks. Throws `failed-precondition` or `invalid` if
   * this node cannot run such a task at all.
   */
  controller(task: Task, files: TaskFiles, network?: TaskNetworking): TaskController;
  /**
   * Calls the listener whenever the connection to the engine is back: an engine that restarted has rewritten the
   * host's firewall. Returns the unsubscriber. @default there is no engine
   */
  onEngine?(listener: () => void): () => void;
  /**
   * Calls the listener with the id of each task that was started or is found running, whoever started it. Returns the
   * unsubscriber. @default only controllers can start tasks
   */
  onRunning?(listener: (taskId: string) => void): () => void;
  /** @default the runtime has no dependency that can fail */
  readonly health?: RuntimeHealth | undefined;
  /** @default the runtime has no probes */
  readonly probeFaults?: Pick<ProbeFaults, "detail" | "onChange">;
  /** Its images and volumes. @default none */
  readonly data?: NodeData;
  /** Closes files and connections. Tasks keep running. */
  close(): Promise<void>;
}
