import assert from "node:assert/strict";
import { execFileSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import type { IncomingMessage } from "node:http";
import { connect } from "node:http2";
import { Agent, request as send } from "node:https";
import { join } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import { caddyConfig } from "../manager/sites/caddy/config.ts";
import { queueFileOf } from "../manager/sites/queued-requests.ts";
import type { Host } from "../manager/sites/site-lookup.ts";
import { CERTIFICATES_DIR } from "../model/sites.ts";
import { make } from "../proto/codec.ts";
import { reservePort } from "../test/fakes/reserve-port.ts";
import { serveTaskNames } from "../test/fakes/task-names.ts";
import { end, start } from "./child.ts";
import { cpuSeconds } from "./cpu-time.ts";
import { closedLoop, type LoadResult } from "./load.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "./suite.ts";
import { until } from "./waiting.ts";

const CADDY = process.env["SKEP_CADDY"] ?? "caddy";
const NAME = "shop.example.com";
const LOOPBACK = "127.0.0.1";
const LOAD = { inFlight: 16, ms: 3_000 } as const;
const CASES = ["open", "open-h2", "post", "handshake"] as const;

interface Client {
  request(): Promise<unknown>;
  close(): void;
}

interface Proxy {
  readonly child: ChildProcess;
  readonly port: number;
}

interface Sample extends LoadResult {
  /** CPU time for one request, milliseconds. */
  readonly proxyMs: number;
  readonly serviceMs: number;
}

/** Writes a certificate with its key, as the leader does, and returns both. */
async function addCertificate(file: string): Promise<string> {
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=${NAME}`;
  const rest = ["-addext", `subjectAltName=DNS:${NAME}`, "-keyout", `${file}.key`];
  const chain = execFileSync("openssl", [...request.split(" "), ...rest], { stdio: "pipe" });
  const pem = chain.toString() + (await readFile(`${file}.key`, "utf8"));
  await writeFile(file, pem);
  return pem;
}

/** What the leader sends for one site, with other ports and another directory, and without the admin API. */
async function swarmConfig(directory: string, port: number, servicePort: number): Promise<string> {
  const service = make("Service", { id: "web" });
  const routes = [{ name: NAME, path: "", port: servicePort, address: LOOPBACK, service }];
  const host: Host = { name: NAME, routes, certificate: undefined, isOwn: false, digest: "" };
  const text = caddyConfig([host], { thumbprint: "", spec: make("ProxySpec") })
    .replace('":443"', `"${LOOPBACK}:${port}"`)
    .replace('":80"', `"${LOOPBACK}:${await reservePort()}"`)
    .replaceAll(/127\.0\.0\.1:2020\b/g, `${LOOPBACK}:${await reservePort()}`)
    .replaceAll(CERTIFICATES_DIR, directory);
  // As for a service that works, with the default order of updates.
  await writeFile(join(directory, queueFileOf(LOOPBACK)), "");
  return JSON.stringify({ ...(JSON.parse(text) as object), admin: { disabled: true } });
}

function plainCaddyfile(certificate: string, port: number, servicePort: number): string {
  return `{
    admin off
    auto_https off
  }
  https://${NAME}:${port} {
    bind ${LOOPBACK}
    tls ${certificate} ${certificate}
    reverse_proxy ${LOOPBACK}:${servicePort}
  }`;
}

async function request(agent: Agent, port: number, body?: string): Promise<true> {
  const to = { agent, host: LOOPBACK, port, servername: NAME, headers: { Host: NAME } };
  const sent = send({ ...to, method: body ? "POST" : "GET" }).end(body);
  const [reply] = (await once(sent, "response")) as [IncomingMessage];
  assert.equal((await reply.toArray()).join(""), "ok");
  return true;
}

/** All requests share one connection, as those of a browser do. */
function http2Client(secureContext: SecureContext, port: number): Client {
  const session = connect(`https://${LOOPBACK}:${port}`, { secureContext, servername: NAME });
  return {
    async request(): Promise<void> {
      const reply = await session.request({ ":authority": NAME }).toArray();
      assert.equal(reply.join(""), "ok");
    },
    close: (): void => session.destroy(),
  };
}

