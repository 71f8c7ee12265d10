/** A repository for off-site copies, and what Skep needs of it. */
import { invalid } from "../../lib/errors.ts";

export interface RepositoryAccess {
  readonly repository: string;
  readonly password: string;
  readonly env: Readonly<Record<string, string>>;
}

/** The path of a repository that is a directory; undefined for one on a server. */
export function localPathOf(repository: string): string | undefined {
  return /^(?!local:)\w+:/.test(repository) ? undefined : repository.replace(/^local:/, "");
}

/**
 * What a snapshot is found by. Each of Skep's snapshots has one file, except those that store a directory tree, whose
 * `file` means nothing.
 */
export interface SnapshotLabel {
  readonly host: string;
  readonly file: string;
  readonly tags: readonly string[];
}

export interface Snapshot extends SnapshotLabel {
  readonly id: string;
  /** The hash of its content. Unlike the ID, it survives `restic tag` and `restic copy`. */
  readonly tree: string;
  /** By the clock of the machine that saved it. */
  readonly timeMs: number;
}

/** A snapshot that has just been saved. Its ID may be abbreviated. */
export type Saved = Pick<Snapshot, "id" | "file">;

/** The reason of the error with which a repository refuses to delete. */
export const APPEND_ONLY = "append-only";

/** One of `count` parts of the stored data. The first has the number 1. */
export interface Part {
  readonly number: number;
  readonly count: number;
}

export interface Damage {
  /** In restic's words. */
  readonly cause: string;
  /** The files of data that are missing or changed, and that new snapshots would still rely on. Sorted. */
  readonly packs: readonly string[];
}

/** A call that fails because stored data is damaged throws `invalid`. */
export interface Repository {
  /** Throws `not-found` if there is no repository at that place, and another error if it cannot be opened. */
  open(signal: AbortSignal): Promise<void>;
  create(signal: AbortSignal): Promise<void>;
  /**
   * The snapshots that have one of the tags.
   * @param isStrict whether to throw if some snapshot cannot be loaded, instead of leaving it out
   */
  list(
    tags: readonly string[],
    signal: AbortSignal,
    isStrict?: boolean,
  ): Promise<readonly Snapshot[]>;
  /** If this process dies meanwhile, a snapshot with only the beginning of `content` may be left. */
  save(
    label: SnapshotLabel,
    content: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): Promise<Saved>;
  read(snapshot: Saved, signal: AbortSignal): AsyncIterable<Uint8Array>;
  /** Returns only if the snapshots are gone. The error has the reason {@link APPEND_ONLY} if the storage forbids that. */
  forget(ids: readonly string[], signal: AbortSignal): Promise<void>;
  /** Deletes the data of forgotten snapshots. Unless `isThorough`, a little may stay to save traffic. */
  prune(signal: AbortSignal, isThorough?: boolean): Promise<void>;
  /** How many files of data there are. Most have about 16 MiB. */
  countPacks(signal: AbortSignal): Promise<number>;
  /** Checks that all snapshots have their data, and reads a part of it. Throws if it cannot tell. */
  check(part: Part, signal: AbortSignal): Promise<Damage | undefined>;
  /** Reads all of a snapshot, and nothing from a cache. Throws if it cannot tell. */
  isIntact(snapshot: Saved, signal: AbortSignal): Promise<boolean>;
  /** Takes damaged data out, so that it is stored again. False if some stays for as long as snapshots use it. */
  repair(damage: Damage, signal: AbortSignal): Promise<boolean>;
}

export type OpenRepository = (access: RepositoryAccess) => Repository;

const ACCESS_CHARS_MAX = 64 << 10;

/** The variables of restic's backends. Others could make it run another program, or use another repository. */
const VARIABLE =
  /^((AWS|AZURE|B2|GOOGLE|OS|RCLONE|ST|RESTIC_AWS|RESTIC_REST)_\w+|RESTIC_(CACERT|CACHE_DIR|COMPRESSION|PACK_SIZE|TLS_CLIENT_CERT)|(HTTPS?|NO)_PROXY)$/;

function problemOf(access: RepositoryAccess): string {
  const { repository, password, env } = access;
  if (JSON.stringify(access).length > ACCESS_CHARS_MAX)
    return `the repository's settings are larger than ${ACCESS_CHARS_MAX >> 10} KiB`;
  if ([repository, password, ...Object.values(env)].some((text) => text.includes("\0")))
    return "the repository's settings contain a zero byte";
  // A relative path would mean another directory to each program.
  if (!/^(\/|local:\/|(?!local:)[a-z][a-z0-9]+:.)/.test(repository))
    return "invalid repository: use one of restic's, such as s3:https://HOST/BUCKET or sftp:USER@HOST:/PATH, or an absolute path";
  if (/:\/\/[^/@]*:[^/]*@/.test(repository))
    return "the repository's address is shown to users, so it must not contain a password: give the credentials with --env-file";
  if (password === "") return "the repository's password is empty";
  const other = Object.keys(env).find((name) => !VARIABLE.test(name));
  return other === undefined
    ? ""
    : `${other} is not a variable of restic's backends, such as AWS_ACCESS_KEY_ID: remove it from the --env-file`;
}

/** Throws `invalid` unless the settings can be passed to restic. */
export function checkAccess(access: RepositoryAccess): void {
  const problem = problemOf(access);
  if (problem !== "") throw invalid(problem);
}
