/** Loaded when the first file is edited. */
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, syntaxHighlighting } from "@codemirror/language";
import { lintGutter, setDiagnostics } from "@codemirror/lint";
import { tags } from "@lezer/highlight";
import { basicSetup, EditorView } from "codemirror";
import type { FileProblem } from "../../contract/api/stack-types.ts";

export interface Editor {
  /** Marks errors at their lines, replacing earlier ones. */
  mark(problems: readonly FileProblem[]): void;
  goTo(line: number): void;
  remove(): void;
}

const HIGHLIGHT = HighlightStyle.define([
  { tag: tags.definition(tags.propertyName), color: "var(--accent)" },
  { tag: tags.string, color: "var(--good)" },
  { tag: tags.comment, color: "var(--quiet)", fontStyle: "italic" },
  { tag: [tags.labelName, tags.typeName, tags.keyword], color: "var(--warn)" },
]);

const THEME = EditorView.theme({
  "&": { height: "100%", color: "var(--text)", fontSize: "0.8125rem" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.55" },
  ".cm-cursor": { borderColor: "var(--text)" },
  ".cm-gutters": { background: "var(--back)", color: "var(--quiet)", borderColor: "var(--line)" },
  ".cm-activeLine, .cm-activeLineGutter": { background: "var(--hover)" },
  // CodeMirror's own images for error marks are data URLs, which the page's Content-Security-Policy forbids.
  ".cm-lintRange-error": { backgroundImage: "none", textDecoration: "underline wavy var(--bad)" },
  ".cm-lint-marker-error": { content: "normal", background: "var(--bad)", borderRadius: "50%" },
  ".cm-selectionBackground": { background: "var(--selection) !important" },
  ".cm-tooltip, .cm-panels": {
    background: "var(--card)",
    color: "var(--text)",
    borderColor: "var(--line)",
  },
});

/**
 * Edits `text` in `element`. CodeMirror styles a document with `<style>` elements, which the page's
 * Content-Security-Policy forbids, but a shadow root through the CSS object model.
 */
export function openEditor(
  element: HTMLElement,
  { text, label }: Record<"text" | "label", string>,
  onChange: (text: string) => void,
): Editor {
  const root = element.shadowRoot ?? element.attachShadow({ mode: "open" });
  const extensions = [
    basicSetup,
    yaml(),
    lintGutter(),
    THEME,
    syntaxHighlighting(HIGHLIGHT),
    EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
    EditorView.updateListener.of(({ docChanged, state }) => {
      if (docChanged) onChange(state.doc.toString());
    }),
  ];
  const view = new EditorView({ doc: text, extensions, parent: root, root });
  const lineAt = (line: number) => view.state.doc.line(Math.min(line, view.state.doc.lines));
  return {
    mark(problems) {
      const diagnostics = problems.map(({ Line, Column, Message: message }) => {
        const { from, to } = lineAt(Line);
        return { from: Math.min(from + Column - 1, to), to, message, severity: "error" as const };
      });
      view.dispatch(setDiagnostics(view.state, diagnostics));
    },
    goTo(line) {
      view.dispatch({ selection: { anchor: lineAt(line).to }, scrollIntoView: true });
      view.focus();
    },
    remove: () => view.destroy(),
  };
}
