import { unavailable } from "../../../../lib/errors.ts";
import type { Family } from "../family.ts";
import type { Tools } from "../tools.ts";

/** Maximum attempts per deletion. Each attempt stops at the first entry that has expired in the meantime. */
const ATTEMPTS_MAX = 1_000;
/** Most addresses whose entries are deleted one after the other. Each takes a scan of the whole table. */
const SCANS_MAX = 16;
/** The message of `conntrack -D` when it stops at such an entry. With nothing to delete, the message differs. */
const STOPPED = /Operation failed/;
/** States of TCP connections that have ended: a client's next SYN replaces their entry. */
const CLOSED: ReadonlySet<string> = new Set(["TIME_WAIT", "CLOSE"]);

/**
 * Shortens the lines of `conntrack -L` to the protocol's number, the TCP state and the address that answers, and counts
 * equal ones. A table can have hundreds of thousands of entries. Not every `sh` has `pipefail`, so `awk` passes a failure on.
 */
const TALLY = String.raw`{ conntrack -L "$@" || echo FAILED; } | awk '/FAILED$/ { exit 1 } {
  for (i = NF; i > 0 && substr($i, 1, 4) != "src="; i--);
  if (i > 0) count[$2 " " ($2 == 6 ? $4 : "-") " " substr($i, 5)]++
} END { for (kind in count) print kind, count[kind] }'`;

export interface ConnectionTally {
  readonly address: string;
  /** Number of the protocol. */
  readonly protocol: string;
  /** The state of TCP connections; empty for other protocols. */
  readonly state: string;
  readonly isClosed: boolean;
  readonly count: number;
}

/** Counts the entries of the connection table, in one pass. `filter` are options of `conntrack -L`. Throws `unavailable`. */
export async function tallyEntries(
  tools: Tools,
  { tracked }: Family,
  filter: readonly string[] = [],
): Promise<readonly ConnectionTally[]> {
  const { out, failure } = await tools.try("sh", ["-c", TALLY, "sh", "-f", tracked, ...filter]);
  if (failure !== null) throw unavailable(`conntrack -L failed: ${failure}`);
  return [...out.matchAll(/^(\d+) (?:-|(\w+)) (\S+) (\d+)$/gm)].map(
    ([, protocol = "", state = "", address = "", count]) => {
      return { address, protocol, state, isClosed: CLOSED.has(state), count: Number(count) };
    },
  );
}

/** Deletes the entries that `filter`, options of `conntrack`, selects. Throws `unavailable`. */
export async function deleteEntries(
  tools: Tools,
  { tracked }: Family,
  filter: readonly string[],
): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    const { failure } = await tools.try("conntrack", ["-D", "-f", tracked, ...filter]);
    if (failure === null || !STOPPED.test(failure)) return;
  }
  throw unavailable("conntrack did not delete all connections");
}

/**
 * Deletes the entries of a tally, unless they are closed. `conntrack` lists an entry and then deletes it by client
 * port, and by then a busy client may have reused a closed entry's port for a connection to another task.
 */
export async function deleteOpen(
  tools: Tools,
  family: Family,
  { address, protocol, state, isClosed }: ConnectionTally,
  filter: readonly string[] = [],
): Promise<void> {
  if (isClosed) return;
  const kind = state === "" ? ["-p", protocol] : ["-p", "tcp", "--state", state];
  await deleteEntries(tools, family, ["--reply-src", address, ...kind, ...filter]);
}

/** Deletes the entries of `filter` that no address of `kept` answers. If that takes too many scans, it deletes all. */
export async function deleteExcept(
  tools: Tools,
  family: Family,
  filter: readonly string[],
  kept: ReadonlySet<string>,
): Promise<void> {
  const tallies = await tallyEntries(tools, family, filter);
  const others = tallies.filter(({ address }) => !kept.has(address));
  if (others.length > SCANS_MAX) return deleteEntries(tools, family, filter);
  for (const { address } of others)
    await deleteEntries(tools, family, [...filter, "--reply-src", address]);
}
