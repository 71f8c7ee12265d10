/** Checks a name the way the certificate authority will, before ordering: its rate limits allow only a few failed challenges. */
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { HTTP_PORT } from "../../model/proxy-ports.ts";
import { make } from "../../proto/codec.ts";
import type { ProxySpec, SiteProblem } from "../../proto/generated.ts";
import { portOf, redirectOf, REDIRECTS_MAX, type Web } from "./web.ts";

const ANSWER_LIMIT_MS = 5_000;

/** What an address of the name has answered: the expected text, something else, or nothing. */
export interface Answer {
  readonly address: string;
  readonly result: "expected" | "other" | "none";
}

/** Requests `path` from each address of `name`. An empty result means that the name does not resolve. */
export type CallName = (
  name: string,
  path: string,
  expected: string,
  signal: AbortSignal,
  port?: number,
) => Promise<readonly Answer[]>;

const isIpv4 = (address: string): boolean => !address.includes(":");

/**
 * Follows redirects as Let's Encrypt does, since a CDN may redirect the challenge to HTTPS. Only redirects that keep
 * the path and lead to one of the swarm's sites are followed, since no other could reach a proxy's answer.
 */
export function nameCaller(web: Web, clock: Clock, isSite: (name: string) => boolean): CallName {
  return async (name, path, expected, signal, port = HTTP_PORT) => {
    async function ask(first: string): Promise<Answer["result"]> {
      using limit = deadline(clock, ANSWER_LIMIT_MS, signal);
      let url = new URL(`http://${name}${path}`);
      let address: string | undefined = first;
      for (let hops = 0; hops <= REDIRECTS_MAX && address; hops++) {
        const request = { url, address, port: hops === 0 ? port : portOf(url), textStatus: 200 };
        const reply = await web.send(request, limit.signal);
        if (!reply) return hops === 0 ? "none" : "other";
        if (reply.text === expected) return "expected";
        const next = redirectOf(reply, url);
        if (next?.pathname !== path || !isSite(next.hostname)) break;
        if (next.hostname !== url.hostname)
          [address] = (await web.resolve(next.hostname, signal)) ?? [];
        url = new URL(path, next.origin);
      }
      return "other";
    }
    async function answerOf(address: string): Promise<Answer> {
      const result = await ask(address);
      // Retry once, so that one lost request is not reported as a problem.
      return { address, result: result === "expected" ? result : await ask(address) };
    }
    const addresses = (await web.resolve(name, signal)) ?? [];
    const answers = await Promise.all(addresses.map(answerOf));
    signal.throwIfAborted();
    return answers;
  };
}

function addressesWith(answers: readonly Answer[], result: Answer["result"]): readonly string[] {
  return answers.filter((one) => one.result === result).map(({ address }) => address);
}

/**
 * Whether an order would probably fail. Let's Encrypt falls back from IPv6, but tries only one IPv4 address. A silent
 * IPv4 address therefore blocks a first order, which would use up the hourly limit of failures. It does not block a
 * renewal, which has weeks of attempts.
 */
export function blocksOrder(answers: readonly Answer[], isFirst: boolean): boolean {
  const results = answers.map(({ result }) => result);
  if (!results.includes("expected") || results.includes("other")) return true;
  return isFirst && addressesWith(answers, "none").some(isIpv4);
}

/** The port on which a name was checked, and what is known about the path from its addresses to the proxies. */
export interface Way {
  readonly port: number;
  readonly nodeAddresses: ReadonlySet<string>;
  /**
   * Whether a CDN or load balancer is in front: `certain` if the site leaves TLS to one, `likely` if the swarm has
   * trusted proxies.
   */
  readonly front?: "certain" | "likely" | undefined;
  /**
   * The proxy's HTTP port, if that is not 80, so that another server has to forward the authority's challenges to it.
   */
  readonly forwardedTo?: number | undefined;
}

export function frontOf({ trustedProxies }: ProxySpec, leavesTls = false): Way["front"] {
  if (leavesTls) return "certain";
  return trustedProxies.length > 0 ? "likely" : undefined;
}

/** What is wrong with the addresses of a name. Null if all is well. The code chooses the advice. */
export function reachProblem(
  name: string,
  answers: readonly Answer[],
  { port, nodeAddresses, front, forwardedTo }: Way,
): SiteProblem | null {
  if (answers.length === 0)
    return make("SiteProblem", { code: "site-dns-wrong", text: `${name} has no address in DNS` });
  const others = addressesWith(answers, "other");
  const isReached = answers.some(({ result }) => result === "expected");
  // A silent IPv6 address is ignored if another address answers, because the leader itself may lack IPv6.
  const silent = addressesWith(answers, "none").filter((one) => !isReached || isIpv4(one));
  const isForeign = others.length > 0;
  const failing = isForeign ? others : silent;
  if (failing.length === 0) return null;
  // If the addresses belong to nodes, DNS is right, and the proxy itself may answer wrongly, as while it starts.
  const isOwn = failing.every((address) => nodeAddresses.has(address));
  const wrong = isOwn
    ? `port ${port} of the swarm's own node does not give the proxy's answer`
    : `another server answers on port ${port}`;
  const found = isForeign ? wrong : `port ${port} does not answer`;
  const silentAddresses = isReached && !isForeign ? silent : [];
  const problem = (code: string, more = ""): SiteProblem => ({
    code,
    text: `${name} leads to ${failing.join(", ")}, where ${found}${more}`,
    silentAddresses,
  });
  if (forwardedTo && silentAddresses.length === 0)
    return problem(
      "site-challenge-not-forwarded",
      `. The certificate authority calls only that port, and the proxy has port ${forwardedTo}`,
    );
  const hasNode = failing.some((address) => nodeAddresses.has(address));
  if (front === "certain" || (front === "likely" && !hasNode && !isReached))
    return problem("site-front-failing");
  if (isForeign && !isOwn) return problem("site-dns-wrong");
  return hasNode
    ? problem("site-port-closed")
    : problem("site-dns-wrong", ". No node of the swarm has that address");
}

/** Adds to a problem with silent addresses that it delays the name's first certificate. */
export function holdingFirstOrder(problem: SiteProblem | null): SiteProblem | null {
  if (!problem?.silentAddresses.length) return problem;
  const text = `${problem.text}. Its first certificate waits, because the authority may try only that address. If it stays down, remove it from DNS, or order anyway: swarm proxy enable --skip-dns-check`;
  return { ...problem, text, silentAddresses: [] };
}
