/** What a history needs of a cluster. The simulation and the whole machines each implement it. */
import type { Finding } from "../../../contract/api/skep-types.ts";
import type { ClusterNode, Disk, Outcome, Watcher } from "../observed.ts";

/** The services of a history, and the volumes that they mount. `side` and `job` share the volume of `db`. */
export const SERVICES = {
  db: { source: "data", replicas: 1 },
  side: { source: "data", replicas: 1 },
  job: { source: "data", replicas: 1 },
  shard: { source: "shard-{{.Task.Slot}}", replicas: 2 },
} as const;

export type ServiceName = keyof typeof SERVICES;

/** The volume of a replica. */
export function volumeOf(service: ServiceName, slot: number): string {
  return SERVICES[service].source.replace("{{.Task.Slot}}", String(slot));
}

/** What stays the same during a history. */
export interface Setup {
  /** Makes the simulation's delays and ids differ. */
  readonly seed: number;
  readonly policy: "start-empty" | "sticky" | "wait";
  /** Scheduled backups are made every minute, and two are kept. */
  readonly schedule: "none" | "live" | "stop";
}

/** A user's command. Nodes are named by their ids; an empty one leaves the choice to Skep. */
export type Request =
  | {
      readonly kind: "deploy";
      readonly service: ServiceName;
      readonly version: number;
      /** A node that a constraint excludes. */
      readonly avoid: string;
    }
  | { readonly kind: "scale"; readonly service: ServiceName; readonly replicas: number }
  | { readonly kind: "rollback" | "stack rm"; readonly service: ServiceName }
  | {
      readonly kind: "move";
      readonly service: ServiceName;
      readonly slot: number;
      readonly node: string;
      readonly overwrite: boolean;
    }
  | { readonly kind: "drain"; readonly node: string; readonly withData: boolean }
  | { readonly kind: "activate" | "node rm" | "recover"; readonly node: string }
  | {
      readonly kind: "backup";
      readonly volume: string;
      readonly node: string;
      readonly stop: boolean;
    }
  | {
      readonly kind: "restore";
      readonly volume: string;
      readonly node: string;
      readonly archive: Buffer;
    }
  | {
      readonly kind: "choose";
      readonly volume: string;
      readonly node: string;
      readonly replica: { readonly service: ServiceName; readonly slot: number } | undefined;
      readonly empty: boolean;
    }
  | { readonly kind: "volume rm"; readonly volume: string; readonly node: string }
  | { readonly kind: "prune"; readonly all: boolean };

/** A row that a replica has written and acknowledged. */
export interface Write {
  readonly row: number;
  readonly service: ServiceName;
  readonly slot: number;
  readonly nodeId: string;
  /** The rows in its volume afterwards. */
  readonly seen: readonly number[];
}

export interface World {
  /** The manager, which also runs tasks, and then the workers. */
  readonly nodes: readonly ClusterNode[];
  readonly isSimulated: boolean;
  /** About how many steps a move reports. */
  readonly stepsPerMove: number;
  run(request: Request, watcher: Watcher): Promise<Outcome>;
  /** What `swarm volume ls --unused` lists. */
  unused(): Promise<readonly { readonly volume: string; readonly node: string }[]>;
  findings(): Promise<readonly Finding[]>;

  /** Makes each running container append a row, even on nodes whose swarmd is not running. */
  write(nextRow: () => number): Promise<readonly Write[]>;
  /** Resolves when it is time to write again, or `signal` aborts. */
  untilWrite(signal: AbortSignal): Promise<void>;
  /** Also works for a node that is off. */
  disk(nodeId: string): Disk;

  sleep(ms: number): Promise<void>;
  /** Waits until the cluster has reacted to what has happened. */
  settle(): Promise<void>;
  /** Resolves when there is a leader again. */
  changeLeader(isKilled: boolean): Promise<void>;
  /** Kills a worker's swarmd, or cuts its power. */
  stop(nodeId: string, isPowerCut: boolean): Promise<void>;
  start(nodeId: string): Promise<void>;
  /** Joins a machine with an empty disk in place of one that is off. */
  replace(nodeId: string): Promise<ClusterNode>;
}
