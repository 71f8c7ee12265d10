/** What Skep promises about a project's data while it is edited. Data is told by the target of its mount, and never by a name that Skep gives it. */
import type { SimNode } from "./sim/node.ts";
import { demand } from "../sim/violation.ts";
import { isPaused, type Machines, type Program } from "./machines.ts";
import { UPLOADS } from "./project.ts";

function nameOf({ body, service, release, node }: Program): string {
  return `${body.task.serviceAnnotations?.name} (${service}, ${release}) on ${node.id}`;
}

export class ProjectOracle {
  readonly #machines: Machines;
  readonly #log: (line: string) => void;
  readonly #running = new Set<Program>();
  /** Those that have written to the uploads beside another program. */
  readonly #sharing = new WeakSet<Program>();
  /** The acknowledged rows, by target. No two targets have the same row. */
  readonly #rows = new Map<string, readonly number[]>();
  #lastRow = 0;

  constructor(machines: Machines, log: (line: string) => void) {
    this.#machines = machines;
    this.#log = log;
  }

  /** Judges the programs that have started. Each writes a row when it starts and when it ends. */
  look(): void {
    for (const program of this.#running) {
      if (program.body.running) continue;
      this.#log(`    ${nameOf(program)} ends (${program.body.exit?.code})`);
      this.#running.delete(program);
      this.#write(program);
    }
    for (const program of this.#machines.programs()) {
      if (!program.body.running || this.#running.has(program)) continue;
      this.#log(
        `    ${nameOf(program)} starts on ${program.storages.map(({ source }) => source).join()}`,
      );
      this.#demandOneWriter(program);
      this.#demandRows(program);
      this.#running.add(program);
      this.#write(program);
    }
  }

  /** Lets every program write a row. Returns the latest row at `target`. */
  mark(target: string): number {
    for (const program of this.#running) this.#write(program);
    return this.#rows.get(target)?.at(-1) ?? 0;
  }

  /** A user gives up on a node. Of its data, only what every backup on the `others` has is owed from now on. */
  giveUp(lost: SimNode, others: readonly SimNode[]): void {
    const there = new Set([...lost.disk.volumes.values()].flat());
    const files = others.flatMap(({ disk }) => [...disk.backups.values()]);
    for (const [target, rows] of this.#rows) {
      if (!rows.some((row) => there.has(row))) continue;
      const backups = files.filter((file) => rows.some((row) => file.includes(row)));
      const isSaved = (row: number): boolean => backups.every((file) => file.includes(row));
      this.#rows.set(target, backups.length > 0 ? rows.filter(isSaved) : []);
    }
  }

  owesRows(target: string): boolean {
    return Boolean(this.#rows.get(target)?.length);
  }

  #write(program: Program): void {
    for (const { source, target, disk } of isPaused(program) ? [] : program.storages) {
      const row = ++this.#lastRow;
      disk.set(source, [...(disk.get(source) ?? []), row]);
      this.#rows.set(target, [...(this.#rows.get(target) ?? []), row]);
    }
  }

  /**
   * The uploads are made for one program of each role, and the runs of a job may overlap. A task of the site may start beside its
   * predecessor, once that has shown that it can share them.
   */
  #demandOneWriter(program: Program): void {
    for (const other of this.#running)
      for (const { place, target } of other.storages) {
        const isSuccessor =
          program.service === "web" &&
          program.body.task.serviceId === other.body.task.serviceId &&
          this.#sharing.has(other);
        const isMeant =
          target === UPLOADS &&
          (other.service !== program.service || program.service === "migrate" || isSuccessor);
        if (isMeant && program.storages.some((own) => own.place === place))
          for (const one of [program, other]) this.#sharing.add(one);
        demand(
          isMeant || program.storages.every((own) => own.target !== target && own.place !== place),
          "two-writers",
          () => `${nameOf(program)} starts while ${nameOf(other)} writes to ${place}`,
        );
      }
  }

  #demandRows(program: Program): void {
    for (const { source, target, place, disk } of program.storages) {
      const present = new Set(disk.get(source));
      demand(
        (this.#rows.get(target) ?? []).every((row) => present.has(row)),
        "rows-hidden",
        () => `${nameOf(program)} starts on ${place}, which lacks acknowledged rows`,
      );
    }
  }
}
