import type { Readable } from "node:stream";
import { invalid } from "../../../lib/errors.ts";
import { callTo, type Api } from "../../../client/api.ts";
import { slotOf } from "../../../contract/views/task-place.ts";
import { readTask } from "../../../client/calls/tasks.ts";
import type { Task } from "../../../contract/api/types.ts";
import { LOG_LABEL } from "../../../contract/sites/site-option.ts";
import { apiOf, givenFlags, UsageError, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { QuietExit } from "../../exit.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { sinceSeconds } from "../../flags/since.ts";
import { FrameReader } from "../../logs/frames.ts";
import { parseLogLine } from "../../../client/logs/line.ts";
import { openLogNames, type LogNameFlags, type LogNames } from "../../logs/names.ts";
import { mayBeInProject } from "../../short-names.ts";
import { findTarget } from "../../task-access/find-task.ts";
import { forAllNames } from "../../verbs/each.ts";
import { type Service } from "../../../contract/api/service-types.ts";

export interface LogFlags extends LogNameFlags {
  readonly container?: string;
  readonly details?: boolean;
  readonly follow?: boolean;
  readonly raw?: boolean;
  readonly since?: string;
  readonly tail?: string;
  readonly timestamps?: boolean;
}

type LogNoun = "SERVICE|TASK" | "TASK";

export function addLogs(parent: SwarmCommand, context: Context, noun: LogNoun): void {
  const whose = noun === "TASK" ? "tasks" : "services or tasks";
  const command = parent.command("logs").description(`Fetch the logs of ${whose}`);
  addNamedFlags(command).actionOnNames(noun, (names, flags: LogFlags) =>
    printNamed(command, noun, names, flags, context),
  );
}

/** `swarm logs`. Without names, it is `swarm compose logs`. */
export function addProjectOrServiceLogs(command: SwarmCommand, context: Context): void {
  addNamedFlags(command.argument("[SERVICE|TASK...]")).action(
    async (names: readonly string[], flags: LogFlags) => {
      if (names.length > 0) return printNamed(command, "SERVICE|TASK", names, flags, context);
      const stray = givenFlags(command).find(
        (flag) => !/^--(follow|since|tail|timestamps)$/.test(flag),
      );
      if (stray) throw invalid(`${stray} needs the name of a service or task`);
      if (!(await mayBeInProject(context)))
        throw new UsageError(
          command,
          "name a service or task, or run this in the folder of a Compose file",
        );
      const { openProject, servicesNamed } = await import("../../compose/project.ts");
      const { printProjectLogs } = await import("../../compose/logs.ts");
      const project = await openProject(command, context);
      await printProjectLogs(project, servicesNamed(project, []), flags, context);
    },
  );
}

function addNamedFlags(command: SwarmCommand): SwarmCommand {
  return addLogFlags(
    command
      .readOnly()
      .addOption(
        textFlag("container", "Show only this container: main, a sidecar or an init step"),
      ),
  );
}

async function printNamed(
  command: SwarmCommand,
  noun: LogNoun,
  names: readonly string[],
  flags: LogFlags,
  context: Context,
): Promise<void> {
  const api = await apiOf(command, context);
  await forAllNames(names, context, async (name) => {
    const source = await (noun === "TASK"
      ? taskSource(await readTask(api, name))
      : findSource(api, name));
    await runLogs(source, flags, api, context);
  });
}

export function addLogFlags(command: SwarmCommand): SwarmCommand {
  return command.addOptions(
    boolFlag("details", "Show extra details provided to logs"),
    boolFlag("f,follow", "Follow log output"),
    boolFlag("no-resolve", "Do not map IDs to Names in output"),
    boolFlag("no-task-ids", "Do not include task IDs in output"),
    boolFlag("no-trunc", "Do not truncate output"),
    boolFlag("raw", "Do not neatly format logs"),
    textFlag(
      "since",
      "Show logs since a timestamp (2013-01-02T13:23:37Z) or a relative time (42m)",
    ),
    textFlag("n,tail", 'Number of lines to show from the end (default "all")'),
    boolFlag("t,timestamps", "Show timestamps"),
  );
}

/** Prints the log of a service or task, until it ends or Ctrl-C. */
export async function runLogs(
  source: Source,
  flags: LogFlags,
  api: Api,
  context: Context,
): Promise<void> {
  if (source.tty && !flags.raw)
    throw invalid("logs of a service with a TTY are only shown with --raw");
  const query = {
    container: flags.container,
    details: flags.raw && !flags.details ? undefined : 1,
    follow: flags.follow ? 1 : undefined,
    requests: source.hasRequests ? 1 : undefined,
    since: flags.since === undefined ? undefined : sinceSeconds(flags.since, context.clock.now()),
    stdout: 1,
    stderr: 1,
    tail: flags.tail ?? "all",
    timestamps: flags.timestamps ? 1 : undefined,
    warnings: 1,
  } as const;
  const stream = await api.stream(callTo(`GET /${source.kind}/:id/logs`, { id: source.id, query }));
  try {
    if (source.tty) await copyRaw(stream, context);
    else await printFrames(stream, flags, openLogNames(api, flags, source.slotDigits), context);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    // Ctrl-C ends a followed log normally.
  }
}

interface Source {
  readonly kind: "services" | "tasks";
  readonly id: string;
  readonly tty: boolean;
  /**
   * Whether the HTTPS proxies log the requests to the service's sites.
   * @default false
   */
  readonly hasRequests?: boolean;
  /** Number of digits of the largest slot, to align the names. */
  readonly slotDigits: number;
}

async function findSource(api: Api, name: string): Promise<Source> {
  const target = await findTarget(api, name);
  if ("task" in target) return taskSource(target.task);
  return serviceSource(target.service);
}

export function serviceSource(service: Service): Source {
  const replicas = service.Spec.Mode?.Replicated?.Replicas ?? 1;
  return {
    kind: "services",
    id: service.ID,
    tty: service.Spec.TaskTemplate.ContainerSpec?.TTY ?? false,
    hasRequests: Boolean(service.Spec.Labels?.[LOG_LABEL]),
    slotDigits: String(replicas).length,
  };
}

function taskSource(task: Task): Source {
  return {
    kind: "tasks",
    id: task.ID,
    tty: task.Spec.ContainerSpec?.TTY ?? false,
    slotDigits: String(slotOf(task) ?? 1).length,
  };
}

async function copyRaw(stream: Readable, { out }: Context): Promise<void> {
  // A chunk may end in the middle of a character.
  const decoder = new TextDecoder();
  for await (const chunk of stream) {
    out.write(decoder.decode(chunk as Buffer, { stream: true }));
    await out.drained();
  }
}

/** Throws {@link QuietExit} at the end when swarmd has reported missing logs. */
async function printFrames(
  stream: Readable,
  flags: LogFlags,
  names: LogNames,
  { out, err }: Context,
): Promise<void> {
  const reader = new FrameReader();
  let isComplete = true;
  for await (const chunk of stream) {
    for (const { stream: kind, payload } of reader.push(chunk as Buffer)) {
      const text = payload.toString();
      if (kind === "error") {
        isComplete = false;
        err.write(`swarm: ${text.trim()}\n`);
        continue;
      }
      const line = flags.raw ? text : await formatLine(text, flags, names);
      (kind === "stderr" ? err : out).write(line);
    }
    await Promise.all([out.drained(), err.drained()]);
  }
  if (!isComplete) throw new QuietExit(1);
}

async function formatLine(text: string, flags: LogFlags, originOf: LogNames): Promise<string> {
  const line = parseLogLine(text, flags.timestamps === true);
  const prefix = await originOf(line);
  const stamp = line.timestamp === undefined ? "" : `${line.timestamp} `;
  const details = flags.details && line.details !== "" ? `${line.details} ` : "";
  const container = line.container ? ` [${line.container}]` : "";
  return `${stamp}${prefix}${container}    | ${details}${line.text}`;
}
