import { newId } from "../../lib/ids.ts";
import { make, type Fields } from "../../proto/codec.ts";
import { DataOperationPhase as Phase, type DataOperation } from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { Transaction } from "../store/transaction.ts";
import type { DataModules } from "../volumes/modules.ts";

/** How many ended operations stay in the store: per kind and subject, and in total. */
const ENDED_MAX = { alike: 3, all: 1_000 };
/** How many restores stay beyond those limits, so that they can be undone. */
const UNDOABLE_MAX = 200;

/** Whether the operation will make no further attempt. */
export function hasEnded({ phase }: DataOperation): boolean {
  return phase === Phase.SUCCEEDED || phase === Phase.FAILED;
}

export function isAlike(a: DataOperation, b: DataOperation): boolean {
  return a.kind === b.kind && a.subject === b.subject && a.restore?.slot === b.restore?.slot;
}

/** The ended operations to delete when `added` is stored. */
function surplusOf(
  all: readonly DataOperation[],
  added: DataOperation,
): ReadonlySet<DataOperation> {
  const ended = all.filter(hasEnded).sort((a, b) => b.untilMs - a.untilMs);
  const alike = ended.filter((one) => isAlike(one, added));
  // An undo needs the last restore that replaced data, however many restores have failed since.
  const replacing = ended.filter(({ restore }) => restore?.volumes.length);
  const undoable = new Set(
    replacing
      .filter((one) => replacing.find((other) => isAlike(one, other)) === one)
      .slice(0, UNDOABLE_MAX),
  );
  const surplus = [...alike.slice(ENDED_MAX.alike - 1), ...ended.slice(ENDED_MAX.all - 1)];
  return new Set(surplus.filter((one) => !undoable.has(one)));
}

/** The data operations (backups, restores, recoveries and others) in the store. */
export class OperationTable {
  readonly #modules: Pick<DataModules, "store" | "random">;

  constructor(modules: Pick<DataModules, "store" | "random">) {
    this.#modules = modules;
  }

  all(): readonly DataOperation[] {
    return [...this.#modules.store.view.dataOperation.all()];
  }

  get(id: string): DataOperation | undefined {
    return this.#modules.store.view.dataOperation.get(id);
  }

  /** Adds an operation. `onId` gets its id before anybody can see the operation. */
  async create(
    fields: Fields<DataOperation>,
    signal: AbortSignal,
    onId: (id: string) => void = () => {},
  ): Promise<void> {
    const { store, random } = this.#modules;
    const operation = make("DataOperation", { ...fields, id: newId(random) });
    onId(operation.id);
    await store.update(
      (tx) => {
        for (const old of surplusOf([...tx.view.dataOperation.all()], operation))
          tx.remove("dataOperation", old);
        tx.create("dataOperation", operation);
      },
      decidedBy("an operation on volumes", signal),
    );
  }

  /** Changes an operation, and writes what `also` adds in the same transaction. */
  async change(
    id: string,
    change: (operation: DataOperation) => DataOperation,
    signal: AbortSignal,
    also: (tx: Transaction) => void = () => {},
  ): Promise<void> {
    await this.#modules.store.update(
      (tx) => {
        const stored = tx.view.dataOperation.get(id);
        if (stored) tx.update("dataOperation", change(stored));
        also(tx);
      },
      decidedBy("an operation on volumes", signal),
    );
  }
}
