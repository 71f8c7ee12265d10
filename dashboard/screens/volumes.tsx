import type { JSX } from "preact";
import { isUnused, userName, userText } from "../../client/views/inventory.ts";
import { nodeName } from "../../client/views/swarm.ts";
import { ago } from "../../lib/ago.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { volumeActions } from "../actions/volume.ts";
import { copyState } from "../core/states.ts";
import { sizeText } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { nodeLink, serviceLink } from "../route.ts";
import { Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { actionsColumn, Table, textColumn, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import { SkippedNodes } from "./skipped-nodes.tsx";
import type { View } from "./view.ts";

function withoutUsers(volume: NodeVolume): string {
  if (volume.IsMounted) return "a container";
  if (volume.IsProtected) return "a service may need it";
  return isUnused(volume) ? "unused" : "";
}

function stateOf(volume: NodeVolume): JSX.Element | undefined {
  const state = copyState(volume);
  return state && <StateLabel {...state} />;
}

/** A phone has no room for the column of states. */
function nameOf(volume: NodeVolume): JSX.Element {
  return (
    <>
      {volume.Name}
      <div class="phone-only">{stateOf(volume)}</div>
    </>
  );
}

function usersOf(volume: NodeVolume): JSX.Element {
  if (volume.Users.length === 0) return <span class="quiet">{withoutUsers(volume)}</span>;
  return (
    <span class="list">
      {volume.Users.map((user) => (
        <a key={userName(user)} href={serviceLink(user.Service)}>
          {userText(user)}
        </a>
      ))}
    </span>
  );
}

/** The volumes of all nodes. Measuring them is expensive, so they are read again only after an action. */
export function VolumesScreen({ swarm, now }: View): JSX.Element {
  const answer = useAnswer("GET /skep/v1/volumes", { query: { size: true } }, usePage().done);
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const nodeOf = ({ NodeID, Node }: NodeVolume): string => names.get(NodeID) ?? (Node || NodeID);
  const columns: readonly Column<NodeVolume>[] = [
    { title: "Name", key: ({ Name }) => Name, cell: nameOf },
    {
      title: "Node",
      key: nodeOf,
      cell: (one) =>
        names.has(one.NodeID) ? <a href={nodeLink(one.NodeID)}>{nodeOf(one)}</a> : nodeOf(one),
    },
    { title: "State", class: "minor", key: (one) => copyState(one)?.text ?? "", cell: stateOf },
    {
      title: "Size",
      class: "minor number",
      key: ({ Size }) => Size,
      cell: ({ Size }) => (Size < 0 ? "" : sizeText(Size)),
    },
    { title: "Used by", key: ({ Users }) => Users.map(userName).join(), cell: usersOf },
    textColumn("Owner", ({ Owner = "" }) => Owner, "minor"),
    {
      title: "Last used",
      class: "minor",
      key: ({ LastUsedAt = "" }) => LastUsedAt,
      cell: ({ Users, LastUsedAt }) =>
        Users.some(({ TaskID }) => TaskID !== "") ? "Now" : LastUsedAt && ago(LastUsedAt, now),
    },
    actionsColumn((one) => volumeActions(one, swarm)),
  ];
  const idOf = ({ NodeID, Runtime, Name }: NodeVolume): string => `${NodeID} ${Runtime} ${Name}`;
  return (
    <>
      <Title text="Volumes" />
      <SkippedNodes {...answer} />
      {answer.value && (
        <Table
          columns={columns}
          rows={answer.value.Volumes}
          idOf={idOf}
          empty="No node has a volume."
        />
      )}
    </>
  );
}
