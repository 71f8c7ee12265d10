import pino from "pino";
import type { Logger } from "../../lib/log.ts";

/** A silent logger that calls a function with the error, and the name of the loop, of each line of level "error". */
export function failureLog(
  onError: (error: unknown, loop: string) => void,
  mayFailBackups: boolean = false,
): Logger {
  const log = pino({ level: "silent" });
  log.error = (fields: unknown) => {
    const { err, loop = "", kind } = fields as { err?: unknown; loop?: string; kind?: string };
    // A step of the clock makes nightly backups due, and they rightly fail while nodes do.
    if (mayFailBackups && kind === "backup") return;
    // A member that has gone back in time names its witness and no error, which a simulation may expect.
    const hasGoneBack = Object.hasOwn(fields as object, "witness");
    onError(hasGoneBack ? err : (err ?? new Error(JSON.stringify(fields))), loop);
  };
  return log;
}
