/** Finds the services of teams that their operators could not create, such as those from before a rule was added. */
import { STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import type { RuleException } from "../../contract/api/access-types.ts";
import { confinementFor, confinementOf } from "../../model/confinement.ts";
import { isShared, ownerOf } from "../../model/owner.ts";
import { workloadOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import type { Cluster, Network, Service } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { listNetworks } from "../routes/networks.ts";
import { nodeNamesOf } from "./log-rules.ts";
import { privilegesIn } from "./operator-rules.ts";
import { mayBeDomain } from "./reach.ts";

function onNetworks({ spec }: Service, networks: readonly Network[]): readonly string[] {
  const hostname = workloadOf(spec?.task)?.hostname ?? "";
  return (spec?.task?.networks ?? []).flatMap(({ target, aliases, nodeNetwork }) => {
    if (nodeNetwork === "host") return "the node's own network";
    const network = networks.find(({ id }) => id === target)?.spec;
    if (!network || (ownerOf(network) === ownerOf(spec) && !isShared(network))) return [];
    const where = network.annotations?.name;
    return [hostname, ...aliases]
      .filter(mayBeDomain)
      .map((name) => `the name ${name} on network ${where}`);
  });
}

/**
 * Reports a numeric user that may be an account on a node. Only the node can tell, and it checks that only for confined
 * processes: those that an operator has specified.
 */
function uncheckedUser(service: Service, cluster: Cluster | undefined): readonly string[] {
  const task = service.spec?.task;
  if (task?.runtime !== "process" || confinementOf(service, cluster)) return [];
  const { user } = task.process;
  const isGranted = confinementFor(service, cluster).accounts.includes(user);
  return /^\d+$/.test(user) && !isGranted
    ? [`the user ${user}, who may have an account on a node`]
    : [];
}

/**
 * The exceptions (services with settings that need an admin) that the caller may see: among the services of teams, or
 * among those of `stack`.
 */
export async function listExceptions(
  request: ApiRequest,
  stack = "",
): Promise<readonly RuleException[]> {
  const { call, consistency, person } = request;
  const control = request.control();
  const labels = stack
    ? [`${STACK_LABEL}=${stack}`, person.label].filter(Boolean)
    : [person.label || TEAM_LABEL];
  const filter = make("ListFilter", { labels });
  const { services } = await control.listServices({ filter, page: null, consistency }, call);
  if (services.length === 0) return [];
  const cluster = (await control.getCluster({ consistency }, call)).cluster ?? undefined;
  const { nodes } = await control.listNodes(make("ListNodesRequest", { consistency }), call);
  const networks = await listNetworks(request);
  const nodeNames = nodeNamesOf(nodes);
  return services.flatMap((service) => {
    const { id, spec } = service;
    const { accounts } = confinementFor(service, cluster);
    const Settings = [
      ...privilegesIn("TaskSpec", spec?.task ?? null, { accounts, nodeNames }),
      ...uncheckedUser(service, cluster),
      ...onNetworks(service, networks),
    ];
    const Name = spec?.annotations?.name ?? "";
    return Settings.length > 0 ? { ID: id, Name, Team: ownerOf(spec), Settings } : [];
  });
}
