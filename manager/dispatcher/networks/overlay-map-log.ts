import { isDeepStrictEqual } from "node:util";
import { AssignmentDigest } from "../../../proto/assignment-digest.ts";
import { make } from "../../../proto/codec.ts";
import type {
  NetworkMapMessage,
  OverlayChange,
  OverlayNetwork,
  OverlayUpdate,
} from "../../../proto/generated.ts";
import { overlayKey } from "../../../model/overlay-key.ts";
import type { StoreView } from "../../store/tables.ts";
import { RevisionTracker } from "./revision-tracker.ts";
import { itemOf, servesElsewhere, type ItemKind, type OverlayItem } from "./overlay-items.ts";

/** Maximum number of changes in one update. More changes are split into several updates. */
export const CHANGES_PER_UPDATE_MAX = 1_000;

/** Minimum length of the journal. A map with more items keeps as many changes as it has items. */
const JOURNAL_MIN = 2_000;

/** The revision of an empty map. */
const FIRST = 1;

interface Entry {
  /** The map's revision after the change. */
  readonly version: number;
  readonly key: string;
}

/** The complete map at an earlier revision. Later changes are sent after it. */
interface Snapshot {
  readonly revision: number;
  readonly parts: readonly OverlayUpdate[];
}

/**
 * The leader's map of one overlay: its items and the most recent changes. An update is created once for all nodes
 * at the same revision, and its size depends only on what changed.
 */
export class OverlayMapLog {
  readonly network: OverlayNetwork;
  /** Which revision each node has applied. */
  readonly tracker = new RevisionTracker();
  readonly #items = new Map<string, OverlayChange>();
  readonly #digest = new AssignmentDigest();
  /** Keys of items that may have changed. */
  readonly #marked = new Set<string>();
  #journal: Entry[] = [];
  /** The journal contains all changes after this revision. */
  #journalFrom = FIRST;
  #revision = FIRST;
  #isWhole = false;
  #snapshot: Snapshot | undefined;
  /** Updates for nodes at older revisions, cached until the next change. */
  readonly #told = new Map<number, readonly OverlayUpdate[]>();
  /** Cached messages for nodes that need only this map's changes. */
  readonly #messages = new Map<number, readonly NetworkMapMessage[]>();

  readonly #nextNumber: () => number;

  /** @param nextNumber returns the next message number; shared by all maps */
  constructor(network: OverlayNetwork, nextNumber: () => number) {
    this.network = network;
    this.#nextNumber = nextNumber;
    this.#enter({ removed: false, version: FIRST, item: "network", network });
  }

  /** The current revision: a counter of the map's changes. */
  get revision(): number {
    return this.#revision;
  }

  /** Whether all items have been examined once. Before that, nothing can be sent. */
  get isWhole(): boolean {
    return this.#isWhole;
  }

  get isMarked(): boolean {
    return this.#marked.size > 0 || !this.#isWhole;
  }

  /** Records that an item may have been added, changed or removed. */
  mark(kind: ItemKind, id: string): void {
    this.#marked.add(`${kind}/${id}`);
  }

  /** The revision at which a task last changed on the map; 0 when it is not on the map. */
  changeOfTask(taskId: string): number {
    return this.#items.get(`task/${taskId}`)?.version ?? 0;
  }

  /** Updates at most `max` of the marked items from the store. Returns how many it examined. */
  catchUp(view: StoreView, max: number): number {
    const version = this.#revision + 1;
    const elsewhere = servesElsewhere(view);
    let looked = 0;
    for (const key of this.#marked) {
      if (looked === max) return looked;
      looked++;
      this.#marked.delete(key);
      const [kind, id] = split(key);
      this.#put(key, itemOf(kind, id, this.network, view, elsewhere), version);
    }
    this.#isWhole = true;
    return looked;
  }

  /**
   * Like {@link since}, but as one message, which is shared by the many nodes that need nothing else.
   * Undefined if the changes need several updates.
   */
  messagesSince(revision: number): readonly NetworkMapMessage[] | undefined {
    const known = this.#messages.get(revision);
    if (known) return known;
    const updates = this.since(revision);
    if (updates.length !== 1) return undefined;
    const number = this.#nextNumber();
    const messages = [{ number, complete: false, updates, removed: [], more: false }];
    this.#messages.set(revision, messages);
    return messages;
  }

