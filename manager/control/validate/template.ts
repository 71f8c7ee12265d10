import { invalid } from "../../../lib/errors.ts";
import { splitTemplate, type Piece } from "../../../lib/template/lex.ts";

/** The fields a template can use. Labels and nested calls are checked when it is expanded. */
const FIELDS = new Set([
  ".Service.ID",
  ".Service.Name",
  ".Service.Labels",
  ".Node.ID",
  ".Node.Hostname",
  ".Node.Platform.Architecture",
  ".Node.Platform.OS",
  ".Task.ID",
  ".Task.Name",
  ".Task.Slot",
]);
/** An action that prints a field and does nothing else. */
const FIELD_ACTION = /^\{\{\s*((?:\.[A-Za-z]\w*)+)\s*\}\}$/;

/**
 * Checks a template before tasks are created from it. Refuses an action that is not closed, and a
 * field that no task has.
 */
export function checkTemplate(text: string, what: string): void {
  const actions = actionsOf(text, what);
  // Inside these blocks, fields refer to another value.
  if (actions.some(({ body }) => /^(?:with|range)\b/.test(body))) return;
  for (const { source } of actions) {
    const action = FIELD_ACTION.exec(source)?.[1];
    const field = action?.startsWith(".Service.Labels.") ? ".Service.Labels" : action;
    if (field !== undefined && !FIELDS.has(field))
      throw invalid(`${what}: unknown field ${field} in template "${text}"`);
  }
}

function actionsOf(text: string, what: string): readonly Extract<Piece, { kind: "action" }>[] {
  try {
    return splitTemplate(text).filter((piece) => piece.kind === "action");
  } catch {
    throw invalid(`${what}: unclosed action in template "${text}"`);
  }
}
