import type { JSX } from "preact";
import {
  currentTask,
  hasFailed,
  isWanted,
  reasonOf,
  type Slot,
} from "../../contract/views/swarm.ts";
import { containerRemarks } from "../../contract/views/task-containers.ts";
import { ago } from "../../lib/ago.ts";
import type { Task } from "../../contract/api/types.ts";
import { taskState } from "../core/states.ts";
import { clockText } from "../core/text.ts";
import { nodeLink } from "../route.ts";
import { StateLabel } from "../ui/state.tsx";
import { Table, type Column } from "../ui/table.tsx";
import { TerminalLink } from "./terminal.tsx";

type NodeNames = ReadonlyMap<string, string>;

/** The task's own reason for its state, or the exit code of one that has failed. */
export function whyOf(task: Task): string {
  const exit = task.Status.ContainerStatus?.ExitCode;
  return reasonOf(task) || (hasFailed(task) && exit ? `exit code ${exit}` : "");
}

export function taskColumns<T>(taskOf: (row: T) => Task, now: number): readonly Column<T>[] {
  const timeOf = (row: T): string => taskOf(row).Status.Timestamp ?? taskOf(row).UpdatedAt;
  return [
    {
      title: "State",
      key: (row) => taskOf(row).Status.State,
      cell: (row) => <StateLabel {...taskState(taskOf(row))} />,
    },
    {
      title: "Since",
      class: "minor",
      key: timeOf,
      cell: (row) => <time title={clockText(timeOf(row))}>{ago(timeOf(row), now)}</time>,
    },
  ];
}

/** Why the slot's task waits or has ended, and on request its other tasks. */
function Details({ tasks, now }: { tasks: readonly Task[]; now: number }): JSX.Element {
  const current = currentTask(tasks);
  const others = tasks.filter((task) => task !== current).toReversed();
  const failed = [current, others[0]].find((task) => task && hasFailed(task));
  const text = (current && whyOf(current)) || (failed && whyOf(failed));
  const summary = <span class={failed ? "short" : "quiet"}>{text || `${others.length} more`}</span>;
  if (others.length === 0) return text ? summary : <></>;
  return (
    <details>
      <summary>{summary}</summary>
      {others.map((task) => (
        <p key={task.ID}>
          <StateLabel {...taskState(task)} /> {ago(task.Status.Timestamp, now)} {whyOf(task)}
        </p>
      ))}
    </details>
  );
}

function Containers({ task }: { readonly task: Task }): JSX.Element {
  return (
    <>
      {task.Containers?.map((one) => (
        <div key={one.Name} title={one.Image}>
          {one.Name}: <span class={one.State === "failed" ? "short" : "quiet"}>{one.State}</span>{" "}
          <span class="quiet">{containerRemarks(one)}</span>{" "}
          {one.State === "running" && <TerminalLink task={task} container={one.Name} />}
        </div>
      ))}
    </>
  );
}

/** One row for each slot of a service, with its current task. */
export function SlotTable(props: {
  readonly outdated: ReadonlySet<string> | undefined;
  readonly slots: readonly Slot[];
  readonly names: NodeNames;
  readonly now: number;
}): JSX.Element {
  const { outdated, slots, names, now } = props;
  const rows = slots.flatMap((slot) => {
    const task = currentTask(slot.tasks);
    return task ? [{ ...slot, task }] : [];
  });
  type Row = (typeof rows)[number];
  const isMixed = slots.some(({ tasks }) =>
    tasks.some((one) => isWanted(one) && outdated?.has(one.ID)),
  );
  const nodeOf = ({ task }: Row): string => names.get(task.NodeID ?? "") ?? "";
  const slotCell = ({ place, task }: Row): JSX.Element => {
    const age = outdated?.has(task.ID) ? "old" : "new";
    return (
      <>
        {names.has(place) ? "–" : place} {isMixed && <span class={`badge ${age}`}>{age}</span>}
      </>
    );
  };
  const columns: readonly Column<Row>[] = [
    { title: "Slot", key: ({ place }) => names.get(place) ?? place, cell: slotCell },
    {
      title: "Node",
      key: nodeOf,
      cell: (row) => nodeOf(row) && <a href={nodeLink(row.task.NodeID ?? "")}>{nodeOf(row)}</a>,
    },
    ...taskColumns<Row>(({ task }) => task, now),
    ...(rows.some(({ task }) => task.Containers)
      ? [{ title: "Containers", cell: ({ task }: Row) => <Containers task={task} /> }]
      : []),
    { title: "Details", class: "rest", cell: ({ tasks }) => <Details tasks={tasks} now={now} /> },
    { title: "Terminal", class: "tools", cell: ({ task }) => <TerminalLink task={task} /> },
  ];
  return (
    <div class="scrolled" tabIndex={0} role="group" aria-label="Slots">
      <Table columns={columns} rows={rows} idOf={({ place }) => place} empty="It has no tasks." />
    </div>
  );
}
