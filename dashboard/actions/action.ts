import type { Call, Requests } from "../../client/api.ts";
import type { Retrying } from "../../client/calls/read-modify-write.ts";
import type { Clock } from "../../lib/clock.ts";
import { shellWord } from "../../lib/words.ts";
import type { PairChanges } from "../core/pairs.ts";
import type { OwnRouteKey } from "../../contract/routes/table.ts";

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

export type Values = (name: string) => string;

/** The context of a running action. Its signal aborts when the user cancels it. */
export interface ActionWork extends Retrying {
  readonly api: Requests;
  readonly clock: Pick<Clock, "after" | "monotonic">;
  /**
   * Runs a volume or backup operation, and shows its progress until it ends. Set `isStored` if the managers record the
   * operation and its result: the user may then close the dialog once it has begun.
   */
  readonly operate: (call: Call, options?: { readonly isStored: boolean }) => Promise<void>;
  /**
   * The label (`key` or `key=value`) that limits which objects the user may change, so new objects must carry it. Empty
   * if the user has no such limit.
   */
  readonly ownLabel: string;
  /** Adds a line that the user should read. The dialog then stays open. */
  readonly onWarning: (text: string) => void;
  /** Replaces the progress line. */
  readonly onStep: (text: string) => void;
  /** Says that the managers have stored the request and finish it by themselves. The dialog can be closed from then on. */
  readonly onStored: () => void;
  /** Shows a command that the user has to run next. */
  readonly onNext: (command: string) => void;
}

/** A change of the swarm. It is run from a dialog that shows the equivalent command. */
export interface Action {
  /** The button's label, and the title that includes the object's name. */
  readonly label: string;
  readonly title: string;
  /** The route that the user's role must allow. */
  readonly needs: OwnRouteKey;
  readonly isDestructive?: boolean;
  readonly fields?: readonly Field[];
  /** Its effects on the swarm, in sentences, and further effects fetched from the manager. */
  readonly affects?: readonly string[];
  readonly forecast?: (api: Requests, values: Values) => Promise<readonly string[]>;
  /** Whether the forecast has found something to do. Otherwise the dialog does not offer to run it. @default it has */
  readonly hasPlan?: () => boolean;
  /** Throws if the values are wrong. */
  readonly command: (values: Values, ownLabel: string) => string;
  readonly run: (values: Values, work: ActionWork) => Promise<unknown>;
  /** It ends when its connection does, and then leaves nothing half done. Only such an action offers Cancel while it runs. */
  readonly isCancellable?: boolean;
  /** It only begins a rollout, whose progress the page shows. */
  readonly beginsRollout?: boolean;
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
