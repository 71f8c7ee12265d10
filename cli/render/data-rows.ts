import { isUnused, swarmImages, userName } from "../../contract/views/inventory.ts";
import { ago } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import type { NodeImage, NodeVolume } from "../../contract/api/data-types.ts";
import { isReplacedName } from "../../contract/local-volume.ts";
import { formatBytes } from "../../lib/units.ts";
import { labelReader, labelText } from "./labels.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

type NameOf = (nodeId: string) => string;

/** Maximum number of nodes to name in the table; more are shown as a count. */
const NAMED_NODES_MAX = 8;

export const IMAGE_LISTING: Listing = {
  table: "{{.Name}}\t{{.ID}}\t{{.CreatedSince}}\t{{.Size}}\t{{.Nodes}}",
  headers: { Name: "IMAGE", ID: "ID", CreatedSince: "CREATED", Size: "SIZE", Nodes: "NODES" },
  quiet: "{{.ID}}",
};

/** One row for each name of each image, sorted by name, the newest first. */
export function imageRows(
  images: readonly NodeImage[],
  nameOf: NameOf,
  nowMs: number,
): readonly Row[] {
  return swarmImages(images).map(({ copies, ...image }) => {
    const Nodes = copies.map(({ NodeID }) => nameOf(NodeID)).toSorted(byName);
    return {
      [OBJECT]: { ...image, Nodes },
      Name: image.Name,
      ID: image.ID.replace("sha256:", "").slice(0, 12),
      CreatedSince: ago(image.CreatedAt, nowMs),
      Size: formatBytes(image.Size),
      Nodes: Nodes.length > NAMED_NODES_MAX ? `${Nodes.length} nodes` : Nodes.join(", "),
    };
  });
}

export const VOLUME_LISTING: Listing<NodeVolume> = {
  table: "{{.Name}}\t{{.Node}}\t{{.Size}}\t{{.UsedBy}}\t{{.State}}\t{{.Changed}}",
  headers: {
    Name: "NAME",
    Node: "NODE",
    Size: "SIZE",
    UsedBy: "USED BY",
    State: "STATE",
    Changed: "CHANGED",
    LastUsed: "LAST USED",
    Owner: "OWNER",
    Runtime: "RUNTIME",
    Labels: "LABELS",
  },
  quiet: "{{.Name}}",
  wide: {
    OWNER: ({ Owner = "" }) => Owner,
    "LAST USED": ({ LastUsedAt = "" }) => LastUsedAt,
    RUNTIME: ({ Runtime }) => Runtime,
    LABELS: ({ Labels }) => labelText(Labels),
  },
};

function usersText(volume: NodeVolume): string {
  const { Users, IsMounted, IsProtected } = volume;
  const names = Users.map((user) => {
    const note = user.HasLeft ? " (left)" : user.TaskID === "" ? " (stopped)" : "";
    return userName(user) + note;
  });
  if (names.length > 0) return names.toSorted(byName).join(", ");
  if (IsMounted) return "(a container)";
  if (IsProtected && isReplacedName(volume.Name)) return "(replaced data)";
  return IsProtected ? "(a service mounts this name)" : isUnused(volume) ? "(unused)" : "-";
}

function stateText({ State, Trouble, IsReachable }: NodeVolume): string {
  if (!State) return "-";
  if (Trouble === "unclear") return "unclear";
  if (Trouble === "deleted") return IsReachable ? `${State} (deleted earlier)` : "deleted";
  return IsReachable === false ? `${State} (node away)` : State;
}

/** Rows sorted by name and node. */
export function volumeRows(
  volumes: readonly NodeVolume[],
  nameOf: NameOf,
  nowMs: number,
): readonly Row[] {
  return volumes
    .map((volume) => ({
      [OBJECT]: volume,
      Name: volume.Name,
      Node: volume.Node || nameOf(volume.NodeID),
      Size: volume.Size < 0 ? "-" : formatBytes(volume.Size),
      UsedBy: usersText(volume),
      State: stateText(volume),
      Changed: volume.ChangedAt ? ago(volume.ChangedAt, nowMs) : "-",
      LastUsed: volume.LastUsedAt ? ago(volume.LastUsedAt, nowMs) : "-",
      Owner: volume.Owner ?? "",
      Runtime: volume.Runtime,
      Labels: labelText(volume.Labels),
      Label: labelReader(volume.Labels),
    }))
    .toSorted((a, b) => byName(a.Name, b.Name) || byName(a.Node, b.Node));
}
