/** The off-site repository of backups. */

export interface OffsiteRequest {
  /** As restic names it, such as `s3:https://s3.example.com/bucket`. */
  readonly Repository: string;
  readonly Password: string;
  /** Variables for restic's backends, such as `AWS_ACCESS_KEY_ID`. */
  readonly Env?: Readonly<Record<string, string>>;
}

export interface Offsite {
  /** Missing if the swarm makes no off-site copies. */
  readonly Repository?: string | undefined;
  readonly SetAt?: string | undefined;
  /** The swarm's state and all backups of this time are in the repository. */
  readonly CopiedAt?: string | undefined;
  /** When the repository was last checked. */
  readonly CheckedAt?: string | undefined;
  /** No copy expires before it is this old, such as `168h`. */
  readonly MinAge?: string | undefined;
  /** The share of its data that the latest check has read, in percent. */
  readonly ReadPercent?: number | undefined;
  /** All its data has been read since this time, except what was written later. */
  readonly AllReadSince?: string | undefined;
  /** Whether it refuses to delete, so that nothing expires. */
  readonly IsAppendOnly?: boolean | undefined;
  /** Set from when damage is found until a check of all data passes. `Unreadable` names the backups and other snapshots. */
  readonly Damage?:
    | { readonly FoundAt: string; readonly Cause: string; readonly Unreadable: readonly string[] }
    | undefined;
  /** When damage was last repaired. */
  readonly RepairedAt?: string | undefined;
  /** The volumes whose latest copy was a full archive through the leader, each with the reason. */
  readonly FullCopies?: readonly string[] | undefined;
  /** About how many snapshots the repository has. */
  readonly SnapshotCount?: number | undefined;
  /** Why the latest attempt has failed. */
  readonly Error?: string | undefined;
  /** Why some manager could not make the copies as the leader. */
  readonly Warning?: string | undefined;
  /** When this swarm was last restored from a backup of its state. */
  readonly RestoredAt?: string | undefined;
  /** Set from the restore of a lost swarm, at this time, until the repository is set again. */
  readonly RestoringSince?: string | undefined;
}

export interface OffsiteContents {
  /** Whether the swarm makes off-site copies. */
  readonly IsSet: boolean;
  /** The swarm's state and all backups of this time are in the repository. */
  readonly CopiedAt?: string | undefined;
  /** The IDs of the kept images that are in it. */
  readonly ImageIDs: readonly string[];
  /** The services whose latest set is not in the repository, whatever `CopiedAt` says. */
  readonly LackingServiceIDs?: readonly string[] | undefined;
  /** Set while the swarm is being restored from the repository. The other fields then describe the lost swarm. */
  readonly IsRestoring?: boolean | undefined;
  /** @deprecated Never set. */
  readonly AreImagesUnknown?: boolean | undefined;
  /** Set if the repository is a directory that the answering manager does not have on a network file system. */
  readonly IsOnOwnDisk?: boolean | undefined;
}
