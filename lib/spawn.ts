/** The only module that starts processes; lint enforces that. For a program that is expected to end, use run-program.ts. */
import { spawn as nodeSpawn, spawnSync } from "node:child_process";
import type { ChildProcess, SpawnOptions } from "node:child_process";
import { PassThrough } from "node:stream";
import { withoutInheritedFiles } from "./inherited-files.ts";

/**
 * Node's `spawn`, with one way to fail: the `error` event. When file descriptors run out, Node returns a child without
 * streams. Its caller would throw before it listens for the error, and the unhandled error would end this process. The
 * child gets no open file that `stdio` does not name.
 */
export const spawn = ((
  file: string,
  args: readonly string[] = [],
  options: SpawnOptions = {},
): ChildProcess => {
  const child = nodeSpawn(file, args, { ...options, stdio: withoutInheritedFiles(options.stdio) });
  if (child.pid !== undefined) return child;
  child.stdin ??= new PassThrough().resume();
  child.stdout ??= new PassThrough().end();
  child.stderr ??= new PassThrough().end();
  return child;
}) as typeof nodeSpawn;

/** Blocks until a program has ended or `timeoutMs` have passed. Returns why it failed; undefined if it succeeded. */
export function failureOfSync(
  [file = "", ...args]: readonly string[],
  timeoutMs: number,
  env?: NodeJS.ProcessEnv,
): string | undefined {
  const stdio = withoutInheritedFiles(["ignore", "ignore", "pipe"]);
  const ran = spawnSync(file, args, { stdio, env, timeout: timeoutMs, killSignal: "SIGKILL" });
  return ran.status === 0 ? undefined : (ran.error?.message ?? String(ran.stderr).trim());
}
