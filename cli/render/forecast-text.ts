import { counted } from "../../lib/counted.ts";
import type {
  Lack,
  NodeLoss,
  NodeVerdict,
  ServicePlan,
  TaskVerdicts,
} from "../../contract/api/skep-types.ts";
import { printable, printableLines } from "./printable.ts";
import { renderTable } from "./table.ts";

const PORTS_MAX = 10;

function state({ State, Message, Err, WaitsFor }: TaskVerdicts): string {
  const waits = WaitsFor ? `It waits for ${printable(WaitsFor)}.\n` : "";
  return `${State}${Err || Message ? `: ${printable(Err || Message)}` : ""}\n${waits}`;
}

/**
 * The scheduler's filter is shown as `data`. The API calls it `sticky-volumes`, although it applies to other data too.
 */
function filterName(filter: string): string {
  return filter === "sticky-volumes" ? "data" : filter;
}

function lastChoiceText({ LastChoice }: NodeVerdict): string {
  return LastChoice ? ` as the last choice (${LastChoice.join(", ")})` : "";
}

/** `swarm task why`: each node with the requirements it does not meet, and the smallest change that would help. */
export function whyText(verdicts: TaskVerdicts): string {
  const rows = verdicts.Nodes.flatMap((node) => {
    const here = node.NodeID === verdicts.NodeID ? `${node.Hostname} *` : node.Hostname;
    if (node.Lacks.length === 0) return [[here, `fits${lastChoiceText(node)}`]];
    const row = ({ Filter, What, Needed, Available }: Lack, at: number): readonly string[] => [
      at === 0 ? here : "",
      filterName(Filter),
      What,
      Needed,
      Available,
    ];
    return node.Lacks.map(row);
  });
  const table = renderTable([["NODE", "FILTER", "WHAT", "NEEDED", "AVAILABLE"], ...rows]);
  const { SmallestChange: way, Wait } = verdicts;
  const ends = Wait && [`To end the wait: ${Wait.Next}`, ...Wait.Alternatives].join("\n");
  const fit = ends
    ? `\n${printableLines(ends)}\n`
    : way && `\nIt would fit if you: ${printable(way)}\n`;
  const ports = portLines(verdicts).map((line) => `${line}\n`);
  return `${state(verdicts)}\n${table}${fit}${ports.length === 0 ? "" : `\n${ports.join("")}`}`;
}

/** Lists published ports that cannot be reached on every node; empty without problems. */
export function portLines({ PortTroubles = [] }: TaskVerdicts): readonly string[] {
  if (PortTroubles.length === 0) return [];
  const more = PortTroubles.length - PORTS_MAX;
  return [
    "Published ports that do not work everywhere:",
    ...PortTroubles.slice(0, PORTS_MAX).map((text) => `  ${printable(text)}`),
    ...(more > 0 ? [`  and ${more} more`] : []),
  ];
}

/** `swarm task why-not`: the same for one node, in sentences. */
export function whyNotText(verdicts: TaskVerdicts): string {
  return printableLines(nodeVerdict(verdicts));
}

function nodeVerdict(verdicts: TaskVerdicts): string {
  const [node] = verdicts.Nodes;
  if (!node) return "";
  const { Hostname, Lacks, ServiceTasks, Tasks } = node;
  if (node.NodeID === verdicts.NodeID) return `The task is on ${Hostname}.\n`;
  if (Lacks.length === 0)
    return (
      `The task fits on ${Hostname}${lastChoiceText(node)}, which has ${counted(Tasks, "other task")}, ` +
      `${ServiceTasks} of them of the same service; the scheduler preferred another node.\n`
    );
  const lines = Lacks.map(
    (lack) =>
      `  ${filterName(lack.Filter)}: ${lack.What} ${lack.Needed} is needed, there is ${lack.Available}\n`,
  );
  const way = Lacks.map((lack) => lack.Change).join(", and ");
  return `The task does not fit on ${Hostname}:\n${lines.join("")}It would if you: ${way}\n`;
}

