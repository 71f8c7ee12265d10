import { ago } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import type { NodeImage, NodeVolume } from "../../lib/docker-api/data-types.ts";
import { copyTag } from "../../lib/docker-api/image.ts";
import { formatBytes } from "../../lib/units.ts";
import { labelReader, labelText } from "./labels.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

/** The host name of the node with that ID. */
type NameOf = (nodeId: string) => string;

/** More nodes are counted in the table, not named. */
const NAMED_NODES_MAX = 8;

/** `image ls`. */
export const IMAGE_LISTING: Listing = {
  table: "{{.Name}}\t{{.ID}}\t{{.CreatedSince}}\t{{.Size}}\t{{.Nodes}}",
  headers: { Name: "IMAGE", ID: "ID", CreatedSince: "CREATED", Size: "SIZE", Nodes: "NODES" },
  quiet: "{{.ID}}",
};

/** The names that users gave the image; failing that, those that it was sent or pulled by. */
function namesOf(copies: readonly NodeImage[]): readonly string[] {
  const tags = copies.flatMap(({ Tags }) => Tags);
  const given = tags.filter((tag) => tag !== copyTag(tag, copies[0]?.ID ?? ""));
  const pulled = copies.flatMap(({ Digests }) => Digests.map((name) => name.replace(/@.*/, "")));
  return [...new Set([given, tags, pulled].find((names) => names.length > 0) ?? ["<none>"])];
}

/** One row for each name of each image, sorted by name, the newest first. */
export function imageRows(
  images: readonly NodeImage[],
  nameOf: NameOf,
  nowMs: number,
): readonly Row[] {
  const byId = new Map<string, NodeImage[]>();
  for (const image of images)
    if (byId.get(image.ID)?.push(image) === undefined) byId.set(image.ID, [image]);
  const rows = [...byId].flatMap(([ID, copies]) => {
    const { Size = 0, CreatedAt = "" } = copies[0] ?? {};
    const Nodes = copies.map(({ NodeID }) => nameOf(NodeID)).toSorted(byName);
    return namesOf(copies).map((Name) => ({
      [OBJECT]: { Name, ID, Size, CreatedAt, Nodes },
      Name,
      ID: ID.replace("sha256:", "").slice(0, 12),
      CreatedSince: ago(CreatedAt, nowMs),
      Size: formatBytes(Size),
      Nodes: Nodes.length > NAMED_NODES_MAX ? `${Nodes.length} nodes` : Nodes.join(", "),
    }));
  });
  return rows.toSorted(
    (a, b) => byName(a.Name, b.Name) || b[OBJECT].CreatedAt.localeCompare(a[OBJECT].CreatedAt),
  );
}

/** `volume ls`. */
export const VOLUME_LISTING: Listing<NodeVolume> = {
  table: "{{.Name}}\t{{.Node}}\t{{.Size}}\t{{.UsedBy}}",
  headers: {
    Name: "NAME",
    Node: "NODE",
    Size: "SIZE",
    UsedBy: "USED BY",
    Runtime: "RUNTIME",
    Labels: "LABELS",
  },
  quiet: "{{.Name}}",
  wide: { RUNTIME: ({ Runtime }) => Runtime, LABELS: ({ Labels }) => labelText(Labels) },
};

/** Whether no task and no container has the volume. */
export function isUnused({ Users, IsMounted }: NodeVolume): boolean {
  return Users.length === 0 && !IsMounted;
}

function usersText(volume: NodeVolume): string {
  if (isUnused(volume)) return "(unused)";
  const names = volume.Users.map(({ Service, Slot }) => (Slot ? `${Service}.${Slot}` : Service));
  return names.toSorted(byName).join(", ") || "(a container)";
}

/** Rows sorted by name and node. */
export function volumeRows(volumes: readonly NodeVolume[], nameOf: NameOf): readonly Row[] {
  return volumes
    .map((volume) => ({
      [OBJECT]: volume,
      Name: volume.Name,
      Node: nameOf(volume.NodeID),
      Size: volume.Size < 0 ? "-" : formatBytes(volume.Size),
      UsedBy: usersText(volume),
      Runtime: volume.Runtime,
      Labels: labelText(volume.Labels),
      Label: labelReader(volume.Labels),
    }))
    .toSorted((a, b) => byName(a.Name, b.Name) || byName(a.Node, b.Node));
}
