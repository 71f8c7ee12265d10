import { KeyTable } from "./key-table.ts";
import type { Entry } from "./listing.ts";
import { filtered, listFrom, type List } from "./spool.ts";

/** What a file takes besides its content: its inode, its name, and the rest of its last block. */
const OVERHEAD_BYTES = 4_096;

/** Sums over files. */
export class Totals {
  count = 0;
  size = 0;
  usedBytes = 0;
  hasHoles = false;

  static async of(files: List<Entry>): Promise<Totals> {
    const totals = new Totals();
    for await (const file of files) totals.add(file);
    return totals;
  }

  /** The room that the files need on a disk. */
  get bytes(): number {
    return this.usedBytes + this.count * OVERHEAD_BYTES;
  }

  add({ type, size, usedBytes }: Entry): void {
    this.count++;
    this.size += size;
    this.usedBytes += usedBytes;
    this.hasHoles ||= type === "f" && usedBytes < size;
  }
}

/** The first of each group of hard links, and all other files. */
export function distinct<T extends Entry>(files: List<T>): List<T> {
  return listFrom(() => {
    const groups = new KeyTable();
    return filtered(files, ({ group }) => group === "" || groups.set(group));
  });
}
