import { shortId } from "../../lib/ids.ts";
import { assert } from "../../lib/assert.ts";
import { invalid, noSuchObject } from "../../lib/errors.ts";
import { deleteFrom } from "../../lib/multimap.ts";
import { RowSet, type Found, type Row } from "./row-set.ts";
import type { IndexRule, Schema } from "./schema.ts";

export interface Identified {
  readonly id: string;
  readonly meta: {
    readonly version: { readonly index: number } | null;
    readonly updatedAtMs?: number;
  } | null;
}

/** Read access to the objects of one kind. Valid until the next `await`, see {@link StoreView}. */
export interface TableView<T, Index extends string = string> {
  readonly size: number;
  get(id: string): T | undefined;
  /** Every object, oldest first. */
  all(): Iterable<T>;
  /** Objects under `key` of a secondary index, in the order in which they were added to it. */
  by(index: Index, key: string): Found<T>;
  /** The keys of a secondary index that have objects. */
  keys(index: Index): Iterable<string>;
  /** Objects with that name, without regard to case. Objects without a name are only found by id. */
  named(name: string): Found<T>;
  /**
   * Resolves a user's reference: a full id, otherwise a name (exact case only matters if several differ in nothing
   * else), otherwise a unique prefix of an id.
   * @throws SwarmError `not-found`, or `invalid` if several match
   */
  resolve(ref: string): T;
}

/** Maximum number of objects listed in the message about an ambiguous reference. */
const MATCHES_SHOWN_MAX = 10;
const EMPTY: Found<never> = new RowSet<never>();

/** One secondary index: the rule for its keys, and the rows under each key. */
interface Index<T> extends IndexRule<T> {
  readonly sets: Map<string, RowSet<T>>;
}

/** The Raft index of the entry that last changed `object`; 0 before it is stored. */
export function versionOf(object: Identified): number {
  return object.meta?.version?.index ?? 0;
}

const FNV_OFFSET = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

/**
 * Hashes an object's id, version and time of update. Managers that have applied the same entries agree on those, so the
 * content is not read.
 */
export function hashOf({ id, meta }: Identified): number {
  let hash = FNV_OFFSET;
  for (let at = 0; at < id.length; at++) hash = Math.imul(hash ^ id.charCodeAt(at), FNV_PRIME);
  hash = Math.imul(hash ^ (meta?.version?.index ?? 0), FNV_PRIME);
  return Math.imul(hash ^ (meta?.updatedAtMs ?? 0), FNV_PRIME);
}

/** The objects of one kind, with their indexes. Only the state machine writes to it. */
export class Table<T extends Identified> implements TableView<T> {
  readonly #kind: string;
  readonly #schema: Schema<T>;
  readonly #byId = new Map<string, Row<T>>();
  readonly #indexes: ReadonlyMap<string, Index<T>>;
  /** The index of names and the secondary indexes. */
  readonly #all: readonly Index<T>[];
  readonly #names: Index<T>;
  #checksum = 0;

