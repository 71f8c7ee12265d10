/** Off-site repositories for tests that need no restic. */
import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import type { Repository, Snapshot, SnapshotLabel } from "../../contract/offsite/repository.ts";
import { entriesOf, type Entry } from "../../contract/offsite/snapshots.ts";

const unexpected = () => assert.fail("this swarm makes no off-site copies");

/** The modules of a leader whose swarm has no repository. */
export const NO_OFFSITE = {
  openRepository: unexpected,
  state: { backUp: unexpected, prove: unexpected },
};

export class MemoryRepository implements Repository {
  snapshots: (Snapshot & { readonly content: Buffer })[] = [];
  /** Runs before each call, and may throw. */
  before: (call: string) => unknown = () => {};
  #count = 0;

  get entries(): readonly Entry[] {
    return entriesOf(this.snapshots);
  }

  async open(): Promise<void> {
    await this.before("open");
  }

  async create(): Promise<void> {
    await this.before("create");
  }

  async list(anyOf: readonly string[]): Promise<readonly Snapshot[]> {
    await this.before("list");
    return this.snapshots.filter(({ tags }) => tags.some((tag) => anyOf.includes(tag)));
  }

  async save(label: SnapshotLabel, content: AsyncIterable<Uint8Array>): Promise<Snapshot> {
    await this.before("save");
    const id = `s${++this.#count}.`;
    const saved = { ...label, id, tree: id, timeMs: 0, content: await buffer(content) };
    this.snapshots.push(saved);
    return saved;
  }

  async *read({ id, file }: Pick<Snapshot, "id" | "file">): AsyncIterable<Uint8Array> {
    await this.before("read");
    yield (this.snapshots.find((one) => one.id === id && one.file === file) ?? assert.fail(id))
      .content;
  }

  async forget(ids: readonly string[]): Promise<void> {
    await this.before("forget");
    this.snapshots = this.snapshots.filter(({ id }) => !ids.includes(id));
  }

  async pruneAndCheck(): Promise<void> {
    await this.before("pruneAndCheck");
  }
}
