/** Runs a command in a task for one of the leader's controllers. */
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import { unavailable } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { AccessInput, ReachApi } from "../../proto/generated.ts";

/** Maximum number of trailing output bytes that are returned. */
const OUTPUT_BYTES_MAX = 300;

export interface TaskCommand {
  readonly taskId: string;
  readonly command: readonly string[];
  /** Who runs it, for the audit log. */
  readonly client: string;
  readonly input?: Uint8Array;
}

export interface CommandModules {
  readonly nodeId: string;
  readonly taskAccess: Pick<ReachApi, "open">;
}

/** Returns the exit status, and the end of the output as one line. */
export async function runCommand(
  { taskId, command, client, input }: TaskCommand,
  { nodeId, taskAccess }: CommandModules,
  signal: AbortSignal,
): Promise<{ readonly exit: number; readonly printed: string }> {
  const exec = make("ExecAsk", { command, stdin: input !== undefined });
  const ask = make("AccessRequest", { taskIds: [taskId], kind: "exec", exec, client });
  async function* inputs(): AsyncIterable<AccessInput> {
    yield { kind: "ask", ask };
    if (!input) return;
    for (let at = 0; at < input.length; at += CHUNK_BYTES)
      yield { kind: "data", data: input.subarray(at, at + CHUNK_BYTES) };
    yield { kind: "end", end: true };
  }
  const caller = { nodeId, role: "manager", clusterId: "", addr: "" } as const;
  let tail = Buffer.alloc(0);
  for await (const output of taskAccess.open(inputs(), { caller, signal })) {
    if (output.kind === "exit") {
      const printed = tail.toString().replaceAll(/[\s\p{Cc}]+/gu, " ");
      return { exit: output.exit, printed: printed.trim() };
    }
    if (output.kind !== "stdout" && output.kind !== "stderr") continue;
    const data = output.kind === "stdout" ? output.stdout : output.stderr;
    tail = Buffer.concat([tail, data]).subarray(-OUTPUT_BYTES_MAX);
  }
  throw unavailable("the command did not report its exit status");
}
