import { spawn } from "node:child_process";
import { once } from "node:events";
import { SWARMD_NODE_FLAGS } from "../contract/node-flags.ts";

/** Whether this process runs with swarmd's Node.js flags. */
export function hasSwarmdFlags(): boolean {
  return SWARMD_NODE_FLAGS.every((flag) => process.execArgv.includes(flag));
}

/** Runs this program again with swarmd's Node.js flags. Resolves with its exit status. */
export async function runWithSwarmdFlags(): Promise<number> {
  const args = [...process.execArgv, ...SWARMD_NODE_FLAGS, ...process.argv.slice(1)];
  const child = spawn(process.execPath, args, { stdio: "inherit" });
  // A terminal sends signals to both processes. A signal sent only to this one must be passed on.
  const pass = (signal: NodeJS.Signals): void => void child.kill(signal);
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, pass);
  const [status] = (await once(child, "exit")) as [number | null];
  return status ?? 1;
}
