import { send } from "../../client/api.ts";
import type { Team } from "../../contract/api/access-types.ts";
import { useText, type QuotaRequest } from "../../contract/api/quotas.ts";
import { invalid } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { addFormatFlags } from "../flags/list.ts";
import { listFlag, textFlag } from "../flags/option.ts";
import {
  OBJECT,
  renderListing,
  type Listing,
  type ListOptions,
  type Row,
} from "../render/listing.ts";
import { actionOnEach } from "../verbs/each.ts";
import { rmCommand } from "../verbs/rm.ts";

interface UpdateFlags extends QuotaRequest {
  readonly domain?: readonly string[];
  readonly domainRm?: readonly string[];
}

const LISTING: Listing<Team> = {
  table: "{{.Name}}\t{{.CPUs}}\t{{.Memory}}\t{{.Tasks}}\t{{.Ports}}\t{{.Priority}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    CPUs: "CPUS",
    Memory: "MEMORY",
    Tasks: "TASKS",
    Ports: "PORTS",
    Priority: "PRIORITY",
  },
  quiet: "{{.Name}}",
  wide: {
    CREATED: (team) => team.CreatedAt,
    NOTIFY: (team) => team.NotifyAddresses?.join() ?? "",
    DOMAINS: (team) => team.Domains?.join() ?? "",
  },
};

function rowOf(team: Team): Row {
  const {
    cpus = "",
    memory = "",
    tasks = "",
    ports = "",
    priority = "",
  } = Object.fromEntries(team.Quota.map((use) => [use.Resource, useText(use)]));
  return {
    [OBJECT]: team,
    ID: team.ID,
    Name: team.Name,
    CPUs: cpus,
    Memory: memory,
    Tasks: tasks,
    Ports: ports,
    Priority: priority,
  };
}

function withQuotaFlags(parent: SwarmCommand, verb: string, description: string): SwarmCommand {
  return parent
    .command(verb)
    .description(description)
    .addOption(textFlag("cpus", "Quota of CPUs for all of the team's tasks, or none"))
    .addOption(textFlag("memory", "Quota of memory, such as 8GiB, or none"))
    .addOption(textFlag("tasks", "Quota of tasks, or none"))
    .addOption(textFlag("ports", "Quota of published ports, or none"))
    .addOption(textFlag("priority", "Highest priority of the team's services, or none"));
}

function quotaOf({ cpus, memory, tasks, ports, priority }: QuotaRequest): QuotaRequest {
  if ([cpus, memory, tasks, ports, priority].includes(""))
    throw invalid("a quota is empty: give an amount, or none");
  return { cpus, memory, tasks, ports, priority };
}

function kindOf<K extends string>(word: string, kinds: readonly K[]): K {
  const kind = kinds.find((one) => one === word);
  if (kind) return kind;
  throw invalid(`invalid kind "${word}": use ${kinds.join(", ")}`);
}

const SHARED_KINDS = ["network", "secret", "config"] as const;

function addOwnerCommands(team: SwarmCommand, context: Context): void {
  const add = (verb: string, description: string): SwarmCommand =>
    team.command(verb).description(description).argument("KIND").argument("NAME");
  const setOwner = async (kind: string, Name: string, owner?: string): Promise<void> => {
    if (owner === "") throw invalid("the team is empty: name one, or use swarm team unassign");
    const body = { Kind: kindOf(kind, ["stack", "service", ...SHARED_KINDS]), Name, Team: owner };
    await send(await apiOf(team, context), "POST /skep/v1/ownership", { body });
    context.out.write(`${Name}\n`);
  };
  const setShared = async (kind: string, Name: string, Shared: boolean): Promise<void> => {
    const body = { Kind: kindOf(kind, SHARED_KINDS), Name, Shared };
    await send(await apiOf(team, context), "POST /skep/v1/sharing", { body });
    context.out.write(`${Name}\n`);
  };
  add("assign", "Give a stack, service, network, secret or config to a team")
    .argument("TEAM")
    .action(setOwner);
  add("unassign", "Take a stack, service, network, secret or config from its team").action(
    (kind: string, name: string) => setOwner(kind, name),
  );
  add("share", "Let every team use a network, secret or config").action(
    (kind: string, name: string) => setShared(kind, name, true),
  );
  add("unshare", "Stop sharing a network, secret or config").action((kind: string, name: string) =>
    setShared(kind, name, false),
  );
}

export function addTeamCommands(team: SwarmCommand, context: Context): void {
  addOwnerCommands(team, context);
  const create = withQuotaFlags(team, "create", "Create a team").argument("NAME");
  create.action(async (Name: string, flags: QuotaRequest) => {
    const body = { Name, Quota: quotaOf(flags) };
    await send(await apiOf(create, context), "POST /skep/v1/teams", { body });
    context.out.write(`${Name}\n`);
  });

  const ls = team.command("ls").alias("list");
  addFormatFlags(ls, "Only display names")
    .description("List teams with their quotas and usage")
    .action(async (flags: ListOptions) => {
      const teams = await send(await apiOf(ls, context), "GET /skep/v1/teams");
      context.out.write(renderListing(LISTING, teams.map(rowOf), flags));
    });

  const update = withQuotaFlags(team, "update", "Change a team's quotas and domains")
    .addOption(listFlag("domain", "Let its sites have this name, or with *.NAME all below it"))
    .addOption(listFlag("domain-rm", "Withdraw a domain; its present sites stay"))
    .argument("TEAM");
  update.action(async (name: string, flags: UpdateFlags) => {
    const api = await apiOf(update, context);
    const { domain: Add, domainRm: Remove } = flags;
    const quota = quotaOf(flags);
    if (Add ?? Remove)
      await send(api, "POST /skep/v1/teams/:name/domains", { name, body: { Add, Remove } });
    if (!(Add ?? Remove) || Object.values(quota).some(Boolean))
      await send(api, "POST /skep/v1/teams/:name/quota", { name, body: quota });
    const { Quota = [] } =
      (await send(api, "GET /skep/v1/teams")).find(({ Name }) => Name === name) ?? {};
    for (const use of Quota.filter(({ Used, Limit = Infinity }) => Used > Limit))
      context.err.write(
        `WARNING: ${use.Resource}: ${useText(use)}. The team's services keep running, and cannot grow.\n`,
      );
    context.out.write(`${name}\n`);
  });

  const rm = rmCommand(
    team,
    "Remove teams that own nothing, with their role bindings, tokens and receivers",
  );
  actionOnEach(rm, "TEAM", context, async (api, name) => {
    await send(api, "DELETE /skep/v1/teams/:name", { name });
    context.out.write(`${name}\n`);
  });
}
