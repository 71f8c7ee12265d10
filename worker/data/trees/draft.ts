/**
 * An incremental backup (a tree) while it is received. Each rsync pass fetches into a new empty directory, so rsync
 * never writes to a file that an earlier backup shares, or through a symlink from an earlier pass. `assemble.ts` then
 * joins the passes. A file's `stamp` is a change key: while it is the same, the file is unchanged.
 */
import { join } from "node:path";
import type { Readable } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import { ByteReader } from "../../../lib/byte-reader.ts";
import { every, type Clock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { readJson } from "../../../lib/stored-json.ts";
import type { AccessOutput, TreePass } from "../../../proto/generated.ts";
import { link, mkdir, readFile, writeChunks, writeFile } from "../backup-disk.ts";
import { dataOf } from "../data-outputs.ts";
import { PARTIAL, pull, VANISHED } from "../rsync.ts";
import { removeAll, runTool } from "../tool.ts";
import { KeyTable } from "./key-table.ts";
import {
  framed,
  inBatches,
  looksSame,
  nameOf,
  offeredIn,
  pathIn,
  readList,
  readListAsStored,
  restOf,
  spooled,
  SUMS_REQUEST,
  unframed,
  writeList,
  type Entry,
} from "./listing.ts";
import { optionsFor, optionsForAll } from "./named-files.ts";
import { Cursor, parentOf } from "./path-order.ts";
import { heldAfter, needsSums, planPass, type Comparison, type Held, type Wanted } from "./plan.ts";
import { scan } from "./scan.ts";
import { filtered, mapped, picked, Spool, type List, type Spooled } from "./spool.ts";
import { isSmall, MANY_FILES, sumsOfSmall } from "./sums.ts";
import { Totals } from "./totals.ts";

/** How often free space is checked while rsync writes. The disk's reserve cannot be used up in that time. */
const LOOK_EVERY_MS = 100;
/**
 * If a pass needs all files and they are more than this, rsync walks the volume itself. A list of names would cost it
 * almost 200 bytes each.
 */
const NAMES_MAX = 10_000;
const END_OF_NAME = Buffer.of(0);

interface Shortfall {
  /** Whether rsync could not copy everything. */
  readonly isPartial: boolean;
  /** rsync's first error that concurrent changes of files do not explain. The sender checks its own errors. */
  readonly failure: string;
}

/** Totals of the files that a pass fetches: all, the large ones, those that need new space, and those that keep changing. */
async function needsOf(
  wanted: List<Wanted>,
): Promise<Record<"all" | "large" | "added" | "restless", Totals>> {
  const needs = {
    all: new Totals(),
    large: new Totals(),
    added: new Totals(),
    restless: new Totals(),
  };
  for await (const { entry, old } of wanted) {
    needs.all.add(entry);
    if (entry.type === "f" && !isSmall(entry)) needs.large.add(entry);
    // A file with the same size and mtime will most likely be hard-linked, and need no space. If not, the free-space check
    // aborts the pass.
    if (old && looksSame(old, entry)) continue;
    needs.added.add(entry);
    // Files that keep changing will be fetched once more.
    if (old && !entry.stamp) needs.restless.add(entry);
  }
  return needs;
}

/** The name of the first wanted file that has not arrived; empty if all have. */
async function firstMissed(wanted: List<Wanted>, arrived: List<Entry>): Promise<string> {
  const cursor = new Cursor(arrived);
  for await (const { entry } of wanted)
    if (!(await cursor.find(entry.path))) return nameOf(entry.path);
  return "";
}

export interface DraftModules {
  readonly clock: Clock;
  /** Throws `exhausted` unless that many bytes can be stored, in `count` new files. */
  readonly mustHaveRoom: (bytes: number, count: number) => Promise<void>;
}

export interface DraftState {
  /** The directory with the previous tree's files; empty if there is none. */
  readonly previous: string;
  readonly rereadFrom: number;
  readonly passes: number;
  readonly isComplete: boolean;
}

export class Draft {
  readonly dir: string;
  readonly #modules: DraftModules;

  constructor(dir: string, modules: DraftModules) {
    this.dir = dir;
    this.#modules = modules;
  }

  async state(): Promise<DraftState> {
    const advice = "Check the disk, and try again";
    const state = await readJson<DraftState>(join(this.dir, "state"), { advice }, readFile);
    if (state) return state;
    throw new SwarmError("aborted", "the unfinished backup was removed: try again");
  }

  held(spool: Spool): Promise<Spooled<Held>> {
    return readList(join(this.dir, "held"), spool);
  }

  /** Not synced: after a crash, the leader begins another draft. */
  async save(state: DraftState, held: List<Held> | readonly []): Promise<void> {
    await writeList(join(this.dir, "held"), held);
    await writeFile(join(this.dir, "state"), JSON.stringify(state));
  }

  rootOf(pass: number, { previous }: DraftState): string {
    return pass === 0 ? previous : join(this.dir, `pass-${pass}`);
  }

  placeOf({ pass, at, path }: Held, state: DraftState): Buffer {
    return pathIn(this.rootOf(pass, state), at ?? path);
  }

  /** Receives one pass from `send.ts`: reads the sender's file list, requests the files that are needed, and fetches them. */
  async *receive(
    isLast: boolean,
    input: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<AccessOutput, TreePass> {
    const state = await this.state();
    const pass = state.passes + 1;
    const reader = new ByteReader(input);
    await using spool = new Spool(signal);
    // Read this list first, while the sender is still scanning. It was saved sorted, so it is not sorted again. Skep
    // 0.6.0 may have saved it unsorted, which only causes some files to be fetched again.
    const held = await readListAsStored<Held>(join(this.dir, "held"), spool);
    const listing = await offeredIn(unframed(reader), spool);
    let comparison: Comparison | undefined;
    if (await needsSums(listing, held, isLast)) {
      yield* dataOf(framed([SUMS_REQUEST]));
      comparison = { sums: await spooled(unframed(reader), spool), keepsStamps: !isLast };
    }
    const plan = await planPass(listing, held, pass === 1, spool, comparison);
    const { wanted } = plan;
    const { all, large, added, restless } = await needsOf(wanted);
    await this.#modules.mustHaveRoom(added.bytes, added.count);
    yield* dataOf(framed(picked(wanted, ({ position }) => position)));
    const root = this.rootOf(pass, state);
    await mkdir(root, { mode: 0o700 });
    const older = picked(wanted, ({ entry, old }) =>
      entry.type === "f" && old?.type === "f" ? old : undefined,
    );
    const basis = held.length > 0 ? await this.#basisOf(older, state, signal) : undefined;
    const entries = picked(wanted, ({ entry }) => entry);
    // Without a list, rsync also fetches files that were created after the scan. They are ignored when the tree is
    // assembled.
    const isWhole = all.count === listing.length && all.count > NAMES_MAX;
    const options = isWhole
      ? optionsForAll(all)
      : await optionsFor(entries, join(this.dir, "wanted"));
    const { failure, isPartial } =
      all.count === 0
        ? { failure: "", isPartial: false }
        : yield* this.#fetch(options, root, basis, restOf(reader), signal);
    if (isLast && failure !== "")
      throw new SwarmError("aborted", `rsync could not copy everything: ${failure}`);
    // A file may change between the sender's scan and its transfer. So keep a fetched file's stamp only if a later pass
    // will scan the file again and compare the stamps, or if the source is a stored backup, which never changes.
    const keepsStamps = !isPartial && (!isLast || plan.isOfSet);
    const { files: arrived } = await scan(root, spool);
    // The finished backup's index (`index.gz`) needs these checksums anyway. Computing them now lets the next pass
    // compare files by them too.
    const sums =
      isLast || arrived.length < MANY_FILES ? undefined : await sumsOfSmall(root, arrived, spool);
    const result = await heldAfter(
      plan,
      { arrived, sums, pass, keepsStamps, keepsOlder: isPartial },
      spool,
    );
    if (pass > 1) await this.#dropOutdated(held, result.held, state, spool);
    // The last pass may run while the replica that uses the volume is paused. Check now that it will fit on the disk,
    // so that the replica is not paused for a backup that then fails.
    if (!isLast) await this.#modules.mustHaveRoom(restless.bytes, restless.count);
    await this.save({ ...state, passes: pass, isComplete: isLast }, result.held);
    const { changed, vanished } = result;
    const lack = isLast && isPartial ? await firstMissed(wanted, arrived) : "";
    // The leader uses `wantedBytes` to decide whether another pass before the last one would shorten the replica's
    // pause. If no file has a stamp, every pass reads all small files again, so only large files count.
    const { bytes: wantedBytes } = listing.unstamped === listing.length ? large : all;
    return { wantedBytes, changed, vanished, failure: failure || lack };
  }

  /**
   * Links the older versions of wanted files into one directory, which has no symbolic links. rsync shares such a file if
   * its content and metadata are the same, and otherwise fetches only the blocks that differ.
   */
  async #basisOf(
    older: List<Held>,
    state: DraftState,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const basis = join(this.dir, "basis");
    let last: string | undefined;
    const parents = mapped(older, ({ path }) =>
      parentOf(path) === last ? undefined : (last = parentOf(path)),
    );
    await inBatches(parents, (one) => mkdir(pathIn(basis, one), { recursive: true }), signal);
    if (last === undefined) return undefined;
    await inBatches(
      older,
      (old) =>
        link(this.placeOf(old, state), pathIn(basis, old.path)).catch((error: unknown) => {
          if (!isErrnoException(error, "EMLINK", "ENOENT")) throw error;
        }),
      signal,
    );
    return basis;
  }

  async *#fetch(
    options: readonly string[],
    root: string,
    basis: string | undefined,
    input: Readable,
    signal: AbortSignal,
  ): AsyncGenerator<AccessOutput, Shortfall> {
    const { clock, mustHaveRoom } = this.#modules;
    const compare = basis ? ["--checksum", `--link-dest=${basis}`] : [];
    using run = linked(signal);
    let looking: Promise<void> | undefined;
    const look = (): void => {
      looking ??= mustHaveRoom(0, 0).then(
        () => (looking = undefined),
        (error: unknown) => run.abort(error),
      );
    };
    let failure = "";
    const onFault = (line: string): void => void (failure ||= line);
    const stopLooking = every(clock, LOOK_EVERY_MS, look);
    try {
      const tool = yield* dataOf(pull(root, [...options, ...compare], input, run.signal, onFault));
      const isPartial = (await tool.ended([0, VANISHED, PARTIAL])) === PARTIAL;
      return { isPartial, failure: isPartial ? failure : "" };
    } finally {
      stopLooking();
      run.abort();
      if (basis) await removeAll(basis, signal);
    }
  }

  /** Deletes files of earlier passes that this pass has replaced, to free their space. */
  async #dropOutdated(
    before: List<Held>,
    now: List<Held>,
    state: DraftState,
    spool: Spool,
  ): Promise<void> {
    const keyOf = ({ pass, at, path }: Held): string => `${pass}/${at ?? path}`;
    async function* replaced(): AsyncIterable<Held> {
      const successors = new Cursor(now);
      for await (const old of before) {
        if (old.pass === 0 || old.type !== "f") continue;
        const successor = await successors.find(old.path);
        if (successor?.pass !== old.pass || successor.at !== old.at) yield old;
      }
    }
    const candidates = await spool.keep(replaced());
    if (candidates.length === 0) return;
    const needed = new KeyTable();
    for await (const one of now)
      if (one.pass > 0 && one.pass <= state.passes) needed.set(keyOf(one));
    // Keep a file if its directory is still needed from that pass, since deleting it would change the directory's mtime.
    const isNeeded = (old: Held): boolean =>
      needed.has(keyOf(old)) || needed.has(`${old.pass}/${parentOf(old.at ?? old.path)}`);
    const outdated = filtered(candidates, (old) => !isNeeded(old));
    const list = join(this.dir, "outdated");
    const names = picked(outdated, (old) => Buffer.concat([this.placeOf(old, state), END_OF_NAME]));
    if ((await writeChunks(list, names)) > 0)
      await runTool(["xargs", "--null", `--arg-file=${list}`, "rm", "-f", "--"], spool.signal);
  }
}
