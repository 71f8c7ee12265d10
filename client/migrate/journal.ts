/** The journal for resuming an interrupted migration. It holds service specs, but no secret or config. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { replaceFile } from "../../lib/durable-file.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { readJsonSync } from "../../lib/stored-json.ts";
import type { Snapshot } from "./core/snapshot.ts";

/** Format 2 adds the route `restore-skep`. */
const FORMAT = 2;

/** `restore` returns to a Docker swarm that still exists, and `restore-skep` to such a swarm of Skep. */
const ROUTES = ["to-skep", "to-docker", "restore", "restore-skep"] as const;

/** Services still run during preparation. The old swarm keeps all its state until the finishing phase. */
export const PHASES = ["prepare", "switch", "finish"] as const;

export type Route = (typeof ROUTES)[number];

export type Phase = (typeof PHASES)[number];

export interface MoveSettings {
  readonly dockerSocket: boolean;
  readonly dataPathAddr: string;
  readonly withRegistryAuth: boolean;
  /** Absolute paths of files with the values of secrets, by name. */
  readonly secretFiles: Readonly<Record<string, string>>;
}

export interface MoveRecord {
  readonly route: Route;
  /** All steps from this phase on are yet to be done, or to be done again. */
  readonly phase: Phase;
  readonly settings: MoveSettings;
  readonly snapshot: Snapshot;
  /** The images that have another name in Docker, by their reference in Skep. Absent until the hosts have their images. */
  readonly images?: Readonly<Record<string, string>>;
}

function isRunning(pid: number): boolean {
  try {
    return pid > 0 && process.kill(pid, 0);
  } catch (error) {
    return isErrnoException(error, "EPERM");
  }
}

/** The journal of one move, which this process has locked. */
export class Journal {
  readonly path: string;

  /** Throws `exists` while another command uses it. */
  constructor(path: string) {
    this.path = path;
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    const holder = Number(readIfThere(this.#lock)?.toString() ?? 0);
    if (isRunning(holder))
      throw new SwarmError(
        "exists",
        `another swarm migrate is running (pid ${holder}). If that is another program, remove ${this.#lock}`,
      );
    rmSync(this.#lock, { force: true });
    writeFileSync(this.#lock, `${process.pid}`, { flag: "wx" });
  }

  get #lock(): string {
    return `${this.path}.lock`;
  }

  /** Undefined if no move is under way. Throws `failed-precondition` when the file cannot be used. */
  read(): MoveRecord | undefined {
    const advice = "Keep the file: it may be the only copy of your services";
    const stored = readJsonSync<MoveRecord & { readonly version: number }>(this.path, {
      advice,
      fits: ({ version, route, phase }) =>
        version > FORMAT || (ROUTES.includes(route) && PHASES.includes(phase)),
    });
    if (!stored) return undefined;
    const { version, ...record } = stored;
    if (version > FORMAT)
      throw failedPrecondition(
        `cannot use ${this.path}: a newer version of Skep has written it. ${advice}`,
      );
    return record;
  }

  /** The record is durable when this resolves. */
  write(record: MoveRecord): Promise<void> {
    return replaceFile(this.path, `${JSON.stringify({ version: FORMAT, ...record }, null, 2)}\n`);
  }

  remove(): void {
    rmSync(this.path, { force: true });
  }

  [Symbol.dispose](): void {
    rmSync(this.#lock, { force: true });
  }
}
