/**
 * The ports at which nodes publish the swarm's reverse proxy, by default. In its container, Caddy always listens on
 * these.
 */
import type { ProxySpec } from "../proto/generated.ts";

export const HTTP_PORT = 80;
export const HTTPS_PORT = 443;

export interface ProxyPorts {
  readonly http: number;
  readonly https: number;
}

export function portsOf(spec: ProxySpec | null): ProxyPorts {
  return { http: spec?.httpPort || HTTP_PORT, https: spec?.httpsPort || HTTPS_PORT };
}
