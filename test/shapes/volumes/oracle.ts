/** Tracks the acknowledged rows, and those that the user has given up. It checks disks, never volume records. */
import type { Finding } from "../../../contract/api/skep-types.ts";
import { isIncomingName } from "../../../contract/local-volume.ts";
import { demand } from "../../sim/violation.ts";
import type { ClusterNode, Disk } from "../observed.ts";
import { volumeOf, type ServiceName, type Write } from "./world.ts";

/** Maximum number of rows named in a message. */
const NAMED_MAX = 8;

interface Row {
  readonly volume: string;
  /** The user has chosen other data instead. It may be removed, but must not vanish by itself. */
  isGivenUp: boolean;
  /** A disk that had it was destroyed, and no replica has seen it since. A backup of it is enough then. */
  wasOnLostDisk: boolean;
  /** The user has stopped waiting for the node with this row, so even a replica that waits for its data may lack it. */
  isUnawaited: boolean;
  /** Where it was at the last audit. */
  place: "volume" | "backup" | "destroyed";
}

/** A node and its disk. For a lost node, the disk's last contents. */
export interface NodeDisk extends ClusterNode, Disk {
  readonly isLost: boolean;
}

/** What a command is allowed to delete. */
export interface Deletes {
  readonly givenUp?: boolean;
  /** The volumes that no service mounts, if the user has asked to delete such data. */
  readonly unmounted?: readonly string[];
}

/** A replica's view of its volume. */
export interface Sight extends Write {
  /** The replica's rows that are missing from its view. */
  readonly missing: readonly number[];
}

function listed(rows: readonly number[]): string {
  return rows.slice(0, NAMED_MAX).join(", ") + (rows.length > NAMED_MAX ? ", …" : "");
}

function nameOf({ service, slot }: Pick<Write, "service" | "slot">): string {
  return `${service}.${slot}`;
}

function rowsOf(files: Iterable<readonly number[]>): ReadonlySet<number> {
  const all = new Set<number>();
  for (const rows of files) for (const row of rows) all.add(row);
  return all;
}

/** A copy that is still being filled does not count: Skep may discard it at any time. */
function volumesOn({ volumes }: Disk): readonly (readonly number[])[] {
  return [...volumes].filter(([name]) => !isIncomingName(name)).map(([, rows]) => rows);
}

export class Oracle {
  readonly #rows = new Map<number, Row>();
  /** The rows that each replica must see: those it has written or seen. They outlive its service. */
  readonly #replicas = new Map<string, { readonly volume: string; readonly rows: Set<number> }>();
  /** The rows that each replica was allowed to leave, until it sees them again. Another replica may move them meanwhile. */
  readonly #left = new Map<string, Set<number>>();
  readonly #knownLost = new Set<string>();
  /** The last row before each service was deployed. */
  readonly #deployedAfter = new Map<string, number>();
  /** The node whose copy the user has chosen for a replica, until the replica writes again. */
  readonly #chosen = new Map<string, string>();
  #lastRow = 0;

  /** The replica no longer shares what others write on other nodes, although it may start only later. */
  noteChoice(replica: Pick<Write, "service" | "slot">, nodeId: string): void {
    this.#chosen.set(nameOf(replica), nodeId);
  }

  noteDeploy(service: ServiceName): void {
    this.#deployedAfter.set(service, this.#lastRow);
  }

