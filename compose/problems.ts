import { SwarmError } from "../lib/errors.ts";

/** A place in a file, counted from one. */
export interface Place {
  readonly file: string;
  readonly line: number;
  readonly column: number;
}

/** Something about a Compose file that its author should know. */
export interface Problem {
  readonly level: "error" | "warning";
  readonly message: string;
  readonly at: Place;
}

/** More errors than these are not worth reading, and neither are more warnings. */
const PROBLEMS_MAX = 100;

/** The errors of Compose files, each with its place. */
export class ProblemsError extends SwarmError {
  readonly problems: readonly Problem[];

  constructor(problems: readonly Problem[]) {
    super("invalid", problems.map(problemText).join("\n"));
    this.problems = problems;
  }
}

/** Collects problems, so that one run names them all. */
export class Problems {
  readonly #known = new Set<string>();
  readonly #all: Problem[] = [];
  readonly #counts = { error: 0, warning: 0 };

  /** In the order in which they were found; each one once. */
  get all(): readonly Problem[] {
    return this.#all;
  }

  error(at: Place, message: string): void {
    this.#add({ level: "error", message, at });
  }

  warn(at: Place, message: string): void {
    this.#add({ level: "warning", message, at });
  }

  /** Throws `invalid` with every error, when there is one. */
  throwErrors(): void {
    const errors = this.#all.filter(({ level }) => level === "error");
    if (errors.length > 0) throw new ProblemsError(errors);
  }

  #add(problem: Problem): void {
    const text = problemText(problem);
    if (this.#known.has(text) || this.#counts[problem.level] >= PROBLEMS_MAX) return;
    this.#counts[problem.level]++;
    this.#known.add(text);
    this.#all.push(problem);
  }
}

/** `file:line:column: message`, as compilers write it and editors follow it. */
export function problemText({ message, at }: Problem): string {
  return `${at.file}:${at.line}:${at.column}: ${message}`;
}
