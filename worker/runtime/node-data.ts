/** What a runtime keeps beyond its tasks, and can give to other nodes. */
import type { Readable } from "node:stream";
import type {
  LoadImageWork,
  NodeImage,
  ObtainImageRequest,
  StoredBackup,
} from "../../proto/generated.ts";

/** Has the leader send this node the image of a task. Returns its id; empty if no node has it. */
export type ObtainImage = (request: ObtainImageRequest, signal: AbortSignal) => Promise<string>;

/** Asks the leader for the ids of those images that nothing in the swarm refers to. */
export type FindUnneeded = (
  images: readonly NodeImage[],
  signal: AbortSignal,
) => Promise<readonly string[]>;

export interface ImageStore {
  /** All images, or the one that `reference` means here. */
  list(reference: string, signal: AbortSignal): Promise<readonly NodeImage[]>;
  /** The engine's ids of the images that no registry has and that the leader says are needed. */
  needed(signal: AbortSignal): Promise<readonly string[]>;
  /** The archive of an image. */
  save(id: string, signal: AbortSignal): Promise<Readable>;
  /** How many of an image's lowest layers the archive for {@link load} may lack. */
  countKnown(layers: readonly string[], signal: AbortSignal): Promise<number>;
  /** Loads the archive, checks that it is the expected image, and names it. Without one, the image is there already. */
  load(work: LoadImageWork, archive: Readable | null, signal: AbortSignal): Promise<NodeImage>;
  /** Sets how missing images are obtained and unneeded ones are found, until the returned function is called. */
  usePeers(obtain: ObtainImage, findUnneeded?: FindUnneeded): () => void;
}

export interface StoredVolume {
  readonly name: string;
  /** The directory with its data; empty if it is a file system, or belongs to a plugin. */
  readonly path: string;
  /** The directory of the node that it only refers to. That is backed up, but never written. */
  readonly boundDir?: string;
  readonly labels: Readonly<Record<string, string>>;
  /** Whether a container that runs, or is about to, has it. The leader knows that of tasks anyway. */
  readonly isMounted: boolean;
  /** Whether a stopped container that is no task has it. @default false */
  readonly hasStoppedContainer?: boolean;
  /** Whether its data is on a file server, in memory or with a plugin. */
  readonly isRemote: boolean;
  /** Of an anonymous volume of a task: that task, and where its container has it. */
  readonly mount?: { readonly taskId: string; readonly target: string } | undefined;
}

/** The volumes of one runtime. Each local one is a directory in a directory of its own, all on one file system. */
export interface VolumeStore {
  /** `docker` or `process`. */
  readonly runtime: string;
  /** All volumes, or the one of that name. */
  list(name: string, signal: AbortSignal): Promise<readonly StoredVolume[]>;
  /** Creates an empty local volume, unless there is one of that name. */
  create(name: string, labels: StoredVolume["labels"], signal: AbortSignal): Promise<void>;
  /** Removes a volume if it exists. */
  remove(name: string, signal: AbortSignal): Promise<void>;
}

/** The files of scheduled backups that a node keeps. */
export interface BackupStore {
  /** Whether the operator has chosen their directory. */
  readonly isChosen: boolean;
  /** Those of one service; empty = of all. */
  list(service: string): Promise<readonly StoredBackup[]>;
  /** Throws `exhausted` unless that many bytes can be stored. */
  mustHaveRoom(bytes: number): Promise<void>;
  /** Stores a backup durably, or nothing. */
  write(
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void>;
  /** The content of a backup. Throws at its end if it is not what was stored. */
  read(id: string): AsyncIterable<Uint8Array>;
  /** Removes a backup if it exists. */
  remove(id: string): Promise<void>;
}

export interface NodeData {
  /** Added by the node, not by a runtime. */
  readonly backups?: BackupStore | undefined;
  /** Undefined on a node without a container engine. */
  readonly images?: ImageStore | undefined;
  readonly volumes: readonly VolumeStore[];
}
