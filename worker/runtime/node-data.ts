/** Data that a runtime keeps beyond its tasks, and can transfer to other nodes. */
import type { Readable } from "node:stream";
import type {
  AccessOutput,
  BackupFileWork,
  BuildImageWork,
  LoadImageWork,
  NodeImage,
  ObtainImageRequest,
  StoredBackup,
} from "../../proto/generated.ts";
import type { TransferPort } from "../data/direct/transfer-port.ts";
import type { Freezes } from "./freezes.ts";

/** Asks the leader to transfer a task's image to this node. Returns its id; empty if no node has it. */
export type ObtainImage = (request: ObtainImageRequest, signal: AbortSignal) => Promise<string>;

/** Asks the leader for the ids of those images that nothing in the swarm refers to. */
export type FindUnneeded = (
  images: readonly NodeImage[],
  signal: AbortSignal,
) => Promise<readonly string[]>;

export interface ImageStore {
  /** All images, or the local one that `reference` refers to. */
  list(reference: string, signal: AbortSignal): Promise<readonly NodeImage[]>;
  /** The engine's ids of the images that no registry has and that the leader says are needed. */
  needed(signal: AbortSignal): Promise<readonly string[]>;
  save(id: string, signal: AbortSignal): Promise<Readable>;
  /**
   * How many of an image's lowest layers can be omitted from the archive for {@link load}.
   * @param among the engine's ids of the only images that count
   */
  countKnown(
    layers: readonly string[],
    signal: AbortSignal,
    among?: readonly string[],
  ): Promise<number>;
  /**
   * Loads the archive, verifies that it is the expected image, and tags it. Without an archive, only tags it.
   * @param known what {@link countKnown} told the sender
   */
  load(
    work: LoadImageWork,
    archive: Readable | null,
    signal: AbortSignal,
    known?: number,
  ): Promise<NodeImage>;
  /** Builds an image from the archive of its context, and yields the builder's output, and last the image. */
  build(
    work: BuildImageWork,
    context: Readable,
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array | NodeImage>;
  /** Sets how missing images are obtained and unneeded ones are found, until the returned function is called. */
  usePeers(obtain: ObtainImage, findUnneeded?: FindUnneeded): () => void;
}

export interface StoredVolume {
  readonly name: string;
  /** The directory with its data; empty if it is a file system, or belongs to a plugin. */
  readonly path: string;
  /** The node directory that the volume is bound to. It is backed up, but never written. */
  readonly boundDir?: string;
  /**
   * The data directory of an anonymous volume whose files are moved into this volume when their container has stopped.
   */
  readonly source?: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  /** Whether a running or starting container uses it. For tasks, the leader knows that anyway. */
  readonly isMounted: boolean;
  /** Whether a stopped standalone container uses it. @default false */
  readonly hasStoppedContainer?: boolean;
  /** Whether its data is on a file server, in memory or with a plugin. */
  readonly isRemote: boolean;
  /** For a task's anonymous volume: the task, and the mount target in its container. */
  readonly mount?: { readonly taskId: string; readonly target: string } | undefined;
}

/** The volumes of one runtime. Each local one is a directory in a directory of its own, all on one file system. */
export interface VolumeStore {
  /** `docker` or `process`. */
  readonly runtime: string;
  /** @default the runtime cannot pause its tasks */
  readonly freezes?: Freezes | undefined;
  /** All volumes, or the one of that name. */
  list(name: string, signal: AbortSignal): Promise<readonly StoredVolume[]>;
  /** Creates an empty local volume, unless there is one of that name. */
  create(name: string, labels: StoredVolume["labels"], signal: AbortSignal): Promise<void>;
  /** Removes a volume if it exists. */
  remove(name: string, signal: AbortSignal): Promise<void>;
}

export interface BackupStore {
  /** Whether the operator has chosen their directory. */
  readonly isChosen: boolean;
  /** The backups of one service; empty = all services. */
  list(service: string): Promise<readonly StoredBackup[]>;
  /** Throws `exhausted` unless that many bytes can be stored. */
  mustHaveRoom(bytes: number): Promise<void>;
  /** Stores a backup durably and atomically. */
  write(
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void>;
  /** Like {@link write}, but the backup is neither listed nor read until {@link finishDraft}. */
  writeDraft(
    backup: StoredBackup,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<void>;
  /** With `replaces`, the draft takes the place of the stored backup. Throws `not-found` if there is none then. */
  finishDraft(id: string, signal: AbortSignal, replaces?: boolean): Promise<void>;
  /** Removes the drafts of the same replica and volume as `id`. */
  discardDrafts(id: string, signal: AbortSignal): Promise<void>;
  /** The content of a backup. Throws at the end if it differs from what was stored. */
  read(id: string, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Removes a backup if it exists. */
  remove(id: string, signal?: AbortSignal): Promise<void>;
  /** One of the steps that make or copy an incremental backup. */
  treeStep(
    work: BackupFileWork,
    input: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncIterable<AccessOutput>;
}

export interface NodeData {
  /** Added by the node, not by a runtime. */
  readonly backups?: BackupStore | undefined;
  /** Added by the node too. */
  readonly transfers?: TransferPort | undefined;
  /** Undefined on a node without a container engine. */
  readonly images?: ImageStore | undefined;
  readonly volumes: readonly VolumeStore[];
}
