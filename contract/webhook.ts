/** Requests to URLs that are secrets, with the CAs and the proxy of this machine. */
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { request as httpRequest, type ClientRequest, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";
import ipaddr from "ipaddr.js";
import type { Clock } from "../lib/clock.ts";
import { deadline } from "../lib/deadline.ts";

/** Time until the status of the reply must have arrived. */
const ANSWER_LIMIT_MS = 8_000;

/** ntfy shows a JSON body as it is, unless a template selects a field. Other receivers ignore these headers. */
const NTFY_HEADERS = { "X-Template": "yes", "X-Message": "{{.text}}" };

const CHECK_PROXY = "Check HTTPS_PROXY (http://HOST:PORT) and NO_PROXY of swarmd on the managers";
const CHECK_TLS = "Check its certificate. A private CA must be on the managers, or in --ca-file";

/** The bundles of Debian and Alpine, of Red Hat, and of SUSE. */
const CA_BUNDLES = [
  "/etc/ssl/certs/ca-certificates.crt",
  "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
  "/etc/ssl/ca-bundle.pem",
];

/** Parsing some hundred certificates blocks the process, so that is repeated only when the files change. */
let parsed: { readonly key: string; readonly context: SecureContext } | undefined;

/** Trusts the CAs of Node.js and those that the machine has now. Files that cannot be read are skipped. */
export async function machineTrust(env: NodeJS.ProcessEnv): Promise<SecureContext> {
  const files = [...CA_BUNDLES, env["SSL_CERT_FILE"] ?? "", env["NODE_EXTRA_CA_CERTS"] ?? ""];
  const texts = await Promise.all(files.map((file) => readFile(file, "utf8").catch(() => "")));
  const key = texts.join("");
  if (parsed?.key !== key)
    parsed = { key, context: createSecureContext({ ca: [...rootCertificates, ...texts] }) };
  return parsed.context;
}

/** The proxy for `url`; empty if there is none. As in Docker, loopback is exempt, and `NO_PROXY` may list subnets. */
export function proxyFor(url: URL, env: NodeJS.ProcessEnv): string {
  const host = url.hostname.replaceAll(/[[\]]/g, "");
  const exempts = (entry: string): boolean => {
    if (ipaddr.isValidCIDR(entry) && ipaddr.isValid(host))
      return ipaddr.subnetMatch(ipaddr.parse(host), { in: ipaddr.parseCIDR(entry) }) === "in";
    const domain = `.${entry.replace(/^\*?\./, "")}`;
    const names = [`.${host}`, `.${url.hostname}:${url.port || 443}`];
    return entry === "*" || names.some((name) => name.endsWith(domain));
  };
  const listed = (env["NO_PROXY"] || env["no_proxy"] || "").toLowerCase().match(/[^,\s]+/g) ?? [];
  const entries = ["localhost", "127.0.0.0/8", "::1", ...listed];
  if (url.protocol !== "https:" || entries.some(exempts)) return "";
  return env["HTTPS_PROXY"] || env["https_proxy"] || "";
}

/** Connects to the host of `url` through an http:// proxy. The `code` of an error is the proxy's status if it refuses. */
async function tunnel(proxy: string, url: URL, signal: AbortSignal): Promise<Socket> {
  const address = new URL(proxy.includes("://") ? proxy : `http://${proxy}`);
  const { auth, ...server } = urlToHttpOptions(address);
  const path = `${url.hostname}:${url.port || 443}`;
  const sent = httpRequest({ ...server, method: "CONNECT", path, agent: false, signal });
  sent.setHeader("Host", path);
  if (auth) sent.setHeader("Proxy-Authorization", `Basic ${Buffer.from(auth).toString("base64")}`);
  const [{ statusCode }, socket] = await once(sent.end(), "connect");
  if (statusCode === 200) return socket;
  socket.destroy();
  throw Object.assign(new Error("the proxy refuses"), { code: `status ${statusCode}` });
}

export interface Outcome {
  /** Empty = accepted. It names a status or an error code, because messages and replies may quote the URL. */
  readonly error: string;
  readonly remedy?: string;
  /** The receiver refuses this request, rather than being busy or out of order. */
  readonly isRefused?: boolean;
  readonly retryAfterMs?: number;
}

function outcomeOf({ statusCode: status = 0, headers }: IncomingMessage): Outcome {
  if (status >= 200 && status < 300) return { error: "" };
  const isRedirect = status >= 300 && status < 400;
  const isWrong = status >= 400 && status < 500 && status !== 408 && status !== 429;
  // These statuses are about the address and not about this request. A proxy also answers 404 while its service is
  // down.
  const isRefused = isWrong && ![401, 404, 405, 410].includes(status);
  return {
    error: `status ${status}${isRedirect ? ", and redirects are not followed" : ""}`,
    remedy: isRedirect || isWrong ? "Check its URL and --format" : "Try again later",
    isRefused,
    retryAfterMs: Number(headers["retry-after"]) * 1_000 || 0,
  };
}

/**
 * Posts the JSON `body` to an http or https URL; without a body, sends a GET. `caCert` replaces the machine's CAs.
 * @throws the signal's reason
 */
export async function callWebhook(
  { url, caCert }: { readonly url: string; readonly caCert?: string },
  body: string | undefined,
  clock: Pick<Clock, "after">,
  signal: AbortSignal,
  env: NodeJS.ProcessEnv = process.env,
): Promise<Outcome> {
  const isTls = url.startsWith("https:");
  const request = isTls ? (await import("node:https")).request : httpRequest;
  const trust = caCert ? { ca: caCert } : isTls && { secureContext: await machineTrust(env) };
  using limit = deadline(clock, ANSWER_LIMIT_MS, signal);
  const method = body === undefined ? "GET" : "POST";
  const posting = body !== undefined && { "Content-Type": "application/json", ...NTFY_HEADERS };
  const headers = { "User-Agent": "Skep", ...posting };
  let proxy = "";
  let socket: Socket | undefined;
  let sent: ClientRequest | undefined;
  try {
    proxy = proxyFor(new URL(url), env);
    if (proxy !== "") socket = await tunnel(proxy, new URL(url), limit.signal);
    const options = { method, headers, ...trust, socket, agent: false, signal: limit.signal };
    return await new Promise<Outcome>((resolve, reject) => {
      sent = request(url, options, (reply) => resolve(outcomeOf(reply)));
      // The connection closes without an error after a reply that switches protocols.
      sent.on("error", reject).on("close", reject).end(body);
    });
  } catch (error) {
    signal.throwIfAborted();
    const { code } = (error ?? {}) as { readonly code?: unknown };
    const detail = typeof code === "string" ? ` (${code})` : "";
    if (proxy !== "" && !socket) return { error: `the proxy fails${detail}`, remedy: CHECK_PROXY };
    if (limit.signal.aborted) return { error: `no reply within ${ANSWER_LIMIT_MS / 1_000} s` };
    return { error: `no reply${detail}`, remedy: /CERT|SIGNATURE/.test(detail) ? CHECK_TLS : "" };
  } finally {
    sent?.destroy();
    socket?.destroy();
  }
}
