import { Composer, Lexer, LineCounter, Parser, type CST, type Document } from "yaml";
import { linesOf } from "../../lib/text-file.ts";
import { PROBLEMS_MAX, refusalAt, type Place, type Problems } from "./problems.ts";

/** Maximum nesting depth of lists and mappings. */
export const DEPTH_MAX = 100;
/** Besides those levels, the parser's stack holds the document and a scalar. */
const STACK_MAX = DEPTH_MAX + 2;

/** Limits on the search for an error's cause: indented lines examined, and characters parsed again. */
const SUSPECTS_MAX = 20;
const SUSPECT_CHARS_MAX = 1 << 20;

/** A YAML text without syntax errors. */
export interface Parsed {
  readonly documents: readonly Document.Parsed[];
  readonly placeAt: (offset: number) => Place;
}

/** The error for a value nested deeper than {@link DEPTH_MAX} levels. */
export function tooDeep(at: Place): Error {
  return refusalAt(
    at,
    `lists and mappings are nested more than ${DEPTH_MAX} levels deep: check the brackets, the indentation and the aliases here`,
  );
}

function parse(source: readonly string[], file: string): Parsed {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const placeAt = (offset: number): Place => {
    const { line, col } = lines.linePos(offset);
    return { file, line, column: col };
  };
  // The library is recursive, so the depth is checked while it reads.
  function* tokens(): Iterable<CST.Token> {
    const parser = new Parser(lines.addNewLine);
    for (const lexeme of new Lexer().lex(source.join("\n"))) {
      const { offset } = parser;
      yield* parser.next(lexeme);
      if (parser.stack.length > STACK_MAX) throw tooDeep(placeAt(offset));
    }
    yield* parser.end();
  }
  // The library's duplicate key check is quadratic; document.ts has its own.
  const composer = new Composer({ schema: "failsafe", logLevel: "error", uniqueKeys: false });
  return { documents: [...composer.compose(tokens())], placeAt };
}

/** The number of the first line, up to `last`, that a tab breaks. Tabs are allowed in block scalars. */
function firstTabbed(source: readonly string[], last: number, file: string): number | undefined {
  let suspects = 0;
  let chars = 0;
  let parsedChars = 0;
  for (const [index, text] of source.slice(0, last).entries()) {
    chars += text.length + 1;
    if (!/^ *\t/.test(text)) continue;
    if (++suspects > SUSPECTS_MAX || parsedChars > SUSPECT_CHARS_MAX) return undefined;
    parsedChars += chars;
    const { documents } = parse(source.slice(0, index + 1), file);
    if (documents.some(({ errors }) => errors.length > 0)) return index + 1;
  }
  return undefined;
}

/** The most likely line and cause of a syntax error in `line`. A tab causes errors in later lines. */
function causeOf(
  source: readonly string[],
  line: number,
  tabbed: number | undefined,
): { readonly line: number; readonly why: string } | undefined {
  if (tabbed !== undefined && tabbed <= line)
    return { line: tabbed, why: "YAML must be indented with spaces, not tabs" };
  return source[line - 1]?.includes("\u00A0")
    ? { line, why: "this line contains a non-breaking space: replace it with a normal one" }
    : undefined;
}

/**
 * Parses a YAML text. Undefined if it has syntax errors, which go to `problems`.
 * @throws ProblemsError if it is nested too deep
 */
export function parseYaml(text: string, file: string, problems: Problems): Parsed | undefined {
  const source = linesOf(text);
  const parsed = parse(source, file);
  const errors = parsed.documents
    .flatMap((document) => document.errors)
    .slice(0, PROBLEMS_MAX)
    .map(({ message, pos }) => ({ message, at: parsed.placeAt(pos[0]) }));
  if (errors.length === 0) return parsed;
  if (/^\s*(?:```|~~~)/.test(source[0] ?? "")) {
    const why = "this is a Markdown fence: keep only the lines between the fences";
    problems.error({ file, line: 1, column: 1 }, why);
    return undefined;
  }
  const tabbed = firstTabbed(source, Math.max(...errors.map(({ at }) => at.line)), file);
  for (const { message, at } of errors) {
    const { line, why } = causeOf(source, at.line, tabbed) ?? { line: at.line, why: message };
    problems.error(line === at.line ? at : { file, line, column: 1 }, why);
  }
  return undefined;
}
