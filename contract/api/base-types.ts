/** The parts that several of Docker's objects share. */

/** Version of a cluster object. An update sends it back, and fails when the object has a newer one. */
export interface Version {
  readonly Index: number;
}

/** What every object of the cluster has. */
export interface Stored {
  readonly ID: string;
  readonly Version: Version;
  readonly CreatedAt: string;
  readonly UpdatedAt: string;
}

export interface Driver {
  readonly Name?: string;
  readonly Options?: Labels;
}

export type Labels = Readonly<Record<string, string>>;

/** A published port, in a service's endpoint or a task's status. */
export interface Port {
  readonly Name?: string;
  readonly Protocol?: string;
  readonly TargetPort?: number;
  readonly PublishedPort?: number;
  readonly PublishMode?: string;
  /** Skep's: where it is published; absent = on all addresses. A spec has them in labels (port-labels.ts). */
  readonly HostAddresses?: readonly string[];
}
