import { once } from "node:events";
import { chmod, lstat, mkdir, unlink } from "node:fs/promises";
import http from "node:http";
import https from "node:https";
import { isIP } from "node:net";
import { dirname } from "node:path";
import { onErrno } from "../lib/errno.ts";
import { invalid, messageOf, SwarmError, unavailable } from "../lib/errors.ts";
import { hostPortText } from "../lib/host-port.ts";
import { isListening } from "../lib/is-listening.ts";

/** PEM contents for a TCP port that other machines can reach. */
export interface TlsOptions {
  /** The CA that signs the certificates of clients. Each client needs one. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Accept clients without a certificate; they are authenticated later. @default false */
  readonly isCertificateOptional?: boolean;
  /**
   * Whether this is the access port (`swarm access open`): anybody may connect, and a certificate of `ca` gives no
   * role.
   * @default false
   */
  readonly isManaged?: boolean;
}

/** Like Docker's socket, this one is accessible to its group. */
const SOCKET_MODE = 0o660;

/** Maximum size of the headers, which include the path. X-Registry-Auth can be long. */
export const HEADER_BYTES_MAX = 64 * 1024;

const SERVER_OPTIONS: http.ServerOptions = {
  maxHeaderSize: HEADER_BYTES_MAX,
  headersTimeout: 15_000,
  // No limit, since uploading an image can take any time. Bodies that are read whole have a limit elsewhere.
  requestTimeout: 0,
  keepAliveTimeout: 120_000,
};
const CONNECTIONS_MAX = 4096;

/** A listening server. `address` is the host as clients write it, with the actual port. */
export interface Listener {
  readonly server: http.Server;
  readonly address: string;
}

/** Whether only this machine reaches `host`, a name or an address without brackets. */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIP(host) === 4 && host.startsWith("127."));
}

/** Creates the socket's directory, but not its parents. Those in `/run` are gone after a reboot. */
async function makeDirectoryOf(path: string): Promise<void> {
  await mkdir(dirname(path), { mode: 0o755 }).catch(onErrno(undefined, "EEXIST"));
}

async function listenUnix(server: http.Server, path: string): Promise<void> {
  await makeDirectoryOf(path);
  try {
    await once(server.listen({ path }), "listening");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    if (!(await lstat(path)).isSocket())
      throw invalid(`cannot listen on unix://${path}: it is not a socket`);
    if (await isListening(path))
      throw new SwarmError("exists", `another swarmd already answers on ${path}`, { cause: error });
    // Left behind by a process that was killed.
    await unlink(path);
    await once(server.listen({ path }), "listening");
  }
  await chmod(path, SOCKET_MODE);
}

async function listenTcp(server: http.Server, host: string, port: number): Promise<string> {
  await once(server.listen({ host, port }), "listening");
  const address = server.address();
  const actual = address !== null && typeof address === "object" ? address.port : port;
  return `tcp://${hostPortText({ host, port: actual })}`;
}

function createServer(handle: http.RequestListener, tls: TlsOptions | undefined): http.Server {
  const server = tls
    ? https.createServer(
        {
          ...SERVER_OPTIONS,
          ...tls,
          requestCert: true,
          rejectUnauthorized: !tls.isCertificateOptional && !tls.isManaged,
          minVersion: "TLSv1.2",
        },
        handle,
      )
    : http.createServer(SERVER_OPTIONS, handle);
  server.maxConnections = CONNECTIONS_MAX;
  return server;
}

/**
 * Listens on `unix://PATH` or `tcp://HOST:PORT` (port 0 = any). TCP uses TLS with client certificates when `tls` is
 * given; without it only loopback addresses are allowed. Creates the directory of a unix socket if needed. Throws `invalid`, `exists` or `unavailable` with a text
 * for the operator.
 */
export async function openListener(
  host: string,
  tls: TlsOptions | undefined,
  handle: http.RequestListener,
): Promise<Listener> {
  const tcp = /^tcp:\/\/(?:\[([^\]]+)\]|([^:/]+)):(\d{1,5})$/.exec(host);
  const unix = /^unix:\/\/(\/.+)$/.exec(host);
  const name = tcp?.[1] ?? tcp?.[2] ?? "";
  if (!unix && !tcp) throw invalid(`invalid host "${host}": use unix:///PATH or tcp://HOST:PORT`);
  if (tcp && !tls && !isLoopback(name))
    throw invalid(
      `refusing to serve ${host} without TLS, since anyone who can connect controls the cluster; ` +
        "give certificates or a loopback address",
    );
  const server = createServer(handle, tcp ? tls : undefined);
  try {
    if (!unix) return { server, address: await listenTcp(server, name, Number(tcp?.[3])) };
    await listenUnix(server, unix[1] ?? "");
    return { server, address: host };
  } catch (error) {
    if (error instanceof SwarmError) throw error;
    throw unavailable(`cannot listen on ${host}: ${messageOf(error)}`, {
      cause: error,
    });
  }
}
