/** The JSON of the routes for images and volumes in the whole swarm. */

/** An image in one engine. */
export interface EngineImage {
  readonly ID: string;
  readonly OS: string;
  readonly Architecture: string;
  /** Digests of the uncompressed layers, the lowest first. Empty in the list of all images. */
  readonly Layers: readonly string[];
}

export interface NodeImage extends EngineImage {
  readonly NodeID: string;
  readonly Tags: readonly string[];
  /** `name@sha256:…` in registries. */
  readonly Digests: readonly string[];
  readonly Size: number;
  readonly CreatedAt: string;
  /** When it was last given a name. Not in the list of all images. */
  readonly TaggedAt?: string;
}

export interface NodeVolume {
  readonly NodeID: string;
  readonly Name: string;
  /** `docker` or `process`. */
  readonly Runtime: string;
  /** Bytes on the disk; -1 = not measured. */
  readonly Size: number;
  readonly Labels: Readonly<Record<string, string>>;
  /** Whether it is a directory on the node's disk. */
  readonly IsLocal: boolean;
  /** Whether a container has it, which may be one outside the swarm. */
  readonly IsMounted: boolean;
  readonly Users: readonly {
    readonly Service: string;
    /** 0 in a global service. */
    readonly Slot: number;
    readonly TaskID: string;
  }[];
}

/** A node that is missing from a list. */
export interface UnaskedNode {
  readonly NodeID: string;
  readonly Reason: string;
  /** Whether its swarmd is too old for the request. */
  readonly IsOlder: boolean;
}

/** `GET /skep/v1/images`. */
export interface SwarmImages {
  readonly Images: readonly NodeImage[];
  readonly Unasked: readonly UnaskedNode[];
}

/** `GET /skep/v1/volumes`. */
export interface SwarmVolumes {
  readonly Volumes: readonly NodeVolume[];
  readonly Unasked: readonly UnaskedNode[];
}

/** What a long operation is doing. docs/api.md lists the steps. */
export interface WorkProgress {
  readonly Step: string;
  /** The image, volume or replica. */
  readonly Subject: string;
  /** A host name. */
  readonly Node: string;
  /** Bytes sent in this step so far, and about how many there may be; 0 = unknown. */
  readonly Done: number;
  readonly Total: number;
  /** Only with the step `warning`. */
  readonly Message: string;
}