function resultsOf(name: string, ours: Sample[], peer: Sample[]): readonly CaseResult[] {
  const result = (suffix: string, field: keyof Sample): CaseResult =>
    resultOf({
      case: name + suffix,
      unit: field === "rate" ? "requests/s" : "ms",
      better: field === "rate" ? "higher" : "lower",
      ours: ours.map((sample) => sample[field]),
      peer: peer.map((sample) => sample[field]),
    });
  return [
    result("", "rate"),
    result("/p50", "p50"),
    result("/cpu", "proxyMs"),
    result("/cpu/service", "serviceMs"),
  ];
}

/** Caddy with the swarm's configuration, beside a plain Caddy, on loopback. Needs `openssl`, and Caddy in PATH or `SKEP_CADDY`. */
export async function httpsSuite(
  options: BenchOptions,
  { clock, directory, say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  say(`Caddy ${execFileSync(CADDY, ["version"], { encoding: "utf8" }).trim()}`);
  const children: ChildProcess[] = [];
  const caddy = (...args: readonly string[]): ChildProcess => {
    const env = { XDG_CONFIG_HOME: directory, XDG_DATA_HOME: directory };
    const child = start({ command: CADDY, args, env, quiet: true });
    children.push(child);
    return child;
  };
  const certificate = join(directory, NAME);
  const secureContext = createSecureContext({ ca: await addCertificate(certificate) });
  // Without cached sessions, each new connection has a full handshake.
  const agentOf = (keepAlive: boolean): Agent =>
    new Agent({ keepAlive, secureContext, maxCachedSessions: 0 });
  const servicePort = await reservePort();
  const names = await serveTaskNames(() => [LOOPBACK]);
  const service = caddy("respond", "--listen", `${LOOPBACK}:${servicePort}`, "ok");

  async function startProxy(file: string, port: number, config: string): Promise<Proxy> {
    await writeFile(join(directory, file), config);
    const child = caddy("run", "--config", join(directory, file));
    const answers = (): Promise<true | undefined> =>
      request(agentOf(false), port).catch(() => undefined);
    await until(`Caddy serves ${file}`, answers, signal);
    return { child, port };
  }

  function clientOf(name: (typeof CASES)[number], port: number): Client {
    if (name === "open-h2") return http2Client(secureContext, port);
    const agent = agentOf(name !== "handshake");
    const body = name === "post" ? "row" : undefined;
    return { request: () => request(agent, port, body), close: () => agent.destroy() };
  }

  async function measure({ child, port }: Proxy, name: (typeof CASES)[number]): Promise<Sample> {
    signal.throwIfAborted();
    const client = clientOf(name, port);
    const cpuMs = ({ pid = 0 }: ChildProcess): number => 1_000 * cpuSeconds([pid]);
    const proxyBefore = cpuMs(child);
    const serviceBefore = cpuMs(service);
    let requests = 0;
    const load = await closedLoop(LOAD, clock, () => {
      requests++;
      return client.request();
    });
    client.close();
    return {
      ...load,
      proxyMs: (cpuMs(child) - proxyBefore) / requests,
      serviceMs: (cpuMs(service) - serviceBefore) / requests,
    };
  }

  try {
    const ourPort = await reservePort();
    const ourConfig = await swarmConfig(directory, ourPort, servicePort);
    const swarm = await startProxy("swarm.json", ourPort, names.leadHere(ourConfig));
    const plainPort = await reservePort();
    const plainConfig = plainCaddyfile(certificate, plainPort, servicePort);
    const plain = await startProxy("Caddyfile", plainPort, plainConfig);
    const results: CaseResult[] = [];
    for (const name of CASES) {
      if (!isWanted(options, name)) continue;
      say(name);
      const ours: Sample[] = [];
      const peer: Sample[] = [];
      for (let round = 0; round < options.rounds; round++) {
        ours.push(await measure(swarm, name));
        peer.push(await measure(plain, name));
      }
      results.push(...resultsOf(name, ours, peer));
    }
    return results;
  } finally {
    await Promise.all(children.map((child) => end(child, "SIGKILL")));
    await names.close();
  }
}
