/** The build runs this first in each program, thread and child process. */
import { withSourceLines } from "./source-lines.ts";

process.on("uncaughtExceptionMonitor", (error: unknown) => {
  if (error instanceof Error && error.stack) error.stack = withSourceLines(error.stack);
});
