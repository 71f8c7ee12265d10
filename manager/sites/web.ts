/**
 * The leader's HTTP requests to the host names of sites, which the swarm's proxy serves. Teams choose those names, so
 * any server that answers is untrusted.
 */
import { lookup } from "node:dns/promises";
import http from "node:http";
import https from "node:https";
import { abortable } from "../../lib/abort.ts";

export const USER_AGENT = "Skep site check";

const ADDRESSES_MAX = 16;
const TEXT_BYTES_MAX = 1_024;

const REDIRECTS: ReadonlySet<number> = new Set([301, 302, 303, 307, 308]);

/** The most redirects that are followed, as with Let's Encrypt. */
export const REDIRECTS_MAX = 10;

export interface WebRequest {
  readonly url: URL;
  /** Where the connection goes. The URL gives only the scheme, the header `Host` and the path. */
  readonly address: string;
  readonly port: number;
  readonly method?: "POST";
  readonly headers?: Readonly<Record<string, string>>;
  /** The body is read only with this status. */
  readonly textStatus?: number;
}

export interface WebReply {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  /** The start of the body. It is only compared, and never stored, logged or shown. */
  readonly text: string;
  /** The local port of the leader's connection. */
  readonly localPort?: number | undefined;
}

export interface Web {
  /** The name's addresses, sorted. Empty if the name has none, and undefined if the lookup has failed. */
  resolve(name: string, signal: AbortSignal): Promise<readonly string[] | undefined>;
  /** Sends one request. Undefined if there is no reply when the connection ends or `signal` aborts. */
  send(request: WebRequest, signal: AbortSignal): Promise<WebReply | undefined>;
}

export const portOf = ({ protocol }: URL): number => (protocol === "https:" ? 443 : 80);

/** Where a reply redirects to, if that is HTTP or HTTPS on its usual port, or on `ownPort`. */
export function redirectOf(
  { status, headers: { location } }: WebReply,
  from: URL,
  ownPort?: number,
): URL | undefined {
  if (!REDIRECTS.has(status) || !location || !URL.canParse(location, from.href)) return undefined;
  const url = new URL(location, from);
  return /^https?:$/.test(url.protocol) && (url.port === "" || Number(url.port) === ownPort)
    ? url
    : undefined;
}

async function textOf(reply: http.IncomingMessage): Promise<string> {
  let text = "";
  try {
    for await (const chunk of reply.setEncoding("latin1")) {
      text += chunk;
      if (text.length >= TEXT_BYTES_MAX) break;
    }
  } catch {
    // If the body breaks off, the part that has arrived is used.
  }
  return text.slice(0, TEXT_BYTES_MAX);
}

export const systemWeb: Web = {
  async resolve(name, signal) {
    const found = await abortable(
      lookup(name, { all: true }).catch(({ code }: NodeJS.ErrnoException) =>
        code === "ENOTFOUND" || code === "ENODATA" ? [] : undefined,
      ),
      signal,
    );
    if (!found) return undefined;
    return [...new Set(found.map(({ address }) => address))].toSorted().slice(0, ADDRESSES_MAX);
  },

  async send({ url, address, port, method, headers, textStatus }, signal) {
    const request = (url.protocol === "https:" ? https : http).request({
      host: address,
      port,
      method,
      path: url.pathname + url.search,
      headers: { ...headers, Host: url.host, "User-Agent": USER_AGENT },
      servername: url.hostname,
      // The certificate is not verified: it may be a CDN's, a private CA's, or expired. An impostor gains no access to
      // a site's content: the key in the `Skep-Check` header authorizes only the site check.
      rejectUnauthorized: false,
      agent: false,
      signal,
    });
    const reply = await new Promise<http.IncomingMessage | undefined>((resolve) => {
      request.on("error", () => {}).once("close", () => resolve(undefined));
      request.once("response", (one) => resolve(one.on("error", () => {}))).end();
    });
    if (!reply) return undefined;
    const status = reply.statusCode ?? 0;
    const { localPort } = reply.socket;
    const text = status === textStatus ? await textOf(reply) : "";
    request.destroy();
    return { status, headers: reply.headers, text, localPort };
  },
};
