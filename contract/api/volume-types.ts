import type { Labels, Stored, Topology } from "./types.ts";

/** A volume of an engine, or of the cluster. */
export interface Volume {
  readonly Name: string;
  readonly Driver: string;
  readonly CreatedAt?: string;
  readonly Labels?: Labels | null;
  readonly Options?: Labels | null;
  readonly Mountpoint: string;
  readonly Scope: string;
  readonly Status?: { readonly Error?: string };
  readonly UsageData?: { readonly Size: number } | null;
  readonly ClusterVolume?: Stored & {
    readonly Spec: ClusterVolumeSpec;
    readonly PublishStatus?: readonly PublishStatus[];
    readonly Info?: {
      readonly CapacityBytes?: number;
      readonly VolumeContext?: Labels;
      readonly VolumeID?: string;
      readonly AccessibleTopology?: readonly Topology[];
    };
  };
}

export interface ClusterVolumeSpec {
  readonly Group?: string;
  readonly AccessMode?: {
    readonly Scope: string;
    readonly Sharing: string;
    readonly MountVolume?: { readonly FsType?: string; readonly MountFlags?: readonly string[] };
    readonly BlockVolume?: object;
  };
  readonly AccessibilityRequirements?: Partial<Record<"Requisite" | "Preferred", Topology[]>>;
  readonly CapacityRange?: { readonly RequiredBytes?: number; readonly LimitBytes?: number };
  readonly Secrets?: readonly { readonly Key: string; readonly Secret: string }[];
  readonly Availability?: string;
}

export interface PublishStatus {
  readonly NodeID?: string;
  readonly State: string;
  readonly PublishContext?: Labels;
}
