import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { nodeName, serviceName } from "../../contract/views/swarm.ts";
import { counted } from "../../lib/counted.ts";
import type { JoinToken } from "../../contract/api/skep-types.ts";
import type { Task } from "../../contract/api/types.ts";
import { addNode, nodeActions, revoke } from "../actions/node.ts";
import { columnsOf, movedFrom, type Column as NodeRow } from "../core/columns.ts";
import { nodeState, roleOf, taskState } from "../core/states.ts";
import { clockText } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { nodeLink, serviceLink } from "../route.ts";
import { Actions, Card, Facts, Filter, Missing, Title } from "../ui/layout.tsx";
import { NodeStateLabel, StateLabel } from "../ui/state.tsx";
import { actionsColumn, Table, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import { Charts, useUsage } from "./charts.tsx";
import { Findings } from "./findings.tsx";
import { Gauge, useSeesPart } from "./node-map.tsx";
import { taskColumns, whyOf } from "./tasks.tsx";
import { TerminalLink } from "./terminal.tsx";
import type { View } from "./view.ts";

const versionOf = ({ node }: NodeRow): string =>
  node.Description.Engine?.Labels?.["skep.version"] ?? "";
const labelsOf = ({ node }: NodeRow): readonly string[] =>
  Object.entries(node.Spec.Labels ?? {}).map((pair) => pair.join("="));

const TOKEN_COLUMNS: readonly Column<JoinToken>[] = [
  { title: "Name", cell: ({ Name, ID }) => Name || ID.slice(0, 12) },
  { title: "Role", cell: ({ Role }) => Role },
  { title: "Used", cell: ({ Uses, UsesMax }) => (UsesMax ? `${Uses} of ${UsesMax}` : Uses) },
  {
    title: "Expires",
    class: "minor",
    cell: ({ ExpiresAt }) => (ExpiresAt ? clockText(ExpiresAt) : "never"),
  },
  actionsColumn((token) => [revoke(token)]),
];

function JoinTokens({ changes }: { readonly changes: number }): JSX.Element {
  const key = `${changes} ${usePage().done}`;
  const { value = [] } = useAnswer(
    "GET /skep/v1/join-tokens",
    { query: { consistency: "recent" } },
    key,
  );
  if (value.length === 0) return <></>;
  return (
    <Card title="Join tokens">
      <Table columns={TOKEN_COLUMNS} rows={value} idOf={({ ID }) => ID} empty="" />
    </Card>
  );
}

export function NodesScreen({ swarm, changes, now }: View): JSX.Element {
  const { may } = usePage();
  const [only, setOnly] = useState("");
  const seesPart = useSeesPart();
  const rows = useMemo(() => columnsOf(swarm), [swarm]);
  const { value: usage } = useUsage(now);
  const gauge = (
    title: string,
    of: "cpu" | "memory",
    field: "CPUs" | "MemoryBytes",
  ): Column<NodeRow> => ({
    title,
    class: "minor",
    key: ({ node }) => usage?.Latest[node.ID]?.[field] ?? 0,
    cell: (row) => <Gauge of={of} column={row} point={usage?.Latest[row.node.ID]} />,
  });
  const columns: readonly Column<NodeRow>[] = [
    {
      title: "Name",
      key: ({ name }) => name,
      cell: ({ node, name }) => <a href={nodeLink(node.ID)}>{name}</a>,
    },
    {
      title: "State",
      key: ({ node }) => nodeState(node).text,
      cell: ({ node }) => <NodeStateLabel {...nodeState(node)} />,
    },
    { title: "Role", key: ({ node }) => roleOf(node), cell: ({ node }) => roleOf(node) },
    {
      title: seesPart ? "Your tasks" : "Tasks",
      class: "number",
      key: ({ allocated }) => allocated.count,
      cell: ({ allocated }) => allocated.count,
    },
    gauge("CPUs", "cpu", "CPUs"),
    gauge("Memory", "memory", "MemoryBytes"),
    { title: "Labels", class: "minor", cell: (row) => labelsOf(row).join(", ") },
    { title: "Version", class: "minor", key: versionOf, cell: versionOf },
  ];
  const shown = rows.filter((row) =>
    [row.name, ...labelsOf(row)].some((text) => text.toLowerCase().includes(only.toLowerCase())),
  );
  return (
    <>
      <Title text="Nodes">
        <Filter label="Filter by name or label" value={only} onChange={setOnly} />
        <Actions of={[addNode(swarm)]} />
      </Title>
      <Table columns={columns} rows={shown} idOf={({ node }) => node.ID} empty="No nodes." />
      {may("GET /skep/v1/join-tokens") && <JoinTokens changes={changes} />}
    </>
  );
}

export function NodeScreen({ id, ...view }: View & { readonly id: string }): JSX.Element {
  const { swarm, findings, now } = view;
  const usage = useUsage(now, { kind: "nodes", id });
  const row = useMemo(() => columnsOf(swarm).find(({ node }) => node.ID === id), [swarm, id]);
  const seesPart = useSeesPart();
  if (!row) return <Missing kind="node" name={id} />;
  const { node, name, tasks, allocated } = row;
  const { Platform, Engine } = node.Description;
  const point = usage.value?.Points.at(-1);
  const names = new Map(swarm.services.map((service) => [service.ID, serviceName(service)]));
  const serviceOf = ({ ServiceID = "" }: Task): string => names.get(ServiceID) ?? "";
  const nameOf = (task: Task): string =>
    [serviceOf(task) || "container", task.Slot].filter(Boolean).join(".");
  const columns: readonly Column<Task>[] = [
    {
      title: "Task",
      key: nameOf,
      cell: (task) =>
        serviceOf(task) ? <a href={serviceLink(serviceOf(task))}>{nameOf(task)}</a> : nameOf(task),
    },
    ...taskColumns<Task>((task) => task, now),
    { title: "Details", class: "minor rest", cell: whyOf },
    { title: "Terminal", class: "tools", cell: (task) => <TerminalLink task={task} /> },
  ];
  const count = seesPart ? `${allocated.count} of your tasks` : counted(allocated.count, "task");
  const about = `${roleOf(node)} with ${count}`;
  const empty = seesPart ? "It has none of your tasks. You cannot see others." : "It has no tasks.";
  const moved =
    node.Status.State === "ready" && node.Spec.Availability !== "drain" ? [] : movedFrom(id, swarm);
  const whereNow = ({ NodeID }: Task): JSX.Element | string => {
    const other = swarm.nodes.find(({ ID }) => ID === NodeID);
    return other ? <a href={nodeLink(other.ID)}>{nodeName(other)}</a> : "waits for a node";
  };
  return (
    <>
      <Title text={name} state={<NodeStateLabel {...nodeState(node)} />} about={about}>
        <Actions of={nodeActions(node, swarm)} />
      </Title>
      <Findings swarm={swarm} findings={findings.filter(({ Subject }) => Subject.ID === id)} />
      <Charts usage={usage} />
      <div class="columns">
        <Card title="Tasks">
          <Table columns={columns} rows={tasks} idOf={({ ID }) => ID} empty={empty} />
          {moved.length > 0 && (
            <Table
              columns={[
                { title: "Replaced task", cell: nameOf },
                { title: "Now on", cell: whereNow },
                { title: "State", cell: (task) => <StateLabel {...taskState(task)} /> },
              ]}
              rows={moved}
              idOf={({ ID }) => ID}
              empty=""
            />
          )}
        </Card>
        <Card title="Machine">
          <Facts
            of={{
              CPUs: [<Gauge key="cpu" of="cpu" column={row} point={point} />],
              Memory: [<Gauge key="memory" of="memory" column={row} point={point} />],
              Address: [node.Status.Addr],
              Platform: [Platform && `${Platform.OS}/${Platform.Architecture}`],
              Skep: [versionOf(row)],
              Engine: [Engine?.EngineVersion],
              Labels: labelsOf(row),
              ID: [id],
            }}
          />
        </Card>
      </div>
    </>
  );
}
