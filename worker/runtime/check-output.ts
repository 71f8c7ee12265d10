const OUTPUT_CHARS_MAX = 200;

/** Replaces the output of a command that has secrets in its environment, since a task's status is stored and notified. */
export const WITHHELD = "output not shown, because the container has secret variables";

/** The output of a health check in one line; `otherwise` if there is none. */
export function quoteCheck(output: string, otherwise: string): string {
  return output.replace(/\s+/g, " ").trim().slice(0, OUTPUT_CHARS_MAX) || otherwise;
}
