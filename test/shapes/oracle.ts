/** What Skep promises (test/README.md, "Shapes and operations"). The oracle sees machines and disks, and never the store. */
import { demand } from "../sim/violation.ts";
import {
  isPaused,
  qualityOf,
  serves,
  type Machines,
  type Program,
  type Quality,
  type Storage,
} from "./machines.ts";
import { areEqual, type Sets } from "./sets.ts";
import type { Role, Shape } from "./shapes.ts";

/** How long Skep may take to notice that a node is silent or back, or to act on a node after a change of leader. */
const NOTICE_MS = 10_000;
/** The same for what a connected node reports. */
const REPORT_MS = 200;

/** What a user or a fault does, and that suspends a promise. */
export type Event =
  /** The node runs its programs, but the manager cannot reach it. */
  | "silent"
  | "off"
  /** The node is silent or off, and has not shut down in order. */
  | "lost"
  /** The node is drained or shuts down, or a user moves a replica away from its directory there. */
  | "vacated"
  /** A priority service asks for the node's room. */
  | "claimed"
  /** A replica has come from elsewhere to a node with the data of another, and only one of them has room there. */
  | "crowded"
  /** The node is emptied whatever the minimum: it shuts down, or its drain is forced. */
  | "forced"
  /** The service is scaled, moved or backed up. */
  | "stopped"
  /** A user has stopped the whole service, so no replica has to stay. */
  | "halted"
  /** There is no leader, or its disk is full. */
  | "leaderless"
  /** The state or a machine has gone back in time. From then on, only the promises about data hold. */
  | "rewound"
  /** The manager has gone back without a restore, so it does not wait for nodes that are away. */
  | "unannounced"
  /** A worker that has gone back stays off, so that Skep leaves it without knowing that. */
  | "unseen";

interface Surroundings {
  readonly shape: Shape;
  /** Whether the volume policy is `wait`. */
  readonly waits: boolean;
  readonly machines: Machines;
  readonly sets: Sets;
  readonly nowMs: () => number;
  readonly log: (line: string) => void;
}

interface Row {
  readonly id: number;
  readonly atMs: number;
  /** Whether the replica ran twice, on separate disks. One of the two copies is then given up. */
  readonly isForked: boolean;
  /** Whether a user has returned the replica to a set without it. */
  isGivenUp: boolean;
}

interface Life {
  phase: string;
  servesSinceMs: number;
  /** Whether its replica has started on another node while its own was silent. */
  isReplaced?: boolean;
}

/** A program in messages. */
export function nameOf({ replica, release, node }: Program): string {
  return `${replica} (${release}) on ${node.id}`;
}

