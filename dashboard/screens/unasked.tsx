import type { JSX } from "preact";
import type { UnaskedNode } from "../../lib/docker-api/data-types.ts";
import { namesText } from "../actions/action.ts";
import type { Answer } from "../use-answer.ts";

/** Says why a list that is asked of all nodes is not there yet, or is incomplete. */
export function Unasked({
  value,
  error,
}: Answer<{ readonly Unasked: readonly UnaskedNode[] }>): JSX.Element {
  if (error !== "") return <p class="banner">{error}</p>;
  if (!value) return <p class="empty">Asking the nodes …</p>;
  const reasons = value.Unasked.map(({ Reason }) => Reason);
  if (reasons.length === 0) return <></>;
  return <p class="banner warn">The list is incomplete: {namesText(reasons, 3)}</p>;
}
