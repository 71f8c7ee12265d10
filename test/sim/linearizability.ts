/** A client's call on one register, with its output. */
export interface Operation {
  readonly kind: "get" | "put" | "append" | "cas";
  /** The value to write, for "put", "append" and "cas". */
  readonly value: string;
  /** The expected value, for "cas". */
  readonly expected: string;
  /** Position of the call among all calls and returns of the run. */
  readonly called: number;
  /** Position of the return; Infinity when the outcome is unknown. */
  readonly returned: number;
  /** The value read, or "true" or "false" for a cas; null when the outcome is unknown. */
  readonly output: string | null;
}

/** "undecided": the search reached its limit. */
export type Linearizability = "linearizable" | "violation" | "undecided";

/** Maximum number of states visited by a search. */
const STEPS_MAX = 2_000_000;

/** A call or a return in the doubly linked list on which the search works. */
interface Mark {
  readonly id: number;
  /** For a call, the entry of its return; null for a return. */
  readonly end: Mark | null;
  readonly at: number;
  previous: Mark | null;
  next: Mark | null;
}

/** The register after `operation`, or null when this output is impossible. */
export function step(state: string, operation: Operation): string | null {
  const { kind, value, expected, output } = operation;
  if (kind === "get") return output === null || output === state ? state : null;
  if (kind === "put") return value;
  if (kind === "append") return state + value;
  const swapped = state === expected;
  if (output !== null && output !== String(swapped)) return null;
  return swapped ? value : state;
}

/**
 * Whether some order of the calls on one register, in which each takes effect between its call and its return,
 * explains all outputs. Wing and Gong's search with Lowe's cache of visited states: the set of completed operations
 * and the resulting value. The register starts empty.
 */
export function checkRegister(operations: readonly Operation[]): Linearizability {
  const head = listOf(operations);
  const done = new Done(operations.length);
  const seen = new Set<string>();
  const stack: { readonly call: Mark; readonly state: string }[] = [];
  let state = "";
  let mark = head.next;
  for (let steps = 0; mark; steps++) {
    if (steps > STEPS_MAX) return "undecided";
    if (mark.end) {
      const next = step(state, operations[mark.id]!);
      if (next !== null && remember(seen, done, mark.id, next)) {
        stack.push({ call: mark, state });
        state = next;
        take(mark);
        mark = head.next;
      } else mark = mark.next;
      continue;
    }
    // Returns with unknown outcome come last: the remaining calls may never have taken effect.
    if (mark.at === Infinity) return "linearizable";
    const last = stack.pop();
    if (!last) return "violation";
    state = last.state;
    done.clear(last.call.id);
    putBack(last.call);
    mark = last.call.next;
  }
  return "linearizable";
}

/** Adds `id` to the completed operations, unless the result was visited before with `state`. */
function remember(seen: Set<string>, done: Done, id: number, state: string): boolean {
  done.set(id);
  const key = `${done.key}|${state}`;
  if (seen.has(key)) {
    done.clear(id);
    return false;
  }
  seen.add(key);
  return true;
}

/** A set of small numbers whose contents can be used as a key. */
class Done {
  readonly #words: Uint16Array;

  constructor(size: number) {
    this.#words = new Uint16Array((size >> 4) + 1);
  }

  set(id: number): void {
    this.#words[id >> 4]! |= 1 << (id & 15);
  }

  clear(id: number): void {
    this.#words[id >> 4]! &= ~(1 << (id & 15));
  }

  get key(): string {
    return String.fromCharCode(...this.#words);
  }
}

function listOf(operations: readonly Operation[]): Mark {
  const marks: Mark[] = [];
  for (const [id, { called, returned }] of operations.entries()) {
    const end: Mark = { id, end: null, at: returned, previous: null, next: null };
    marks.push({ id, end, at: called, previous: null, next: null }, end);
  }
  marks.sort((a, b) => (a.at === b.at ? 0 : a.at - b.at));
  const head: Mark = { id: -1, end: null, at: -1, previous: null, next: null };
  let previous = head;
  for (const mark of marks) {
    previous.next = mark;
    mark.previous = previous;
    previous = mark;
  }
  return head;
}

function unlink(mark: Mark): void {
  mark.previous!.next = mark.next;
  if (mark.next) mark.next.previous = mark.previous;
}

function relink(mark: Mark): void {
  mark.previous!.next = mark;
  if (mark.next) mark.next.previous = mark;
}

function take(call: Mark): void {
  unlink(call);
  unlink(call.end!);
}

function putBack(call: Mark): void {
  relink(call.end!);
  relink(call);
}
