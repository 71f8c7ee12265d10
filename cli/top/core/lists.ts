import { findingsBySubject } from "../../../contract/views/findings.ts";
import { troublesOf } from "../../../contract/views/conditions.ts";
import { counted } from "../../../lib/counted.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { Node, Task } from "../../../contract/api/types.ts";
import { formatBytes } from "../../../lib/units.ts";
import { shellWord } from "../../../lib/words.ts";
import { capacityOf, loadsOf, NO_LOAD } from "../../../client/views/room.ts";
import {
  currentTask,
  isUnplaced,
  nodeName,
  reasonOf,
  restartsOf,
  serviceName,
  slotsOf,
  tasksByNode,
  tasksByService,
  inStateSince,
  type Swarm,
} from "../../../contract/views/swarm.ts";
import type { Finding } from "../../../contract/api/skep-types.ts";
import { humanDuration } from "../../../lib/ago.ts";
import { byName } from "../../../lib/by-name.ts";
import { OBJECT } from "../../render/listing.ts";
import { printable } from "../../render/printable.ts";
import { serviceRows } from "../../render/service-rows.ts";
import { taskName, taskRows } from "../../render/task-rows.ts";

/** What a task uses: CPUs and bytes. Undefined until it is known. */
export interface Usage {
  readonly cpus: number | undefined;
  readonly memory: number | undefined;
}

export interface Known {
  readonly swarm: Swarm;
  readonly findings: readonly Finding[];
  /** By the ids of running tasks. */
  readonly usage: ReadonlyMap<string, Usage>;
  /** The smallest change that would make pending tasks schedulable, by service id. */
  readonly changes: ReadonlyMap<string, string>;
  /** Milliseconds since the epoch. */
  readonly now: number;
}

export interface Subject {
  readonly kind: "node" | "service" | "task";
  readonly id: string;
  readonly name: string;
}

export interface Entry {
  readonly subject: Subject;
  readonly cells: readonly string[];
  /** The full description of the problem; empty if healthy. */
  readonly about: string;
  /** Suggested actions: a label and a command. */
  readonly commands: readonly (readonly [what: string, command: string])[];
}

export interface List {
  readonly titles: readonly string[];
  readonly entries: readonly Entry[];
}

/** The three lists of the first view, in their order. */
export const LIST_NAMES = ["nodes", "services", "waiting"] as const;

export type ListName = (typeof LIST_NAMES)[number];

/** The three lists, and what concerns the whole swarm. */
export interface Lists extends Readonly<Record<ListName, List>> {
  /** Total and unhealthy counts of each kind of object. */
  readonly summary: string;
}

/** Findings (problems that the health checks report) by the id of each object that they are about or affect. */
type BySubject = ReadonlyMap<string, readonly Finding[]>;

const UNKNOWN = "-";

/** Escapes control characters in an entry's user-supplied text. */
function entry(
  subject: Subject,
  cells: readonly string[],
  about: string,
  commands: Entry["commands"],
): Entry {
  return {
    subject,
    cells: cells.map(printable),
    about: printable(about),
    commands: commands.map(([what, command]) => [what, printable(command)]),
  };
}

const textOf = ({ Cause, Evidence }: Finding): string =>
  Evidence === "" ? Cause : `${Cause}: ${Evidence}`;

/** The lists of the first view. Unhealthy entries come first. */
export function listsOf(known: Known): Lists {
  const { findings } = known;
  const bySubject = findingsBySubject(findings);
  const nodes = nodeEntries(known, bySubject);
  const services = serviceEntries(known, bySubject);
  const waiting = waitingEntries(known);
  const ill = (entries: readonly Entry[], word: string): string => {
    const count = entries.filter(({ about }) => about !== "").length;
    return count === 0 ? "" : `, ${count} ${word}`;
  };
  const summary = [
    ...findings
      .filter(({ Subject: { Kind } }) => Kind !== "node" && Kind !== "service")
      .map((finding) => printable(textOf(finding))),
    `${counted(nodes.length, "node")}${ill(nodes, "in trouble")}`,
    `${counted(services.length, "service")}${ill(services, "in trouble")}`,
    counted(waiting.length, "waiting task"),
  ].join(" · ");
  return {
    summary,
    nodes: {
      titles: ["NODE", "STATE", "TASKS", "CPU USED", "RESERVED", "MEMORY USED", "RESERVED"],
      entries: nodes,
    },
    services: { titles: ["SERVICE", "REPLICAS", "RESTARTS", "TROUBLE"], entries: services },
    waiting: { titles: ["WAITING TASK", "SINCE", "REASON"], entries: waiting },
  };
}

function stateOf(node: Node): string {
  const { Status, Spec } = node;
  if (troublesOf(node).length > 0) return "unhealthy";
  return Status.State === "ready" && Spec.Availability !== "active"
    ? Spec.Availability
    : Status.State;
}

/** The sum of the known values; undefined if there are some, and none is known. */
function sum(values: readonly (number | undefined)[]): number | undefined {
  const present = values.filter((value) => value !== undefined);
  if (present.length === 0 && values.length > 0) return undefined;
  return present.reduce((total, value) => total + value, 0);
}

/** With one decimal: `1.5GiB`. */
const bytesText = (bytes: number): string => formatBytes(bytes).replace(/(\.\d)\d+/, "$1");

const cpusText = (cpus: number): string => String(Number(cpus.toFixed(2)));

