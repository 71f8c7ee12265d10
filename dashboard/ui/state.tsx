import type { JSX } from "preact";
import type { State } from "../core/states.ts";

/** A state in its colour. Its dot has a shape of its own too. */
export function StateLabel({ tone, text }: State): JSX.Element {
  return <span class={`state ${tone}`}>{text}</span>;
}
