import type { BaseModules } from "../../lib/base-modules.ts";
import { every } from "../../lib/clock.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { messageOf } from "../../lib/errors.ts";
import { ADDRESSES_PERIOD_MS } from "../network/port-addresses.ts";
import type { ForwardedPort } from "./forward-port.ts";

export interface ForwardAddressesModules extends Pick<BaseModules, "clock" | "log"> {
  /** The addresses at which the port should currently be open. */
  readonly addresses: () => readonly string[];
  /** Forwards the port at one of them. */
  readonly forward: (host: string) => Promise<ForwardedPort>;
}

/**
 * Forwards a port at certain addresses of this node, and follows their changes. Throws if another program holds the
 * port at one of the initial addresses; later failures are logged and retried.
 */
export async function forwardAddresses(
  port: number,
  { clock, log, addresses, forward }: ForwardAddressesModules,
): Promise<ForwardedPort> {
  const open = new Map<string, ForwardedPort>();
  let isClosed = false;
  let logged = "";
  const keep = (wanted: readonly string[]): void => {
    for (const [host, forwarded] of open) {
      if (wanted.includes(host)) continue;
      forwarded.close();
      open.delete(host);
    }
  };
  const follow = async (): Promise<void> => {
    const wanted = addresses();
    keep(wanted);
    const added = wanted.filter((host) => !open.has(host));
    const results = await Promise.allSettled(
      added.map(async (host) => open.set(host, await forward(host))),
    );
    if (isClosed) keep([]);
    for (const result of results)
      // A new IPv6 address cannot be bound until duplicate address detection has finished.
      if (result.status === "rejected" && !isErrnoException(result.reason, "EADDRNOTAVAIL"))
        throw result.reason;
  };
  const warn = (error: unknown): void => {
    const reason = messageOf(error);
    if (reason !== logged) log.warn({ port, reason }, "a task's port could not be forwarded");
    logged = reason;
  };
  try {
    await follow();
  } catch (error) {
    keep([]);
    throw error;
  }
  const cancel = every(clock, ADDRESSES_PERIOD_MS, () => void follow().catch(warn));
  return {
    port,
    close() {
      isClosed = true;
      cancel();
      keep([]);
    },
  };
}
