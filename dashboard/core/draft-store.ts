/** The parts of a draft that may have secrets. */
interface Sensitive {
  readonly files: readonly { readonly text: string }[];
  readonly others: readonly unknown[];
  readonly variables: string;
}

interface Saved<T> {
  readonly draft: T;
  /** Whether variables or uploaded files were left out. */
  readonly isPartial: boolean;
}

interface TextStorage {
  getItem(key: string): string | null;
  setItem(key: string, text: string): void;
}

/** The key in the browser's storage. Its number has to change whenever the fields of a draft do. */
const KEY = "skep.drafts.1";

/**
 * Whether a Compose file may have an inline secret. A draft need not be valid YAML, so every `content` counts, except
 * under a top-level `configs` without anchors.
 */
function mayHoldSecret({ text }: { readonly text: string }): boolean {
  const rest = text.replace(/^configs:.*(?:\r?\n(?:[ #].*)?$)*/m, (block) =>
    /:\s+&\w/.test(block) ? block : "",
  );
  return /\bsecrets\b/.test(text) && /(?:^|[{,])[ "']*content[ "']*:/m.test(rest);
}

const hasValues = ({ variables, others }: Sensitive): boolean =>
  variables !== "" || others.length > 0;

/** One user's drafts, by stack. They are complete in memory. The storage gets no variables, uploaded files or inline secrets. */
export class DraftStore<T extends Sensitive> {
  readonly #storage: () => TextStorage;
  #drafts = new Map<string, Saved<T>>();
  #user: string | undefined;
  #isStored = true;

  constructor(storage: () => TextStorage) {
    this.#storage = storage;
  }

  /** Restores the drafts of `user`, and deletes those of anybody else. */
  openAs(user: string): void {
    if (user === this.#user) return;
    this.#user = user;
    this.#drafts = new Map();
    try {
      const text = this.#storage().getItem(KEY) ?? "[]";
      const [owner, drafts] = JSON.parse(text) as [string?, [string, Saved<T>][]?];
      if (owner === user) this.#drafts = new Map(drafts);
    } catch {
      // The storage is disabled or damaged.
    }
    this.#save();
  }

  get(name: string): Saved<T> | undefined {
    return this.#drafts.get(name);
  }

  set(name: string, draft: T): void {
    this.#drafts.set(name, { draft, isPartial: false });
    this.#save();
  }

  delete(name: string): void {
    this.#drafts.delete(name);
    this.#save();
  }

  /** Whether a reload would lose a part of the draft. */
  isAtRisk(name: string): boolean {
    const draft = this.get(name)?.draft;
    return (
      draft !== undefined &&
      (!this.#isStored || hasValues(draft) || draft.files.some(mayHoldSecret))
    );
  }

  #save(): void {
    const stored = [...this.#drafts]
      .filter(([, { draft }]) => !draft.files.some(mayHoldSecret))
      .map(([name, { draft, isPartial }]) => [
        name,
        {
          draft: { ...draft, variables: "", others: [] },
          isPartial: isPartial || hasValues(draft),
        },
      ]);
    try {
      this.#storage().setItem(KEY, JSON.stringify([this.#user, stored]));
      this.#isStored = true;
    } catch {
      this.#isStored = false;
    }
  }
}
