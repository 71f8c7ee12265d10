/** The data that leaves the swarm with a node. */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { messageOf } from "../../lib/errors.ts";
import type { Requests } from "../api.ts";
import { userText } from "../views/inventory.ts";
import { listVolumes } from "./inventory.ts";

/** Maximum number of volumes to list per node; the rest are counted. */
const NAMED_MAX = 20;

export interface NodeData {
  /** The copies that hold or may hold the latest data, those that services need first. */
  readonly copies: readonly NodeVolume[];
  /** Why they are not known; empty if they are. */
  readonly failure: string;
}

/** Reads the records of a node, which need not answer. A failure is part of the result. */
export async function readNodeData(api: Requests, node: string): Promise<NodeData> {
  try {
    const { Volumes, SkippedNodes } = await listVolumes(api, { node, recorded: true, size: false });
    const copies = Volumes.filter(
      ({ State, IsLocal, DeletedAt, IsProtected }) =>
        IsProtected || (IsLocal && !DeletedAt && State !== "superseded" && State !== "incoming"),
    ).toSorted((a, b) => Number(b.IsProtected ?? false) - Number(a.IsProtected ?? false));
    return { copies, failure: SkippedNodes[0]?.Reason ?? "" };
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
