/**
 * Node.js opens its debugger on SIGUSR1, to every local user and without a login. A listener prevents that only once
 * JavaScript runs, and `--disable-sigusr1` blocks the signal also for listeners, such as that of swarmd's report. This flag
 * gives the debugger a multicast address, to which no TCP socket can be bound, so it protects a process from its first
 * instruction.
 */
export const NO_DEBUGGER_FLAG = "--inspect-port=[ff00::]:0";

/** The command line that runs this Node.js with `args`. Every Node.js process that Skep starts is started with it. */
export function nodeCommand(...args: readonly string[]): [string, ...string[]] {
  return [process.execPath, NO_DEBUGGER_FLAG, ...args];
}
