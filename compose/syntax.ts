import { Composer, Lexer, LineCounter, Parser, type CST, type Document } from "yaml";
import { linesOf } from "../lib/text-file.ts";
import { PROBLEMS_MAX, refusalAt, type Place, type Problems } from "./problems.ts";

/** Maximum nesting depth of lists and mappings. */
export const DEPTH_MAX = 100;
/** Besides those levels, the parser's stack holds the document and a scalar. */
const STACK_MAX = DEPTH_MAX + 2;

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

function parse(source: string, file: string): Parsed {
  const lines = new LineCounter();
  lines.addNewLine(0);
  const placeAt = (offset: number): Place => {
    const { line, col } = lines.linePos(offset);
    return { file, line, column: col };
  };
  // The library is recursive, so the depth is checked while it reads.
  function* tokens(): Iterable<CST.Token> {
    const parser = new Parser(lines.addNewLine);
    for (const lexeme of new Lexer().lex(source)) {
      const { offset } = parser;
      yield* parser.next(lexeme);
      if (parser.stack.length > STACK_MAX) throw tooDeep(placeAt(offset));
    }
    yield* parser.end();
  }
  // The library's duplicate key check is quadratic; read-documents.ts has its own.
  const composer = new Composer({ schema: "failsafe", logLevel: "error", uniqueKeys: false });
  return { documents: [...composer.compose(tokens())], placeAt };
}

/**
 * Parses a YAML text. Undefined if it has syntax errors, which go to `problems`.
 * @throws ProblemsError if it is nested too deep
 */
export function parseYaml(text: string, file: string, problems: Problems): Parsed | undefined {
  const parsed = parse(linesOf(text).join("\n"), file);
  const errors = parsed.documents.flatMap((document) => document.errors).slice(0, PROBLEMS_MAX);
  for (const { message, pos } of errors) problems.error(parsed.placeAt(pos[0]), message);
  return errors.length === 0 ? parsed : undefined;
}
