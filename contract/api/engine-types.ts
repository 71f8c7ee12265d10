/** The parts of a Docker Engine's own responses that clients read. */
import type { Labels } from "./types.ts";

export interface ListedContainer {
  readonly Id: string;
  readonly Names: readonly string[];
  readonly Labels: Labels | null;
  readonly Mounts?: readonly { readonly Name?: string; readonly Destination: string }[] | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, unknown>> | null };
}

export interface InspectedContainer {
  readonly NetworkSettings: {
    readonly Networks: Readonly<
      Record<string, { readonly Aliases?: unknown; readonly IPAMConfig?: unknown }>
    > | null;
  };
}

export interface InspectedImage {
  readonly Id: string;
  readonly RepoDigests?: readonly string[] | null;
}

export interface Distribution {
  readonly Descriptor?: { readonly digest?: string; readonly Digest?: string };
  /** Null for a single OCI manifest. */
  readonly Platforms?:
    | readonly {
        readonly architecture?: string;
        readonly os?: string;
        readonly Architecture?: string;
        readonly OS?: string;
      }[]
    | null;
}
