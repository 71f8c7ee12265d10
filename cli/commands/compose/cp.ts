import { archiveFrom, archiveInto, copyIn, copyOut } from "../../../client/copy/copy.ts";
import { taskFiles, type TaskFiles } from "../../../client/copy/task-files.ts";
import { isRunning } from "../../../client/views/choose-task.ts";
import type { Task } from "../../../contract/api/types.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { failedPrecondition, invalid, messageOf } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { write } from "../../../lib/stream-write.ts";
import type { SwarmCommand } from "../../command.ts";
import { openProject, serviceNamed } from "../../compose/project.ts";
import { canBeEntered, replicaAt, wantedTasks } from "../../compose/running-tasks.ts";
import type { Context } from "../../context.ts";
import { boolFlag, uintFlag } from "../../flags/option.ts";
import { printable } from "../../render/printable.ts";

interface Flags {
  readonly all?: boolean;
  readonly archive?: boolean;
  readonly followLink?: boolean;
  readonly index?: number;
}

type Paths = readonly [from: string, to: string];

/** As in Docker, a local path with a colon begins with `/` or `.`. */
function split(operand: string): { readonly key: string; readonly path: string } {
  const [, key = "", path = operand] = /^([^./:][^/:]*):(.*)$/s.exec(operand) ?? [];
  return { key, path };
}

async function fetch(
  files: TaskFiles,
  paths: Paths,
  flags: Flags,
  context: Context,
): Promise<void> {
  const { archive = false, followLink: followsLink = false } = flags;
  const keepsOwners = archive && process.getuid?.() === 0;
  const options = { followsLink, keepsOwners };
  if (paths[1] === "-") {
    context.out.requireReader?.();
    for await (const chunk of archiveFrom(files, paths[0], options))
      await write(context.terminal.output, chunk, context.signal);
    return;
  }
  if (archive && !keepsOwners)
    context.err.write("Warning: only root can keep the owners of files. These will be yours\n");
  await copyOut(files, paths, options, `.skep-cp-${newId(await context.random())}`);
}

/** All replicas, or none: one that does not run would silently lack the files. */
function everyReplica(tasks: readonly Task[], key: string): readonly Task[] {
  const place = ({ Slot, NodeID }: Task): string => String(Slot || NodeID);
  const running = tasks.filter(canBeEntered);
  const served = new Set(running.map(place));
  const missing = tasks.find((task) => !isRunning(task) && !served.has(place(task)));
  if (!missing) return running;
  throw failedPrecondition(
    `replica ${place(missing)} of ${key} is not running, so nothing was copied. Choose another with --index, or see: swarm compose ps -a ${key}`,
  );
}

async function copy(
  command: SwarmCommand,
  operands: Paths,
  flags: Flags,
  context: Context,
): Promise<void> {
  const [from, to] = [split(operands[0]), split(operands[1])];
  if (from.key && to.key) throw invalid("copying between services is not supported");
  if (!from.key && !to.key) throw invalid("unknown copy direction: write one path as SERVICE:PATH");
  if (!from.path || !to.path) throw invalid("source and destination must not be empty");
  const key = from.key || to.key;
  const { index = 0, archive: keepsOwners = false, followLink: followsLink = false } = flags;
  if (flags.all && from.key) throw invalid("--all is only for copying into a service");
  const project = await openProject(command, context, [key]);
  const service = serviceNamed(project, key);
  const tasks = await wantedTasks(project, service);
  const way = from.key ? "cat FILE > FILE" : "sh -c 'cat > FILE' < FILE";
  const advice = `Only a running task has files. To reach its volumes: swarm compose run --no-deps --entrypoint "" ${service.owner} ${way}`;
  const first = replicaAt(tasks, service, index, advice);
  const filesOf = ({ ID: taskId }: Task): TaskFiles => {
    const target = { taskId, container: service.container, client: context.client };
    return taskFiles(project.api, target, context.signal);
  };
  const paths = [from.path, to.path] as const;
  if (from.key) return fetch(filesOf(first), paths, flags, context);
  const targets = index === 0 ? everyReplica(tasks, key) : [first];
  const options = { followsLink, keepsOwners };
  if (from.path === "-") {
    if (targets.length > 1)
      throw invalid(`standard input can go to only one replica of ${key}: add --index`);
    return archiveInto(filesOf(first), await context.openFile("-"), to.path, options);
  }
  for (const [at, task] of targets.entries())
    await copyIn(filesOf(task), paths, options).catch((error: unknown) => {
      if (at > 0) context.err.write(`Only ${at} of ${targets.length} replicas have the copy.\n`);
      throw error;
    });
}

export function addComposeCp(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE:]SRC_PATH|-")
    .argument("[SERVICE:]DEST_PATH|-")
    .addOptions(
      boolFlag("all", "Copy into all replicas, which is the default").conflicts("index"),
      boolFlag("a,archive", "Archive mode (copy all uid/gid information)"),
      boolFlag("L,follow-link", "Always follow a symbolic link in SRC_PATH"),
      uintFlag("index", "Choose the replica with this number"),
    )
    .action((from: string, to: string, flags: Flags) =>
      copy(command, [from, to], flags, context).catch((error: unknown) => {
        // Escape the message of a failed system call, because it may contain a file name that the task has chosen.
        throw isErrnoException(error) && error.syscall
          ? failedPrecondition(printable(messageOf(error)))
          : error;
      }),
    );
}
