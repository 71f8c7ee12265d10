import type { IncomingMessage } from "node:http";
import { CLIENT_HEADER } from "../contract/api/extensions.ts";
import { STACK_LABEL } from "../contract/api/labels.ts";
import { unsupportedRelease } from "../contract/baseline.ts";

/**
 * How clients older than Skep 0.6.0 ask for the configs of a stack: without an API version, and with the filter in Go's
 * form.
 */
const STACK_CONFIGS = `/configs?${new URLSearchParams({ filters: `{"label":{"${STACK_LABEL}=` }).toString()}`;

/**
 * Refuses a `swarm` command or client library from before 0.6.0, the oldest supported release. Those send no version
 * and no `User-Agent`, but neither do dockerode and `node:http`. So they are recognised by the requests that only they
 * send: the list of a stack's configs, which precedes every change of a stack, and those that name the user for the
 * audit log.
 */
export function refuseUnsupportedClient({ method, url = "", headers }: IncomingMessage): void {
  if (headers["user-agent"] !== undefined) return;
  const readsStack = method === "GET" && url.startsWith(STACK_CONFIGS);
  if (readsStack || CLIENT_HEADER.toLowerCase() in headers)
    throw unsupportedRelease("this swarm command or client library");
}
