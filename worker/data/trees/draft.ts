/**
 * A tree until it is complete. Each pass fetches into an empty directory of its own, so rsync never writes where a file is
 * shared with an earlier set, or where an earlier run has put a link. `assemble.ts` then joins the passes.
 */
import { join } from "node:path";
import type { Readable } from "node:stream";
import { linked } from "../../../lib/abort.ts";
import { ByteReader } from "../../../lib/byte-reader.ts";
import { every, type Clock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { SwarmError } from "../../../lib/errors.ts";
import type { AccessOutput, TreePass } from "../../../proto/generated.ts";
import { link, mkdir, readFile, rm, writeFile } from "../backup-disk.ts";
import { dataOf } from "../data-outputs.ts";
import { PARTIAL, pull, VANISHED } from "../rsync.ts";
import { removeAll } from "../tool.ts";
import {
  framed,
  inBatches,
  looksSame,
  mustBeTree,
  nameOf,
  parentOf,
  pathIn,
  readList,
  restOf,
  unframed,
  writeList,
  type Entry,
} from "./listing.ts";
import { ListRoom } from "./list-room.ts";
import { listFor, optionsFor } from "./named-files.ts";
import { bytesOf, heldAfter, planPass, type Held } from "./plan.ts";
import { scan } from "./scan.ts";

/** How often free space is checked while rsync writes. The reserve lasts for longer. */
const LOOK_EVERY_MS = 100;

interface Shortfall {
  /** Whether rsync could not copy everything. */
  readonly isPartial: boolean;
  /** Its first message that a change of files does not explain. The sender looks at its own messages. */
  readonly failure: string;
}

/** One for the process, like its heap. */
const LISTS = new ListRoom();

export interface DraftModules {
  readonly clock: Clock;
  /** Throws `exhausted` unless that many bytes can be stored, in `count` new files. */
  readonly mustHaveRoom: (bytes: number, count: number) => Promise<void>;
}

export interface DraftState {
  /** The files of the previous set; empty if there is none. */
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
    try {
      return JSON.parse(await readFile(join(this.dir, "state"), "utf8")) as DraftState;
    } catch (cause) {
      if (!isErrnoException(cause, "ENOENT")) throw cause;
      throw new SwarmError("aborted", "the unfinished backup was removed: try again", { cause });
    }
  }

  held(): Promise<readonly Held[]> {
    return readList(join(this.dir, "held"));
  }

  /** Not synced: after a crash, the leader begins another draft. */
  async save(state: DraftState, held: readonly Held[]): Promise<void> {
    await writeList(join(this.dir, "held"), held);
    await writeFile(join(this.dir, "state"), JSON.stringify(state));
  }

  rootOf(pass: number, { previous }: DraftState): string {
    return pass === 0 ? previous : join(this.dir, `pass-${pass}`);
  }

  placeOf({ pass, at, path }: Held, state: DraftState): Buffer {
    return pathIn(this.rootOf(pass, state), at ?? path);
  }

  /** The receiver's side of `send.ts`. */
  async *receive(
    isLast: boolean,
    input: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
  ): AsyncGenerator<AccessOutput, TreePass> {
    const state = await this.state();
    const pass = state.passes + 1;
    const reader = new ByteReader(input);
    const { clock } = this.#modules;
    // A replica may be waiting for the last pass.
    using room = LISTS.share(!isLast);
    const listing = await unframed<Entry>(reader, room.add);
    mustBeTree(listing);
    const held = new Map((await this.held()).map((one) => [one.path, one]));
    // Each of these steps may take a second, and a keeper may be the leader.
    await clock.turn();
    const plan = planPass(listing, held, pass === 1);
    await clock.turn();
    const { wanted } = plan;
    // Files that look as before will most likely be linked. If not, the watch on the free space ends the pass.
    const isNew = (entry: Entry): boolean => {
      const old = held.get(entry.path);
      return !old || !looksSame(old, entry);
    };
    const added = wanted.filter(isNew);
    await this.#modules.mustHaveRoom(bytesOf(added), added.length);
    const chosen = new Set(wanted);
    yield* dataOf(framed(listing.flatMap((entry, at) => (chosen.has(entry) ? at : []))));
    const root = this.rootOf(pass, state);
    await mkdir(root, { mode: 0o700 });
    const older = wanted.flatMap(({ path, type }) => {
      const old = held.get(path);
      return type === "f" && old?.type === "f" ? old : [];
    });
    const basis = await this.#basisOf(older, state, signal);
    const { failure, isPartial } =
      wanted.length === 0
        ? { failure: "", isPartial: false }
        : yield* this.#fetch(wanted, root, basis, restOf(reader), signal);
    if (isLast && failure !== "")
      throw new SwarmError("aborted", `rsync could not copy everything: ${failure}`);
    // A stamp counts only if a later pass can confirm it. A stored set does not change.
    const keepsStamps = !isPartial && (!isLast || listing[0]?.sum !== undefined);
    const arrived = new Map((await scan(root, signal)).map((one) => [one.path, one]));
    await clock.turn();
    const result = heldAfter(listing, plan, {
      arrived,
      held,
      pass,
      keepsStamps,
      keepsOlder: isPartial,
    });
    await clock.turn();
    await this.#dropOutdated(held.values(), result.held, state, signal);
    // Files that keep changing will be fetched once more. No replica is stopped if they would not fit.
    const restless = wanted.filter((one) => !one.stamp && held.has(one.path) && isNew(one));
    if (!isLast) await this.#modules.mustHaveRoom(bytesOf(restless), restless.length);
    await this.save({ ...state, passes: pass, isComplete: isLast }, result.held);
    const { changed, vanished } = result;
    const missed = isLast && isPartial ? wanted.find(({ path }) => !arrived.has(path)) : undefined;
    const lack = missed ? nameOf(missed.path) : "";
    return { wantedBytes: bytesOf(wanted), changed, vanished, failure: failure || lack };
  }

  /**
   * Links the older versions of wanted files into one directory, which has no symbolic links. rsync shares such a file if
   * its content and metadata are the same, and otherwise fetches only the blocks that differ.
   */
  async #basisOf(
    older: readonly Held[],
    state: DraftState,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    if (older.length === 0) return undefined;
    const basis = join(this.dir, "basis");
    const parents = [...new Set(older.map(({ path }) => parentOf(path)))];
    await inBatches(parents, (one) => mkdir(pathIn(basis, one), { recursive: true }), signal);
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
    wanted: readonly Entry[],
    root: string,
    basis: string | undefined,
    input: Readable,
    signal: AbortSignal,
  ): AsyncGenerator<AccessOutput, Shortfall> {
    const { clock, mustHaveRoom } = this.#modules;
    const list = join(this.dir, "wanted");
    await writeFile(list, listFor(wanted));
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
      const tool = yield* dataOf(
        pull(root, [...optionsFor(wanted, list), ...compare], input, run.signal, onFault),
      );
      const isPartial = (await tool.ended([0, VANISHED, PARTIAL])) === PARTIAL;
      return { isPartial, failure: isPartial ? failure : "" };
    } finally {
      stopLooking();
      run.abort();
      if (basis) await removeAll(basis, signal);
    }
  }

  /** Frees the room of files that an earlier pass has fetched in vain. */
  async #dropOutdated(
    before: Iterable<Held>,
    now: readonly Held[],
    state: DraftState,
    signal: AbortSignal,
  ): Promise<void> {
    const keyOf = ({ pass, at, path }: Held): string => `${pass}/${at ?? path}`;
    const needed = new Set(now.filter(({ pass }) => pass > 0).map(keyOf));
    // A directory that is still needed must keep its mtime.
    const isNeeded = (old: Held): boolean =>
      needed.has(keyOf(old)) || needed.has(`${old.pass}/${parentOf(old.at ?? old.path)}`);
    const outdated = [...before].filter(
      (old) => old.pass > 0 && old.type === "f" && !isNeeded(old),
    );
    await inBatches(outdated, (old) => rm(this.placeOf(old, state), { force: true }), signal);
  }
}
