/** A manager stops answering when it is demoted, so its retirement needs a connection to another. */
import type { Api } from "../../client/api.ts";
import { destinationsOf } from "../../client/hosts/destinations.ts";
import { THIS_HOST } from "../../client/hosts/host.ts";
import { swarmInfo } from "../../client/hosts/membership.ts";
import { parseEndpoint, type Endpoint } from "../../client/transport/endpoint.ts";
import type { Node } from "../../contract/api/types.ts";
import { SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { nodeAccessOf, type LoginFlags } from "../hosts.ts";

/**
 * The endpoints to try: for a TCP connection, the addresses that its login knows; otherwise the other managers, over
 * SSH.
 */
async function candidates(
  api: Api,
  { others, nodes }: { readonly others: readonly Node[]; readonly nodes: readonly Node[] },
  flags: LoginFlags,
  context: Context,
): Promise<readonly Endpoint[]> {
  const { endpoint } = api;
  if (endpoint.kind === "tcp")
    return [endpoint.url, ...(endpoint.fallbacks ?? [])].map((url) => ({
      ...endpoint,
      ...parseEndpoint(url, endpoint.certificates),
      fallbacks: [],
    }));
  const destinations = destinationsOf(nodes, (await nodeAccessOf(flags, api, context)).logins);
  return others
    .flatMap(({ ID }) => destinations.get(ID) ?? [])
    .map((at) =>
      at === THIS_HOST
        ? parseEndpoint(`unix://${SYSTEM_SOCKET}`)
        : { ...parseEndpoint(`ssh://${at}`), maySudo: true },
    );
}

/** A client of a manager of the same swarm other than `node`, or why each attempt has failed. */
export async function findOtherManager(
  api: Api,
  { node, nodes }: { readonly node: Node; readonly nodes: readonly Node[] },
  flags: LoginFlags,
  context: Context,
): Promise<{ readonly other?: Api; readonly failures: readonly string[] }> {
  const others = nodes.filter(
    ({ ID, Spec, ManagerStatus }) =>
      ID !== node.ID && Spec.Role === "manager" && ManagerStatus?.Reachability === "reachable",
  );
  const failures: string[] = [];
  for (const endpoint of await candidates(api, { others, nodes }, flags, context))
    try {
      const other = await context.connect(endpoint, context.signal);
      const { NodeID, ControlAvailable } = await swarmInfo(other);
      if (ControlAvailable && others.some(({ ID }) => ID === NodeID)) return { other, failures };
      failures.push(`${endpoint.url} is not one of the other managers`);
    } catch (error) {
      if (context.signal.aborted || !isSwarmError(error)) throw error;
      failures.push(error.message.replace(/\nTo try it by hand.*/s, "").replaceAll("\n", " "));
    }
  return { failures };
}
