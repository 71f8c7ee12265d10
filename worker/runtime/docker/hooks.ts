import type { Duplex } from "node:stream";
import type Docker from "dockerode";
import type { ContainerInspectInfo } from "dockerode";
import { onAbort } from "../../../lib/abort.ts";
import { sleep } from "../../../lib/clock.ts";
import { realDeadline } from "../../../lib/deadline.ts";
import { replaceFileSync } from "../../../lib/durable-file.ts";
import { failedPrecondition, isSwarmError, messageOf } from "../../../lib/errors.ts";
import { readJsonSync } from "../../../lib/stored-json.ts";
import type { Hook, Task } from "../../../proto/generated.ts";
import { quoteCheck, WITHHELD } from "../check-output.ts";
import { containerSpec, keyOf } from "./container-config.ts";
import type { ContainerView } from "./container-view.ts";
import { outputOf } from "./docker-exec.ts";
import type { DockerModules } from "./docker-modules.ts";
import { engineCall } from "./engine-client.ts";

/** Maximum time for all post_start hooks of a container. */
const POST_START_MS_MAX = 600_000;
/** Minimum time for the pre_stop hooks, however short the grace period is. */
const PRE_STOP_MS_MIN = 2_000;
/** How often the engine is asked about a hook that an earlier swarmd has started. */
const POLL_MS = 200;
const OUTPUT_CHARS_MAX = 200;

/** The progress of one hook in one run of its container. */
interface Note {
  readonly startedAt: string;
  readonly execId: string;
  /** Set when it has ended; empty after a success. */
  readonly failure?: string;
}

function writeNote(path: string, note: Note): void {
  replaceFileSync(path, JSON.stringify(note), { flush: false });
}

/** Starts the command, and returns the end of its output. */
async function lastOutput(exec: Docker.Exec, signal: AbortSignal): Promise<string> {
  const stream = await engineCall(() => exec.start({ hijack: true }) as Promise<Duplex>, signal);
  const release = onAbort(signal, () => stream.destroy());
  let last = "";
  try {
    for await (const { data } of outputOf(stream, false))
      last = (last + Buffer.from(data).toString()).slice(-OUTPUT_CHARS_MAX);
  } catch {
    // The command's state says whether it has ended.
  }
  release();
  stream.destroy();
  return last;
}

/** Runs the hooks of one container. Notes beside its secrets let the next swarmd continue without repeating one. */
export class Hooks {
  /** Why a pre_stop hook has failed; empty if none has. */
  stopFailure = "";
  readonly #task: Task;
  readonly #view: ContainerView;
  readonly #modules: DockerModules;

  constructor(task: Task, view: ContainerView, modules: DockerModules) {
    this.#task = task;
    this.#view = view;
    this.#modules = modules;
  }

  /** Throws `failed-precondition` if a hook fails. */
  async afterStart(found: ContainerInspectInfo, signal: AbortSignal): Promise<void> {
    this.stopFailure = "";
    await this.#runAll("post_start", found, POST_START_MS_MAX, signal);
  }

  /** A failure ends the hooks, but does not keep the container from being stopped. */
  async beforeStop(limitMs: number, signal: AbortSignal): Promise<void> {
    if (containerSpec(this.#task).preStop.length === 0 || this.stopFailure !== "") return;
    const found = await this.#view.find(signal);
    if (!found?.State.Running) return;
    try {
      await this.#runAll("pre_stop", found, Math.max(limitMs, PRE_STOP_MS_MIN), signal);
    } catch (error) {
      if (signal.aborted || isSwarmError(error, "unavailable")) throw error;
      this.stopFailure = messageOf(error);
    }
  }

  async #runAll(
    phase: "post_start" | "pre_stop",
    { State: state }: ContainerInspectInfo,
    limitMs: number,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, fileDir } = this.#modules;
    const hooks = containerSpec(this.#task)[phase === "post_start" ? "postStart" : "preStop"];
    if (hooks.length === 0) return;
    const late = `the ${phase} hooks did not end within ${limitMs / 1_000} s`;
    using limit = realDeadline(clock, limitMs, signal, failedPrecondition(late));
    for (const [at, hook] of hooks.entries()) {
      const path = fileDir.notePath(keyOf(this.#task), `${phase}-${at}`);
      const failure = await this.#run(hook, path, state.StartedAt, limit.signal);
      if (failure !== "") throw failedPrecondition(`${phase} hook ${at + 1} failed: ${failure}`);
    }
  }

  /** Returns why the hook has failed; empty if it has not. */
  async #run(hook: Hook, path: string, startedAt: string, signal: AbortSignal): Promise<string> {
    const kept = readJsonSync<Note>(path, { advice: "Remove it, and the hook runs again" });
    const note = kept?.startedAt === startedAt ? kept : undefined;
    if (note?.failure !== undefined) return note.failure;
    let execId = note?.execId ?? "";
    let failure: string;
    try {
      execId ||= await this.#create(hook, signal);
      writeNote(path, { startedAt, execId });
      failure = await this.#finish(this.#modules.docker.getExec(execId), signal);
    } catch (error) {
      if (signal.aborted || !isSwarmError(error) || error.code === "unavailable") throw error;
      failure =
        error.code === "not-found" ? "the Docker Engine has lost its result" : error.message;
    }
    // The exit of the container has ended the hook, and is reported instead.
    if (failure !== "" && !(await this.#view.find(signal))?.State.Running) return "";
    writeNote(path, { startedAt, execId, failure });
    return failure;
  }

  async #create(
    { command, env, user, dir, privileged }: Hook,
    signal: AbortSignal,
  ): Promise<string> {
    const options = {
      Cmd: [...command],
      Env: [...env],
      User: user,
      WorkingDir: dir,
      Privileged: privileged,
      AttachStdout: true,
      AttachStderr: true,
    };
    return (await this.#view.call((container) => container.exec(options), signal)).id;
  }

  /** Starts the command unless it was started before, and waits for its end. */
  async #finish(exec: Docker.Exec, signal: AbortSignal): Promise<string> {
    const hasSecrets = containerSpec(this.#task).secretEnv.length > 0;
    let output: string | undefined;
    for (;;) {
      const { Running: runs, ExitCode: code } = await engineCall(() => exec.inspect(), signal);
      if (!runs && code === 0) return "";
      if (!runs && code !== null)
        return `exit code ${code}: ${hasSecrets ? WITHHELD : quoteCheck(output ?? "", "no output")}`;
      if (!runs && output === undefined) output = await lastOutput(exec, signal);
      else await sleep(this.#modules.clock, POLL_MS, signal);
    }
  }
}
