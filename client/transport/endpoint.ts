import { invalid } from "../../lib/errors.ts";
import { hostPortText, PORT_MAX } from "../../lib/host-port.ts";
import { parseTokenText, tokenText } from "../../contract/token-text.ts";

/** A machine that `ssh` reaches. What is undefined comes from the user's configuration of ssh. */
export interface SshHost {
  readonly host: string;
  readonly user?: string | undefined;
  readonly port?: number | undefined;
}

/** Address of the server's API, and the team that requests act for. */
export type Endpoint = Address & { readonly team?: string | undefined };

export type TcpEndpoint = Extract<Endpoint, { readonly kind: "tcp" }>;

export type SshEndpoint = Extract<Endpoint, { readonly kind: "ssh" }>;

/** The swarm that an SSH endpoint stands for. */
export interface KnownSwarm {
  readonly id: string;
  readonly nodeIds: readonly string[];
  /** Other machines, which are tried in turn if the endpoint is no manager of this swarm now. */
  readonly destinations: readonly string[];
}

type Address =
  | { readonly kind: "unix"; readonly path: string; readonly url: string }
  | {
      readonly kind: "ssh";
      readonly machine: SshHost;
      /** The socket on that machine; undefined for the default one. */
      readonly path: string | undefined;
      readonly url: string;
      /** Whether it is root's swarmd, through sudo if the user may not use its socket. */
      readonly maySudo?: boolean | undefined;
      readonly swarm?: KnownSwarm | undefined;
    }
  | {
      readonly kind: "tcp";

      readonly host: string;
      readonly port: number;
      readonly url: string;
      /** Undefined means no TLS, which engines allow on loopback only. */
      readonly certificates: CertificateFiles | undefined;
      /** A token that is in no file. */
      readonly token?: string;
      /** The URLs of other managers, which are tried in turn if this one does not answer. */
      readonly fallbacks?: readonly string[] | undefined;
    };

/** File names of the CA that signs the server's certificate, and of the client's credentials. */
export interface CertificateFiles {
  /** Undefined means the CAs that Node.js trusts. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** File of a token, which is sent in place of a client certificate. */
  readonly token?: string | undefined;
}

/** Docker's ports for its API without and with TLS. */
const TCP_PORT = 2375;

const TLS_PORT = 2376;

/** Parses `[user@]host[:port]`, where an IPv6 address with a port is in brackets. Throws `invalid`. */
export function parseSshHost(text: string): SshHost {
  const [, user, bracketed, named, port, bare] =
    /^(?:(\w[\w.@-]*)@)?(?:(?:\[([\da-f:.]+)\]|(\w[\w.-]*))(?::(\d{1,5}))?|([\da-f]*:[\da-f]*:[\da-f:.]+))$/i.exec(
      text,
    ) ?? [];
  const host = bracketed ?? named ?? bare;
  if (host === undefined || Number(port ?? 1) < 1 || Number(port ?? 1) > PORT_MAX)
    throw invalid(`invalid host "${text}": use [user@]host[:port]`);
  return { host, user, port: port === undefined ? undefined : Number(port) };
}

export function sshHostText({ host, user, port }: SshHost): string {
  return `${user === undefined ? "" : `${user}@`}${port === undefined ? host : hostPortText({ host, port })}`;
}

/**
 * Parses `unix:///path`, `ssh://[user@]host[:port][/path]` or `tcp://host[:port]`; with `certificates`, TCP speaks TLS. Throws
 * `invalid`.
 */
export function parseEndpoint(url: string, certificates?: CertificateFiles): Endpoint {
  const unix = /^unix:\/\/(.+)$/.exec(url);
  if (unix?.[1]) return { kind: "unix", path: unix[1], url };
  const [, machine, path] = /^ssh:\/\/([^/]+)(?:\/|(\/.+))?$/.exec(url) ?? [];
  if (machine) return { kind: "ssh", machine: parseSshHost(machine), path, url };
  const tcp = /^(?:tcp|http):\/\/(\[[^\]]+\]|[^:/]+)(?::(\d+))?\/?$/.exec(url);
  if (tcp?.[1])
    return {
      kind: "tcp",
      host: tcp[1].replace(/^\[|\]$/g, ""),
      port: Number(tcp[2] ?? (certificates ? TLS_PORT : TCP_PORT)),
      url,
      certificates,
    };
  throw invalid(
    `invalid host "${url}": use unix:///path/to/swarm.sock, ssh://user@host or tcp://address:port`,
  );
}

/** The managers that a token or an invitation names, or only `host`. Throws `invalid`. */
export function tokenEndpoint(
  text: string,
  host: string | undefined,
  files: CertificateFiles = {},
): TcpEndpoint {
  const token = parseTokenText(text);
  const [url, ...fallbacks] = host ? [host] : token.addresses.map((address) => `tcp://${address}`);
  if (url === undefined)
    throw invalid(
      "this token contains no address: give -H and --tlscacert, or ask for a new one while the access port is open",
    );
  const endpoint = parseEndpoint(url, files);
  if (endpoint.kind === "tcp") return { ...endpoint, fallbacks, token: tokenText(token) };
  throw invalid(`a token cannot be used with ${url}: leave out the host, or give a tcp:// address`);
}
