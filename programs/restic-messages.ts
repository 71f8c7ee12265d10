/** Finds the cause of a failure in restic's standard error. */

/** Leaves room for other words in the 1,000 characters that the swarm stores of an error. */
const QUOTED_CHARS_MAX = 800;

/** A frame of Go's stack trace: a function, and below it its place. Before 0.17, most errors end with some. */
const FRAME = /^.*\n\t.*:\d+.*$/gm;

const RETRY = / returned error, retrying after /;

const UNLOCK_ADVICE = "the `unlock` command can be used to remove stale locks";
const OWN_ADVICE =
  "if that process has ended, the first copy after half an hour removes its lock. Next: wait, or end that process if it hangs";

/** With `--json`, 0.18 prints the error that ends it as an object. */
function plain(line: string): string {
  if (!line.startsWith('{"message_type":"exit_error"')) return line;
  try {
    return (JSON.parse(line) as { readonly message?: string }).message ?? line;
  } catch {
    return line; // restic was killed within the line
  }
}

/** As many of the last lines as fit, without stack traces, and with only the last of the retries. Empty if there are none. */
export function causeIn(messages: string): string {
  const lines = messages
    .split("\n")
    .map(plain)
    .join("\n")
    .replaceAll(FRAME, "")
    .replace(UNLOCK_ADVICE, OWN_ADVICE)
    .split("\n")
    .map((line) => line.trim());
  const lastRetry = lines.findLast((line) => RETRY.test(line));
  const kept = [...new Set(lines)].filter(
    (line) => line !== "" && (line === lastRetry || !RETRY.test(line)),
  );
  while (kept.length > 1 && kept.join("; ").length > QUOTED_CHARS_MAX) kept.shift();
  return kept.join("; ");
}

/** Whether the storage has forbidden to delete a snapshot, as opposed to failing at it. */
export function refusesDeletion(messages: string): boolean {
  return /Remove\(<snapshot\/.*(\b40[13]\b|forbidden|denied|not permitted|unauthorized|not authorized)/i.test(
    messages,
  );
}
