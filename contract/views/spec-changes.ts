import type { FieldChange } from "../api/stack-types.ts";
import { isTree, type Tree } from "../../lib/json-tree.ts";
import { formatDuration } from "../../lib/units.ts";

/** Values longer than this are truncated. */
const VALUE_CHARS_MAX = 60;

/** Levels of Docker's JSON that are left out because they tell a reader nothing. */
const PLAIN_LEVELS = /^(TaskTemplate\.|Mode\.|ContainerSpec\.|EndpointSpec\.)+/;

/** The fields of a service, an init step or a sidecar that hold nanoseconds. */
const DURATION =
  /^(?:(?:Sidecars|PreStart)\.[^.]+\.)?(?:StopGracePeriod|(?:UpdateConfig|RollbackConfig|RestartPolicy|Healthcheck)\.(?:Delay|Monitor|Window|Timeout|StartPeriod|(?:Start)?Interval))$/;

function textOf(value: unknown): string {
  const text = typeof value === "string" ? value : JSON.stringify(value);
  return text.length > VALUE_CHARS_MAX ? `${text.slice(0, VALUE_CHARS_MAX)}…` : text;
}

/** A list entry as it is shown. Environment variables show only their name, because the value may be a password. */
function entryOf(name: string, entry: unknown): string {
  const text = textOf(entry);
  return /(?:^|\.)Env$/.test(name) ? text.replace(/=.*$/s, "") : text;
}

function listChanges(name: string, before: readonly unknown[], after: readonly unknown[]): string {
  const known = (list: readonly unknown[]) => new Set(list.map((entry) => JSON.stringify(entry)));
  const old = known(before);
  const now = known(after);
  const shown = (list: readonly unknown[], others: ReadonlySet<string>) =>
    new Set(
      list
        .filter((entry) => !others.has(JSON.stringify(entry)))
        .map((entry) => entryOf(name, entry)),
    );
  const removed = shown(before, now);
  const added = shown(after, old);
  const words = [
    ...[...removed].map((text) => (added.has(text) ? text : `-${text}`)),
    ...[...added].filter((text) => !removed.has(text)).map((text) => `+${text}`),
  ];
  return words.length === 0 ? "in another order" : words.join(" ");
}

function* differences(before: unknown, after: unknown, path: string): Iterable<FieldChange> {
  if (JSON.stringify(before) === JSON.stringify(after)) return;
  const isInner = (value: unknown): boolean => isTree(value) || value === undefined;
  if (isInner(before) && isInner(after)) {
    const old = (before ?? {}) as Tree;
    const now = (after ?? {}) as Tree;
    for (const key of new Set([...Object.keys(old), ...Object.keys(now)]))
      yield* differences(old[key], now[key], path === "" ? key : `${path}.${key}`);
    return;
  }
  const Field = path.replace(PLAIN_LEVELS, "");
  if (Array.isArray(before ?? []) && Array.isArray(after ?? []))
    yield { Field, Entries: listChanges(Field, (before ?? []) as Tree[], (after ?? []) as Tree[]) };
  else
    yield {
      Field,
      ...(before !== undefined && ({ Before: textOf(before) } satisfies Partial<FieldChange>)),
      ...(after !== undefined && ({ After: textOf(after) } satisfies Partial<FieldChange>)),
    };
}

export function specChanges(before: object, after: object): readonly FieldChange[] {
  return [...differences(before, after, "")];
}

/** A change as it is shown. The API's plans keep durations as nanoseconds. */
export function withUnits(change: FieldChange): FieldChange {
  const { Field, Before, After } = change;
  if (!DURATION.test(Field)) return change;
  const shown = (value: string | undefined): string | undefined =>
    value?.replace(/^\d+$/, (digits) => formatDuration(Number(digits)));
  return { Field, Before: shown(Before), After: shown(After) };
}

/** A change in words: `Image nginx:1.26 → nginx:1.27`. */
export function changeText(change: FieldChange): string {
  const { Field, Before, After, Entries } = withUnits(change);
  if (Before === undefined) return `${Field} ${Entries ?? After}`;
  return After === undefined ? `${Field} no longer ${Before}` : `${Field} ${Before} → ${After}`;
}
