/** Real Caddy on loopback, with the swarm's own configuration. Only its addresses and its directory are changed. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { caddyConfig } from "../../../manager/sites/caddy/config.ts";
import { servingIdOf } from "../../../manager/sites/caddy/tasks.ts";
import type { Host, Route } from "../../../manager/sites/site-lookup.ts";
import { certificateFileOf, CERTIFICATES_DIR } from "../../../model/sites.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import type { Https, ProxySpec } from "../../../proto/generated.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { serveTaskNames } from "../../fakes/task-names.ts";
import { until } from "../../system/until.ts";

const CADDY = process.env["SKEP_CADDY"] ?? "";
export const NAME = "shop.example.com";
export const ACCOUNT_KEY = "account key";
export const THUMBPRINT = "thumbprint";

/** Why these tests cannot run here; empty if they can. */
export const MISSING_CADDY = CADDY === "" ? "SKEP_CADDY does not name the program caddy" : "";

/** A site whose service listens on `port` of loopback. */
export function routeTo(
  port: number,
  options: Fields<Https> = {},
  more: Partial<Route> = {},
): Route {
  const spec = make("ServiceSpec", { https: make("Https", options) });
  const service = make("Service", { id: "web", spec });
  return { name: NAME, path: "", port, address: "127.0.0.1", service, ...more };
}

/** @param routes of one name, the longest path first */
export function hostWith(...routes: readonly Route[]): Host {
  return { name: routes[0]!.name, routes, certificate: undefined, isOwn: false, digest: "" };
}

/** A certificate that signs itself, followed by its key. */
export function selfSigned(name: string): string {
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test`;
  const rest = ["-addext", `subjectAltName=DNS:${name}`, "-keyout", "-"];
  const text = execFileSync("openssl", [...request.split(" "), ...rest], { stdio: "pipe" });
  const [key, chain] = text.toString().split(/(?=-----BEGIN CERTIFICATE)/);
  return `${chain}${key}`;
}

export interface Visit extends http.RequestOptions {
  readonly headers?: http.OutgoingHttpHeaders;
  readonly name?: string;
  /** Plain HTTP to what is port 80 in the proxy's container. */
  readonly isPlain?: boolean;
  readonly body?: string;
}

/**
 * @param hosts those without routes stand for projects that were taken down
 * @param edit changes the text of the configuration, for example to shorten a wait
 * @param tasks the addresses that the name server has for every service; by default one task, at its virtual address
 */
export async function startCaddy(
  hosts: readonly Host[],
  spec: Fields<ProxySpec> = {},
  edit = (config: string): string => config,
  tasks?: () => readonly string[],
) {
  const all = hosts.flatMap(({ routes }) => routes);
  const names = await serveTaskNames(
    tasks ?? ((id) => [all.findLast((one) => servingIdOf(one) === id)!.address]),
  );
  const dir = fs.mkdtempSync(join(tmpdir(), "skep-caddy-"));
  const ports = { http: await reservePort(), https: await reservePort() };
  for (const { name } of hosts)
    fs.writeFileSync(join(dir, certificateFileOf(name)), selfSigned(name));
  const settings = {
    thumbprint: THUMBPRINT,
    accountKey: ACCOUNT_KEY,
    spec: make("ProxySpec", spec),
  };
  const down = hosts.filter(({ routes }) => routes.length === 0);
  const config = caddyConfig(
    hosts.filter((host) => !down.includes(host)),
    settings,
    down,
  )
    .replace('":443"', `"127.0.0.1:${ports.https}"`)
    .replace('":80"', `"127.0.0.1:${ports.http}"`)
    .replaceAll(/127\.0\.0\.1:2020\b/g, `127.0.0.1:${await reservePort()}`)
    .replaceAll(CERTIFICATES_DIR, dir);
  const file = join(dir, ".config.json");
  fs.writeFileSync(
    file,
    JSON.stringify({ ...JSON.parse(names.leadHere(edit(config))), admin: { disabled: true } }),
  );
  const child = spawn(CADDY, ["run", "--config", file], { cwd: dir, env: { HOME: dir } });
  const ended = once(child, "exit");
  let log = "";
  for (const output of [child.stdout, child.stderr]) output.on("data", (data) => (log += data));
  const stop = async () => {
    child.kill("SIGKILL");
    await ended;
    await names.close();
    fs.rmSync(dir, { recursive: true });
  };
  const hasStarted = () => log.includes("serving initial configuration");
  await until("Caddy starts or ends", async () => hasStarted() || child.exitCode || undefined);
  if (!hasStarted()) {
    await stop();
    throw new Error(`Caddy refuses the configuration:\n${log}`);
  }

  async function visit(path: string, { name = NAME, isPlain, body, ...more }: Visit = {}) {
    const sent = (isPlain ? http : https).request({
      host: "127.0.0.1",
      port: isPlain ? ports.http : ports.https,
      path,
      servername: name,
      rejectUnauthorized: false,
      agent: false,
      ...more,
      headers: { Host: name, ...more.headers },
    });
    const [reply] = (await once(sent.end(body), "response")) as [http.IncomingMessage];
    const bytes = Buffer.concat(await reply.toArray());
    return { status: reply.statusCode, headers: reply.headers, bytes, text: bytes.toString() };
  }

  /** `dir` stands for the proxy's tmpfs. */
  return { dir, ports, visit, stop, log: () => log };
}
