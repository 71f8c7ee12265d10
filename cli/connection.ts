import { invalid } from "../lib/errors.ts";
import {
  parseEndpoint,
  tokenEndpoint,
  type CertificateFiles,
  type Endpoint,
  type KnownSwarm,
} from "../client/transport/endpoint.ts";
import type { Context } from "./context.ts";
import { readKnownNodes } from "./contexts/known-nodes.ts";
import {
  currentContext,
  DEFAULT_CONTEXT,
  readContext,
  type SavedContext,
} from "./contexts/saved-context.ts";
import { certificateFiles, type TlsFlags } from "./flags/tls-options.ts";

export interface ConnectionFlags extends TlsFlags {
  /** `-H`. */
  readonly swarmHost?: string | undefined;
  /** `--context`. */
  readonly swarmContext?: string | undefined;
  /** `--team`; empty = none, whatever the context says. */
  readonly swarmTeam?: string | undefined;
}

export function defaultHost({ paths }: Pick<Context, "paths">): string {
  return `unix://${paths.socket}`;
}

/**
 * The name of the current context, as docker determines it: `--context`; none (`default`) with `-H`,
 * `SWARM_HOST` or `SWARM_ACCESS_TOKEN`; `SWARM_CONTEXT`; the one of `swarm context use`.
 */
export function contextName(
  { swarmHost, swarmContext }: ConnectionFlags,
  context: Context,
): string {
  const { env, configDir } = context;
  if (swarmHost !== undefined && swarmContext !== undefined)
    throw invalid("give either --host or --context, not both");
  if (swarmContext !== undefined) return swarmContext;
  if (swarmHost !== undefined || env["SWARM_HOST"] || env["SWARM_ACCESS_TOKEN"] !== undefined)
    return DEFAULT_CONTEXT;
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
  const saved = name === DEFAULT_CONTEXT ? undefined : readContext(context.configDir, name);
  const team =
    flags.swarmTeam ?? (context.env["SWARM_TEAM"] || (saved?.team ?? saved?.login?.team));
  const endpoint = saved
    ? parseEndpoint(saved.host, overridden(saved.certificates, flags))
    : defaultEndpoint(flags, context);
  return {
    ...endpoint,
    ...(team && { team }),
    ...(saved?.fallbacks && { fallbacks: saved.fallbacks }),
    ...(saved?.sudo && { maySudo: true }),
    ...(saved?.swarmId && { swarm: knownSwarm(saved.swarmId, saved, context) }),
  };
}

/** Each machine that is down costs a timeout. */
const FALLBACKS_MAX = 6;

/** Workers are tried last, because they may have been promoted since. */
function knownSwarm(id: string, { host }: SavedContext, { configDir }: Context): KnownSwarm {
  const nodes = readKnownNodes(configDir, id);
  const destinations = nodes
    .toSorted((a, b) => Number(b.isManager) - Number(a.isManager))
    .map(({ destination }) => destination)
    .filter((destination) => `ssh://${destination}` !== host)
    .slice(0, FALLBACKS_MAX);
  return { id, nodeIds: nodes.map((node) => node.id), destinations };
}

function defaultEndpoint(flags: ConnectionFlags, context: Context): Endpoint {
  const { SWARM_HOST, SWARM_ACCESS_TOKEN: token } = context.env;
  const host = flags.swarmHost ?? (SWARM_HOST || undefined);
  // A CI job whose secret is missing must not fall back to the socket, where it is an admin.
  if (token === "") throw invalid("SWARM_ACCESS_TOKEN is empty: set it to a token, or unset it");
  if (token !== undefined) return tokenEndpoint(token, host, overridden(undefined, flags));
  return parseEndpoint(host ?? defaultHost(context), certificateFiles(flags, context.env));
}

/** The same for a command that changes the node that it reaches: no other manager may answer in its place. */
export function nodeEndpointOf(flags: ConnectionFlags, context: Context): Endpoint {
  const endpoint = endpointOf(flags, context);
  if (endpoint.kind === "ssh" && endpoint.swarm)
    return { ...endpoint, swarm: { ...endpoint.swarm, destinations: [] } };
  return endpoint.kind === "tcp" && endpoint.fallbacks ? { ...endpoint, fallbacks: [] } : endpoint;
}

function overridden(
  saved: CertificateFiles | undefined,
  { tlscacert, tlscert, tlskey, tokenFile }: TlsFlags,
): CertificateFiles | undefined {
  const given = { ca: tlscacert, cert: tlscert, key: tlskey, token: tokenFile };
  const named = Object.entries(given).filter(([, file]) => file !== undefined);
  return named.length === 0 ? saved : { ...saved, ...Object.fromEntries(named) };
}
