/** The command that runs in a task before its volume is backed up. */
import { failedPrecondition } from "../../lib/errors.ts";
import { isLocalMount } from "../../model/data/task-storage.ts";
import { stateOf } from "../../model/task-state.ts";
import { nodeScopeOf, volumeAt } from "../../model/data/volume-mounts.ts";
import { workloadOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type AccessOutput,
  type AccessRequest,
  type Node,
  type Task,
} from "../../proto/generated.ts";
import { replicaName } from "../volumes/replicas.ts";

const OUTPUT_CHARS_MAX = 1_000;
/** The exit codes of a program that cannot be executed, and of one that does not exist. */
const NOT_STARTED: readonly number[] = [126, 127];
/** How engines report that `sh` is missing. */
const NO_SHELL = /exec: "sh":/;

/** Sends a request to the node of the task that it names. */
export type Exec = (ask: AccessRequest) => AsyncIterable<AccessOutput>;

/** The replica whose schedule has asked for a backup. */
export type ServiceSlot = Pick<Task, "serviceId" | "slot">;

/**
 * The running task, among a volume's `users`, in which the command may run. Anyone who can set a service's labels
 * controls its schedule's command, so that command runs only in a task of the replica `own`.
 * @throws SwarmError `failed-precondition` without `own`, if tasks of several services run
 */
export function taskForCommand(users: readonly Task[], own?: ServiceSlot): Task | undefined {
  const running = users.filter((task) => stateOf(task) === TaskState.RUNNING);
  if (own)
    return running.find(({ serviceId, slot }) => serviceId === own.serviceId && slot === own.slot);
  if (new Set(running.map(({ serviceId }) => serviceId)).size <= 1) return running[0];
  throw failedPrecondition(
    `tasks of several services use the volume (${running.map(replicaName).join(", ")}), so it is not clear where the command should run. Run it with "swarm service exec", then back up without --exec`,
  );
}

/** The first container of the task that mounts one of `volumes`, and may write to it if any does. Empty for the main one. */
export function containerForCommand(
  task: Task,
  node: Node | undefined,
  volumes: readonly string[],
): string {
  const all = [{ name: "", container: workloadOf(task.spec) }, ...(task.spec?.sidecars ?? [])];
  const users = all.flatMap(({ name, container }) =>
    (container?.mounts ?? [])
      .filter(
        (mount) =>
          isLocalMount(mount) &&
          volumes.includes(volumeAt(mount.source, task, nodeScopeOf(node)).name),
      )
      .map(({ readOnly }) => ({ name, readOnly })),
  );
  return (users.find(({ readOnly }) => !readOnly) ?? users[0])?.name ?? "";
}

/** A JSON array is run directly, like the exec form of a Dockerfile. Anything else is run by the shell. */
export function wordsOf(command: string): readonly string[] {
  try {
    const words: unknown = JSON.parse(command);
    if (Array.isArray(words) && words.length > 0 && words.every((word) => typeof word === "string"))
      return words;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  return ["sh", "-c", command];
}

/**
 * Runs `command` in a container of `task`. Unlike `runCommand`, it keeps standard output, which may be a dump, out of
 * its errors.
 * @throws SwarmError `failed-precondition` unless it ends with exit code 0
 */
export async function runBackupCommand(
  command: string,
  task: Task,
  exec: Exec,
  container: string = "",
): Promise<void> {
  const ask = make("AccessRequest", {
    kind: "exec",
    exec: make("ExecAsk", { command: wordsOf(command) }),
    taskIds: [task.id],
    container,
  });
  const printed = { stdout: "", stderr: "" };
  let exit: number | undefined;
  for await (const next of exec(ask))
    if (next.kind === "exit") exit = next.exit;
    else if (next.kind === "stdout" || next.kind === "stderr") {
      const text = Buffer.from(next.kind === "stdout" ? next.stdout : next.stderr).toString();
      printed[next.kind] = (printed[next.kind] + text).slice(-OUTPUT_CHARS_MAX);
    }
  if (exit === 0) return;
  // Docker reports on standard output why it could not start a program. In other cases that output may be a dump.
  const output = printed.stderr || (NOT_STARTED.includes(exit ?? 0) ? printed.stdout : "");
  const reason = NO_SHELL.test(output)
    ? `its image has no shell. Write the command as a JSON array, such as ["redis-cli", "save"]`
    : output.trim() || "it printed no error";
  const how = exit === undefined ? "was interrupted" : `ended with exit code ${exit}`;
  const text = `the command in ${replicaName(task)} ${how}, so no backup was made: ${reason}`;
  throw failedPrecondition(text);
}