  /** Notes an acknowledged row. It also belongs to the other replicas whose data is in that copy, unless they write elsewhere `meanwhile`. */
  noteWrite(write: Write, meanwhile: readonly Write[]): Sight {
    const volume = volumeOf(write.service, write.slot);
    const seen = new Set(write.seen);
    const lacking = (rows: Iterable<number>): number[] => [...rows].filter((row) => !seen.has(row));
    const sharers = [...this.#replicas.values()].filter(
      (one) => one.volume === volume && one.rows.size > 0,
    );
    // A new replica has to start on the data that one of the volume's users had when it was deployed.
    const nearest = (): readonly number[] =>
      sharers
        .map(({ rows }) =>
          [...rows].filter((row) => row <= this.#deployedAfter.get(write.service)!),
        )
        .toSorted((a, b) => lacking(a).length - lacking(b).length)[0] ?? [];
    this.#lastRow = Math.max(this.#lastRow, write.row);
    const own = this.#replicas.get(nameOf(write)) ?? { volume, rows: new Set(nearest()) };
    this.#replicas.set(nameOf(write), own);
    const apart = new Set(
      meanwhile
        .filter(({ nodeId }) => nodeId !== write.nodeId)
        .map((one) => this.#replicas.get(nameOf(one))),
    );
    this.#chosen.delete(nameOf(write));
    for (const [name, nodeId] of this.#chosen)
      if (nodeId !== write.nodeId) apart.add(this.#replicas.get(name));
    for (const sharer of sharers)
      if (!apart.has(sharer) && lacking(sharer.rows).length === 0) sharer.rows.add(write.row);
    own.rows.add(write.row);
    const flags = { isGivenUp: false, wasOnLostDisk: false, isUnawaited: false };
    this.#rows.set(write.row, { volume, place: "volume", ...flags });
    return { ...write, missing: lacking(own.rows) };
  }

  /** A replica runs on these rows in an idle cluster, so they are its data, whatever the user chose before. */
  noteInUse(sight: Sight): void {
    for (const number of sight.seen) {
      this.#left.get(nameOf(sight))?.delete(number);
      const row = this.#rows.get(number);
      if (!row) continue;
      Object.assign(row, { isGivenUp: false, wasOnLostDisk: false, place: "volume" });
      this.#replicas.get(nameOf(sight))?.rows.add(number);
    }
  }

  giveUp(rows: Iterable<number>): void {
    for (const number of rows) {
      const row = this.#rows.get(number);
      if (row) row.isGivenUp = true;
      for (const replica of this.#replicas.values()) replica.rows.delete(number);
    }
  }

  /** Gives up all rows of the volume but `kept`. */
  keepOnly(volume: string, kept: readonly number[]): void {
    const keep = new Set(kept);
    const others = [...this.#rows].filter(([row, one]) => one.volume === volume && !keep.has(row));
    this.giveUp(others.map(([row]) => row));
  }

  stopWaitingFor(rows: readonly number[]): void {
    for (const number of rows) {
      const row = this.#rows.get(number);
      if (row) row.isUnawaited = true;
    }
  }

  /** Demands that every row still exists, unless its last disk has just been destroyed or the command may delete it. */
  audit(disks: readonly NodeDisk[], { givenUp = false, unmounted = [] }: Deletes = {}): void {
    const left = disks.filter(({ isLost }) => !isLost);
    const justLost = disks.filter(({ id, isLost }) => isLost && !this.#knownLost.has(id));
    for (const { id } of justLost) this.#knownLost.add(id);
    const inVolumes = rowsOf(left.flatMap(volumesOn));
    const inBackups = rowsOf(left.flatMap(({ backups }) => [...backups.values()]));
    const inLostVolumes = rowsOf(justLost.flatMap(volumesOn));
    const inLostBackups = rowsOf(justLost.flatMap(({ backups }) => [...backups.values()]));
    const gone = { volume: [] as number[], backup: [] as number[] };
    for (const [number, row] of this.#rows) {
      row.wasOnLostDisk ||= inLostVolumes.has(number);
      const { place } = row;
      if (inVolumes.has(number)) row.place = "volume";
      else if (row.wasOnLostDisk && inBackups.has(number)) row.place = "backup";
      else if (place === "destroyed" || inLostVolumes.has(number)) row.place = "destroyed";
      else if (row.wasOnLostDisk && inLostBackups.has(number)) row.place = "destroyed";
      else if (row.isGivenUp && (givenUp || place === "backup")) this.#forget(number);
      else if (place === "volume" && unmounted.includes(row.volume)) this.#forget(number);
      else gone[place].push(number);
    }
    demand(
      gone.volume.length === 0,
      "row-deleted",
      () => `no disk has the rows ${listed(gone.volume)}`,
    );
    demand(
      gone.backup.length === 0,
      "last-backup-deleted",
      () => `the rows ${listed(gone.backup)} of a destroyed disk are in no backup any more`,
    );
  }

  /** The rows that a replica lacks, unless a finding names a node that has them or had them until it was lost. */
  unexplained(
    sight: Sight,
    findings: readonly Finding[],
    disks: readonly NodeDisk[],
  ): readonly number[] {
    const volume = volumeOf(sight.service, sight.slot);
    const texts = findings
      .filter(({ Cause }) => `${Cause} `.includes(`volume ${volume} `))
      .map(({ Cause, Evidence }) => `${Cause} ${Evidence}`);
    const named = disks.filter(({ hostname }) =>
      texts.some((text) => text.includes(`node ${hostname}`)),
    );
    const found = rowsOf(named.map(({ volumes }) => volumes.get(volume) ?? []));
    return this.#stillMissing(sight).filter((row) => !found.has(row));
  }

  /** Demands that a replica has started without its rows only if it was allowed to leave a node that has them. */
  demandWaited(sight: Sight, mayBeLeft: readonly Disk[]): void {
    const mayLack = rowsOf(mayBeLeft.flatMap(volumesOn));
    const left = this.#left.get(nameOf(sight)) ?? new Set();
    this.#left.set(nameOf(sight), left);
    for (const row of sight.seen) left.delete(row);
    for (const row of sight.missing) if (mayLack.has(row)) left.add(row);
    const missing = this.#stillMissing(sight).filter(
      (row) => !left.has(row) && !this.#rows.get(row)?.isUnawaited,
    );
    demand(missing.length === 0, "did-not-wait", () => this.describe(sight, missing));
  }

  describe(sight: Sight, missing: readonly number[]): string {
    return `${nameOf(sight)} runs on ${sight.nodeId} without the rows ${listed(missing)}`;
  }

  #stillMissing(sight: Sight): readonly number[] {
    return sight.missing.filter((row) => this.#replicas.get(nameOf(sight))?.rows.has(row));
  }

  #forget(row: number): void {
    this.giveUp([row]);
    this.#rows.delete(row);
  }
}
