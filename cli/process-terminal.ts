import type { Terminal } from "./context.ts";

const ROWS_UNKNOWN = 24;

export const COLUMNS_UNKNOWN = 80;

/**
 * The signals that a one-off command gets besides SIGINT and SIGTERM. Like Compose, the list leaves out SIGCHLD, SIGPIPE
 * and SIGURG. It also leaves out those that report a fault or a limit of this process, and SIGTTIN and SIGTTOU: with a
 * listener for these two, a background process would repeat its access to the terminal endlessly instead of stopping.
 */
const FORWARDED_SIGNALS = [
  "SIGHUP",
  "SIGQUIT",
  "SIGUSR1",
  "SIGUSR2",
  "SIGABRT",
  "SIGALRM",
  "SIGVTALRM",
  "SIGPROF",
  "SIGIO",
  "SIGPWR",
  "SIGTSTP",
  "SIGCONT",
  "SIGWINCH",
] as const;

/** Whether `stream` is a terminal that can redraw and colour text. */
export function isScreen(
  { isTTY }: { readonly isTTY?: boolean },
  env: Readonly<Record<string, string | undefined>>,
): boolean {
  return isTTY === true && env["TERM"] !== "dumb";
}

/**
 * The terminal of this process. `defaults` are the handlers of SIGINT and SIGTERM while no command replaces them.
 * After a default handler has run, a second signal ends the process as usual.
 */
export function processTerminal(defaults: Readonly<Record<"SIGINT" | "SIGTERM", () => void>>) {
  let taken: ((signal: NodeJS.Signals) => void) | undefined;
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    const listener = (): void => {
      if (taken) return taken(name);
      process.off(name, listener);
      defaults[name]();
    };
    process.on(name, listener);
  }
  const terminal: Terminal = {
    get input() {
      return process.stdin;
    },
    get isInputTTY() {
      return process.stdin.isTTY === true;
    },
    get output() {
      return process.stdout;
    },
    get errors() {
      return process.stderr;
    },
    hasUnreadInput: async () => (await import("./unread-input.ts")).hasUnreadInput(0),
    setRaw: (raw) => void process.stdin.setRawMode(raw),
    size: () => ({
      rows: process.stdout.rows || ROWS_UNKNOWN,
      columns: process.stdout.columns || COLUMNS_UNKNOWN,
    }),
    onResize: (listener) => {
      process.stdout.on("resize", listener);
      return () => process.stdout.off("resize", listener);
    },
    // Without a shell that could continue it, the kernel does not stop the process.
    suspend: () => void process.kill(0, "SIGTSTP"),
    onContinue: (listener) => {
      process.on("SIGCONT", listener);
      return () => process.off("SIGCONT", listener);
    },
    onSignal: (listener) => {
      // A shell waits until every process of a pipeline has stopped, so this one stops once it has passed Ctrl-Z on.
      const stop = (): void => void setImmediate(() => process.kill(process.pid, "SIGSTOP"));
      for (const name of FORWARDED_SIGNALS) process.on(name, listener);
      process.on("SIGTSTP", stop);
      return () => {
        process.off("SIGTSTP", stop);
        for (const name of FORWARDED_SIGNALS) process.off(name, listener);
      };
    },
    onInterrupt: (listener) => {
      taken = listener;
      return () => {
        taken = undefined;
      };
    },
  };
  return terminal;
}
