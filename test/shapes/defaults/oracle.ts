/** What Skep promises about a database's rows with default settings (test/README.md, "Default settings"). */
import { isReplacedName } from "../../../contract/local-volume.ts";
import { demand } from "../../sim/violation.ts";
import { isPaused, type Machines, type Program, type Storage } from "../machines.ts";
import { nameOf, type Oracle } from "../oracle.ts";
import { areEqual } from "../sets.ts";
import type { SimCluster } from "../sim/cluster.ts";
import { TORN_ROW } from "../sim/disk.ts";
import type { SimNode } from "../sim/node.ts";

/** A connected node reports within this time that a volume has got its first file. */
const REPORT_MS = 1_000;
/** A node or a leader that is back may need this long to get in touch. */
const RECONNECT_MS = 10_000;
/** The longest time between the assignment of a task and the look that finds its container. */
const ASSIGNMENT_MS = 2_000;

export interface Surroundings {
  readonly cluster: SimCluster;
  readonly machines: Machines;
  /** Knows when nodes and the leader were away. */
  readonly events: Pick<Oracle, "since" | "beganAt">;
  /** Where the database writes. */
  readonly target: string;
  readonly savesAtStop: boolean;
  /** The most replicas that it ever has. */
  readonly slots: number;
  readonly note: (what: string, details: string) => void;
}

/** The directory, file or volume that a replica has written to on one node. */
interface Copy {
  readonly nodeId: string;
  readonly source: string;
  readonly kind: Storage["kind"];
  /** When it got its first row. */
  filledAtMs: number;
  /** When its node has reported that, or should have. */
  reportedAtMs: number;
}

interface Row {
  readonly id: number;
  readonly copy: Copy;
  /** Whether its replica may run without it. It must stay on a disk all the same. */
  isGivenUp: boolean;
}

interface Life {
  readonly storage: Storage;
  readonly copy: Copy;
  hasServed: boolean;
  /** Whether its successor has started elsewhere, as the accepted loss allows. */
  isReplaced: boolean;
}

export class RowOracle {
  /** The programs of the database, in the order of their starts. */
  readonly started: Program[] = [];
  readonly #world: Surroundings;
  readonly #running = new Map<Program, Life>();
  readonly #copies = new Map<string, Copy>();
  /** The acknowledged rows, by replica. */
  readonly #rows = new Map<string, Row[]>();
  readonly #createdAtMs = new Map<Program, number>();
  /** What each replica may start on once, because a user has asked for that. */
  readonly #returns = new Map<string, ((rows: readonly number[]) => boolean)[]>();
  #beforeRestore: RowOracle["owed"] = new Map();
  #lastRow = 0;

  constructor(world: Surroundings) {
    this.#world = world;
  }

