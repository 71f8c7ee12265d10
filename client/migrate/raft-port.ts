/** Docker's managers need one port and Skep's two, so a firewall that was set up for Docker blocks Raft. */
import { isBlocked } from "../hosts/firewall.ts";
import { MANAGER_PORT } from "../../contract/defaults.ts";
import type { Obstacle } from "../hosts/prerequisites.ts";
import type { MovedNode } from "./core/snapshot.ts";
import type { MoveModules } from "./move.ts";

const RAFT_PORT = MANAGER_PORT + 1;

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
