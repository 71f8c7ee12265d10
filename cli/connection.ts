import { SwarmError } from "../lib/errors.ts";
import {
  parseEndpoint,
  type CertificateFiles,
  type Endpoint,
} from "../client/transport/endpoint.ts";
import type { Context } from "./context.ts";
import { currentContext, DEFAULT_CONTEXT, readContext } from "./contexts/saved-context.ts";
import { certificateFiles, type TlsFlags } from "./flags/tls-options.ts";

/** The flags that select the server. */
export interface ConnectionFlags extends TlsFlags {
  /** `-H`. */
  readonly swarmHost?: string | undefined;
  /** `--context`. */
  readonly swarmContext?: string | undefined;
}

/** The server's default address. */
export function defaultHost({ paths }: Pick<Context, "paths">): string {
  return `unix://${paths.socket}`;
}

/**
 * The name of the current context, as docker determines it: `--context`; none (`default`) with `-H` or
 * `SWARM_HOST`; `SWARM_CONTEXT`; the one of `swarm context use`.
 */
export function contextName(
  { swarmHost, swarmContext }: ConnectionFlags,
  context: Context,
): string {
  const { env, configDir } = context;
  if (swarmHost !== undefined && swarmContext !== undefined)
    throw new SwarmError("invalid", "give either --host or --context, not both");
  if (swarmContext !== undefined) return swarmContext;
  if (swarmHost !== undefined || env["SWARM_HOST"]) return DEFAULT_CONTEXT;
  return env["SWARM_CONTEXT"] || currentContext(configDir);
}

/** Whether the command line or the environment names a server. */
export function isNamed({ swarmHost, swarmContext }: ConnectionFlags, { env }: Context): boolean {
  const named = [swarmHost, swarmContext, env["SWARM_HOST"], env["SWARM_CONTEXT"]];
  return named.some((name) => name !== undefined && name !== "");
}

/**
 * The server to talk to. TLS files that the command line names replace those of a context; those in the environment
 * belong to `-H`, `SWARM_HOST` and the default socket.
 */
export function endpointOf(flags: ConnectionFlags, context: Context): Endpoint {
  const name = contextName(flags, context);
  if (name === DEFAULT_CONTEXT) {
    const host = flags.swarmHost ?? (context.env["SWARM_HOST"] || defaultHost(context));
    return parseEndpoint(host, certificateFiles(flags, context.env));
  }
  const { host, certificates } = readContext(context.configDir, name);
  return parseEndpoint(host, overridden(certificates, flags));
}

function overridden(
  saved: CertificateFiles | undefined,
  { tlscacert, tlscert, tlskey, tokenFile }: TlsFlags,
): CertificateFiles | undefined {
  const given = { ca: tlscacert, cert: tlscert, key: tlskey, token: tokenFile };
  const named = Object.entries(given).filter(([, file]) => file !== undefined);
  return named.length === 0 ? saved : { ...saved, ...Object.fromEntries(named) };
}
