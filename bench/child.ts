import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";

/** Options for starting a program. */
export interface ChildOptions {
  readonly command: string;
  readonly args: readonly string[];
  /** Network namespace to run in; null for this process's own. @default null */
  readonly namespace?: string | null;
  /** Command prefix, which also runs in that namespace. @default none */
  readonly within?: readonly string[];
  /** Variables added to the environment. @default none */
  readonly env?: Readonly<Record<string, string>>;
  /** Whether to open an IPC channel. @default false */
  readonly ipc?: boolean;
  /** Whether to discard standard error. @default false */
  readonly quiet?: boolean;
}

/** Starts a program and shows its errors. The program is killed when this process exits. */
export function start({
  command,
  args,
  namespace = null,
  within = [],
  env = {},
  ipc = false,
  quiet = false,
}: ChildOptions): ChildProcess {
  const inside = namespace === null ? [] : ["nsenter", `--net=/run/netns/${namespace}`];
  const [program, ...rest] = [...inside, ...within, command, ...args];
  const child = spawn(program as string, rest, {
    env: { ...process.env, ...env },
    stdio: ["ignore", "ignore", quiet ? "ignore" : "inherit", ...(ipc ? (["ipc"] as const) : [])],
  });
  const kill = (): void => void child.kill("SIGKILL");
  process.once("exit", kill);
  child.once("exit", () => process.removeListener("exit", kill));
  return child;
}

/** Sends a signal and waits until the process has exited. */
export async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exit = once(child, "exit");
  child.kill(signal);
  await exit;
}

/** Runs a program until it exits. Rejects when it fails. */
export async function run(command: string, args: readonly string[]): Promise<void> {
  const child = start({ command, args });
  const [code] = (await once(child, "exit")) as [number | null];
  if (code !== 0) throw new Error(`${command} ${args.join(" ")} ended with ${code}`);
}
