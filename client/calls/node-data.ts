/** The data that leaves the swarm with a node. */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { isReplacedName } from "../../contract/local-volume.ts";
import { messageOf, unavailable } from "../../lib/errors.ts";
import type { Requests } from "../api.ts";
import { userText } from "../../contract/views/inventory.ts";
import { listVolumes } from "./inventory.ts";

/** Maximum number of volumes to list per node; the rest are counted. */
const NAMED_MAX = 20;

export interface NodeData {
  /** The node's volume copies whose data may exist nowhere else. Those that services need come first. */
  readonly copies: readonly NodeVolume[];
  /**
   * If the machine has joined the swarm again as a new node: that node's ID. It takes over the copies that are not
   * listed.
   */
  readonly rejoinedAs?: string | undefined;
  /** An opaque value for these copies. Pass it as `seen` when removing the node. */
  readonly fingerprint?: string | undefined;
  /** Why the copies are not known; empty if they are. */
  readonly failure: string;
}

/**
 * Whether the copy is "set aside": superseded, but possibly the last of its data, because it is from before a restore
 * or a newer copy is lost.
 */
function isSetAside({ Name, State, Users, IsProtected, IsEmpty, DeletedAt }: NodeVolume): boolean {
  if (IsEmpty || DeletedAt) return false;
  // The managers have not recorded this copy yet. If a service mounts it, it counts as that service's data.
  if (State === undefined) return isReplacedName(Name) && Users.length === 0;
  return State === "superseded" && (isReplacedName(Name) || IsProtected === true);
}

/** Whether `swarm backup recover` replaces the copy. It leaves out those that no replica would start on. */
export function isRecoverable(copy: NodeVolume): boolean {
  return copy.IsProtected === true && !isSetAside(copy);
}

/** The names of the copies that are set aside, which no move or drain looks at. Throws if the node does not answer. */
export async function readSetAside(api: Requests, node: string): Promise<readonly string[]> {
  const { Volumes, SkippedNodes } = await listVolumes(api, { node, size: false });
  if (SkippedNodes[0]) throw unavailable(SkippedNodes[0].Reason);
  return Volumes.filter(isSetAside).map(({ Name }) => Name);
}

/** Reads the managers' records of a node's volumes, so the node need not answer. A failure is part of the result. */
export async function readNodeData(api: Requests, node: string): Promise<NodeData> {
  try {
    const query = { node, recorded: true, size: false };
    const { Volumes, SkippedNodes, Fingerprint: fingerprint } = await listVolumes(api, query);
    const isLatest = ({ State, IsLocal, DeletedAt }: NodeVolume): boolean =>
      IsLocal && !DeletedAt && State !== "superseded" && State !== "incoming";
    const copies = Volumes.filter(
      (one) => !one.RejoinedAs && (one.IsProtected || isLatest(one) || isSetAside(one)),
    ).toSorted((a, b) => Number(b.IsProtected ?? false) - Number(a.IsProtected ?? false));
    const rejoinedAs = Volumes.find(({ RejoinedAs }) => RejoinedAs)?.RejoinedAs;
    return { copies, rejoinedAs, fingerprint, failure: SkippedNodes[0]?.Reason ?? "" };
  } catch (error) {
    return { copies: [], failure: messageOf(error) };
  }
}

/** A line for each copy, such as `db-data (current): db.1`. */
export function copyLines(copies: readonly NodeVolume[]): readonly string[] {
  const lines = copies.slice(0, NAMED_MAX).map(({ Name, State, Users, IsProtected }) => {
    const others = IsProtected ? "a service may need it" : "no service needs it";
    return `${Name}${State ? ` (${State})` : ""}: ${Users.map(userText).join(", ") || others}`;
  });
  const rest = copies.length - NAMED_MAX;
  return rest > 0 ? [...lines, `and ${rest} more`] : lines;
}
