/** Reads what decides how somebody gets access to a project. Changes nothing. */
import type {
  AccessPort,
  AccessToken,
  RoleBinding,
  RuleException,
  Team,
} from "../../contract/api/access-types.ts";
import type { Service, ServiceSpec } from "../../contract/api/service-types.ts";
import type { Network, SecretOrConfig } from "../../contract/api/types.ts";
import type { Site } from "../../contract/sites/site-types.ts";
import { send, type Api } from "../api.ts";
import { listNetworks } from "../calls/networks.ts";

/** The objects of the whole swarm. Only `exceptions` is limited to the project. */
export interface InviteFacts {
  readonly services: readonly Service[];
  /** The last specs of the services that other projects have removed, if they had data or sites. */
  readonly removed: readonly ServiceSpec[];
  readonly networks: readonly Network[];
  readonly secrets: readonly SecretOrConfig[];
  readonly configs: readonly SecretOrConfig[];
  readonly sites: readonly Site[];
  readonly exceptions: readonly RuleException[];
  readonly teams: readonly Team[];
  readonly bindings: readonly RoleBinding[];
  readonly tokens: readonly AccessToken[];
  /** The newest token of each program (a client such as a CI job), if it had the role viewer and has expired. */
  readonly expiredViewers: readonly AccessToken[];
  readonly port: AccessPort;
}

async function readRemoved(api: Api, project: string): Promise<readonly ServiceSpec[]> {
  const removed: ServiceSpec[] = [];
  for (const { Name: name } of await send(api, "GET /skep/v1/stacks"))
    if (name !== project)
      removed.push(
        ...((await send(api, "GET /skep/v1/stacks/:name", { name })).Record?.Removed ?? []),
      );
  return removed;
}

export async function readInviteFacts(api: Api, project: string): Promise<InviteFacts> {
  return {
    services: await send(api, "GET /services"),
    removed: await readRemoved(api, project),
    networks: (await listNetworks(api)).networks,
    secrets: await send(api, "GET /secrets"),
    configs: await send(api, "GET /configs"),
    sites: await send(api, "GET /skep/v1/sites"),
    exceptions: await send(api, "GET /skep/v1/rule-exceptions", { query: { stack: project } }),
    teams: await send(api, "GET /skep/v1/teams"),
    bindings: await send(api, "GET /skep/v1/role-bindings"),
    tokens: await send(api, "GET /skep/v1/tokens"),
    expiredViewers: await send(api, "GET /skep/v1/tokens", { query: { expiredViewers: true } }),
    port: await send(api, "GET /skep/v1/access-port"),
  };
}
