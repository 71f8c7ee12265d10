import { caddyConfig } from "../../../manager/sites/caddy/config.ts";
import { make } from "../../../proto/codec.ts";

/** Caddy's configuration for the site 127.0.0.1, whose service is at `address` and `port`. */
export function configFor(address: string, port: number) {
  const name = "127.0.0.1";
  const routes = [{ name, path: "", port, address, service: make("Service", { id: "web" }) }];
  const host = { name, routes, certificate: undefined, isOwn: false, digest: "" };
  return JSON.parse(caddyConfig([host], { thumbprint: "", spec: make("ProxySpec") }));
}
