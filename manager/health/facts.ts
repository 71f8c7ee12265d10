import type { RuleException } from "../../contract/api/access-types.ts";
import type { DataOperation, KeptImage, NodeVolume } from "../../contract/api/data-types.ts";
import type { Receiver } from "../../contract/api/notify-types.ts";
import type { Offsite, OffsiteContents } from "../../contract/api/offsite-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { AddressUsage, Host, Manager, NodeTimes } from "../../contract/api/skep-types.ts";
import type { Node, SwarmInfo, Task } from "../../contract/api/types.ts";
import type { Proxy, Site } from "../../contract/sites/site-types.ts";
import type { StackRecord } from "../../contract/api/stack-record-types.ts";

/** What one node knows about itself and its swarm. Unknown or unreadable facts are undefined. */
export interface Facts {
  /** By the leader's clock, if known, because stored times come from that clock. */
  readonly nowMs: number;
  readonly swarm: SwarmInfo;
  /** When the root certificate becomes valid. */
  readonly rootBeginsMs?: number | undefined;
  readonly host?: Host | undefined;
  readonly managers?: readonly Manager[] | undefined;
  readonly nodes?: readonly Node[] | undefined;
  readonly times?: readonly NodeTimes[] | undefined;
  /** The services, including their `ServiceStatus`. */
  readonly services?: readonly Service[] | undefined;
  /** At least the tasks of the slots that need attention. */
  readonly tasks?: readonly Task[] | undefined;
  /** The service and node of the tasks on nodes that report a condition, such as a full disk. */
  readonly placements?: readonly Pick<Task, "NodeID" | "ServiceID">[] | undefined;
  /**
   * The service and node of each task of the services whose database server has the same volume or directory as
   * another's.
   */
  readonly databasePlacements?: Facts["placements"];
  /** Of the nodes that cannot encrypt, the IDs of those with a task on an overlay that has the option `encrypted`. */
  readonly nodesOnEncrypted?: readonly string[] | undefined;
  readonly addressUsage?: AddressUsage | undefined;
  /**
   * The copies, one for each node, of the volumes that need attention. Also undefined if the swarm has no volume
   * records, and for a role that may not list volumes.
   */
  readonly volumes?: readonly NodeVolume[] | undefined;
  /** The images that services need and no registry has. Also undefined for a role that may not list images. */
  readonly keptImages?: readonly KeptImage[] | undefined;
  /** Backups, restores, recoveries and moves. Undefined also for a role that may not list volumes. */
  readonly operations?: readonly DataOperation[] | undefined;
  /** A damaged backup of a removed service, and the state of its repair; empty if there is none. Undefined also for a user who sees only some services. */
  readonly removedBackupDamage?: string | undefined;
  /** Also undefined for users who are not admins. */
  readonly offsite?: Offsite | undefined;
  readonly offsiteContents?: OffsiteContents | undefined;
  readonly proxy?: Proxy | undefined;
  readonly sites?: readonly Site[] | undefined;
  readonly stacks?: readonly StackRecord[] | undefined;
  readonly receivers?: readonly Receiver[] | undefined;
  readonly exceptions?: readonly RuleException[] | undefined;
  /** Whether the findings are read on another machine, so that commands must name this node too. @default false */
  readonly isReadElsewhere?: boolean;
  /** Whether the list of nodes has no leader. The volumes are not read then. @default false */
  readonly isLeaderless?: boolean;
  /** Whether the caller is not an admin of the whole swarm, and so may not see all that is on a node. @default false */
  readonly isLimited?: boolean;
  /** The facts that the caller's role may not read. @default none */
  readonly denied?: readonly string[];
  /** Errors, keyed by the fact that could not be read. */
  readonly failures: Readonly<Record<string, string>>;
}