  /** The rows that each replica must start with. */
  get owed(): ReadonlyMap<string, readonly number[]> {
    return new Map([...this.#rows.keys()].map((replica) => [replica, this.#owedTo(replica)]));
  }

  hasRunOn({ hostname }: SimNode): boolean {
    return this.started.some(({ node }) => node.hostname === hostname);
  }

  /** Lets every database that serves write a row, and judges what has changed since the last look. */
  look(): void {
    const { machines, cluster, savesAtStop, note } = this.#world;
    this.#noteReports();
    for (const [program, life] of this.#running) {
      const { running, phase, exit } = program.body;
      life.hasServed ||= running && phase === "serves";
      // Rows that are only in memory are not acknowledged: a crash loses them with any cluster manager.
      const saves = !running && exit?.code === 143;
      const writes = savesAtStop ? saves : running && !isPaused(program);
      if (life.hasServed && writes) this.#write(program, life);
      if (running) continue;
      this.#running.delete(program);
      note("", `${nameOf(program)} ends (${exit?.code})`);
    }
    for (const program of machines.programs()) {
      if (program.service !== "db") continue;
      if (!this.#createdAtMs.has(program)) this.#createdAtMs.set(program, cluster.nowMs);
      if (program.body.running && !this.#running.has(program)) this.#started(program);
    }
  }

  /** Each replica may go back to one of its backups. Returns the check for a restore that has reported success. */
  allowRestore(): () => void {
    const exported = (): readonly (readonly number[])[] =>
      this.#world.cluster.nodes.flatMap(({ disk }) => disk.exported);
    // A replica that is stopped may not have started on the data of an earlier restore yet, so its disk tells.
    const contents = this.started.map(({ replica, storages }) => {
      const { disk, source } = storages.find(({ target }) => target === this.#world.target)!;
      return [replica, disk.get(source) ?? []] as const;
    });
    const before = (this.#beforeRestore = new Map(contents));
    for (const replica of before.keys())
      this.#allow(replica, (rows) => exported().some((one) => areEqual([one, rows])));
    const isBack = (rows: readonly number[]): boolean =>
      !this.#isInUse(rows) || exported().some((one) => rows.every((row) => one.includes(row)));
    return () =>
      demand(
        before.size === 0 || [...before.values()].some(isBack),
        "not-restored",
        () => "every volume has its latest rows",
      );
  }

  /** The same for undoing the last restore. */
  allowUndo(): () => void {
    const before = this.#beforeRestore;
    for (const [replica, owed] of before)
      this.#allow(replica, (rows) => owed.every((row) => rows.includes(row)));
    return () =>
      demand(
        [...before.values()].every((rows) => this.#isInUse(rows)),
        "not-undone",
        () => "rows from before the restore are missing",
      );
  }

  /** No acknowledged row may have been deleted. */
  audit(): void {
    const disks = this.#world.machines.disks();
    const stored = new Set(disks.flatMap(([, disk]) => [...disk.values()].flat()));
    for (const [replica, rows] of this.#rows)
      demand(
        rows.every(({ id }) => stored.has(id)),
        "row-lost",
        () => `rows of ${replica} are on no disk`,
      );
  }

  /** Whether a volume that a restore has not put aside has all these rows. */
  #isInUse(rows: readonly number[]): boolean {
    return this.#world.cluster.nodes
      .flatMap(({ disk }) => [...disk.volumes])
      .some(([name, has]) => !isReplacedName(name) && rows.every((row) => has.includes(row)));
  }

  #allow(replica: string, fits: (rows: readonly number[]) => boolean): void {
    this.#returns.set(replica, [...(this.#returns.get(replica) ?? []), fits]);
  }

  #owedTo(replica: string): readonly number[] {
    return (this.#rows.get(replica) ?? []).flatMap(({ id, isGivenUp }) => (isGivenUp ? [] : id));
  }

  #write({ replica }: Program, { storage: { disk, source }, copy, isReplaced }: Life): void {
    const id = ++this.#lastRow;
    disk.set(source, [...(disk.get(source) ?? []), id]);
    copy.filledAtMs = Math.min(copy.filledAtMs, this.#world.cluster.nowMs);
    if (!this.#rows.has(replica)) this.#rows.set(replica, []);
    this.#rows.get(replica)!.push({ id, copy, isGivenUp: isReplaced });
  }

  #noteReports(): void {
    const { cluster, events } = this.#world;
    const { nowMs } = cluster;
    const sinceMs = nowMs - REPORT_MS - RECONNECT_MS;
    for (const copy of this.#copies.values()) {
      if (copy.filledAtMs > nowMs || copy.reportedAtMs <= nowMs) continue;
      const hadContact =
        copy.filledAtMs + REPORT_MS <= nowMs &&
        !events.since(sinceMs, copy.nodeId, "silent", "off") &&
        !events.since(sinceMs, "", "leaderless");
      const isListed = [...cluster.view.task.by("node", copy.nodeId)].some(({ status }) =>
        status?.container?.[copy.kind === "file" ? "imageVolumes" : "filledImageVolumes"].includes(
          copy.source,
        ),
      );
      if (hadContact || isListed) copy.reportedAtMs = nowMs;
    }
  }

  /**
   * The one accepted loss: the copy's node was lost, and the copy was empty or unchanged at that node's last report
   * before `successor` was assigned. A node whose machine or `swarmd` stops is not lost, unless no leader can hear that.
   */
  #mayBeLeft({ nodeId, kind, filledAtMs, reportedAtMs }: Copy, successor: Program): boolean {
    const { events } = this.#world;
    const assignedAtMs = this.#createdAtMs.get(successor)! - ASSIGNMENT_MS;
    const sinceMs = Math.min(filledAtMs, assignedAtMs) - RECONNECT_MS;
    const leftAtMs = events.beganAt(nodeId, "off", "silent");
    const wasUnheard =
      events.since(sinceMs, nodeId, "off", "silent") &&
      events.since(Math.min(sinceMs, leftAtMs - RECONNECT_MS), "", "leaderless");
    const wasLost = wasUnheard || events.since(sinceMs, nodeId, "lost");
    // Of these kinds, only the reports of their node tell that they have data.
    const needsReport = kind === "kept" || kind === "file";
    return needsReport && nodeId !== successor.node.id && wasLost && reportedAtMs > assignedAtMs;
  }

  #started(program: Program): void {
    const { target, slots, note } = this.#world;
    const storage = program.storages.find((one) => one.target === target)!;
    const { place, source, kind } = storage;
    const fresh = {
      nodeId: program.node.id,
      source,
      kind,
      filledAtMs: Infinity,
      reportedAtMs: Infinity,
    };
    const known = this.#copies.get(place);
    // The restore of a backup without rows empties a copy again.
    const isEmptied = storage.disk.get(source)?.length === 0 && this.#returns.has(program.replica);
    const copy = known && !isEmptied ? known : fresh;
    this.#copies.set(place, copy);
    note("", `${nameOf(program)} starts on ${place}`);
    demand(
      program.body.task.slot <= slots,
      "rows-hidden",
      () => `${nameOf(program)} has a new slot`,
    );
    this.started.push(program);
    this.#demandOneWriter(program, storage);
    this.#demandRows(program, storage);
    this.#running.set(program, { storage, copy, hasServed: false, isReplaced: false });
  }

  /** A predecessor on another disk counts too, because the replica would lack what that still writes. */
  #demandOneWriter(program: Program, { place }: Storage): void {
    for (const [other, life] of this.#running) {
      const isSame = life.storage.place === place;
      if (!isSame && (other.replica !== program.replica || life.isReplaced)) continue;
      demand(
        !isSame && this.#mayBeLeft(life.copy, program),
        "two-writers",
        () => `${nameOf(program)} starts while ${nameOf(other)} writes to ${life.storage.place}`,
      );
      life.isReplaced = true;
      this.#world.note("accepted loss", `${nameOf(other)} is replaced while it runs`);
    }
  }

  #demandRows(program: Program, { disk, source, place }: Storage): void {
    const { replica } = program;
    const found = disk.get(source) ?? [];
    const present = new Set(found);
    demand(!present.has(TORN_ROW), "set-torn", () => `${place} has files from different moments`);
    const rows = this.#rows.get(replica) ?? [];
    const missing = rows.filter(({ id, isGivenUp }) => !isGivenUp && !present.has(id));
    const returns = this.#returns.get(replica) ?? [];
    const asked = returns.findIndex((fits) => fits(found));
    if (missing.length > 0 && asked >= 0) {
      returns.splice(asked, 1);
      this.#world.note("return", `${replica} has gone back`);
    } else if (missing.length > 0) {
      demand(
        missing.every(({ copy }) => this.#mayBeLeft(copy, program)),
        "rows-hidden",
        () => `${nameOf(program)} starts on ${place}, which lacks acknowledged rows`,
      );
      this.#world.note("accepted loss", `${replica} lacks rows that were never reported`);
    }
    for (const row of rows) row.isGivenUp = !present.has(row.id);
  }
}
