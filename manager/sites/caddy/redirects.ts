/** Redirects that lead to the right port, whether a visitor has called a published port or something that forwards to it. */
import { HTTP_PORT, HTTPS_PORT, portsOf } from "../../../model/proxy-ports.ts";
import type { ProxySpec } from "../../../proto/generated.ts";
import { redirect } from "./answers.ts";

/**
 * Redirects to `host` with `suffix` appended if the request's Host ends in `port`, which is a regular expression.
 * Otherwise to `host` alone, and so to port 443.
 */
function redirectWith(host: string, port: string, suffix: string): readonly object[] {
  const choice = {
    handler: "map",
    source: "{http.request.hostport}",
    destinations: ["{port_suffix}"],
    mappings: [{ input_regexp: `^[^:]*${port}$`, outputs: [suffix] }],
    defaults: [""],
  };
  return [choice, ...redirect(`${host}{port_suffix}`)];
}

/**
 * Redirects to HTTPS. A request to the published HTTP port goes to the published HTTPS port. One to another port came
 * through a router or another server, and goes to port 443.
 */
export function redirectToHttps(spec: ProxySpec): readonly object[] {
  const { http, https } = portsOf(spec);
  const host = "{http.request.host}";
  if (https === HTTPS_PORT) return redirect(host);
  return redirectWith(host, http === HTTP_PORT ? `(:${http})?` : `:${http}`, `:${https}`);
}

/** Redirects to another name, at the port that the visitor has called. */
export function redirectToName(name: string): readonly object[] {
  return redirectWith(name, "(:[0-9]+)", "$1");
}
