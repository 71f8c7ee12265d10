import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { formatPorts } from "../../client/views/ports.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { isJob, serviceName } from "../../contract/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Usage } from "../../contract/api/skep-types.ts";
import { serviceRows, whatRuns, type ServiceRow } from "../core/service-rows.ts";
import { cpusText, sizeText } from "../core/text.ts";
import { measured, partialMark } from "../core/usage.ts";
import { serviceLink, stackLink } from "../route.ts";
import { Filter, Title } from "../ui/layout.tsx";
import { StateLabel } from "../ui/state.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { useUsage } from "./charts.tsx";
import { DeployLink } from "./deploy-link.tsx";
import type { View } from "./view.ts";

/** The states from the worst to the best. */
const TONES = ["bad", "warn", "busy", "good", "idle"];

/** Links to services, separated by commas; `none` without any. */
export function ServiceLinks({ of, none }: { of: readonly Service[]; none: string }): JSX.Element {
  if (of.length === 0) return <span class="quiet">{none}</span>;
  return (
    <span class="list">
      {of.map(serviceName).map((name) => (
        <a key={name} href={serviceLink(name)}>
          {name}
        </a>
      ))}
    </span>
  );
}

function columnsOf(usage: Usage | undefined): readonly Column<ServiceRow>[] {
  const measure = (
    title: string,
    field: "CPUs" | "MemoryBytes",
    text: (value: number) => string,
  ) => {
    const key = ({ service }: ServiceRow): number =>
      measured(usage?.Latest[service.ID], field) ?? -1;
    const cell = (row: ServiceRow): string => {
      if (row.running === 0) return "";
      return key(row) < 0 ? "unknown" : partialMark(usage?.Latest[row.service.ID]) + text(key(row));
    };
    return { title, class: "minor number", key, cell };
  };
  const ports = ({ service }: ServiceRow): string =>
    formatPorts(service.Endpoint?.Ports).replaceAll("*:", "").replaceAll("->", "→");
  return [
    {
      title: "Name",
      key: ({ name }) => name,
      cell: ({ name }) => <a href={serviceLink(name)}>{name}</a>,
    },
    {
      title: "State",
      key: ({ state }) => TONES.indexOf(state.tone),
      cell: ({ state }) => <StateLabel {...state} />,
    },
    {
      title: "Replicas",
      class: "number",
      key: ({ goal }) => goal,
      cell: ({ service, running, goal }) =>
        isJob(service) && goal === 0 ? "" : `${running}/${goal}`,
    },
    {
      title: "Image",
      class: "minor long",
      key: ({ service }) => whatRuns(service),
      cell: ({ service }) => <code title={whatRuns(service)}>{whatRuns(service)}</code>,
    },
    { title: "Ports", class: "minor", key: ports, cell: ports },
    measure("CPUs", "CPUs", cpusText),
    measure("Memory", "MemoryBytes", sizeText),
  ];
}

export function ServiceTable(props: {
  readonly rows: readonly ServiceRow[];
  readonly now: number;
  readonly isGrouped?: boolean;
}): JSX.Element {
  const { value: usage } = useUsage(props.now);
  const group = {
    of: ({ service }: ServiceRow) => stackOf(service),
    head: (name: string) => (
      <>
        Stack <a href={stackLink(name)}>{name}</a>
      </>
    ),
  };
  return (
    <Table
      columns={columnsOf(usage)}
      rows={props.rows}
      idOf={({ service }) => service.ID}
      empty="No services."
      {...(props.isGrouped && { group })}
    />
  );
}

/** All services, grouped by stack. */
export function ServicesScreen({ swarm, findings, now }: View): JSX.Element {
  const [only, setOnly] = useState("");
  const rows = useMemo(() => serviceRows(swarm, findings), [swarm, findings]);
  const shown = rows.filter(({ name, service }) =>
    `${name} ${whatRuns(service)}`.toLowerCase().includes(only.toLowerCase()),
  );
  return (
    <>
      <Title text="Services">
        <Filter label="Filter by name or image" value={only} onChange={setOnly} />
        <DeployLink />
      </Title>
      <ServiceTable rows={shown} now={now} isGrouped />
    </>
  );
}
