/** What a history sees of a cluster, simulated or not: its nodes, the rows on their disks, and the results of commands. */

export interface ClusterNode {
  readonly id: string;
  /** A machine that has replaced a lost one has the same name. */
  readonly hostname: string;
}

export interface Outcome {
  /** Whether the command has reported success. */
  readonly isDone: boolean;
  /** Its progress and its error. */
  readonly text: string;
  /** What a backup has written. */
  readonly archive?: Buffer;
}

/** The client of a running command. */
export interface Watcher {
  /** Kills it. */
  readonly signal: AbortSignal;
  readonly onStep: () => void;
}

/** The rows on one node, read from its disk. */
export interface Disk {
  readonly volumes: ReadonlyMap<string, readonly number[]>;
  /** By the name of the file. */
  readonly backups: ReadonlyMap<string, readonly number[]>;
}

/** A row as it is stored. */
export function rowText(row: number): string {
  return `row-${row}\n`;
}

/** The rows in a file, or in an uncompressed archive of it. */
export function rowsIn(content: Buffer | string): readonly number[] {
  return [...content.toString().matchAll(/row-(\d+)\n/g)].map(([, row]) => Number(row));
}
