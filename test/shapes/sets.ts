/** What Skep promises about sets of backups. A replica writes each row to all its volumes, so those of one moment are equal. */
import { parseBackupId, setIdOf } from "../../contract/backup-id.ts";
import type { SimCluster } from "./sim/cluster.ts";
import { demand } from "../sim/violation.ts";
import { STACK, type Shape } from "./shapes.ts";

/** A set that has a file for each volume of its replica. */
interface WholeSet {
  readonly service: string;
  readonly replica: string;
  readonly madeAtMs: number;
  /** The rows in each of its files. */
  readonly contents: (readonly number[])[];
}

export class Sets {
  readonly #shape: Shape;
  readonly #cluster: SimCluster;
  readonly #log: (line: string) => void;
  #whole = new Map<string, WholeSet>();
  /** The sets that have been whole while the leader could write. */
  readonly #recordable = new Set<string>();
  /** The latest attempt at a backup that the leader has recorded, by service. */
  readonly #triedAtMs = new Map<string, number>();
  /** Every file that a node has had. */
  readonly #files = new Map<string, readonly number[]>();
  /** How often users have asked each service to go back to a set, and how often each replica has done so. */
  readonly #returns = new Map<string, number>();

  constructor(shape: Shape, cluster: SimCluster, log: (line: string) => void) {
    this.#shape = shape;
    this.#cluster = cluster;
    this.#log = log;
  }

  /** Judges the sets that have appeared or gone since the last look. */
  look(): void {
    const before = this.#whole;
    this.#whole = this.#read();
    const recorded = this.#newlyRecorded();
    for (const [id, { service, contents }] of this.#whole) {
      if (!before.has(id)) this.#log(`    set ${id} is whole`);
      if (this.#cluster.raft.fillers === 0 || recorded.has(service)) this.#recordable.add(id);
      demand(areEqual(contents), "set-torn", () => `the files of ${id} are from different moments`);
    }
    for (const [id, gone] of before) {
      if (this.#whole.has(id)) continue;
      this.#log(`    set ${id} is deleted`);
      const newer = [...this.#whole].filter(
        ([, { replica, madeAtMs }]) => replica === gone.replica && madeAtMs > gone.madeAtMs,
      );
      demand(newer.length > 0, "set-lost", () => `${id} is deleted, and no newer set is whole`);
      demand(
        newer.some(([other]) => this.#recordable.has(other)),
        "expired-early",
        () => `${id} is deleted, and the leader cannot have recorded a newer set`,
      );
    }
  }

  /** Each replica of the service may go back to a set once more. */
  allowReturn(service: string): void {
    this.#returns.set(service, (this.#returns.get(service) ?? 0) + 1);
  }

  /** Whether a replica that starts with these rows goes back to one of its sets, as a user has asked. */
  takeReturn(service: string, replica: string, rows: readonly number[]): boolean {
    const taken = this.#returns.get(replica) ?? 0;
    if (taken >= (this.#returns.get(service) ?? 0)) return false;
    const isSet = [...this.#files].some(
      ([id, saved]) => id.startsWith(`${STACK}_${replica}/`) && areEqual([saved, rows]),
    );
    // A replica that starts empty looks like one that has gone back to an empty set.
    if (isSet && rows.length > 0) this.#returns.set(replica, taken + 1);
    return isSet;
  }

  /** A restored volume has the rows of its backup, and otherwise only rows after `lastRow`. */
  demandRestored(id: string, rows: readonly number[], lastRow: number): void {
    const saved = this.#files.get(id);
    demand(
      saved !== undefined &&
        areEqual([saved, rows.slice(0, saved.length)]) &&
        rows.slice(saved.length).every((row) => row > lastRow),
      "not-restored",
      () => `the volume does not have the rows of ${id}`,
    );
  }

  /** The services that lack the backup that was due at `dueMs`. */
  overdue(dueMs: number): readonly string[] {
    const made = [...this.#read().values()].filter(({ madeAtMs }) => madeAtMs >= dueMs);
    return Object.entries(this.#shape.services)
      .filter(([service, { replicas }]) => {
        const saved = made.filter((one) => one.service === service).map(({ replica }) => replica);
        const [usual, other = usual] = replicas;
        return new Set(saved).size < Math.min(usual, other);
      })
      .map(([service]) => service);
  }

  /** The services with a new record of a backup. Despite a full disk, a leader writes for a while after a removal. */
  #newlyRecorded(): ReadonlySet<string> {
    const services = new Set<string>();
    for (const { spec, backupStatus } of this.#cluster.view.service.all()) {
      const service = (spec?.annotations?.name ?? "").replace(`${STACK}_`, "");
      const triedAtMs = backupStatus?.triedAtMs ?? 0;
      if (triedAtMs <= (this.#triedAtMs.get(service) ?? 0)) continue;
      this.#triedAtMs.set(service, triedAtMs);
      services.add(service);
    }
    return services;
  }

  #read(): Map<string, WholeSet> {
    const sets = new Map<string, WholeSet & { readonly volumes: Set<string> }>();
    for (const { disk } of this.#cluster.nodes)
      for (const [id, rows] of disk.backups) {
        const name = parseBackupId(id)!;
        const service = name.service.replace(`${STACK}_`, "");
        const set = sets.get(setIdOf(name)) ?? {
          service,
          replica: `${service}.${name.slot}`,
          madeAtMs: name.madeAtMs,
          contents: [],
          volumes: new Set(),
        };
        set.contents.push(rows);
        set.volumes.add(name.volume);
        sets.set(setIdOf(name), set);
        this.#files.set(id, rows);
      }
    const { services } = this.#shape;
    return new Map(
      [...sets].filter(([, one]) => one.volumes.size === services[one.service]?.saves),
    );
  }
}

/** Whether all lists have the same rows. */
export function areEqual([first = [], ...others]: readonly (readonly number[])[]): boolean {
  return others.every(
    (rows) => rows.length === first.length && rows.every((row, at) => row === first[at]),
  );
}
