import type { JSX } from "preact";
import { namesText } from "../../lib/counted.ts";
import { swarmImages, usesImage, type SwarmImage } from "../../contract/views/inventory.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { sizeText } from "../core/text.ts";
import { Title } from "../ui/layout.tsx";
import { ageColumn, Table, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import { ServiceLinks } from "./services.tsx";
import { SkippedNodes } from "./skipped-nodes.tsx";
import type { View } from "./view.ts";

export function ImagesScreen({ swarm, now }: View): JSX.Element {
  const answer = useAnswer("GET /skep/v1/images", {}, "");
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const columns: readonly Column<SwarmImage>[] = [
    { title: "Name", key: ({ Name }) => Name, cell: ({ Name }) => Name },
    {
      title: "ID",
      class: "minor",
      cell: ({ ID }) => <code>{ID.replace("sha256:", "").slice(0, 12)}</code>,
    },
    { title: "Size", class: "number", key: ({ Size }) => Size, cell: ({ Size }) => sizeText(Size) },
    ageColumn("Created", ({ CreatedAt }) => CreatedAt, now),
    {
      title: "Nodes",
      class: "minor",
      key: ({ copies }) => copies.length,
      cell: ({ copies }) =>
        namesText(copies.map(({ NodeID }) => names.get(NodeID) ?? NodeID).toSorted(), 4),
    },
    {
      title: "Used by",
      cell: (image) => (
        <ServiceLinks of={swarm.services.filter((one) => usesImage(one, image))} none="unused" />
      ),
    },
  ];
  return (
    <>
      <Title text="Images" />
      <SkippedNodes {...answer} />
      {answer.value && (
        <Table
          columns={columns}
          rows={swarmImages(answer.value.Images)}
          idOf={({ ID, Name }) => ID + Name}
          empty="No node has an image."
        />
      )}
    </>
  );
}
