import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { FileProblem } from "../../contract/api/stack-types.ts";
import { ENDED } from "../api.ts";
import type { Editor } from "./open.ts";

/** The editor of one Compose file, with its errors below. It keeps its own text: give it another key to replace that. */
export function FileEditor(props: {
  readonly path: string;
  readonly text: string;
  readonly problems: readonly FileProblem[];
  readonly onChange: (text: string) => void;
}): JSX.Element {
  const { path, text, problems } = props;
  const element = useRef<HTMLDivElement>(null);
  const onChange = useRef(props.onChange);
  onChange.current = props.onChange;
  const [editor, setEditor] = useState<Editor>();
  const [error, setError] = useState("");
  useEffect(() => {
    const opening = import("./open.ts").then(
      ({ openEditor }) => {
        if (!element.current) return undefined;
        const opened = openEditor(element.current, { text, label: path }, (now) =>
          onChange.current(now),
        );
        setEditor(opened);
        return opened;
      },
      () => setError(ENDED),
    );
    return () => void opening.then((opened) => opened?.remove());
  }, []);
  useEffect(() => editor?.mark(problems), [editor, JSON.stringify(problems)]);
  return (
    <>
      <div class="editor" ref={element} />
      {error !== "" && <p class="banner">{error}</p>}
      {problems.map(({ Line, Message }) => (
        <p key={`${Line} ${Message}`} class="banner" role="alert">
          <button type="button" onClick={() => editor?.goTo(Line)}>
            Line {Line}
          </button>{" "}
          {Message}
        </p>
      ))}
    </>
  );
}
