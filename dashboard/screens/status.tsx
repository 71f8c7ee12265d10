/** The projects and nodes of `swarm status`. */
import type { JSX } from "preact";
import { lastBackupText } from "../../client/views/last-backup.ts";
import { quorumNow } from "../../client/views/quorum.ts";
import { takenDownText, type ProjectStatus, type Status } from "../../client/views/status.ts";
import type { Node } from "../../contract/api/types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { ago } from "../../lib/ago.ts";
import { quorumState, verdictState } from "../core/states.ts";
import { nodeLink, serviceLink, stackLink } from "../route.ts";
import { NodeStateLabel, StateLabel } from "../ui/state.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { SiteLinks } from "./sites.tsx";

/** Maximum numbers of items shown. The least healthy come first, and the rest can be seen on other screens. */
const PROJECTS_MAX = 12;
const NODES_MAX = 12;
const SITES_MAX = 3;

type Row = ProjectStatus & { readonly link: string };

function Addresses({
  row,
  sites,
}: {
  readonly row: Row;
  readonly sites: ReadonlyMap<string, Site>;
}): JSX.Element {
  const { Sites, Ports, link } = row;
  return (
    <>
      <SiteLinks of={Sites.slice(0, SITES_MAX).flatMap(({ URL }) => sites.get(URL) ?? [])} />
      {Sites.length > SITES_MAX && <a href={link}>and {Sites.length - SITES_MAX} more</a>}
      {Ports.length > 0 && (
        <p class="quiet">
          {Ports.length > 1 ? "ports" : "port"} {Ports.join(", ")}
        </p>
      )}
    </>
  );
}

export function ProjectTable(props: {
  readonly status: Status;
  readonly sites: readonly Site[];
  readonly now: number;
}): JSX.Element {
  const { status, now } = props;
  const sites = new Map(props.sites.map((site) => [site.URL, site]));
  const rowsOf = (all: Status["Projects"], linkOf: (name: string) => string): readonly Row[] =>
    all.slice(0, PROJECTS_MAX).map((one) => ({ ...one, link: linkOf(one.Name) }));
  const rows = [...rowsOf(status.Projects, stackLink), ...rowsOf(status.Services, serviceLink)];
  const more = status.Projects.length + status.Services.length - rows.length;
  const columns: readonly Column<Row>[] = [
    {
      title: status.Services.length > 0 ? "Project or service" : "Project",
      class: "wraps",
      cell: (row) => (
        <>
          <a href={row.link}>{row.Name}</a>
          <div class="phone-only">
            <Addresses row={row} sites={sites} />
          </div>
        </>
      ),
    },
    {
      title: "Health",
      class: "wraps",
      cell: ({ Health }) => <StateLabel {...verdictState(Health)} />,
    },
    { title: "Addresses", class: "minor", cell: (row) => <Addresses row={row} sites={sites} /> },
    {
      title: "Release",
      class: "minor",
      cell: ({ Release, ReleaseNote }) =>
        Release &&
        `#${Release.Number}${ReleaseNote ? ` (${ReleaseNote})` : ""}, ${ago(Release.At, now).toLowerCase()}`,
    },
    {
      title: "Last good backup",
      class: "wraps",
      cell: ({ Backup }) => lastBackupText(Backup, now),
    },
  ];
  return (
    <>
      <Table
        columns={columns}
        rows={rows}
        idOf={({ link }) => link}
        empty={
          status.TakenDown.length > 0
            ? "No project is running."
            : "Nothing is deployed. In a folder with a Compose file, run swarm up."
        }
      />
      {more > 0 && <a href="#/services">and {more} more</a>}
      {status.TakenDown.length > 0 && <p>{takenDownText(status.TakenDown)}</p>}
    </>
  );
}

export function NodeLine(props: {
  readonly status: Status;
  readonly nodes: readonly Node[];
}): JSX.Element {
  const { Nodes } = props.status;
  return (
    <ul class="card links" aria-label="Nodes">
      {Nodes.slice(0, NODES_MAX).map(({ ID, Name, Health }) => (
        <li key={ID}>
          <a href={nodeLink(ID)}>{Name}</a> <NodeStateLabel {...verdictState(Health)} />
        </li>
      ))}
      {Nodes.length > NODES_MAX && (
        <li>
          <a href="#/nodes">and {Nodes.length - NODES_MAX} more</a>
        </li>
      )}
      <li>
        <a href="#/managers">Managers</a>{" "}
        <NodeStateLabel {...quorumState(quorumNow(props.nodes))} />
      </li>
    </ul>
  );
}
