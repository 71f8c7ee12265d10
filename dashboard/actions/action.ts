import type { Requests } from "../../client/api.ts";
import type { Retrying } from "../../client/calls/read-modify-write.ts";
import { shellWord } from "../../lib/words.ts";
import type { PairChanges } from "../core/pairs.ts";

/** Something that an action asks for. */
export interface Field {
  readonly name: string;
  readonly label: string;
  /** The value of a `check` is `on` or empty; that of `content` is in base64, typed or from a file. @default "text" */
  readonly kind?: "text" | "number" | "lines" | "check" | "content";
  readonly value?: string;
  /** The only values that it may have, each with its label. */
  readonly choices?: readonly (readonly [string, string])[];
  readonly hint?: string;
  readonly isOptional?: boolean;
}

/** The value of the field with that name. */
export type Values = (name: string) => string;

/** What an action needs while it runs. Its signal aborts when the user cancels it. */
export interface ActionWork extends Retrying {
  readonly api: Requests;
  /** Adds a line that the user should read. The dialog then stays open. */
  readonly onWarning: (text: string) => void;
  /** Replaces the line that says what it is doing. */
  readonly onStep: (text: string) => void;
  /** Shows a command that the user has to run next. */
  readonly onNext: (command: string) => void;
}

/** A change of the swarm. It is run from a dialog that shows the command that does the same. */
export interface Action {
  /** On its button, and with the name of its object. */
  readonly label: string;
  readonly title: string;
  /** The route that the user's role must allow. */
  readonly needs: string;
  readonly isDestructive?: boolean;
  readonly fields?: readonly Field[];
  /** What it does to the swarm, in sentences; and more that the manager has to be asked for. */
  readonly affects?: readonly string[];
  readonly forecast?: (signal: AbortSignal) => Promise<readonly string[]>;
  /** Throws if the values are wrong. */
  readonly command: (values: Values) => string;
  readonly run: (values: Values, work: ActionWork) => Promise<unknown>;
  /** The address to go to afterwards. */
  readonly leadsTo?: string;
}

/** A command line: `words` as they are, then `rest` quoted for a shell. */
export function swarmLine(words: string, ...rest: readonly string[]): string {
  return ["swarm", words, ...rest.map(shellWord)].join(" ");
}

/** The flags `--NAME-add` and `--NAME-rm` for an edit of variables or labels. */
export function pairFlags(name: string, { set, removed }: PairChanges): readonly string[] {
  return [
    ...set.flatMap((pair) => [`--${name}-add`, pair.join("=")]),
    ...removed.flatMap((key) => [`--${name}-rm`, key]),
  ];
}

/** Some names, and how many more there are. */
export function namesText(names: readonly string[], shown = 8): string {
  const more = names.length > shown ? ` and ${names.length - shown} more` : "";
  return names.slice(0, shown).join(", ") + more;
}