export function planText(plan: ServicePlan): string {
  const { Kept, Replaced, Removed, Waiting, Explanation } = plan;
  const changes = [
    `${counted(Kept, "task")} kept`,
    `${Replaced} replaced`,
    `${Removed} removed`,
    `${plan.Placements.reduce((sum, { Tasks }) => sum + Tasks, 0)} placed`,
    ...(plan.Preempted
      ? [`${counted(plan.Preempted, "task")} with a lower priority preempted`]
      : []),
  ].join(", ");
  const rows = plan.Placements.map(({ Hostname, Tasks }) => [Hostname, String(Tasks)]);
  const table = rows.length === 0 ? "" : `\n${renderTable([["NODE", "NEW TASKS"], ...rows])}`;
  const waits = Waiting === 0 ? "" : `${counted(Waiting, "task")} would wait: `;
  const waiting = Explanation === "" ? "" : `\n${waits}${printable(Explanation)}\n`;
  const { WithoutData: slots = [] } = plan;
  const empty =
    slots.length === 0
      ? ""
      : `\n${counted(slots.length, "replica")} would start without the data in local volumes or directories: see "swarm volume ls".\n`;
  const order = plan.Replacement ? `\n${printableLines(plan.Replacement.join("\n"))}\n` : "";
  return `${changes}\n${table}${order}${waiting}${empty}\nNothing was changed.\n`;
}

export function whatIfText({ Services, KeepsQuorum, Unreached = [] }: NodeLoss): string {
  const cuts = Unreached.map(
    ({ Hostname, Addr, From }) =>
      `${printable(`If ${Hostname} leads next, these nodes are cut off, because they do not reach ${Addr}: ${From.join(", ")}`)}.\n`,
  );
  const quorum = KeepsQuorum
    ? cuts.join("")
    : "The swarm would lose quorum: nothing could be changed.\n";
  if (Services.length === 0) return `${quorum}No service has tasks there.\n`;
  const rows = Services.map((fate) => {
    const { Name, ServiceID, Untouched, Moved, Lost, Preempted, Explanation, KeepsMinimum } = fate;
    const afterLoss = KeepsMinimum ? "degraded" : "no";
    const ifMoved = fate.NeedsEviction
      ? "after evict"
      : Moved > 0 && fate.Volumes
        ? "without data"
        : fate.Replicas?.some(({ MayWait }) => MayWait)
          ? "unless it saves"
          : "yes";
    const why = [
      Lost > 0 && KeepsMinimum && "keeps its skep.min-available",
      Preempted && `${Preempted} preempted for a higher priority`,
      Explanation,
    ];
    return [
      Name || ServiceID,
      Lost === 0 ? ifMoved : afterLoss,
      ...[Untouched, Moved, Lost].map(String),
      why.filter(Boolean).join("; "),
    ];
  });
  const head = ["SERVICE", "SURVIVES", "UNTOUCHED", "MOVED", "LOST", "WHY"];
  const data = Services.flatMap(({ Name, Volumes = [], Moved }) => {
    const effect = Moved > 0 ? "would start without" : "could not get to";
    return Volumes.length === 0
      ? []
      : [`${printable(`${Name} ${effect} its data in ${Volumes.join(", ")}`)}.\n`];
  });
  const unsaved = Services.flatMap(({ Name, Replicas = [] }) =>
    Replicas.some(({ MayWait }) => MayWait)
      ? `${printable(Name)} would wait for its node if it writes to its image's volume while it stops, as in a drain or a shutdown.\n`
      : [],
  );
  const limits = Services.flatMap(({ BelowMinimum }) =>
    BelowMinimum ? `A planned stop needs --force: ${printable(BelowMinimum)}.\n` : [],
  );
  const notes = [...data, ...unsaved, ...limits].join("");
  return `${quorum}${renderTable([head, ...rows])}${notes && `\n${notes}`}`;
}
