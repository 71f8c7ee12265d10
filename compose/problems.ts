import { SwarmError, type ErrorReason } from "../lib/errors.ts";

/** A 1-based position in a file. */
export interface Place {
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/** An error or warning about a Compose file. */
export interface Problem {
  readonly level: "error" | "warning";
  readonly message: string;
  readonly at: Place;
  readonly reason?: ErrorReason | undefined;
  /** The path of the field: `services.web.image`. */
  readonly field?: string | undefined;
}

/** Maximum errors reported, and maximum warnings: more are not worth reading. */
export const PROBLEMS_MAX = 100;
/** A message may quote a value of any length. A longer message keeps its beginning and its end. */
const MESSAGE_CHARS_MAX = 2_000;

/** The errors of Compose files, each with its position. Its details are those of the first. */
export class ProblemsError extends SwarmError {
  readonly problems: readonly Problem[];

  constructor(problems: readonly Problem[]) {
    const { reason, field } = problems[0] ?? {};
    const details = { ...(reason && { reason }), ...(field && { field }) };
    super("invalid", problems.map(problemText).join("\n"), { details });
    this.problems = problems;
  }
}

/** The error for an exceeded limit, which ends the reading. */
export function refusalAt(at: Place, message: string): ProblemsError {
  return new ProblemsError([{ level: "error", message, at, reason: "limit-exceeded" }]);
}

function shortened(message: string): string {
  if (message.length <= MESSAGE_CHARS_MAX) return message;
  return `${message.slice(0, MESSAGE_CHARS_MAX / 2)}…${message.slice(-MESSAGE_CHARS_MAX / 2)}`;
}

/** Collects problems, so that one run reports them all. */
export class Problems {
  readonly #known = new Set<string>();
  readonly #all: Problem[] = [];
  readonly #counts = { error: 0, warning: 0 };

  /** In the order in which they were found; each one once. */
  get all(): readonly Problem[] {
    return this.#all;
  }

  /** Whether further errors are left out. */
  get isFull(): boolean {
    return this.#counts.error >= PROBLEMS_MAX;
  }

  error(at: Place, message: string, reason?: ErrorReason, field?: string): void {
    this.#add({ level: "error", message, at, reason, field });
  }

  warn(at: Place, message: string, reason?: ErrorReason, field?: string): void {
    this.#add({ level: "warning", message, at, reason, field });
  }

  /** Throws `invalid` with every error, when there is one. */
  throwErrors(): void {
    const errors = this.#all.filter(({ level }) => level === "error");
    if (errors.length > 0) throw new ProblemsError(errors);
  }

  #add(given: Problem): void {
    if (this.#counts[given.level] >= PROBLEMS_MAX) return;
    const problem = { ...given, message: shortened(given.message) };
    const text = problemText(problem);
    if (this.#known.has(text)) return;
    this.#counts[problem.level]++;
    this.#known.add(text);
    this.#all.push(problem);
  }
}

/** `file:line:column: message`, the format that compilers print and editors understand. */
export function problemText({ message, at }: Problem): string {
  return `${at.file}:${at.line}:${at.column}: ${message}`;
}
