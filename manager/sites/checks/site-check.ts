/**
 * One site check: the leader's test request to a site. Teams choose names, paths and redirects, and must not be able
 * to probe other hosts through the leader. So an address gets only a fixed request until it has proved to be a proxy
 * of this swarm, and the result contains nothing that a server has sent.
 */
import { isWildcardName } from "../../../contract/sites/site-option.ts";
import type { Clock } from "../../../lib/clock.ts";
import { deadline } from "../../../lib/deadline.ts";
import { HTTP_PORT, type ProxyPorts } from "../../../model/proxy-ports.ts";
import { make } from "../../../proto/codec.ts";
import { HttpsProtocol, type SiteVisit } from "../../../proto/generated.ts";
import { PROOF_PATH } from "../caddy/challenge.ts";
import {
  CHECK_HEADER,
  CHECK_PATH,
  GRPC_HEADERS,
  GRPC_METHOD,
  needsServiceCheck,
} from "../caddy/service-check.ts";
import { reachProblem, type Answer, type Way } from "../name-check.ts";
import type { Route } from "../site-lookup.ts";
import { redirectOf, REDIRECTS_MAX, type Web, type WebReply } from "../web.ts";
import { frontFaultOf, untrustedGuardFault, type FrontFault } from "./front-fault.ts";

const PROOF_LIMIT_MS = 5_000;

/** The time limit for a page, including its redirects. A proxy that queues requests keeps trying for longer than this. */
const PAGE_LIMIT_MS = 20_000;

/**
 * Statuses with which a CDN or load balancer in front of the proxy keeps unknown clients out, as with a login or a bot
 * test.
 */
const GUARDS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308, 401, 403, 429]);

/** How Go, nginx, Apache and Tomcat refuse plain HTTP on a port for TLS, with status 400. */
const WANTS_TLS =
  /HTTP request to an HTTPS server|HTTP request was sent to HTTPS port|plain HTTP to an SSL-enabled|and port requires TLS/;

/** The DNS label that replaces the `*` when a wildcard site is checked. */
const MADE_UP_LABEL = "skep-check";

export interface ProxyAddress {
  readonly address: string;
  readonly ports: ProxyPorts;
}

export interface CheckPlan {
  readonly route: Route;
  readonly token: string;
  /** The thumbprint of the ACME account's key, which a proxy includes in its answer to `token`. */
  readonly thumbprint: string;
  /**
   * The key for checking the service behind a site with a password or an IP allowlist. It is sent only to the nodes'
   * own addresses.
   */
  readonly checkKey: string;
  readonly skipsDns: boolean;
  readonly front: Way["front"];
  /** Whether an earlier check got an answer at an address from DNS, so that silence there means an outage. */
  readonly wasReached: boolean;
  /** The ports at which visitors may arrive. The first one is that of the site's URL. */
  readonly publicPorts: readonly [number, ...number[]];
  /** The nodes' proxies, which are tried in order if DNS does not lead to a proxy. */
  readonly proxies: readonly ProxyAddress[];
  readonly nodeAddresses: ReadonlySet<string>;
  /** Addresses that count as silent without a request, so that no deployment waits for a node that is down. */
  readonly silent: readonly string[];
  /** Whether a redirect to this name is followed. */
  readonly mayFollow: (name: string) => boolean;
}

export interface CheckResult extends Pick<SiteVisit, "problem" | "isBroken"> {
  /** The name at which a redirect has ended in the proxy's error page. */
  readonly deadEnd?: string;
  /** Whether an address from DNS has answered for the site. */
  readonly isReached?: boolean;
}

type Proof = Answer["result"] | "guarded";

/**
 * The outcome of requesting a page. `unclear`: a CDN may have replaced the proxy's error page with its own. `late` is
 * only a warning, since a page may be slow.
 */
type Page =
  | "answered"
  | "unclear"
  | "loop"
  | "protocol"
  | "unconnected"
  | "locked"
  | "late"
  | "late-after-redirect"
  | { readonly deadEnd: string }
  | FrontFault;

/** The problem codes for pages that have not answered in time. */
const SLOW: ReadonlySet<string | undefined> = new Set(["site-unanswered", "site-redirect-late"]);