function nodeEntries({ swarm, usage }: Known, findings: BySubject): readonly Entry[] {
  const loads = loadsOf(swarm);
  const tasks = tasksByNode(swarm.tasks);
  const entries = swarm.nodes.map((node) => {
    const name = nodeName(node);
    const there = tasks.get(node.ID) ?? [];
    const running = there.filter(({ Status }) => Status.State === "running");
    // Of a large swarm, only some tasks are known.
    const used = (key: keyof Usage): number | undefined =>
      swarm.loads ? undefined : sum(running.map(({ ID }) => usage.get(ID)?.[key]));
    const cpus = used("cpus");
    const memory = used("memory");
    const room = loads.get(node.ID) ?? NO_LOAD;
    const all = capacityOf(node);
    const own = findings.get(node.ID) ?? [];
    const word = shellWord(name);
    const isActive = node.Spec.Availability === "active";
    return entry(
      { kind: "node", id: node.ID, name },
      [
        name,
        stateOf(node),
        String(room.count),
        cpus === undefined ? UNKNOWN : cpusText(cpus),
        `${cpusText(room.cpu / 1e9)}/${cpusText(all.cpu / 1e9)}`,
        memory === undefined ? UNKNOWN : bytesText(memory),
        `${bytesText(room.memory)}/${bytesText(all.memory)}`,
      ],
      own.map(textOf).join("; "),
      [
        ...own.slice(0, 1).map(({ Next }) => ["Next", Next] as const),
        isActive
          ? ["Drain", `swarm node drain ${word}`]
          : ["Give it tasks again", `swarm node activate ${word}`],
      ],
    );
  });
  return worstFirst(entries);
}

/** Sorts entries with a problem first, then by name. */
function worstFirst(entries: readonly Entry[]): readonly Entry[] {
  const rank = ({ about }: Entry): number => (about === "" ? 1 : 0);
  return entries.toSorted((a, b) => rank(a) - rank(b) || byName(a.subject.name, b.subject.name));
}

function serviceEntries({ swarm }: Known, findings: BySubject): readonly Entry[] {
  const tasks = tasksByService(swarm.tasks);
  const entries = serviceRows(swarm.services).map((row) => {
    const service = row[OBJECT] as Service;
    const name = serviceName(service);
    const word = shellWord(name);
    const slots = slotsOf(tasks.get(service.ID) ?? []);
    const current = slots.flatMap((slot) => currentTask(slot.tasks) ?? []);
    const restarts = current.reduce((total, task) => total + restartsOf(task), 0);
    const own = findings.get(service.ID) ?? [];
    const replicas = service.Spec.Mode?.Replicated?.Replicas;
    return entry(
      { kind: "service", id: service.ID, name },
      [name, String(row["Replicas"]), String(restarts), own[0]?.Evidence || (own[0]?.Cause ?? "")],
      own.map(textOf).join("; "),
      [
        ...own.slice(0, 1).map(({ Next }) => ["Next", Next] as const),
        ["Restart", `swarm service restart ${word}`],
        ...(replicas === undefined
          ? []
          : [["Scale", `swarm service scale ${word}=${replicas + 1}`] as const]),
      ],
    );
  });
  return worstFirst(entries);
}

const named = <T extends { readonly ID: string }>(
  objects: readonly T[],
  nameOf: (object: T) => string,
): ((id: string) => string) => {
  const names = new Map(objects.map((object) => [object.ID, nameOf(object)]));
  return (id) => names.get(id) ?? id;
};

/** The tasks without a node, those that have waited longest first. */
function waitingEntries({ swarm, changes, now }: Known): readonly Entry[] {
  const view = { serviceName: named(swarm.services, serviceName) };
  return swarm.tasks
    .filter(isUnplaced)
    .toSorted((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt))
    .map((task) => {
      const name = taskName(task, view);
      const reason = reasonOf(task) || task.Status.Message || task.Status.State;
      const change = changes.get(task.ServiceID ?? "") ?? "";
      const about = change === "" ? reason : `${reason}. It would fit if you: ${change}`;
      return entry(
        { kind: "task", id: task.ID, name },
        [name, humanDuration(now - inStateSince(task)).toLowerCase(), about],
        about,
        [["What each node lacks", `swarm task why ${shellWord(name)}`]],
      );
    });
}

/** The tasks of a service, or on a node, as `service ps` and `node ps` list them. */
export function tasksOf({ kind, id }: Subject, { swarm, now }: Known): List {
  const nodeNames = named(swarm.nodes, nodeName);
  const theirs = swarm.tasks.filter(
    (task) => (kind === "node" ? task.NodeID : task.ServiceID) === id,
  );
  const rows = taskRows(theirs, {
    serviceName: named(swarm.services, serviceName),
    nodeName: nodeNames,
    noTrunc: true,
    isTable: true,
    now,
  });
  const entries = rows.map((row) => {
    const task = row[OBJECT] as Task;
    const name = String(row["Name"]);
    const state = String(row["CurrentState"]);
    return entry(
      { kind: "task", id: task.ID, name: name.replace(/^ \\_ /, "") },
      [name, String(row["Node"]), state, reasonOf(task)],
      reasonOf(task),
      [
        ["Explain", `swarm task why ${task.ID}`],
        ["Full output", `swarm task logs ${task.ID}`],
      ],
    );
  });
  return { titles: ["TASK", "NODE", "CURRENT STATE", "ERROR"], entries };
}

/** The entries that contain `filter`, in any letter case. */
export function matching({ titles, entries }: List, filter: string): List {
  const text = filter.toLowerCase();
  if (text === "") return { titles, entries };
  const fits = ({ cells }: Entry): boolean =>
    cells.some((cell) => cell.toLowerCase().includes(text));
  return { titles, entries: entries.filter(fits) };
}
