/**
 * One visit of a site. Teams choose names, paths and redirects, and must not probe other hosts through the leader. So an address gets
 * only a fixed request until it has shown that it leads to a proxy of this swarm, and a verdict has nothing that a server has sent.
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
  needsCheck,
} from "../caddy/service-check.ts";
import { reachProblem, type Answer, type Way } from "../name-check.ts";
import type { Route } from "../site-lookup.ts";
import { redirectOf, REDIRECTS_MAX, type Web, type WebReply } from "../web.ts";
import { frontFaultOf, untrustedGuardFault, type FrontFault } from "./front-fault.ts";

const PROOF_LIMIT_MS = 5_000;

/** For a page with its redirects. A proxy that holds requests tries to connect for longer. */
const PAGE_LIMIT_MS = 20_000;

/** With these, something in front keeps strangers out, as with a login or a test for bots. */
const GUARDS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308, 401, 403, 429]);

/** How Go, nginx, Apache and Tomcat refuse plain HTTP on a port for TLS, with status 400. */
const WANTS_TLS =
  /HTTP request to an HTTPS server|HTTP request was sent to HTTPS port|plain HTTP to an SSL-enabled|and port requires TLS/;

/** The label with which a wildcard is called. */
const MADE_UP_LABEL = "skep-check";

export interface Entrance {
  readonly address: string;
  readonly ports: ProxyPorts;
}

export interface VisitPlan {
  readonly route: Route;
  readonly token: string;
  /** Of the account's key, with which proxies answer for a token. */
  readonly thumbprint: string;
  /** For the check of a protected site's service. Only the nodes' own addresses get it. */
  readonly checkKey: string;
  readonly skipsDns: boolean;
  readonly front: Way["front"];
  /** Whether an earlier visit got an answer at an address from DNS, so that silence there means an outage. */
  readonly wasReached: boolean;
  /** The ports at which visitors may arrive. The first one is that of the site's URL. */
  readonly publicPorts: readonly [number, ...number[]];
  /** They are tried in turn if DNS does not lead to a proxy. */
  readonly proxies: readonly Entrance[];
  readonly nodeAddresses: ReadonlySet<string>;
  /** These count as silent without a call, so that no deployment waits for a node that is down. */
  readonly silent: readonly string[];
  /** Whether a redirect to this name is followed. */
  readonly mayFollow: (name: string) => boolean;
}

export interface Verdict extends Pick<SiteVisit, "problem" | "isBroken"> {
  /** The name at which a redirect has ended in the proxy's error page. */
  readonly deadEnd?: string;
  /** Whether an address from DNS has answered for the site. */
  readonly isReached?: boolean;
}

type Proof = Answer["result"] | "guarded";

/** `unclear`: a CDN may have replaced the proxy's error page with its own. `late` is only a warning, since a page may be slow. */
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

/** The codes of pages that have not answered in time. */
const SLOW: ReadonlySet<string | undefined> = new Set(["site-unanswered", "site-redirect-late"]);

/** What the proxy's own pages mean, by their header. Maintenance is no fault. */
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