/** The outcome for each of the proxy's own pages, by its `Skep-Proxy` header. The maintenance page is no fault. */
const OWN_PAGES: ReadonlyMap<unknown, Page> = new Map([
  ["failed", "protocol"],
  ["down", "unconnected"],
  ["locked", "locked"],
] as const);

function faultOf({ status, headers, text }: WebReply): Page | undefined {
  if (WANTS_TLS.test(text)) return "protocol";
  const own = headers["skep-proxy"];
  return status >= 502 && !own ? "unclear" : OWN_PAGES.get(own);
}

function resultOfPage(page: Page, { name, path, port }: Route): CheckResult {
  const failure = (code: string, text: string): CheckResult => ({
    problem: make("SiteProblem", { code, text }),
    isBroken: page !== "late" && page !== "late-after-redirect",
  });
  if (typeof page === "object") {
    if ("problem" in page) return page;
    const text = `${name}${path} redirects its visitors to a page of ${page.deadEnd} that is not served`;
    return { ...failure("site-redirect-broken", text), ...page };
  }
  switch (page) {
    case "loop":
      return failure("site-redirect-loop", `${name}${path} redirects its visitors in a loop`);
    case "protocol":
      return failure(
        "site-wrong-protocol",
        `a task is ready, but its port ${port} does not answer in the protocol that the proxy speaks`,
      );
    case "unconnected":
      return failure(
        "site-unanswered",
        `a task is ready, but the proxy gets no connection to its port ${port}`,
      );
    case "locked":
      return failure(
        "site-passwords-unreadable",
        `the secret with the passwords of ${name}${path} cannot be read, so nobody can log in`,
      );
    case "late":
      return failure(
        "site-unanswered",
        `a task is ready, but ${name}${path} has not answered within ${PAGE_LIMIT_MS / 1_000} s`,
      );
    case "late-after-redirect":
      return failure(
        "site-redirect-late",
        `${name}${path} redirects its visitors to a page that has not answered within ${PAGE_LIMIT_MS / 1_000} s`,
      );
    default:
      return { problem: null, isBroken: false };
  }
}

/** The host name to request. For a wildcard, it is a covered name that has no site of its own. */
function calledName({ name, except = [] }: Route): string {
  let called = name.replace("*", MADE_UP_LABEL);
  for (let count = 2; isWildcardName(name) && except.includes(called); count++)
    called = name.replace("*", `${MADE_UP_LABEL}-${count}`);
  return called;
}

