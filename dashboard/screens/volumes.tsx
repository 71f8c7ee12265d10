import type { JSX } from "preact";
import { isUnused, userName, userText } from "../../contract/views/inventory.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import { ago } from "../../lib/ago.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";
import { volumeActions } from "../actions/volume.ts";
import { mounterOf, volumeTitle } from "../core/names.ts";
import { copyState } from "../core/states.ts";
import { sizeText } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { nodeLink, serviceLink } from "../route.ts";
import { Card, Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { actionsColumn, Table, textColumn, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import { BackupSets, Operations } from "./backups.tsx";
import { Findings } from "./findings.tsx";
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
function nameOf(volume: NodeVolume, swarm: Swarm): JSX.Element {
  return (
    <>
      <span title={volume.Name}>{volumeTitle(volume, swarm)}</span>
      <div class="phone-only">{stateOf(volume)}</div>
    </>
  );
}

function usersOf(volume: NodeVolume, swarm: Swarm): JSX.Element {
  const mounter = volume.Users.length === 0 && mounterOf(volume, swarm);
  if (mounter) return <a href={serviceLink(mounter)}>{mounter}</a>;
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

/** The volumes of all nodes, and their backups. Both are expensive to list, so they are read again only after an action. */
export function VolumesScreen({ swarm, findings, now }: View): JSX.Element {
  const { done } = usePage();
  const answer = useAnswer("GET /skep/v1/volumes", { query: { size: true, partial: true } }, done);
  const backups = useAnswer("GET /skep/v1/volume-backups", {}, done);
  // A volume of the same name may hold other data, so the lineage has to match.
  const lastBackup = ({ Name, DataID }: NodeVolume): string => {
    const times = (backups.value?.Backups ?? [])
      .filter((one) => one.Volume === Name && one.DataID === DataID && !one.IsSetIncomplete)
      .map(({ CreatedAt }) => CreatedAt);
    return times.length > 0 ? ago(times.toSorted().at(-1), now) : "none found";
  };
  const names = new Map(swarm.nodes.map((node) => [node.ID, nodeName(node)]));
  const nodeOf = ({ NodeID, Node }: NodeVolume): string => names.get(NodeID) ?? (Node || NodeID);
  const columns: readonly Column<NodeVolume>[] = [
    {
      title: "Name",
      // Unnamed volumes come last.
      key: ({ Name }) => `${Number(isAnonymousName(Name))} ${Name}`,
      cell: (one) => nameOf(one, swarm),
    },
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
    {
      title: "Used by",
      key: ({ Users }) => Users.map(userName).join(),
      cell: (one) => usersOf(one, swarm),
    },
    textColumn("Owner", ({ Owner = "" }) => Owner, "minor"),
    {
      title: "Last used",
      class: "minor",
      key: ({ LastUsedAt = "" }) => LastUsedAt,
      cell: ({ Users, LastUsedAt }) =>
        Users.some(({ TaskID }) => TaskID !== "") ? "Now" : LastUsedAt && ago(LastUsedAt, now),
    },
    { title: "Last backup", class: "minor", cell: (one) => backups.value && lastBackup(one) },
    actionsColumn((one) => volumeActions(one, swarm)),
  ];
  const idOf = ({ NodeID, Runtime, Name }: NodeVolume): string => `${NodeID} ${Runtime} ${Name}`;
  return (
    <>
      <Title text="Volumes" />
      <Findings swarm={swarm} findings={findings.filter(({ Code }) => Code.startsWith("volume"))} />
      <SkippedNodes {...answer} />
      {answer.value && (
        <Table
          columns={columns}
          rows={answer.value.Volumes}
          idOf={idOf}
          empty="No node has a volume."
        />
      )}
      <Card title="Backups">
        <Operations now={now} />
        <BackupSets answer={backups} services={swarm.services} />
      </Card>
    </>
  );
}
