/** Off-site repositories for tests that need no restic. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import {
  APPEND_ONLY,
  type Damage,
  type Part,
  type Repository,
  type Saved,
  type Snapshot,
  type SnapshotLabel,
} from "../../contract/offsite/repository.ts";
import type { Entry } from "../../contract/offsite/entry.ts";
import { entriesOf } from "../../contract/offsite/snapshots.ts";

const unexpected = () => assert.fail("this swarm makes no off-site copies");

/** The modules of a leader whose swarm has no repository. */
export const NO_OFFSITE = {
  openRepository: unexpected,
  state: { backUp: unexpected, prove: unexpected },
};

const keyOf = ({ content }: { readonly content: Buffer }) =>
  createHash("sha256").update(content).digest("hex");

export class MemoryRepository implements Repository {
  snapshots: (Snapshot & { readonly content: Buffer })[] = [];
  /** Runs before each call, and may throw. */
  before: (call: string) => unknown = () => {};
  isAppendOnly = false;
  /** False for a restic before 0.17. */
  canSalvage = true;
  packCount = 1;
  /** The time of new snapshots. */
  timeMs = 0;
  /** What a strict list fails with, because a snapshot cannot be loaded. */
  skipped: Error | undefined;
  /** The parts that checks have read. */
  readonly parts: Part[] = [];
  /** Like restic, it stores equal content once: `changed` is taken for present, and `missing` is stored again. */
  readonly #bad = new Map<string, "changed" | "missing">();
  #count = 0;

  /** Damages the content of the snapshots that `isMeant`. */
  damage(isMeant: (snapshot: Snapshot) => boolean): void {
    for (const one of this.snapshots.filter(isMeant)) this.#bad.set(keyOf(one), "changed");
  }

  get entries(): readonly Entry[] {
    return entriesOf(this.snapshots);
  }

  async open(): Promise<void> {
    await this.before("open");
  }

  async create(): Promise<void> {
    await this.before("create");
  }

  async list(
    anyOf: readonly string[],
    _?: AbortSignal,
    isStrict = false,
  ): Promise<readonly Snapshot[]> {
    await this.before("list");
    if (isStrict && this.skipped) throw this.skipped;
    return this.snapshots.filter(({ tags }) => tags.some((tag) => anyOf.includes(tag)));
  }

  async save(label: SnapshotLabel, content: AsyncIterable<Uint8Array>): Promise<Snapshot> {
    await this.before("save");
    const id = `s${++this.#count}.`;
    const saved = { ...label, id, tree: id, timeMs: this.timeMs, content: await buffer(content) };
    this.snapshots.push(saved);
    if (this.#bad.get(keyOf(saved)) === "missing") this.#bad.delete(keyOf(saved));
    return saved;
  }

  #find({ id, file }: Saved) {
    return this.snapshots.find((one) => one.id === id && one.file === file) ?? assert.fail(id);
  }

  async *read(saved: Saved): AsyncIterable<Uint8Array> {
    await this.before("read");
    if (!(await this.isIntact(saved))) throw invalid("the off-site repository is damaged");
    yield this.#find(saved).content;
  }

  async isIntact(saved: Saved): Promise<boolean> {
    return !this.#bad.has(keyOf(this.#find(saved)));
  }

  async forget(ids: readonly string[]): Promise<void> {
    await this.before("forget");
    if (this.isAppendOnly)
      throw failedPrecondition("refused", { details: { reason: APPEND_ONLY } });
    this.snapshots = this.snapshots.filter(({ id }) => !ids.includes(id));
  }

  async prune(): Promise<void> {
    await this.before("prune");
    assert.ok(!this.isAppendOnly);
    const used = this.snapshots.map(keyOf);
    for (const key of this.#bad.keys()) if (!used.includes(key)) this.#bad.delete(key);
  }

  async countPacks(): Promise<number> {
    return this.packCount;
  }

  async check(part: Part): Promise<Damage | undefined> {
    await this.before("check");
    this.parts.push(part);
    const packs = [...this.#bad].flatMap(([key, how]) => (how === "changed" ? key : []));
    const isSound = packs.length === 0 && !this.snapshots.some((one) => this.#bad.has(keyOf(one)));
    return isSound ? undefined : { cause: "a pack is wrong", packs };
  }

  async repair(): Promise<boolean> {
    assert.ok(!this.isAppendOnly);
    if (this.canSalvage) for (const key of this.#bad.keys()) this.#bad.set(key, "missing");
    return this.canSalvage;
  }
}
