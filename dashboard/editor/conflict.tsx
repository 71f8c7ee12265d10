import { diffIndices } from "node-diff3";
import type { JSX } from "preact";
import type { KeptStack } from "../../contract/api/stack-types.ts";
import { splitLines } from "../core/merge-text.ts";
import { Card } from "../ui/layout.tsx";
import { textIn, textsOf, type Draft } from "./draft.ts";
import { DiffLines, type Line } from "./plan.tsx";

function changeLines(base: KeptStack, newer: KeptStack): readonly Line[] {
  const before = textsOf(base.Files);
  const after = textsOf(newer.Files);
  const isSingle = before.length === 1 && after.length === 1;
  const paths = new Set([...after, ...(isSingle ? [] : before)].map(({ path }) => path));
  return [...paths].flatMap((path) => {
    const old = splitLines(textIn(before, path, isSingle));
    return diffIndices(old, splitLines(textIn(after, path, isSingle))).flatMap(
      ({ buffer1: [from], buffer1Content: removed, buffer2Content: added }): readonly Line[] => [
        ["", `${path}, line ${from + 1}`],
        ...removed.map((text): Line => ["-", text]),
        ...added.map((text): Line => ["+", text]),
      ],
    );
  });
}

/** Shows what was deployed since the draft was opened. */
export function Conflict(props: {
  readonly draft: Draft;
  readonly newer: KeptStack;
  readonly onMerge: () => void;
}): JSX.Element {
  const { draft, newer, onMerge } = props;
  const isGone = newer.Files.length === 0;
  const lines = changeLines(draft.base, newer);
  const deployed =
    draft.base.Files.length === 0 ? "already exists" : "has been deployed since you opened it";
  return (
    <Card title="Conflict">
      <p class="banner warn" role="alert">
        Stack {draft.name}{" "}
        {isGone ? "was removed, or its files and variables are no longer kept" : deployed}. Your
        draft has not been deployed.
      </p>
      {lines.length === 0 && (
        <p>
          Its Compose files are the same. Variables, other files, images or options have changed.
        </p>
      )}
      {lines.length > 0 && !isGone && <DiffLines lines={lines} />}
      <footer>
        <button type="button" class="primary" onClick={onMerge}>
          {isGone ? "Continue as a new stack" : "Merge into my draft"}
        </button>
      </footer>
    </Card>
  );
}
