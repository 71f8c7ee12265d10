import type { JSX } from "preact";
import { usePage } from "../page-context.ts";
import { editorLink } from "../route.ts";

/** Links to the editor of `stack`, or of a new one, if the user may deploy. */
export function DeployLink({ stack }: { readonly stack?: string }): JSX.Element {
  if (!usePage().may("POST /skep/v1/stacks/:name")) return <></>;
  return (
    <a class="button primary" href={editorLink(stack)}>
      {stack === undefined ? "Deploy a stack" : "Edit its files"}
    </a>
  );
}
