import { assert, unreachable } from "../../lib/assert.ts";
import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import { codec, make } from "../../proto/codec.ts";
import {
  ChangeKind,
  type Asker,
  type StoreChange,
  type StoreObject,
  type StoreTransaction,
} from "../../proto/generated.ts";
import { completed, deltaOf } from "./delta.ts";
import { KINDS, type Kind, type Objects } from "./schema.ts";
import { versionOf } from "./table.ts";
import type { Change, StoreView } from "./tables.ts";

/**
 * A transaction that is being built. Its `view` shows the committed state, without the changes of this transaction.
 * If an object is changed several times, the last change counts.
 */
export class Transaction {
  readonly view: StoreView;
  readonly #changes: Change[] = [];
  /** Index of each object's change in `#changes`, by kind and id. */
  readonly #places = new Map<Kind, Map<string, number>>();

  constructor(view: StoreView) {
    this.view = view;
  }

  get size(): number {
    return this.#changes.length;
  }

  get changes(): readonly Change[] {
    return this.#changes;
  }

  /** Creates an object. Its `meta` is set when the transaction is applied. */
  create<K extends Kind>(kind: K, object: Objects[K]): void {
    assert(object.id !== "", `a new ${kind} has an id`);
    this.#set(object.id, { kind, action: "create", object } as Change);
  }

  /**
   * Replaces a stored object. If its version is no longer the one in `object.meta`, the whole transaction is
   * refused with `out-of-sequence`.
   */
  update<K extends Kind>(kind: K, object: Objects[K]): void {
    const place = this.#places.get(kind)?.get(object.id);
    const expected = versionOf(object);
    if (place !== undefined && this.#changes[place]?.action === "create") this.create(kind, object);
    else this.#set(object.id, { kind, action: "update", object, expected } as Change);
  }

  /** Removes an object, if it still has the version of the given one. */
  remove<K extends Kind>(kind: K, object: Objects[K]): void {
    const expected = versionOf(object);
    this.#set(object.id, { kind, action: "remove", id: object.id, expected } as Change);
  }

  #set(id: string, change: Change): void {
    let places = this.#places.get(change.kind);
    if (!places) this.#places.set(change.kind, (places = new Map()));
    const place = places.get(id);
    if (place !== undefined) {
      this.#changes[place] = change;
      return;
    }
    places.set(id, this.#changes.length);
    this.#changes.push(change);
  }
}

const ACTIONS = {
  create: ChangeKind.CREATE,
  update: ChangeKind.UPDATE,
  remove: ChangeKind.REMOVE,
} as const;

/** Wraps an object as `{object: kind, [kind]: object}`, the oneof for objects of any kind. */
export function toStoreObject(kind: Kind, object: Objects[Kind]): StoreObject {
  const wrapped: Record<string, unknown> = { object: kind };
  // V8 takes several times as long for a literal with a computed key.
  wrapped[kind] = object;
  return wrapped as unknown as StoreObject;
}

/** Stops a manager that would otherwise ignore a part of the replicated state. Its own state is intact. */
function unknownKind(): SwarmError {
  return failedPrecondition(
    "the swarm's state holds a kind of object that this version of swarmd does not know: a newer version " +
      "wrote it. Start that version on this manager; its state is intact",
  );
}

/**
 * Unwraps the object inside a {@link StoreObject}.
 * @throws SwarmError `failed-precondition` for a kind that only newer versions know
 */
export function fromStoreObject(wrapped: StoreObject): {
  readonly kind: Kind;
  readonly object: Objects[Kind];
} {
  if (!wrapped.object) throw unknownKind();
  const kind: Kind = wrapped.object;
  return { kind, object: (wrapped as unknown as Record<Kind, Objects[Kind]>)[kind] };
}

function toProto(change: Change, view: StoreView): StoreChange {
  if (change.action === "remove") {
    return make("StoreChange", {
      kind: ChangeKind.REMOVE,
      expectedVersion: change.expected,
      removeTable: change.kind,
      removeId: change.id,
    });
  }
  const { kind, action } = change;
  const expectedVersion = change.action === "update" ? change.expected : 0;
  const delta = expectedVersion === 0 ? undefined : deltaOf(kind, change.object, view);
  return {
    kind: ACTIONS[action],
    expectedVersion,
    object: toStoreObject(kind, delta?.part ?? change.object),
    removeTable: "",
    removeId: "",
    fields: delta?.fields ?? WHOLE,
  };
}

const WHOLE: readonly number[] = [];

export function fromProto(change: StoreChange, view: StoreView): Change {
  switch (change.kind) {
    case ChangeKind.REMOVE: {
      const kind = change.removeTable as Kind;
      if (!KINDS.includes(kind)) throw unknownKind();
      return { kind, action: "remove", id: change.removeId, expected: change.expectedVersion };
    }
    case ChangeKind.CREATE:
    case ChangeKind.UPDATE: {
      assert(change.object, "a create or update carries its object");
      const inner = fromStoreObject(change.object);
      const action = change.kind === ChangeKind.CREATE ? "create" : "update";
      const object = completed(inner, change, view);
      return { kind: inner.kind, action, object, expected: change.expectedVersion } as Change;
    }
    case ChangeKind.UNSPECIFIED:
      throw new Error("a store change without a kind");
    default:
      return unreachable(change.kind, "store change kind");
  }
}

export interface Proposal {
  readonly changes: readonly Change[];
  /** Term of the proposer's leadership; 0 = valid in any term. */
  readonly leaderTerm: number;
  /** The proposer's wall clock. */
  readonly timeMs: number;
  /** The caller who asked for it; null if unknown. */
  readonly askedBy: Asker | null;
  /** The team that the caller acts for; empty if none. */
  readonly team: string;
}

/**
 * Length of an entry's header, which holds the proposer's id and sequence number. With them, the proposer can apply
 * the objects it still has in memory instead of decoding them.
 */
export const ENVELOPE_BYTES = 16;

/** Converts a proposal made on `view` to the replicated message. */
export function toTransaction(proposal: Proposal, view: StoreView): StoreTransaction {
  return { ...proposal, changes: proposal.changes.map((change) => toProto(change, view)) };
}

export function encodeEntry(
  { origin, sequence }: Origin,
  transaction: StoreTransaction,
): Uint8Array {
  const body = codec("StoreTransaction").encode(transaction);
  const bytes = new Uint8Array(ENVELOPE_BYTES + body.length);
  const head = new DataView(bytes.buffer);
  head.setFloat64(0, origin);
  head.setFloat64(8, sequence);
  bytes.set(body, ENVELOPE_BYTES);
  return bytes;
}

/** The proposer of an entry, and the entry's sequence number there. */
export interface Origin {
  readonly origin: number;
  readonly sequence: number;
}

export function originOf(entry: Uint8Array): Origin {
  const head = new DataView(entry.buffer, entry.byteOffset, ENVELOPE_BYTES);
  return { origin: head.getFloat64(0), sequence: head.getFloat64(8) };
}

export function decodeProposal(entry: Uint8Array, view: StoreView): Proposal {
  const { changes, ...rest } = codec("StoreTransaction").decode(entry.subarray(ENVELOPE_BYTES));
  return { ...rest, changes: changes.map((change) => fromProto(change, view)) };
}