  /**
   * The updates that bring a node from `revision` to the current one; undefined stands for a node that has nothing.
   * A node applies them together. Empty when nothing is new.
   */
  since(revision: number | undefined): readonly OverlayUpdate[] {
    if (revision === this.#revision) return NOTHING;
    if (revision !== undefined && revision >= this.#journalFrom && revision < this.#revision)
      return this.#changes(revision);
    const { revision: from, parts } = this.#whole();
    return from === this.#revision ? parts : [...parts, ...this.#changes(from)];
  }

  #put(key: string, now: OverlayItem | null, version: number): void {
    const before = this.#items.get(key);
    if (!now && !before) return;
    if (before) {
      if (now && isDeepStrictEqual({ ...before, ...now }, before)) return;
      this.#digest.remove(key, before.version);
      this.#items.delete(key);
    }
    if (now) this.#enter({ removed: false, version, ...now });
    this.#revision = version;
    this.#told.clear();
    this.#messages.clear();
    // While the map is being built, no node has any revision of it.
    if (!this.#isWhole) this.#journalFrom = version;
    else this.#note({ version, key });
  }

  #enter(change: OverlayChange): void {
    const key = overlayKey(change);
    this.#items.set(key, change);
    this.#digest.add(key, change.version);
  }

  #note(entry: Entry): void {
    this.#journal.push(entry);
    const max = Math.max(JOURNAL_MIN, this.#items.size);
    if (this.#journal.length <= 2 * max) return;
    const forgotten = this.#journal.splice(0, this.#journal.length - max);
    this.#journalFrom = forgotten.at(-1)?.version ?? this.#journalFrom;
  }

  /** All changes after `revision`, which must be covered by the journal. */
  #changes(revision: number): readonly OverlayUpdate[] {
    const known = this.#told.get(revision);
    if (known) return known;
    const keys = new Set<string>();
    for (let i = this.#journal.length - 1; i >= 0; i--) {
      const { version, key } = this.#journal[i]!;
      if (version <= revision) break;
      keys.add(key);
    }
    const changes = [...keys].map((key) => this.#items.get(key) ?? removal(key, this.#revision));
    const made = this.#updates(changes, { complete: false, appliesTo: revision });
    this.#told.set(revision, made);
    return made;
  }

  /** A complete map: the last snapshot if few changes followed it, otherwise a new one. */
  #whole(): Snapshot {
    const last = this.#snapshot;
    if (last && last.revision >= this.#journalFrom && this.#isShortSince(last.revision))
      return last;
    const parts = this.#updates([...this.#items.values()], { complete: true, appliesTo: 0 });
    this.#snapshot = { revision: this.#revision, parts };
    return this.#snapshot;
  }

  #isShortSince(revision: number): boolean {
    const oldest = this.#journal.at(-CHANGES_PER_UPDATE_MAX);
    return !oldest || oldest.version <= revision;
  }

  #updates(
    changes: readonly OverlayChange[],
    { complete, appliesTo }: Pick<OverlayUpdate, "complete" | "appliesTo">,
  ): readonly OverlayUpdate[] {
    const { id: networkId } = this.network;
    const updates: OverlayUpdate[] = [];
    const resultsIn = this.#revision;
    const hash = this.#digest.toString();
    for (let from = 0; from < changes.length; from += CHANGES_PER_UPDATE_MAX) {
      const isFirst = from === 0;
      updates.push({
        networkId,
        complete: complete && isFirst,
        appliesTo: isFirst ? appliesTo : resultsIn,
        resultsIn,
        changes: changes.slice(from, from + CHANGES_PER_UPDATE_MAX),
        hash,
      });
    }
    return updates;
  }
}

const NOTHING: readonly OverlayUpdate[] = [];

function split(key: string): readonly [ItemKind, string] {
  const end = key.indexOf("/");
  return [key.slice(0, end) as ItemKind, key.slice(end + 1)];
}

/** The change that removes an item. It contains only the item's id. */
function removal(key: string, version: number): OverlayChange {
  const [item, id] = split(key);
  const gone = { removed: true, version } as const;
  switch (item) {
    case "node":
      return { ...gone, item, node: make("OverlayNode", { nodeId: id }) };
    case "task":
      return { ...gone, item, task: make("OverlayTask", { taskId: id }) };
    case "service":
      return { ...gone, item, service: make("OverlayService", { serviceId: id }) };
  }
}
