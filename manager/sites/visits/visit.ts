/**
 * One visit of a site. Teams choose names, paths and redirects, and must not probe other hosts through the leader. So an address gets
 * only a fixed request until it has shown that it leads to a proxy of this swarm, and a verdict has nothing that a server has sent.
 */
import type { Clock } from "../../../lib/clock.ts";
import { deadline } from "../../../lib/deadline.ts";
import { HTTP_PORT, type ProxyPorts } from "../../../model/proxy-ports.ts";
import { make } from "../../../proto/codec.ts";
import { HttpsProtocol, type SiteProblem, type SiteVisit } from "../../../proto/generated.ts";
import { PROOF_PATH } from "../caddy/challenge.ts";
import { reachProblem, type Answer } from "../name-check.ts";
import type { Route } from "../site-lookup.ts";
import { redirectOf, REDIRECTS_MAX, type Web, type WebReply } from "../web.ts";

const PROOF_LIMIT_MS = 5_000;

/** For a page with its redirects. A proxy that holds requests tries to connect for longer. */
const PAGE_LIMIT_MS = 20_000;

/** With these, something in front keeps strangers out, as with a login or a test for bots. */
const GUARDS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308, 401, 403, 429]);

/** How Go, nginx, Apache and Tomcat refuse plain HTTP on a port for TLS, with status 400. */
const WANTS_TLS =
  /HTTP request to an HTTPS server|HTTP request was sent to HTTPS port|plain HTTP to an SSL-enabled|and port requires TLS/;

/** Some gRPC servers break off any other request. They all answer that they do not have this method. */
const GRPC_METHOD = "/skep.Site/Check";
const GRPC_CALL = {
  method: "POST",
  headers: { "Content-Type": "application/grpc", TE: "trailers" },
} as const;

export interface Entrance {
  readonly address: string;
  readonly ports: ProxyPorts;
}

export interface VisitPlan {
  readonly route: Route;
  readonly token: string;
  /** Of the account's key, with which proxies answer for a token. */
  readonly thumbprint: string;
  readonly skipsDns: boolean;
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

export type Verdict = Pick<SiteVisit, "problem" | "isBroken">;

type Proof = Answer["result"] | "guarded";

/** `unclear`: a CDN may have replaced the proxy's error page with its own. `late` is only a warning, since a page may be slow. */
type Page = "answered" | "unclear" | "loop" | "protocol" | "unconnected" | "late";

function faultOf({ status, headers, text }: WebReply): Page | undefined {
  if (headers["skep-proxy"] === "failed" || WANTS_TLS.test(text)) return "protocol";
  if (headers["skep-proxy"] === "down") return "unconnected";
  return status >= 502 && !headers["skep-proxy"] ? "unclear" : undefined;
}

function pageProblem(page: Page, { name, path, port }: Route): SiteProblem | undefined {
  const problem = (code: string, text: string): SiteProblem => make("SiteProblem", { code, text });
  switch (page) {
    case "loop":
      return problem("site-redirect-loop", `${name}${path} redirects its visitors in a loop`);
    case "protocol":
      return problem(
        "site-wrong-protocol",
        `a task is ready, but its port ${port} does not answer in the protocol that the proxy speaks`,
      );
    case "unconnected":
      return problem(
        "site-unanswered",
        `a task is ready, but the proxy gets no connection to its port ${port}`,
      );
    case "late":
      return problem(
        "site-unanswered",
        `a task is ready, but ${name}${path} has not answered within ${PAGE_LIMIT_MS / 1_000} s`,
      );
    default:
      return undefined;
  }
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
    const verdict = await (this.#plan.skipsDns ? this.#directly() : this.#throughDns());
    this.#signal.throwIfAborted();
    return verdict;
  }

  async #throughDns(): Promise<Verdict> {
    const { route, nodeAddresses, silent, publicPorts } = this.#plan;
    const call = async (address: string): Promise<{ answer: Answer; page: Page | undefined }> => {
      const [proof, entrance] = silent.includes(address)
        ? ["none" as const]
        : await this.#enter(route.name, address);
      const page = entrance && (await this.#page(entrance));
      return { answer: { address, result: proof === "guarded" ? "expected" : proof }, page };
    };
    const calls = await Promise.all((await this.#web.resolve(route.name, this.#signal)).map(call));
    const pages = calls.flatMap(({ page }) => (page && page !== "unclear" ? page : []));
    if (pages.length === 0) {
      const direct = await this.#directly();
      if (direct.isBroken || direct.problem?.code === "site-unanswered") return direct;
    }
    const failed = calls.filter(({ page }) => page && pageProblem(page, route));
    const problem = failed[0]?.page && pageProblem(failed[0].page, route);
    if (problem) {
      const isEverywhere = failed.length === pages.length;
      const where = isEverywhere
        ? ""
        : `at ${failed.map(({ answer }) => answer.address).join(", ")}: `;
      const isBroken = isEverywhere && failed.some(({ page }) => page !== "late");
      return { problem: { ...problem, text: where + problem.text }, isBroken };
    }
    const answers = calls.map(({ answer }) => answer);
    return {
      problem: reachProblem(route.name, answers, nodeAddresses, publicPorts[0]),
      isBroken: false,
    };
  }

  async #directly(): Promise<Verdict> {
    const { route, proxies } = this.#plan;
    for (const entrance of proxies) {
      if ((await this.#prove(route.name, entrance)) !== "expected") continue;
      const page = await this.#page(entrance);
      const problem = pageProblem(page, route) ?? null;
      return { problem, isBroken: problem !== null && page !== "late" };
    }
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
    const [address] = await this.#web.resolve(name, this.#signal);
    return address ? (await this.#enter(name, address))[1] : undefined;
  }

  async #page(first: Entrance): Promise<Page> {
    const { route, mayFollow } = this.#plan;
    using limit = deadline(this.#clock, PAGE_LIMIT_MS, this.#signal);
    let entrance: Entrance | undefined = first;
    let url = new URL(`https://${route.name}${route.path}`);
    if (route.port !== 0 && route.service.spec?.https?.protocol === HttpsProtocol.GRPC) {
      const target = this.#target(new URL(route.path + GRPC_METHOD, url), first);
      const reply = await this.#web.send(
        { ...target, ...GRPC_CALL, textStatus: 400 },
        limit.signal,
      );
      if (!reply || !redirectOf(reply, url)) return reply ? (faultOf(reply) ?? "answered") : "late";
    }
    // Some sites redirect until their cookie comes back.
    const cookies = new Map<string, string>();
    for (let hops = 0; hops <= REDIRECTS_MAX; hops++) {
      const headers: Record<string, string> = {};
      if (cookies.size > 0) headers["Cookie"] = [...cookies.values()].join("; ");
      const request = { ...this.#target(url, entrance), headers, textStatus: 400 };
      const reply = await this.#web.send(request, limit.signal);
      // What is wrong behind a redirect may be another site's fault.
      const fault = reply ? faultOf(reply) : "late";
      if (fault && hops === 0) return fault;
      const next = reply && redirectOf(reply, url, entrance.ports.https);
      if (!next || !mayFollow(next.hostname)) return "answered";
      if (next.hostname !== url.hostname)
        entrance = await this.#entranceOf(next.hostname, entrance);
      if (!entrance) return "answered";
      for (const line of reply.headers["set-cookie"] ?? []) {
        const [, pair, key] = /^(([!-:<>-~]+)=[ -:<-~]*)/.exec(line) ?? [];
        if (pair && key) cookies.set(key, pair);
      }
      url = next;
    }
    return "loop";
  }
}
