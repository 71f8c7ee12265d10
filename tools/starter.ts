/** The small files that start the built programs (docs/decisions/0008-bundles.md). */
import { NO_DEBUGGER_FLAG } from "../lib/node-command.ts";

/** The oldest supported major version of Node.js; `engines` in package.json says the same. */
export const NODE_OLDEST = 26;

/** A program that users start. */
export interface Command {
  readonly name: string;
  /** Flags of Node.js. */
  readonly flags: readonly string[];
  /** The statements that run the program's bundle. */
  readonly loader: string;
}

/**
 * The first statement of every built file that Node.js runs, on one line. The listener takes SIGUSR1 from the debugger for
 * good: without a listener the signal would end the process, not open the debugger again. A process that was started
 * without {@link NO_DEBUGGER_FLAG} may have got the signal already, so its debugger is closed, unless `--inspect` asked for it.
 * @param load an expression for `require`
 */
export function noDebugger(load: string): string {
  const isUnguarded = "!/--inspect/.test(process.execArgv+process.env.NODE_OPTIONS)";
  const isMain = `${load}("node:worker_threads").isMainThread`;
  const close = `if(process.features.inspector&&${isUnguarded}&&${isMain})${load}("node:inspector").close();`;
  return `process.on("SIGUSR1",()=>{});${close}`;
}

/** `flags` and {@link NO_DEBUGGER_FLAG}, as words of a shell script. */
export function shellFlags(flags: readonly string[]): string {
  return [`'${NO_DEBUGGER_FLAG}'`, ...flags].join(" ");
}

/**
 * The first lines of an executable file. `env` passes flags only with `-S`, which BusyBox (Alpine Linux) lacks, so a
 * shell passes them: the second line is a command to the shell, and a string and a comment to Node.js. A program without
 * flags of its own avoids the shell, which drops variables with names such as `a.b` from the environment.
 */
function interpreterLines(flags: readonly string[]): string {
  if (flags.length === 0) return "#!/usr/bin/env node";
  return `#!/bin/sh\n":" //; exec node ${shellFlags(flags)} "$0" "$@"`;
}

/**
 * The text of an executable file that runs a program. It first checks the version of Node.js, because an older one would report
 * syntax errors in the bundle. Node.js 10 can parse it.
 */
export function commandStarter({ name, flags, loader }: Command): string {
  return `${interpreterLines(flags)}
${noDebugger("require")}
if (parseInt(process.versions.node) < ${NODE_OLDEST}) {
  console.error("${name} needs Node.js ${NODE_OLDEST} or later, and " + process.execPath + " is v" +
    process.versions.node + ": see https://nodejs.org");
  process.exit(1);
}
${loader}
`;
}
