import { createInterface } from "node:readline";
import { containerKey } from "../../../contract/api/extra-containers.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { send, callTo, type Api } from "../../../client/api.ts";
import { CLIENT_HEADER } from "../../../contract/api/extensions.ts";
import { readNames } from "../../../client/calls/names.ts";
import { slotOf } from "../../../contract/views/task-place.ts";
import { tasksOf } from "../../../client/calls/tasks.ts";
import type { Task } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { listOutputFlag } from "../../flags/output.ts";
import { isTableFormat, renderListing, type ListOptions } from "../../render/listing.ts";
import { STATS_LISTING, statsRows, type Measured } from "../../render/stats-rows.ts";
import type { Sample } from "../../../contract/api/skep-types.ts";
import { isRunning } from "../../../client/views/choose-task.ts";
import { findTarget } from "../../task-access/find-task.ts";

/** Clears the screen before the next table is printed. */
const CLEAR = "\u001b[2J\u001b[H";

interface StatsFlags extends ListOptions {
  /** False for `--no-stream`. */
  readonly stream?: boolean;
  /** False for `--no-trunc`. */
  readonly trunc?: boolean;
}

export function addTaskStats(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("stats")
    .readOnly()
    .description("Display the resource usage of running tasks (default: of all services)")
    .argument("[TASK|SERVICE...]");
  command
    .addOption(textFlag("format", "Format output: table, table TEMPLATE, json or TEMPLATE"))
    .addOption(listOutputFlag())
    .addOption(boolFlag("no-stream", "Disable streaming stats and only pull the first result"))
    .addOption(boolFlag("no-trunc", "Do not truncate output"))
    .action(async (names: readonly string[], flags: StatsFlags) => {
      const api = await apiOf(command, context);
      const tasks = await tasksNamed(api, names);
      if (tasks.length === 0) throw failedPrecondition("there are no running tasks");
      await watch(api, tasks, flags, context);
    });
}

async function tasksNamed(api: Api, names: readonly string[]): Promise<readonly Task[]> {
  if (names.length === 0) {
    const all = await send(api, "GET /tasks");
    return all.filter(isRunning);
  }
  const found = new Map<string, Task>();
  for (const name of names) {
    const target = await findTarget(api, name);
    const tasks = "task" in target ? [target.task] : await tasksOf(api, target.service.ID);
    for (const task of tasks) if ("task" in target || isRunning(task)) found.set(task.ID, task);
  }
  return [...found.values()];
}

/** The names of the tasks, without measurements. */
async function unmeasured(api: Api, tasks: readonly Task[]): Promise<Map<string, Measured>> {
  const names = await readNames(api, tasks);
  return new Map(
    tasks.map((task) => {
      const node = names.nodeName(task.NodeID ?? "");
      const name = `${names.serviceName(task.ServiceID ?? "")}.${slotOf(task) ?? node}`;
      return [task.ID, { id: task.ID, name, node }];
    }),
  );
}

/** Whether every task has the two samples that a full row needs, or has reported an error. */
function isComplete(all: Iterable<Measured>): boolean {
  for (const { before, latest } of all) if (!before && !latest?.Error) return false;
  return true;
}

async function watch(
  api: Api,
  tasks: readonly Task[],
  flags: StatsFlags,
  context: Context,
): Promise<void> {
  const measured = await unmeasured(api, tasks);
  const hasSidecars = tasks.some(({ Containers }) => Containers);
  const stream = await api.stream(
    callTo("GET /skep/v1/stats", {
      query: { task: tasks.map(({ ID }) => ID), stream: 1, sidecars: hasSidecars ? 1 : undefined },
      headers: { [CLIENT_HEADER]: context.client },
    }),
  );
  // A second sample of a task starts a new round.
  const sampled = new Set<string>();
  try {
    for await (const line of createInterface({ input: stream })) {
      const sample = JSON.parse(line) as Sample;
      const main = measured.get(sample.TaskID);
      if (!main) continue;
      const key = containerKey(sample.TaskID, sample.Container);
      const known = measured.get(key) ?? {
        id: main.id,
        name: `${main.name} [${sample.Container}]`,
        node: main.node,
      };
      if (sampled.has(key)) {
        if (flags.stream !== false) print([...measured.values()], flags, context);
        sampled.clear();
      }
      sampled.add(key);
      const { latest: before } = known;
      measured.set(key, { ...known, latest: sample, ...(before ? { before } : {}) });
      if (flags.stream === false && isComplete(measured.values())) break;
    }
    print([...measured.values()], flags, context);
  } catch (error) {
    // Ctrl-C ends the command normally.
    if (!context.signal.aborted) throw error;
  } finally {
    stream.destroy();
  }
}

function isTable({ format, output }: StatsFlags): boolean {
  return isTableFormat(format) && (output === undefined || output === "wide");
}

function print(all: readonly Measured[], flags: StatsFlags, { out, err }: Context): void {
  const isStream = flags.stream !== false;
  const isScreen = out.isTTY && isStream && isTable(flags);
  const text = renderListing(STATS_LISTING, statsRows(all, flags.trunc === false), flags);
  // Each round of a stream is a YAML document of its own.
  out.write(`${isScreen ? CLEAR : isStream && flags.output === "yaml" ? "---\n" : ""}${text}`);
  for (const { name, latest } of all)
    if (latest?.Error && (flags.stream === false || isScreen))
      err.write(`swarm: ${name}: ${latest.Error}\n`);
}
