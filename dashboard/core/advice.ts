export interface AdvicePart {
  readonly text: string;
  readonly isCommand: boolean;
}

/** A `swarm` command inside a sentence. */
const EMBEDDED = /(?<=^|[:,] |, or |, then )(swarm .*?)(?:$|; (?=if |to )|, (?=then )| (?=\())/;

/** Advice that is no command begins with one of these words. */
const PROSE =
  /^(?:add|ask|check|free|give|if|install|make|open|remove|repair|restart|run|set|start|upgrade|wait) /;

/** Separates the commands in a finding's `Next` from the words around them, so that only commands are copied. */
export function adviceParts(next: string): readonly AdvicePart[] {
  const [, place = "", rest = ""] = /^(on .+?: )?(.*)$/s.exec(next) ?? [];
  const pieces = EMBEDDED.test(rest) || PROSE.test(rest) ? rest.split(EMBEDDED) : ["", rest];
  return pieces
    .map((text, at) => ({ text: (at === 0 ? place + text : text).trim(), isCommand: at % 2 === 1 }))
    .filter(({ text }) => text !== "");
}
