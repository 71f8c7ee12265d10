import type { JSX } from "preact";
import type { State } from "../core/states.ts";
import { usePage } from "../page-context.ts";

/** A state in its colour. Its dot has a shape of its own too. */
export function StateLabel({ tone, text }: State): JSX.Element {
  return <span class={`state ${tone}`}>{text}</span>;
}

/**
 * The state of a node or of the quorum. While the page gets no updates, a good state is shown as unknown, because the
 * failure of that node or of the quorum may be the cause.
 */
export function NodeStateLabel(state: State): JSX.Element {
  const isKnown = usePage().isLive || state.tone !== "good";
  return isKnown ? <StateLabel {...state} /> : <StateLabel tone="idle" text="unknown" />;
}
