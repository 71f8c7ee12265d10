import assert from "node:assert/strict";
import { OpenQuestions, type Question } from "../../manager/stacks/planner/questions.ts";
import { assertMentions } from "../assert-error.ts";

/** A question of the planner, in a form that does not depend on the planner's own types. */
interface Asked {
  readonly kind: Question["kind"];
  readonly service: string;
  /** The second server, the left-over writer, or the service that `service` may continue. Empty if there is none. */
  readonly other: string;
  /** The volume or path that has the data. */
  readonly source: string;
  /** What the mount would get instead: `source:subpath:target`. Only questions about data have it. */
  readonly to?: string;
  /** Whether `--data keep` answers it. */
  readonly canKeep?: boolean;
}

function summarize(question: Question): Asked {
  const { kind, service } = question;
  if (kind === "twin") return { kind, service, other: question.other, source: question.source };
  if (kind === "writer")
    return { kind, service, other: question.leftOver, source: question.source };
  const { doubtful, from, to, isWithin, kept } = question;
  return {
    kind,
    service,
    other: doubtful,
    source: from.source,
    to: [to.source, to.subpath, to.target].join(":"),
    canKeep: isWithin || kept !== undefined,
  };
}

type ExpectedQuestion = Partial<Asked> & { readonly mentions?: readonly string[] };

/** Expects a deployment to be refused with these questions, and perhaps with others. */
export function asking(...expected: readonly ExpectedQuestion[]): (error: unknown) => true {
  return (error) => {
    assert(error instanceof OpenQuestions, String(error));
    const asked = error.questions.map(summarize);
    for (const { mentions = [], ...fields } of expected) {
      const isLike = (one: Asked): boolean =>
        Object.entries(fields).every(([key, value]) => one[key as keyof Asked] === value);
      assert(asked.some(isLike), `expected ${JSON.stringify(fields)} in ${JSON.stringify(asked)}`);
      assertMentions(error.message, ...mentions);
    }
    return true;
  };
}
