/** Maximum length of the health check output quoted in a task's status. */
const OUTPUT_CHARS_MAX = 200;

/** The output of a health check in one line; `otherwise` if there is none. */
export function quoteCheck(output: string, otherwise: string): string {
  return output.replace(/\s+/g, " ").trim().slice(0, OUTPUT_CHARS_MAX) || otherwise;
}
