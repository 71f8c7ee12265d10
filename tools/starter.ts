/** The small files that start the built programs (docs/decisions/0008-bundles.md). */
import { NO_DEBUGGER_FLAG } from "../lib/node-command.ts";

/** The oldest supported release of each Node.js line; `engines` in package.json says the same. */
const NODE_OLDEST = ["20.15", "22.2"];
const NODE_NEEDED = "Node.js 20.15 or a later 20, or 22.2 or later";

/** A program that users start. */
export interface Command {
  readonly name: string;
  /** Flags of Node.js. */
  readonly flags: readonly string[];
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
 * The text of an executable file that runs `module`. It first checks the version of Node.js, because an older one would report
 * syntax errors in `module`. Node.js 10 can parse it.
 */
export function commandStarter(module: string, { name, flags }: Command): string {
  return `${interpreterLines(flags)}
${noDebugger("require")}
const found = process.versions.node.split(".").map(Number);
const isNewEnough = ${JSON.stringify(NODE_OLDEST)}.some((oldest, at, all) => {
  const least = oldest.split(".").map(Number);
  const isLater = at === all.length - 1 && found[0] > least[0];
  return isLater || (found[0] === least[0] && found[1] >= least[1]);
});
if (!isNewEnough) {
  console.error("${name} needs ${NODE_NEEDED}, and " + process.execPath + " is v" +
    process.versions.node + ": see https://nodejs.org");
  process.exit(1);
}
require(${JSON.stringify(module)});
`;
}
