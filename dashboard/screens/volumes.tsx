import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { isUnused, userName, userText } from "../../contract/views/inventory.ts";
import { nodeName, type Swarm } from "../../contract/views/swarm.ts";
import { ago } from "../../lib/ago.ts";
import type { DataOperation, NodeVolume } from "../../contract/api/data-types.ts";
import { incomingName, isAnonymousName } from "../../contract/local-volume.ts";
import { volumeActions } from "../actions/volume.ts";
import { browserClock } from "../browser-clock.ts";
import { mounterOf, volumeTitle } from "../core/names.ts";
import { copyState } from "../core/states.ts";
import { sizeText } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { nodeLink, serviceLink } from "../route.ts";
import { Card, Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { actionsColumn, Table, textColumn, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import { BackupSets, isBesideBackups, Operations } from "./backups.tsx";
import { Findings } from "./findings.tsx";
import { SkippedNodes } from "./skipped-nodes.tsx";
import type { View } from "./view.ts";

/** The end of an operation has no event, so the list is read again at this interval while a volume is busy. */
const BUSY_MS = 3_000;
/** How long a move that has succeeded is shown. One that has failed stays until the replica's next move. */
const MOVED_MS = 3_600_000;

function withoutUsers(volume: NodeVolume): string {
  if (volume.IsBusy) return "";
  if (volume.IsMounted) return "a container";
  if (volume.IsProtected) return "a service may need it";
  return isUnused(volume) ? "unused" : "";
}

function stateOf(volume: NodeVolume): JSX.Element | undefined {
  const state = volume.IsBusy
    ? ({ tone: "busy", text: "being copied" } as const)
    : copyState(volume);
  return state && <StateLabel {...state} />;
}

/** The volume's name. On a phone, which has no room for the State column, its state is shown below it. */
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

/** A sentence for each volume in use whose data another node is receiving. */
function movesIn(
  volumes: readonly NodeVolume[],
  nodeOf: (volume: NodeVolume) => string,
): readonly string[] {
  const busy = volumes.filter(({ IsBusy }) => IsBusy);
  return busy.flatMap((from) => {
    const isTarget = ({ Name, NodeID }: NodeVolume): boolean =>
      Name === incomingName(from.Name) && NodeID !== from.NodeID;
    const to = busy.find(isTarget);
    // The receiving volume is `NAME.skep-incoming`. A restore of several replicas fills one on each replica's node, so
    // it is no move if that node uses a volume NAME of its own.
    const isUsedThere = busy.some(
      ({ Name, NodeID, Users }) => NodeID === to?.NodeID && Name === from.Name && Users.length > 0,
    );
    return to && from.Users.length > 0 && !isUsedThere
      ? `Volume ${from.Name} is being moved from ${nodeOf(from)} to ${nodeOf(to)}.`
      : [];
  });
}

/**
 * The volumes of all nodes, and their backups. Both are expensive to list, so they are read again only after an action,
 * and while a volume is busy.
 */
export function VolumesScreen({ swarm, findings, now }: View): JSX.Element {
  const { done } = usePage();
  const [round, setRound] = useState(0);
  const answer = useAnswer(
    "GET /skep/v1/volumes",
    { query: { size: true, partial: true } },
    `${done} ${round}`,
  );
  const volumes = answer.value?.Volumes ?? [];
  useEffect(
    () =>
      volumes.some(({ IsBusy }) => IsBusy)
        ? browserClock.after(BUSY_MS, () => setRound((before) => before + 1))
        : undefined,
    [answer],
  );
  const backups = useAnswer("GET /skep/v1/volume-backups", {}, done);
  // A volume of the same name may hold other data, so the backup's `DataID` has to match too.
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
  const isShownMove = ({ Kind, ServiceID, Phase, Until = "" }: DataOperation): boolean =>
    Kind === "move" &&
    swarm.services.some(({ ID }) => ID === ServiceID) &&
    (Phase !== "succeeded" || now - Date.parse(Until) < MOVED_MS);
  return (
    <>
      <Title text="Volumes" />
      <Findings swarm={swarm} findings={findings.filter(({ Code }) => Code.startsWith("volume"))} />
      <SkippedNodes {...answer} />
      <Operations now={now} isShown={isShownMove} />
      {movesIn(volumes, nodeOf).map((text) => (
        <p key={text} class="outcome">
          {text}
        </p>
      ))}
      {answer.value && (
        <Table columns={columns} rows={volumes} idOf={idOf} empty="No node has a volume." />
      )}
      <Card title="Backups">
        <Operations now={now} isShown={isBesideBackups} />
        <BackupSets answer={backups} services={swarm.services} />
      </Card>
    </>
  );
}
