import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { ago } from "../../lib/ago.ts";
import type { Change } from "../../contract/api/skep-types.ts";
import { changeTitle } from "../core/names.ts";
import { clockText } from "../core/text.ts";
import { usePage } from "../page-context.ts";
import { serviceLink } from "../route.ts";
import { Command } from "../ui/command.tsx";
import { Filter, Title } from "../ui/layout.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { useAnswer } from "../use-answer.ts";
import type { View } from "./view.ts";

/** Number of recent changes to read. */
const LIMIT = 1_000;

const KINDS = [
  "service",
  "stack",
  "node",
  "secret",
  "config",
  "network",
  "volume",
  "join-token",
  "cluster",
];
const PERIODS = [
  [1, "Last hour"],
  [24, "Last day"],
  [168, "Last week"],
] as const;

const whoOf = ({ Person, Verb }: Change): string => Person || Verb || "unknown";

/** Who changed what, the newest first. */
export function HistoryScreen({ swarm, changes, now }: View): JSX.Element {
  const [kind, setKind] = useState("");
  const [hours, setHours] = useState("");
  const [only, setOnly] = useState("");
  const since = hours === "" ? undefined : String(Math.floor(now / 1000) - Number(hours) * 3600);
  const key = [changes, usePage().done, kind, hours].join();
  const { value, error } = useAnswer(
    "GET /skep/v1/changes",
    { query: { limit: LIMIT, kind, since } },
    key,
  );
  const textOf = (change: Change): string => changeTitle(change, swarm);
  const all = value?.Changes.toSorted((a, b) => b.Version - a.Version) ?? [];
  const rows = all.filter((one) =>
    `${textOf(one)} ${whoOf(one)}`.toLowerCase().includes(only.toLowerCase()),
  );
  const columns: readonly Column<Change>[] = [
    {
      title: "Time",
      cell: ({ Time, Action }) =>
        Action !== "missing" && (
          <time dateTime={Time} title={ago(Time, now)}>
            {clockText(Time)}
          </time>
        ),
    },
    {
      title: "Change",
      cell: (one) =>
        one.Kind === "service" && one.Action !== "remove" ? (
          <a href={serviceLink(one.Name)}>{textOf(one)}</a>
        ) : (
          textOf(one)
        ),
    },
    { title: "By", cell: whoOf },
    {
      title: "Fields",
      class: "minor",
      cell: ({ Fields }) => <span class="quiet">{Fields.join(", ")}</span>,
    },
  ];
  return (
    <>
      <Title text="History">
        <select
          aria-label="Kind"
          value={kind}
          onChange={(event) => setKind(event.currentTarget.value)}
        >
          <option value="">All kinds</option>
          {KINDS.map((one) => (
            <option key={one}>{one}</option>
          ))}
        </select>
        <select
          aria-label="Period"
          value={hours}
          onChange={(event) => setHours(event.currentTarget.value)}
        >
          <option value="">Any time</option>
          {PERIODS.map(([count, name]) => (
            <option key={count} value={count}>
              {name}
            </option>
          ))}
        </select>
        <Filter label="Filter by name or person" value={only} onChange={setOnly} />
      </Title>
      {error !== "" && <p class="banner">{error}</p>}
      {value && (
        <Table
          columns={columns}
          rows={rows}
          idOf={({ Version, ID }) => `${Version} ${ID}`}
          empty="No such changes."
        />
      )}
      {all.length === LIMIT && <Command text={`swarm history --limit ${10 * LIMIT}`} />}
    </>
  );
}
