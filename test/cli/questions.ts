import assert from "node:assert/strict";
import { hasReason, messageOf } from "../../lib/errors.ts";
import { assertMentions } from "../assert-error.ts";

/** A question, as a user reads it in the refusal of a deployment. */
interface Asked {
  readonly kind: "duplicate-writer" | "writer" | "data";
  readonly service: string;
  /** The second server, the left-over writer, or the service that `service` may continue. Empty if there is none. */
  readonly other: string;
  /** The volume or path that has the data. */
  readonly source: string;
  /** Whether the advice offers `--data keep`. */
  readonly canKeep: boolean;
}

const STORAGE = String.raw`(?:the volume )?(?<source>\S+)`;
const SENTENCES: readonly (readonly [Asked["kind"], string])[] = [
  [
    "duplicate-writer",
    String.raw`^The replicas of (?<service>(?<other>\S+)) .* server on ${STORAGE},`,
  ],
  [
    "duplicate-writer",
    String.raw`^Services (?<service>\S+) and (?<other>\S+) .* program on ${STORAGE} at`,
  ],
  ["writer", String.raw`^Service (?<other>\S+) .* It writes to ${STORAGE}, which (?<service>\S+)`],
  [
    "data",
    String.raw`^Service (?<service>\S+) (?:.* the data of (?<other>\S+) in )?.* --data '?(?<source>[^=]+)=(?:keep|leave)`,
  ],
];

function askedIn(line: string): readonly Asked[] {
  return SENTENCES.flatMap(([kind, pattern]) => {
    const { service, other = "", source = "" } = new RegExp(pattern).exec(line)?.groups ?? {};
    return service ? { kind, service, other, source, canKeep: line.includes("=keep") } : [];
  });
}

type ExpectedQuestion = Partial<Asked> & { readonly mentions?: readonly string[] };

/** Expects a deployment to be refused with these questions, and perhaps with others. */
export function asking(...expected: readonly ExpectedQuestion[]): (error: unknown) => true {
  return (error) => {
    const message = messageOf(error);
    assert(hasReason(error, "open-questions"), message);
    const asked = message.split("\n  ").flatMap(askedIn);
    for (const { mentions = [], ...fields } of expected) {
      const isLike = (one: Asked): boolean =>
        Object.entries(fields).every(([key, value]) => one[key as keyof Asked] === value);
      assert(asked.some(isLike), `expected ${JSON.stringify(fields)} in ${message}`);
      assertMentions(message, ...mentions);
    }
    return true;
  };
}
