import type { Cluster, Node } from "../../contract/api/types.ts";

export type Role = "worker" | "manager";

export function tokenOf(role: Role, { JoinTokens }: Cluster): string {
  return (role === "worker" ? JoinTokens?.Worker : JoinTokens?.Manager) ?? "";
}

/** A paragraph with the command that joins another node. `manager` is the node to join through. */
export function joinAdvice(role: Role, token: string, manager: Node): string {
  const addr = manager.ManagerStatus?.Addr ?? "";
  return (
    `To add a ${role} to this swarm, run the following command:\n\n` +
    `    swarm join --token ${token} ${addr}\n\n`
  );
}