export class Oracle {
  readonly #shape: Shape;
  readonly #waits: boolean;
  readonly #machines: Machines;
  readonly #sets: Sets;
  readonly #nowMs: () => number;
  readonly #log: (line: string) => void;
  readonly #events: {
    events: readonly Event[];
    subject: string;
    fromMs: number;
    untilMs: number;
  }[] = [];
  readonly #running = new Map<Program, Life>();
  /** Programs that have ended while they served, and when. */
  readonly #casualties = new Map<Program, number>();
  /** The acknowledged rows, by the name of the volume or directory. */
  readonly #rows = new Map<string, Row[]>();
  /** Where replicas with storage have run. */
  readonly #homes: Pick<Program, "service" | "replica" | "node">[] = [];
  readonly #migrated = new Set<string>();
  /** The replicas that have run each bad release, by service. A forced restart deploys the release anew. */
  readonly #victims = new Map<string, Set<string>>();
  /** A node that goes away during a change of leader counts as ready for longer than the shapes' monitor period. */
  #hasMissedCrash = false;
  #lastRow = 0;

  constructor({ shape, waits, machines, sets, nowMs, log }: Surroundings) {
    this.#shape = shape;
    this.#waits = waits;
    this.#machines = machines;
    this.#sets = sets;
    this.#nowMs = nowMs;
    this.#log = log;
  }

  /** The id of the latest row. */
  get lastRow(): number {
    return this.#lastRow;
  }

  /** Whether a node or the leader has been away since shortly before `sinceMs`. */
  hadOutageSince(sinceMs: number): boolean {
    return this.#events.some(({ subject }) =>
      this.since(sinceMs - NOTICE_MS, subject, "silent", "off", "leaderless"),
    );
  }

  /** Notes that something begins to happen to a node or a service. Returns the function that notes its end. */
  begin(subject: string, ...events: readonly Event[]): () => void {
    const entry = { events, subject, fromMs: this.#nowMs(), untilMs: Infinity };
    this.#events.push(entry);
    return () => void (entry.untilMs = Math.min(entry.untilMs, this.#nowMs()));
  }

  /** A service is scaled down, which removes a replica that a bad release has cost before any other. */
  forgetVictims(): void {
    this.#victims.clear();
  }

  /** Lets every database write a row, and judges what has changed since the last look. */
  look(): void {
    const programs = this.#machines.programs();
    for (const [program, life] of this.#running)
      if (life.servesSinceMs < Infinity && !isPaused(program)) this.#write(program, life);
    for (const program of programs) {
      const { running, phase } = program.body;
      const life = this.#running.get(program);
      if (running ? life?.phase === phase : !life) continue;
      this.#log(`    ${nameOf(program)} ${running ? phase : `ends (${program.body.exit?.code})`}`);
      if (!life) this.#started(program);
      else if (!running) this.#ended(program, life);
      else {
        if (phase === "serves") life.servesSinceMs = this.#nowMs();
        else if (life.phase === "serves") this.#stopped(program, life, programs);
        life.phase = phase;
      }
    }
  }

  /** No acknowledged row may have been deleted. */
  audit(): void {
    for (const [source, rows] of this.#rows) {
      const copies = this.#copiesOf(source);
      const isStored = ({ id }: Row): boolean => copies.some((copy) => copy.has(id));
      demand(rows.every(isStored), "row-lost", () => `rows of ${source} are on no disk`);
    }
  }

  /** Forgets the rows that a fault has destroyed. */
  forgetDestroyed(): void {
    this.begin("", "rewound");
    for (const source of this.#rows.keys()) this.#forgetUnless(source, this.#copiesOf(source));
  }

  /** Forgets the rows that only volumes which were put aside have. */
  forgetReplaced(): void {
    this.audit();
    for (const source of this.#rows.keys())
      this.#forgetUnless(source, [...this.#machines.copies(source).values()]);
  }

  /** A user has chosen the copy with these rows. */
  keepOnly(source: string, rows: readonly number[]): void {
    this.#forgetUnless(source, [new Set(rows)]);
  }

  #forgetUnless(source: string, copies: readonly ReadonlySet<number>[]): void {
    const kept = this.#rows.get(source)?.filter(({ id }) => copies.some((copy) => copy.has(id)));
    this.#rows.set(source, kept ?? []);
  }

  #copiesOf(source: string): readonly ReadonlySet<number>[] {
    const all = [...this.#machines.copies(source), ...this.#machines.replaced(source)];
    return all.map(([, rows]) => rows);
  }

  /** How many replicas of a service these releases may take down. */
  costOf(releases: readonly string[], { isWatched, minimum, awaitsMigration }: Role): number {
    // In other services, as in Docker, every replica that fails during an update is replaced by the new release.
    const one = isWatched || minimum ? 1 : Infinity;
    const costs: Record<Quality, number> = {
      good: 0,
      missing: one,
      unmigratable: awaitsMigration ? 0 : one,
      // Without a monitor period, a release that serves at first may reach further replicas before it crashes.
      crashes: isWatched && !this.#hasMissedCrash ? 1 : Infinity,
    };
    return releases.reduce((sum, release) => sum + costs[qualityOf(release)], 0);
  }

  /** Whether the program does not see all rows that its replica has acknowledged. */
  lacksRows({ storages }: Program): boolean {
    return storages.some((storage) => this.#missingIn(storage).length > 0);
  }

  #missingIn({ source, disk }: Storage): readonly Row[] {
    const present = new Set(disk.get(source));
    return (this.#rows.get(source) ?? []).filter(
      ({ id, isGivenUp }) => !isGivenUp && !present.has(id),
    );
  }

  /** Whether one of the events was under way at some time since `sinceMs`. */
  since(sinceMs: number, subject: string, ...events: readonly Event[]): boolean {
    return this.#events.some(
      (one) =>
        one.subject === subject &&
        one.untilMs >= sinceMs &&
        one.events.some((event) => events.includes(event)),
    );
  }

  /** When the latest of these events began; Infinity if none has. */
  beganAt(subject: string, ...events: readonly Event[]): number {
    const isOne = (event: Event): boolean => events.includes(event);
    const last = this.#events.findLast((one) => one.subject === subject && one.events.some(isOne));
    return last?.fromMs ?? Infinity;
  }

  #lately(subject: string, ...events: readonly Event[]): boolean {
    return this.since(this.#nowMs() - NOTICE_MS, subject, ...events);
  }

  #write(program: Program, { isReplaced = false, phase }: Life): void {
    // A replaced program may write until its grace period ends, although its successor has already ended.
    const isForked =
      (isReplaced && phase === "stops") ||
      [...this.#running.keys()].some(
        (other) => other !== program && other.replica === program.replica,
      );
    const id = ++this.#lastRow;
    for (const { source, disk } of program.storages) {
      const row = { id, atMs: this.#nowMs(), isForked, isGivenUp: false };
      disk.set(source, [...(disk.get(source) ?? []), row.id]);
      if (!this.#rows.has(source)) this.#rows.set(source, []);
      this.#rows.get(source)!.push(row);
    }
  }

  #started(program: Program): void {
    const role = this.#shape.services[program.service];
    this.#demandOneWriter(program);
    if (role?.saves) this.#noteReturn(program);
    this.#demandRows(program);
    if (role) this.#demandRelease(program, role);
    if (program.storages.length > 0) this.#noteHome(program);
    for (const [{ replica, node }, other] of this.#running)
      if (replica === program.replica && node !== program.node && this.#lately(node.id, "silent"))
        other.isReplaced = true;
    const life = { phase: program.body.phase, servesSinceMs: Infinity };
    this.#running.set(program, life);
  }

  /** A replica may start on one of its sets if a user has asked for that, and never on a part of one. */
  #noteReturn(program: Program): void {
    const { service, replica, storages } = program;
    const contents = storages.map(({ source, disk }) => disk.get(source) ?? []);
    demand(
      areEqual(contents),
      "part-of-a-set",
      () => `${nameOf(program)} starts on volumes from different moments`,
    );
    const missing = storages.flatMap((storage) => this.#missingIn(storage));
    if (missing.length === 0 || !this.#sets.takeReturn(service, replica, contents[0]!)) return;
    this.#log(`    ${replica} is back at a set`);
    for (const row of missing) row.isGivenUp = true;
  }

  #noteHome({ service, replica, node }: Program): void {
    const all = this.#homes.filter((one) => one.service === service);
    const hasMoved = all.some((one) => one.replica === replica && one.node !== node);
    if (hasMoved && all.some((one) => one.replica !== replica && one.node === node))
      this.begin(node.id, "crowded");
    this.#homes.push({ service, replica, node });
  }

  #ended(program: Program, { phase }: Life): void {
    this.#running.delete(program);
    const { task, exit } = program.body;
    if (task.jobIteration && exit?.code === 0) this.#migrated.add(program.release);
    if (phase === "serves") this.#casualties.set(program, this.#nowMs());
  }

  /** Only the policy `wait` keeps a second writer from shared storage while the node of the first is silent. */
  #demandOneWriter(program: Program): void {
    for (const other of this.#running.keys())
      for (const { place, isShared } of other.storages) {
        const isExcused = isShared && !this.#waits && this.#lately(other.node.id, "silent");
        demand(
          isExcused || program.storages.every((own) => own.place !== place),
          "two-writers",
          () => `${nameOf(program)} starts while ${nameOf(other)} writes to ${place}`,
        );
      }
  }

  /** Without the policy `wait`, a replica may leave rows on a node that has failed or was vacated since they were written. */
  #demandRows(program: Program): void {
    for (const storage of program.storages) {
      const copies = [...this.#machines.copies(storage.source)];
      // A node can fail after a restore has put its rows aside, and before the replica starts on the set.
      const isLeft = ({ id, atMs }: Row): boolean =>
        [...copies, ...this.#machines.replaced(storage.source)].some(
          ([nodeId, rows]) =>
            rows.has(id) &&
            this.since(atMs - NOTICE_MS, nodeId, "silent", "off", "vacated", "claimed", "crowded"),
        );
      // Such rows are in a superseded copy, which must still not be deleted.
      if (!this.#waits && this.#lately("", "unseen"))
        for (const row of this.#missingIn(storage)) row.isGivenUp = true;
      const isUnheard = ({ id }: Row): boolean =>
        copies.some(([nodeId, rows]) => rows.has(id) && this.#wasAwayUnannounced(nodeId));
      const isExcused = (row: Row): boolean =>
        isUnheard(row) || (!this.#waits && (row.isForked || isLeft(row)));
      demand(
        this.#missingIn(storage).every(isExcused),
        "rows-hidden",
        () => `${nameOf(program)} starts on ${storage.place}, which lacks acknowledged rows`,
      );
    }
  }

  /** Whether the node was away when a manager that had gone back without a restore asked for its volumes. */
  #wasAwayUnannounced(nodeId: string): boolean {
    return this.#events.some(
      ({ events, fromMs }) =>
        events.includes("unannounced") && this.since(fromMs, nodeId, "silent", "off"),
    );
  }

  #demandRelease(program: Program, role: Role): void {
    const { service, replica, release } = program;
    demand(
      !role.awaitsMigration || this.#migrated.has(release),
      "ran-before-migration",
      () => `${nameOf(program)} starts, and its migration has not succeeded`,
    );
    if (qualityOf(release) === "good") return;
    const isUnseen = (one: Program): boolean =>
      one.release === release && this.#lately(one.node.id, "silent", "off");
    this.#hasMissedCrash ||=
      this.#lately("", "leaderless") && [...this.#casualties.keys()].some(isUnseen);
    const key = `${service} ${release} ${program.body.task.spec?.forceUpdate}`;
    const victims = (this.#victims.get(key) ?? new Set()).add(replica);
    this.#victims.set(key, victims);
    demand(
      victims.size <= this.costOf([release], role),
      "release-spread",
      () => `${release} runs in ${[...victims].join()}`,
    );
  }

  /** A serving program was told to stop. */
  #stopped(program: Program, { servesSinceMs }: Life, programs: readonly Program[]): void {
    const { service, replica, node } = program;
    const role = this.#shape.services[service];
    const noticeMs = this.#lately("", "leaderless") ? NOTICE_MS : REPORT_MS;
    if (this.#lately("", "rewound") || this.#lately(service, "halted")) return;
    // Skep did not know that it served, or had given it up.
    if (!role || servesSinceMs > this.#nowMs() - noticeMs || this.#lately(node.id, "silent"))
      return;
    const available = this.#available(service, programs, noticeMs);
    demand(
      available.size >= (role.minimum ?? 0) ||
        available.has(replica) ||
        this.#lately(node.id, "forced"),
      "below-minimum",
      () => `${nameOf(program)} is stopped, which leaves only [${[...available].join()}]`,
    );
    // Schedules and further attempts stop replicas without a user's command.
    if (role.saves) return;
    if (this.#lately(node.id, "vacated", "claimed") || this.#lately(service, "stopped")) return;
    const isSuccessor = ({ body, release, ...other }: Program): boolean =>
      other.replica === replica &&
      body.prepared &&
      body.exit === null &&
      body.phase !== "stops" &&
      (!role.awaitsMigration || this.#migrated.has(release));
    const wasTakenOver = [...this.#casualties].some(
      ([other, atMs]) => other.replica === replica && atMs > this.#nowMs() - noticeMs,
    );
    demand(
      wasTakenOver || programs.some(isSuccessor),
      "stopped-too-early",
      () => `${nameOf(program)} is stopped, and no successor has its image and its migration`,
    );
  }

  /** The replicas that serve, and those of which Skep cannot know yet that they do not. */
  #available(service: string, programs: readonly Program[], noticeMs: number): Set<string> {
    const nowMs = this.#nowMs();
    // A new leader gives every node its time again.
    let knownUntilMs = nowMs - NOTICE_MS;
    for (const { events, fromMs, untilMs } of this.#events.toReversed())
      if (events.includes("leaderless") && untilMs > knownUntilMs - REPORT_MS)
        knownUntilMs = fromMs - NOTICE_MS;
    const isCutOff = ({ node }: Program): boolean =>
      this.#events.some(
        ({ events, subject, fromMs, untilMs }) =>
          events.includes("silent") &&
          subject === node.id &&
          fromMs < knownUntilMs &&
          untilMs > nowMs,
      );
    const unnoticed = [...this.#casualties]
      .filter(
        ([{ node }, atMs]) =>
          atMs > (this.#lately(node.id, "silent", "off") ? knownUntilMs : nowMs - noticeMs),
      )
      .map(([program]) => program);
    const all = [...programs.filter(serves), ...unnoticed].filter((one) => !isCutOff(one));
    return new Set(all.filter((one) => one.service === service).map(({ replica }) => replica));
  }
}
