/** Reads restic's standard error: the cause of a failure, and what its exit status does not tell. */

/** Leaves room for other words in the 1,000 characters that the swarm stores of an error. */
const QUOTED_CHARS_MAX = 800;

/** A frame of Go's stack trace: a function, and below it its place. Before 0.17, most errors end with some. */
const FRAME = /^.*\n\t.*:\d+.*$/gm;

const RETRY = / returned error, retrying after /;

const URL_PASSWORD = /(:\/\/[^\s/@:]*:)[^\s/@]*@/g;

const UNLOCK_ADVICE = "the `unlock` command can be used to remove stale locks";
const OWN_ADVICE =
  "if that process has ended, the first copy after half an hour removes its lock. Next: wait, or end that process if it hangs";

/** The text of a line. With `--json`, restic 0.18 prints its fatal error as a JSON object. */
function plain(line: string): string {
  if (!line.startsWith('{"message_type":"exit_error"')) return line;
  try {
    return (JSON.parse(line) as { readonly message?: string }).message ?? line;
  } catch {
    return line; // restic was killed within the line
  }
}

/**
 * The cause of a failure: as many of the last lines as fit, without stack traces, and with only the last message about
 * a retry. Empty if there are no lines.
 */
export function causeIn(messages: string): string {
  const lines = messages
    .split("\n")
    .map(plain)
    .join("\n")
    .replaceAll(FRAME, "")
    .replaceAll(URL_PASSWORD, "$1***@")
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

/** Stored data is wrong or missing. A storage that does not answer causes none of these. */
const DAMAGE = [
  /ciphertext verification failed|invalid data returned|not found in (the )?(repository|index)/,
  /(pack|blob) ID does not match|hash of data does not match|unexpected pack id|wrong hash/i,
  /pack \w+: (does not exist|unexpected file size)/,
  /ReadFull\(<data\/.*(no such file|not exist|too short)/,
];
/**
 * Messages that may or may not mean damage. A concurrent prune causes them in a restic that reads without a lock, and a
 * broken connection causes `unexpected EOF`. Only `restic check` can confirm them.
 */
const DOUBTFUL =
  /not found in (the )?(repository|index)|ReadFull\(<data\/(?<pack>\w+).*(no such file|not exist|too short|unexpected EOF)/;
/** Messages about a lock file. They do not show damaged data: a lock may be read while it is half written. */
const LOCK = /<lock\//;
const PACK = /(?:pack|want) ([0-9a-f]{64})/;
const REFUSAL =
  /Remove\(<snapshot\/\w+>\).*(\(40[13]\)|forbidden|denied|not permitted|unauthorized|not authorized)/i;
const SKIPPED = /(could not|failed to) load snapshot|^Ignoring /;

/**
 * Maximum number of damaged packs that are collected: as many as fit on one command line. The next check names the
 * rest.
 */
const PACKS_MAX = 500;

/** What one run of restic has said. Each line is read, because the telling one may be far from the end. */
export class Signs {
  /** The first line that shows damage; empty if none does. */
  damage = "";
  readonly damagedPacks: Set<string> = new Set();
  /** The first line that may show missing data, and the beginning of the pack's ID if it has one. */
  doubt: { readonly line: string; readonly pack: string } | undefined;
  /** The storage has forbidden to delete a snapshot, as opposed to failing at it. */
  refusesDeletion = false;
  /** The first line about a snapshot that a list leaves out, or stops at. */
  skipped = "";
  hasDamagedLock = false;
  /** Null until it has ended, and after a signal. */
  exitCode: number | null = null;

  read(line: string): void {
    const quoted = (): string => causeIn(line).slice(0, QUOTED_CHARS_MAX / 2);
    this.refusesDeletion ||= REFUSAL.test(line);
    if (SKIPPED.test(line)) this.skipped ||= quoted();
    if (RETRY.test(line)) return;
    const showsDamage = DAMAGE.some((pattern) => pattern.test(line));
    if (LOCK.test(line)) {
      this.hasDamagedLock ||= showsDamage;
      return;
    }
    const doubtful = DOUBTFUL.exec(line);
    if (doubtful) this.doubt ??= { line: quoted(), pack: doubtful.groups?.["pack"] ?? "" };
    if (!showsDamage) return;
    this.damage ||= quoted();
    const [, pack] = PACK.exec(line) ?? [];
    if (pack && this.damagedPacks.size < PACKS_MAX) this.damagedPacks.add(pack);
  }
}