function verdictOn(page: Page, { name, path, port }: Route): Verdict {
  const failure = (code: string, text: string): Verdict => ({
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

/** For a wildcard, a name that it covers and that has no site of its own. */
function calledName({ name, except = [] }: Route): string {
  let called = name.replace("*", MADE_UP_LABEL);
  for (let count = 2; isWildcardName(name) && except.includes(called); count++)
    called = name.replace("*", `${MADE_UP_LABEL}-${count}`);
  return called;
}

export class Visit {
  readonly #plan: VisitPlan;
  readonly #web: Web;
  readonly #clock: Clock;
  readonly #signal: AbortSignal;

  constructor(plan: VisitPlan, modules: { web: Web; clock: Clock }, signal: AbortSignal) {
    this.#plan = plan;
    this.#web = modules.web;
    this.#clock = modules.clock;
    this.#signal = signal;
  }

  async run(): Promise<Verdict> {
    const { route, skipsDns } = this.#plan;
    // DNS need not have the made-up name of a wildcard.
    let verdict = await (skipsDns || isWildcardName(route.name)
      ? this.#directly((entrance) => this.#page(entrance))
      : this.#throughDns());
    if (needsCheck(route) && !verdict.isBroken) {
      const checked = await this.#directly((entrance) => this.#check(entrance));
      if (checked.isBroken || !verdict.problem) verdict = { ...verdict, ...checked };
    }
    this.#signal.throwIfAborted();
    return verdict;
  }

  async #throughDns(): Promise<Verdict> {
    const { route, silent, front } = this.#plan;
    let isGuarded = false;
    const call = async (address: string): Promise<{ answer: Answer; page: Page | undefined }> => {
      const [proof, entrance] = silent.includes(address)
        ? ["none" as const]
        : await this.#enter(route.name, address);
      const page = entrance && (await this.#page(entrance));
      isGuarded ||= proof === "guarded";
      return { answer: { address, result: proof === "guarded" ? "expected" : proof }, page };
    };
    const addresses = await this.#web.resolve(route.name, this.#signal);
    const calls = await Promise.all((addresses ?? []).map(call));
    const answers = calls.map(({ answer }) => answer);
    const isReached = answers.some(({ result }) => result === "expected");
    const pages = calls.flatMap(({ answer: { address }, page }) =>
      page && page !== "unclear" ? { address, verdict: verdictOn(page, route) } : [],
    );
    if (pages.length === 0) {
      const direct = await this.#directly((entrance) => this.#page(entrance));
      if (direct.isBroken || SLOW.has(direct.problem?.code)) return { ...direct, isReached };
    }
    const failed = pages.filter(({ verdict }) => verdict.problem);
    const first = failed[0]?.verdict;
    // A name server that fails on the leader says nothing about visitors.
    const wasReached = this.#plan.wasReached && addresses !== undefined;
    if (!first?.problem) {
      const verdict = this.#verdictOnAddresses(answers, wasReached);
      return !verdict.problem && isGuarded && route.guard?.allow && !front
        ? { ...untrustedGuardFault(route.name + route.path), isReached }
        : { ...verdict, isReached };
    }
    const isEverywhere = failed.length === pages.length;
    const where = isEverywhere ? "" : `at ${failed.map(({ address }) => address).join(", ")}: `;
    const problem = { ...first.problem, text: where + first.problem.text };
    const isBroken = isEverywhere && failed.some(({ verdict }) => verdict.isBroken);
    return { ...first, problem, isBroken, isReached };
  }

  /** Behind some routers, the leader never reaches an address that visitors do. So silence is an outage only after an answer. */
  #verdictOnAddresses(answers: readonly Answer[], wasReached: boolean): Verdict {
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
  async #directly(call: (entrance: Entrance) => Promise<Page>): Promise<Verdict> {
    const { route, proxies } = this.#plan;
    for (const entrance of proxies)
      if ((await this.#prove(calledName(route), entrance)) === "expected")
        return verdictOn(await call(entrance), route);
    const text = `the leader gets no answer from the proxy at ${proxies.map(({ address }) => address).join(", ")}`;
    return { problem: make("SiteProblem", { code: "site-port-closed", text }), isBroken: false };
  }

  #target(url: URL, { address, ports }: Entrance): { url: URL; address: string; port: number } {
    const port = url.protocol === "https:" ? ports.https : ports.http;
    return { url, address, port };
  }

  async #prove(name: string, entrance: Entrance): Promise<Proof> {
    const { token, thumbprint } = this.#plan;
    using limit = deadline(this.#clock, PROOF_LIMIT_MS, this.#signal);
    const target = this.#target(new URL(`https://${name}${PROOF_PATH}${token}`), entrance);
    const reply = await this.#web.send({ ...target, textStatus: 200 }, limit.signal);
    if (!reply) return "none";
    if (reply.text === `${token}.${thumbprint}`) return "expected";
    const isLoop = redirectOf(reply, target.url)?.href === target.url.href;
    // No challenge on port 80 shows that the name of such a site leads to this swarm.
    const isUnproven = this.#plan.route.service.spec?.https?.leavesTls;
    return GUARDS.has(reply.status) && !isLoop && !isUnproven ? "guarded" : "other";
  }

  /** What answers at an address from DNS, with the entrance if that is a proxy. */
  async #enter(name: string, address: string): Promise<readonly [Proof, Entrance?]> {
    const proofs: Proof[] = [];
    for (const https of this.#plan.publicPorts) {
      const entrance = { address, ports: { http: HTTP_PORT, https } };
      const proof = await this.#prove(name, entrance);
      if (proof === "expected") return [proof, entrance];
      proofs.push(proof);
    }
    return [proofs.includes("guarded") ? "guarded" : (proofs[0] ?? "none")];
  }

  /** Where a redirect to another name goes on; undefined unless that is a proxy. */
  async #entranceOf(name: string, before: Entrance): Promise<Entrance | undefined> {
    if (this.#plan.proxies.includes(before)) return before;
    const [address] = (await this.#web.resolve(name, this.#signal)) ?? [];
    return address ? (await this.#enter(name, address))[1] : undefined;
  }

  /** A password or ranges keep the leader from the page, so the proxy calls the service for it. */
  async #check(entrance: Entrance): Promise<Page> {
    const { route, checkKey } = this.#plan;
    using limit = deadline(this.#clock, PAGE_LIMIT_MS, this.#signal);
    const target = this.#target(new URL(`https://${calledName(route)}${CHECK_PATH}`), entrance);
    const headers = { [CHECK_HEADER]: checkKey };
    const reply = await this.#web.send({ ...target, headers }, limit.signal);
    if (!reply) return "late";
    const own = reply.headers["skep-proxy"];
    return own === "answered" ? own : (OWN_PAGES.get(own) ?? "unconnected");
  }

  #frontFault(reply: WebReply, entrance: Entrance): FrontFault | undefined {
    const { route, proxies } = this.#plan;
    return route.guard?.allow && !proxies.includes(entrance)
      ? frontFaultOf(route.name + route.path, entrance.address, reply)
      : undefined;
  }

  /** What the reply to the site's own URL shows, whatever its redirects lead to. */
  #firstPage(reply: WebReply, entrance: Entrance): Page {
    const fault = faultOf(reply);
    if (fault && fault !== "unclear") return fault;
    return this.#frontFault(reply, entrance) ?? fault ?? "answered";
  }

  async #page(first: Entrance): Promise<Page> {
    const { route, mayFollow } = this.#plan;
    using limit = deadline(this.#clock, PAGE_LIMIT_MS, this.#signal);
    let entrance: Entrance | undefined = first;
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
    // Ranges that admit everybody matter only if the redirects end at a page.
    let outcome: Page = "answered";
    for (let hops = 0; hops <= REDIRECTS_MAX; hops++) {
      const headers: Record<string, string> = {};
      if (cookies.size > 0) headers["Cookie"] = [...cookies.values()].join("; ");
      const request = { ...this.#target(url, entrance), headers, textStatus: 400 };
      const reply = await this.#web.send(request, limit.signal);
      const fault = reply ? faultOf(reply) : "late";
      if (hops === 0) outcome = reply ? this.#firstPage(reply, first) : "late";
      if (fault && hops === 0) return outcome;
      if (fault === "late") return "late-after-redirect";
      if (fault && fault !== "unclear") return { deadEnd: url.hostname };
      const next = reply && redirectOf(reply, url, entrance.ports.https);
      if (!next || (next.hostname !== name && !mayFollow(next.hostname))) return outcome;
      if (next.hostname !== url.hostname)
        entrance = await this.#entranceOf(next.hostname, entrance);
      if (!entrance) return outcome;
      for (const line of reply.headers["set-cookie"] ?? []) {
        const [, pair, key] = /^(([!-:<>-~]+)=[ -:<-~]*)/.exec(line) ?? [];
        if (pair && key) cookies.set(key, pair);
      }
      url = next;
    }
    return "loop";
  }
}
