import pino from "pino";
import type { Logger } from "../../lib/log.ts";

/** A silent logger that calls a function with the error, and the name of the loop, of each line of level "error". */
export function failureLog(onError: (error: unknown, loop: string) => void): Logger {
  const log = pino({ level: "silent" });
  log.error = (fields: unknown) => {
    const { err, loop = "" } = fields as { readonly err?: unknown; readonly loop?: string };
    onError(err, loop);
  };
  return log;
}
