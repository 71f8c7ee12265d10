/**
 * The entry point of the data process, swarmd's child for per-file work on volumes (data-process.ts). It exits when its
 * channel to swarmd closes.
 */
import { abortable, cancelled, linked, type Linked } from "../../../lib/abort.ts";
import { systemClock } from "../../../lib/clock.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { buildVersion } from "../../../lib/version.ts";
import type { AccessOutput } from "../../../proto/generated.ts";
import { withActivity } from "../activity.ts";
import { endToolsWithProcess } from "../tool.ts";
import type { ParentCalls } from "../trees/tree-store.ts";
import { machineMs, type JobRequest, type ProcessCalls, type SwarmdCalls } from "./calls.ts";
import { Channel, type Message } from "./channel.ts";
import { JOBS, type JobContext } from "./jobs.ts";

interface Job {
  readonly outputs: AsyncIterator<AccessOutput>;
  readonly link: Linked;
}

const VERSION = buildVersion();

const jobs = new Map<number, Job>();
const swarmd: Channel<ProcessCalls, SwarmdCalls> = new Channel(
  { start, next, stop },
  // Ignore a failed send: `disconnect` follows, and ends the process.
  (message) => process.send?.(message, () => {}),
);

async function* inputOf(id: number, signal: AbortSignal): AsyncIterable<Uint8Array> {
  for (let chunk; (chunk = await abortable(swarmd.call("input", id), signal));) yield chunk;
}

function parentOf(id: number): ParentCalls {
  return {
    mustHaveRoom: (bytes, count) => swarmd.call("mustHaveRoom", id, bytes, count),
    marks: {
      read: async (dir) => (await swarmd.call("marks", id, "read", dir, "")) as string,
      set: async (dir, text) => {
        await swarmd.call("marks", id, "set", dir, text);
      },
      retry: async (dir) => {
        await swarmd.call("marks", id, "retry", dir, "");
      },
      clear: async (dir) => {
        await swarmd.call("marks", id, "clear", dir, "");
      },
    },
  };
}

function start(id: number, { version, name, args, searchPath, originMs }: JobRequest): void {
  if (version !== VERSION)
    throw failedPrecondition(
      `Skep ${VERSION} is installed, but swarmd ${version} still runs: restart it, as with "swarm install --upgrade"`,
    );
  if (searchPath !== undefined) process.env["PATH"] = searchPath;
  const link = linked(new AbortController().signal);
  const { signal } = link;
  const clock = { ...systemClock, monotonic: () => machineMs() - originMs };
  const context: JobContext = { input: inputOf(id, signal), clock, parent: parentOf(id), signal };
  const outputs: AsyncIterable<AccessOutput> = Reflect.apply(JOBS[name], null, [context, ...args]);
  jobs.set(id, { outputs: withActivity(outputs, clock, signal)[Symbol.asyncIterator](), link });
}

async function next(id: number): Promise<AccessOutput | undefined> {
  for (let job; (job = jobs.get(id));) {
    const { done, value } = await job.outputs.next();
    // A stopped job must fail, rather than look as if it had completed.
    job.link.signal.throwIfAborted();
    if (done) return undefined;
    if (value.kind !== "active") return value;
    await swarmd.call("noteActivity", id);
  }
  throw cancelled("stopped");
}

async function stop(id: number): Promise<void> {
  const job = jobs.get(id);
  job?.link.abort();
  try {
    await job?.outputs.return?.();
  } finally {
    jobs.delete(id);
  }
}

endToolsWithProcess();
process.on("message", (message: Message) => swarmd.receive(message));
process.on("disconnect", () => {
  if (jobs.size === 0) process.exit(0);
  // Kill the process at once. Cleaning up could disturb the next swarmd's work, and `exit` would wait for calls on a
  // hanging disk.
  process.kill(process.pid, "SIGKILL");
});
// swarmd may have ended while this process started.
if (!process.connected) process.exit(0);
