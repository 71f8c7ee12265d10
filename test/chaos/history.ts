import { checkRegister, type Operation } from "../sim/linearizability.ts";
import { shrinkList } from "../sim/shrink.ts";

/** A call of a client on a register, with its outcome. */
export interface RegisterCall extends Operation {
  readonly kind: "get" | "cas";
  /** Name of the manager that received it. */
  readonly asked: string;
}

/** Attempts to shorten a history that violates the order. */
const SHRINK_RUNS = 2_000;
/** Calls of such a history that are printed; the last ones show the violation. */
const PRINTED_MAX = 40;

/**
 * The same history without calls of unknown outcome, so that the search for an order stays short. This assumes that
 * registers change only by compare-and-set, that no value is written twice, and that a read comes last. Then a
 * value that was never read was not written, and one that was read was written before that read returned.
 */
export function decided(history: readonly RegisterCall[]): readonly RegisterCall[] {
  const firstRead = new Map<string, number>();
  for (const { kind, output, returned } of history)
    if (kind === "get" && output !== null)
      firstRead.set(output, Math.min(returned, firstRead.get(output) ?? Infinity));
  return history.flatMap((call) => {
    if (call.output !== null) return [call];
    const returned = call.kind === "cas" ? firstRead.get(call.value) : undefined;
    return returned === undefined ? [] : [{ ...call, output: "true", returned }];
  });
}

/** Describes the violation in a register's history, shortened to the relevant calls; undefined if there is none. */
export async function offence(history: readonly RegisterCall[]): Promise<string | undefined> {
  const calls = decided(history).toSorted((a, b) => a.called - b.called);
  const verdict = checkRegister(calls);
  if (verdict === "linearizable") return undefined;
  if (verdict === "undecided") return "no order was found within the limit of the search";
  // A valid history stays valid when a read or a refused change is removed, but not always when a write is.
  const changes = (call: RegisterCall): boolean => call.kind === "cas" && call.output === "true";
  const others = await shrinkList(
    calls.filter((call) => !changes(call)),
    (some) => Promise.resolve(checkRegister(merged(calls.filter(changes), some)) === "violation"),
    { left: SHRINK_RUNS },
  );
  const values = new Set(
    others.length > 0
      ? others.flatMap(({ kind, output, expected }) => (kind === "get" ? output : expected))
      : changedTwice(calls.filter(changes)),
  );
  const telling = calls.filter(
    (call) =>
      others.includes(call) ||
      (call.kind === "cas" &&
        (values.has(call.value) || (changes(call) && values.has(call.expected)))),
  );
  return telling.slice(-PRINTED_MAX).map(describe).join("\n");
}

/** Values that were replaced more than once, which no register allows. */
function changedTwice(changes: readonly RegisterCall[]): readonly string[] {
  const expected = changes.map((call) => call.expected);
  return expected.filter((value, at) => expected.indexOf(value) !== at);
}

function merged(
  some: readonly RegisterCall[],
  others: readonly RegisterCall[],
): readonly RegisterCall[] {
  return [...some, ...others].toSorted((a, b) => a.called - b.called);
}

function describe({
  kind,
  called,
  returned,
  asked,
  value,
  expected,
  output,
}: RegisterCall): string {
  const what = kind === "get" ? `read "${output}"` : `"${expected}" → "${value}": ${output}`;
  return `${called.toFixed(1)}–${returned.toFixed(1)} ms, ${asked}: ${what}`;
}
