/** Calls a name as the certificate authority will. Its limits allow only a few failed challenges. */
import { lookup } from "node:dns/promises";
import { get } from "node:http";
import { abortable } from "../../lib/abort.ts";
import { systemClock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import type { SiteProblem } from "../../proto/generated.ts";

const ADDRESSES_MAX = 16;
const ANSWER_LIMIT_MS = 5_000;

/** What an address of the name has answered on port 80: the expected text, something else, or nothing. */
export interface Answer {
  readonly address: string;
  readonly result: "expected" | "other" | "none";
}

/** No answers means that the name does not resolve. */
export type CallName = (
  name: string,
  path: string,
  expected: string,
  signal: AbortSignal,
) => Promise<readonly Answer[]>;

function ask(
  host: string,
  name: string,
  path: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  return new Promise((resolve) => {
    const options = { host, path, headers: { Host: name }, agent: false, signal };
    // The expected answer is short enough to arrive in one piece.
    const request = get(options, (reply) => {
      const end = (text: unknown = ""): void => {
        resolve(String(text));
        request.destroy();
      };
      reply
        .once("data", end)
        .once("end", end)
        .on("error", () => {});
    });
    request.on("error", () => {}).once("close", () => resolve(undefined));
  });
}

export const callName: CallName = async (name, path, expected, signal) => {
  const found = await abortable(
    lookup(name, { all: true }).catch(() => []),
    signal,
  );
  const addresses = [...new Set(found.map(({ address }) => address))].toSorted();
  using limit = deadline(systemClock, ANSWER_LIMIT_MS, signal);
  const answerOf = async (address: string): Promise<Answer> => {
    const text = await ask(address, name, path, limit.signal);
    if (text === undefined) return { address, result: "none" };
    return { address, result: text === expected ? "expected" : "other" };
  };
  const answers = await Promise.all(addresses.slice(0, ADDRESSES_MAX).map(answerOf));
  signal.throwIfAborted();
  return answers;
};

/** Whether the authority would fail too. One address that is down does not keep it from trying another. */
export function blocksOrder(answers: readonly Answer[]): boolean {
  const results = answers.map(({ result }) => result);
  return !results.includes("expected") || results.includes("other");
}

/** Null if all is well. */
export function reachProblem(
  name: string,
  answers: readonly Answer[],
  nodeAddresses: ReadonlySet<string>,
): SiteProblem | null {
  const listOf = (result: Answer["result"]): readonly string[] =>
    answers.filter((one) => one.result === result).map(({ address }) => address);
  const others = listOf("other");
  // The leader may have no IPv6 itself.
  const silent = listOf("none").filter((address) => blocksOrder(answers) || !address.includes(":"));
  if (answers.length === 0)
    return { code: "site-dns-wrong", text: `${name} has no address in DNS` };
  if (others.length > 0)
    return {
      code: "site-dns-wrong",
      text: `${name} leads to ${others.join(", ")}, where another server answers`,
    };
  if (silent.length === 0) return null;
  const text = `${name} leads to ${silent.join(", ")}, where port 80 does not answer`;
  return silent.some((address) => nodeAddresses.has(address))
    ? { code: "site-port-closed", text }
    : { code: "site-dns-wrong", text: `${text}. No node has joined with that address` };
}