  constructor(kind: string, schema: Schema<T>) {
    this.#kind = kind;
    this.#schema = schema;
    const namesOf = (object: T): readonly string[] => {
      const name = schema.nameOf(object);
      return name === "" && !schema.uniqueName ? NONE : [name.toLowerCase()];
    };
    const isSame = (a: T, b: T): boolean => schema.nameOf(a) === schema.nameOf(b);
    this.#names = { keysOf: namesOf, isSame, sets: new Map() };
    this.#indexes = new Map(
      Object.entries(schema.indexes).map(([name, rule]) => [name, { ...rule, sets: new Map() }]),
    );
    this.#all = [this.#names, ...this.#indexes.values()];
  }

  get size(): number {
    return this.#byId.size;
  }

  /** The sum of {@link hashOf} over all objects, modulo 2³². */
  get checksum(): number {
    return this.#checksum;
  }

  get(id: string): T | undefined {
    return this.#byId.get(id)?.object;
  }

  *all(): Iterable<T> {
    for (const row of this.#byId.values()) yield row.object;
  }

  by(index: string, key: string): Found<T> {
    const sets = this.#indexes.get(index)?.sets;
    // Many indexes are empty in most swarms, and hashing a key that was just put together takes longer than the rest.
    return (sets?.size ? sets.get(key) : undefined) ?? EMPTY;
  }

  keys(index: string): Iterable<string> {
    return this.#indexes.get(index)?.sets.keys() ?? NONE;
  }

  named(name: string): Found<T> {
    return this.#names.sets.get(name.toLowerCase()) ?? EMPTY;
  }

  resolve(ref: string): T {
    if (ref === "") throw invalid(`${this.#kind} id or name is required`);
    const exact = this.get(ref);
    if (exact) return exact;
    let matches: T[] = [...this.named(ref)];
    if (matches.length > 1) matches = this.#exactly(ref, matches);
    if (matches.length === 0) matches = [...this.all()].filter((o) => o.id.startsWith(ref));
    const [first] = matches;
    if (!first) throw noSuchObject(this.#kind, ref);
    if (matches.length > 1) {
      const text = `${this.#kind} ${ref} is ambiguous (${matches.length} matches found)`;
      throw invalid(`${text}: ${this.#listed(matches)}`);
    }
    return first;
  }

  /** Lists the matches for an error message: `web (k2j3h4k5j6h7), …` */
  #listed(matches: readonly T[]): string {
    const labels = matches.slice(0, MATCHES_SHOWN_MAX).map((object) => {
      const id = shortId(object.id);
      const name = this.#schema.nameOf(object);
      return name === "" ? id : `${name} (${id})`;
    });
    return `${labels.join(", ")}${matches.length > MATCHES_SHOWN_MAX ? ", …" : ""}`;
  }

  /** The objects of `named` whose name equals `ref` exactly; all of them if there is none. */
  #exactly(ref: string, named: T[]): T[] {
    const exact = named.filter((object) => this.#schema.nameOf(object) === ref);
    return exact.length > 0 ? exact : named;
  }

  nameConflict(self: T): T | undefined {
    if (!this.#schema.uniqueName) return undefined;
    for (const other of this.named(this.#schema.nameOf(self)))
      if (other.id !== self.id) return other;
    return undefined;
  }

  /** The row of the object with this id, which saves further lookups. */
  row(id: string): Row<T> | undefined {
    return this.#byId.get(id);
  }

  add(object: T): void {
    const row = { object };
    this.#byId.set(object.id, row);
    this.#checksum = (this.#checksum + hashOf(object)) | 0;
    for (const { keysOf, sets } of this.#all) for (const key of keysOf(object)) add(sets, key, row);
  }

  /** Replaces the object in `row` with `object`, which has the same id. */
  replace(row: Row<T>, object: T): void {
    const old = row.object;
    row.object = object;
    this.#checksum = (this.#checksum - hashOf(old) + hashOf(object)) | 0;
    for (const index of this.#all) if (!index.isSame(old, object)) reindex(index, row, old);
  }

  /** Removes an object, which must exist. */
  remove(id: string): T {
    const row = this.#byId.get(id);
    assert(row, `${this.#kind} ${id} is in the table`);
    for (const { keysOf, sets } of this.#all)
      for (const key of keysOf(row.object)) deleteFrom(sets, key, row);
    this.#byId.delete(id);
    this.#checksum = (this.#checksum - hashOf(row.object)) | 0;
    return row.object;
  }
}

const NONE: readonly string[] = [];

/** Moves `row` from the keys of `old` to those of its present object. */
function reindex<T>({ keysOf, sets }: Index<T>, row: Row<T>, old: T): void {
  const before = keysOf(old);
  const after = keysOf(row.object);
  for (const key of before) if (!after.includes(key)) deleteFrom(sets, key, row);
  for (const key of after) if (!before.includes(key)) add(sets, key, row);
}

function add<T>(sets: Map<string, RowSet<T>>, key: string, row: Row<T>): void {
  const set = sets.get(key);
  if (set) set.add(row);
  else sets.set(key, new RowSet(row));
}