export class SiteCheck {
  readonly #plan: CheckPlan;
  readonly #web: Web;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  constructor(plan: CheckPlan, modules: { web: Web; clock: Clock }, signal: AbortSignal) {
    this.#plan = plan;
    this.#web = modules.web;
    this.#clock = modules.clock;
    this.#signal = signal;
  }

  async run(): Promise<CheckResult> {
    const { route, skipsDns } = this.#plan;
    // Wildcards are checked at a node's proxy, because DNS may not have the made-up name.
    let checkResult = await (skipsDns || isWildcardName(route.name)
      ? this.#directly((proxy) => this.#page(proxy))
      : this.#throughDns());
    if (needsServiceCheck(route) && !checkResult.isBroken) {
      const checked = await this.#directly((proxy) => this.#checkService(proxy));
      if (checked.isBroken || !checkResult.problem) checkResult = { ...checkResult, ...checked };
    }
    this.#signal.throwIfAborted();
    return checkResult;
  }

  async #throughDns(): Promise<CheckResult> {
    const { route, silent, front } = this.#plan;
    let isGuarded = false;
    const call = async (address: string): Promise<{ answer: Answer; page: Page | undefined }> => {
      const [proof, proxy] = silent.includes(address)
        ? ["none" as const]
        : await this.#enter(route.name, address);
      const page = proxy && (await this.#page(proxy));
      isGuarded ||= proof === "guarded";
      return { answer: { address, result: proof === "guarded" ? "expected" : proof }, page };
    };
    const addresses = await this.#web.resolve(route.name, this.#signal);
    const calls = await Promise.all((addresses ?? []).map(call));
    const answers = calls.map(({ answer }) => answer);
    const isReached = answers.some(({ result }) => result === "expected");
    const pages = calls.flatMap(({ answer: { address }, page }) =>
      page && page !== "unclear" ? { address, checkResult: resultOfPage(page, route) } : [],
    );
    if (pages.length === 0) {
      const direct = await this.#directly((proxy) => this.#page(proxy));
      if (direct.isBroken || SLOW.has(direct.problem?.code)) return { ...direct, isReached };
    }
    const failed = pages.filter(({ checkResult }) => checkResult.problem);
    const first = failed[0]?.checkResult;
    // A failure of the leader's DNS resolver says nothing about what visitors get.
    const wasReached = this.#plan.wasReached && addresses !== undefined;
    if (!first?.problem) {
      const checkResult = this.#resultOfAddresses(answers, wasReached);
      return !checkResult.problem && isGuarded && route.guard?.allow && !front
        ? { ...untrustedGuardFault(route.name + route.path), isReached }
        : { ...checkResult, isReached };
    }
    const isEverywhere = failed.length === pages.length;
    const where = isEverywhere ? "" : `at ${failed.map(({ address }) => address).join(", ")}: `;
    const problem = { ...first.problem, text: where + first.problem.text };
    const isBroken = isEverywhere && failed.some(({ checkResult }) => checkResult.isBroken);
    return { ...first, problem, isBroken, isReached };
  }

  /**
   * The result for addresses that do not lead to a proxy. Behind some routers the leader cannot reach an address that
   * visitors can, so silence counts as an outage only if the address has answered before.
   */
  #resultOfAddresses(answers: readonly Answer[], wasReached: boolean): CheckResult {
    const { route, nodeAddresses, front, publicPorts } = this.#plan;
    const way = { port: publicPorts[0], nodeAddresses, front };
    const problem = reachProblem(route.name, answers, way);
    if (!problem || answers.some(({ result }) => result !== "none"))
      return { problem, isBroken: false };
    const meaning = wasReached
      ? "The site has answered before, so visitors probably get nothing now"
      : "Visitors get nothing, unless only the managers cannot reach the site";
    return { problem: { ...problem, text: `${problem.text}. ${meaning}` }, isBroken: wasReached };
  }

  /** Calls the first node whose proxy answers. */
  async #directly(call: (proxy: ProxyAddress) => Promise<Page>): Promise<CheckResult> {
    const { route, proxies } = this.#plan;
    for (const proxy of proxies)
      if ((await this.#prove(calledName(route), proxy)) === "expected")
        return resultOfPage(await call(proxy), route);
    const text = `the leader gets no answer from the proxy at ${proxies.map(({ address }) => address).join(", ")}`;
    return { problem: make("SiteProblem", { code: "site-port-closed", text }), isBroken: false };
  }

  #target(url: URL, { address, ports }: ProxyAddress): { url: URL; address: string; port: number } {
    const port = url.protocol === "https:" ? ports.https : ports.http;
    return { url, address, port };
  }

  async #prove(name: string, proxy: ProxyAddress): Promise<Proof> {
    const { token, thumbprint } = this.#plan;
    using limit = deadline(this.#clock, PROOF_LIMIT_MS, this.#signal);
    const target = this.#target(new URL(`https://${name}${PROOF_PATH}${token}`), proxy);
    const reply = await this.#web.send({ ...target, textStatus: 200 }, limit.signal);
    if (!reply) return "none";
    if (reply.text === `${token}.${thumbprint}`) return "expected";
    const isLoop = redirectOf(reply, target.url)?.href === target.url.href;
    // A site that leaves TLS to a server in front has passed no ACME challenge, so nothing shows that the guarding
    // server belongs to this swarm.
    const isUnproven = this.#plan.route.service.spec?.https?.leavesTls;
    return GUARDS.has(reply.status) && !isLoop && !isUnproven ? "guarded" : "other";
  }

  /**
   * Tests whether an address from DNS leads to a proxy of this swarm. If so, also returns the address with the ports
   * that work.
   */
  async #enter(name: string, address: string): Promise<readonly [Proof, ProxyAddress?]> {
    const proofs: Proof[] = [];
    for (const https of this.#plan.publicPorts) {
      const proxy = { address, ports: { http: HTTP_PORT, https } };
      const proof = await this.#prove(name, proxy);
      if (proof === "expected") return [proof, proxy];
      proofs.push(proof);
    }
    return [proofs.includes("guarded") ? "guarded" : (proofs[0] ?? "none")];
  }

  /** The proxy address at which to follow a redirect to `name`; undefined if that name does not lead to a proxy. */
  async #proxyAddressOf(name: string, before: ProxyAddress): Promise<ProxyAddress | undefined> {
    if (this.#plan.proxies.includes(before)) return before;
    const [address] = (await this.#web.resolve(name, this.#signal)) ?? [];
    return address ? (await this.#enter(name, address))[1] : undefined;
  }

  /**
   * Checks a protected site's service. The password or allowlist keeps the leader out, so the proxy calls the service
   * on its behalf.
   */
  async #checkService(proxy: ProxyAddress): Promise<Page> {
    const { route, checkKey } = this.#plan;
    using limit = deadline(this.#clock, PAGE_LIMIT_MS, this.#signal);
    const target = this.#target(new URL(`https://${calledName(route)}${CHECK_PATH}`), proxy);
    const headers = { [CHECK_HEADER]: checkKey };
    const reply = await this.#web.send({ ...target, headers }, limit.signal);
    if (!reply) return "late";
    const own = reply.headers["skep-proxy"];
    return own === "answered" ? own : (OWN_PAGES.get(own) ?? "unconnected");
  }

  #frontFault(reply: WebReply, proxy: ProxyAddress): FrontFault | undefined {
    const { route, proxies } = this.#plan;
    return route.guard?.allow && !proxies.includes(proxy)
      ? frontFaultOf(route.name + route.path, proxy.address, reply)
      : undefined;
  }

  /** What the reply to the site's own URL shows, whatever its redirects lead to. */
  #firstPage(reply: WebReply, proxy: ProxyAddress): Page {
    const fault = faultOf(reply);
    if (fault && fault !== "unclear") return fault;
    return this.#frontFault(reply, proxy) ?? fault ?? "answered";
  }

  async #page(first: ProxyAddress): Promise<Page> {
    const { route, mayFollow } = this.#plan;
    using limit = deadline(this.#clock, PAGE_LIMIT_MS, this.#signal);
    let proxy: ProxyAddress | undefined = first;
    const name = calledName(route);
    let url = new URL(`https://${name}${route.path}`);
    if (route.port !== 0 && route.service.spec?.https?.protocol === HttpsProtocol.GRPC) {
      const target = this.#target(new URL(route.path + GRPC_METHOD, url), first);
      const reply = await this.#web.send(
        { ...target, method: "POST", headers: GRPC_HEADERS, textStatus: 400 },
        limit.signal,
      );
      if (!reply) return "late";
      if (!redirectOf(reply, url)) return this.#firstPage(reply, first);
    }
    // Some sites redirect until their cookie comes back.
    const cookies = new Map<string, string>();
    // The outcome of the first reply, such as an allowlist that admits everybody. It is reported only if the redirects
    // end at a page.
    let outcome: Page = "answered";
    for (let hops = 0; hops <= REDIRECTS_MAX; hops++) {
      const headers: Record<string, string> = {};
      if (cookies.size > 0) headers["Cookie"] = [...cookies.values()].join("; ");
      const request = { ...this.#target(url, proxy), headers, textStatus: 400 };
      const reply = await this.#web.send(request, limit.signal);
      const fault = reply ? faultOf(reply) : "late";
      if (hops === 0) outcome = reply ? this.#firstPage(reply, first) : "late";
      if (fault && hops === 0) return outcome;
      if (fault === "late") return "late-after-redirect";
      if (fault && fault !== "unclear") return { deadEnd: url.hostname };
      const next = reply && redirectOf(reply, url, proxy.ports.https);
      if (!next || (next.hostname !== name && !mayFollow(next.hostname))) return outcome;
      if (next.hostname !== url.hostname) proxy = await this.#proxyAddressOf(next.hostname, proxy);
      if (!proxy) return outcome;
      for (const line of reply.headers["set-cookie"] ?? []) {
        const [, pair, key] = /^(([!-:<>-~]+)=[ -:<-~]*)/.exec(line) ?? [];
        if (pair && key) cookies.set(key, pair);
      }
      url = next;
    }
    return "loop";
  }
}
