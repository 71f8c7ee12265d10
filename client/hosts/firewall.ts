/** Tries a port between two hosts, before `swarmd` listens there. */
import { hostPortText, type HostPort } from "../../lib/host-port.ts";
import { shellWord } from "../../lib/words.ts";
import { connectFailure } from "./connect-failure.ts";
import type { Host } from "./host.ts";

/** The listener ends by itself if the check is interrupted, so that `swarmd` finds its port free. */
const LISTEN_SECONDS_MAX = 20;

/** Failures that only a firewall causes: it drops the connection, or says that the host is prohibited. */
const FILTERED = /^exit 124$|no route to host|permission denied/im;

/** Datagrams that are sent, 0.2 s apart. One that arrives is enough. */
const DATAGRAMS = 5;

/** Lets a host listen during `attempt`. `hasLasted` is whether the listener was still there afterwards: a datagram ends it. */
async function whileListening(
  host: Pick<Host, "run">,
  address: HostPort,
  protocol: "tcp" | "udp",
  attempt: () => Promise<string>,
): Promise<{ readonly result: string; readonly hasLasted: boolean }> {
  const at = shellWord(hostPortText(address));
  const listens = `ss -Hln --${protocol} src ${at} 2>/dev/null | grep -q .`;
  const mode = protocol === "tcp" ? "--accept" : "--datagram";
  // A listener that is not seen in time proves nothing, and must not keep the port from `swarmd`.
  const pid = await host.run(`
    timeout ${LISTEN_SECONDS_MAX} systemd-socket-activate ${mode} --listen ${at} true </dev/null >/dev/null 2>&1 &
    for _ in $(seq 20); do if ${listens} || ! kill -0 $! 2>/dev/null; then break; fi; sleep 0.1; done
    if ${listens}; then printf $!; else kill $! 2>/dev/null || true; fi`);
  const end = `if ${listens} && kill ${shellWord(pid)} 2>/dev/null; then printf yes; fi`;
  const result = await attempt().catch(async (error: unknown) => {
    // End the listener, or a repeated command would find the port in use.
    await host.run(end).catch(() => {});
    throw error;
  });
  return { result, hasLasted: (await host.run(end)) === "yes" };
}

/** Whether the datagrams of `from` do not arrive at `address` on `to`. False if that cannot be tried. */
export async function dropsDatagrams(
  from: Pick<Host, "run">,
  to: Pick<Host, "run">,
  address: HostPort,
): Promise<boolean> {
  const send = `bash --norc -c 'echo >"/dev/udp/$0/${address.port}"' ${shellWord(address.host)}`;
  const script = `for _ in $(seq ${DATAGRAMS}); do ${send} 2>/dev/null || exit 0; sleep 0.2; done; printf sent`;
  const { result, hasLasted } = await whileListening(to, address, "udp", () => from.run(script));
  return hasLasted && result === "sent";
}

/**
 * Whether a firewall keeps `from` away from `address` on `to`. A rule that rejects a connection looks like a port at which
 * nothing listens, so `to` listens during the attempt. If it cannot, such a rule is not found.
 */
export async function isBlocked(
  from: Pick<Host, "run">,
  to: Pick<Host, "run">,
  address: HostPort,
): Promise<boolean> {
  const connect = (): Promise<string> => connectFailure(from, address);
  const { result: failure, hasLasted } = await whileListening(to, address, "tcp", connect);
  return hasLasted ? failure !== "" : FILTERED.test(failure);
}
