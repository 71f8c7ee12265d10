/** Docker's managers need one port and Skep's two, so a firewall that was set up for Docker blocks Raft. */
import { hostPortText, type HostPort } from "../../lib/host-port.ts";
import { shellWord } from "../../lib/words.ts";
import { connectFailure } from "../hosts/connect-failure.ts";
import type { Host } from "../hosts/host.ts";
import { MANAGER_PORT } from "../../contract/defaults.ts";
import type { Obstacle } from "../hosts/prerequisites.ts";
import type { MovedNode } from "./core/snapshot.ts";
import type { MoveModules } from "./move.ts";

const RAFT_PORT = MANAGER_PORT + 1;

/** The listener ends by itself if the check is interrupted, so that `swarmd` finds its port free. */
const LISTEN_SECONDS_MAX = 20;

/** Failures that only a firewall causes: it drops the connection, or says that the host is prohibited. */
const FILTERED = /^exit 124$|no route to host|permission denied/im;

/**
 * Whether a firewall keeps `from` away from `address` on `to`. A rule that rejects a connection looks like a port at which
 * nothing listens, so `to` listens during the attempt. If it cannot, such a rule is not found.
 */
export async function isBlocked(
  from: Pick<Host, "run">,
  to: Pick<Host, "run">,
  address: HostPort,
): Promise<boolean> {
  const at = shellWord(hostPortText(address));
  const listens = `ss -Hltn src ${at} 2>/dev/null | grep -q .`;
  // A listener that is not seen in time proves nothing, and must not keep the port from `swarmd`.
  const pid = await to.run(`
    timeout ${LISTEN_SECONDS_MAX} systemd-socket-activate --accept --listen ${at} true </dev/null >/dev/null 2>&1 &
    for _ in $(seq 20); do if ${listens} || ! kill -0 $! 2>/dev/null; then break; fi; sleep 0.1; done
    if ${listens}; then printf $!; else kill $! 2>/dev/null || true; fi`);
  const failure = await connectFailure(from, address);
  // Only a listener that is still there has been there for the whole attempt.
  const ended = await to.run(
    `if ${listens} && kill ${shellWord(pid)} 2>/dev/null; then printf yes; fi`,
  );
  return ended === "yes" ? failure !== "" : FILTERED.test(failure);
}

/** Tries the port of each manager from the next one. */
export async function raftPortObstacles(
  work: Pick<MoveModules, "openHost">,
  nodes: readonly MovedNode[],
): Promise<readonly Obstacle[]> {
  const managers = nodes.filter(({ spec }) => spec.Role === "manager");
  const obstacles: Obstacle[] = [];
  for (const [index, to] of managers.entries()) {
    const from = managers[(index + 1) % managers.length];
    if (!from || from === to) continue;
    const address = { host: to.address, port: RAFT_PORT };
    if (await isBlocked(work.openHost(from.destination), work.openHost(to.destination), address))
      obstacles.push({
        Subject: `node ${to.hostname}`,
        Cause: `${from.hostname} cannot reach its port ${RAFT_PORT}/tcp, which Skep's managers need`,
        Remedy: `open it for all managers, for example: ufw allow proto tcp from ${from.address} to any port ${RAFT_PORT}; with firewalld: firewall-cmd --add-port=${RAFT_PORT}/tcp, and again with --permanent`,
      });
  }
  return obstacles;
}
