/** Teams, their quotas, role bindings and tokens. */
import { tellingEndedTokens } from "../../client/access/ended-tokens.ts";
import { readLastAdminWarning } from "../../client/access/last-admin.ts";
import { send, type Requests } from "../../client/api.ts";
import type { AccessToken, Grant, RoleBinding, Team } from "../../contract/api/access-types.ts";
import {
  amountText,
  QUOTA_RESOURCES,
  type QuotaRequest,
  type QuotaResource,
} from "../../contract/api/quotas.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { dashboardOf } from "../../contract/token-text.ts";
import type { RoleChange } from "../../contract/views/roles.ts";
import { namesText } from "../../lib/counted.ts";
import { invalid } from "../../lib/errors.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { swarmLine, type Action, type Field, type Values } from "./action.ts";

const DAY_NS = 86_400_000 * NS_PER_MS;
const ROLES = ["viewer", "operator", "admin"] as const;
/** The choice of no team. It is not empty, so that a missing choice never grants a role everywhere. */
const WHOLE_SWARM = "*";

export const QUOTA_TITLES: Readonly<Record<QuotaResource, string>> = {
  cpus: "CPUs",
  memory: "Memory",
  tasks: "Tasks",
  ports: "Ports",
  priority: "Highest priority",
};

function flagsOf(flags: Readonly<Record<string, string | undefined>>): readonly string[] {
  return Object.entries(flags).flatMap(([name, value]) => (value ? [`--${name}`, value] : []));
}

function limitText(resource: QuotaResource, team?: Team): string {
  const limit = team?.Quota.find(({ Resource }) => Resource === resource)?.Limit;
  return limit === undefined ? "" : amountText(resource, limit);
}

function quotaFields(team?: Team): readonly Field[] {
  return QUOTA_RESOURCES.map((name) => ({
    name,
    label: QUOTA_TITLES[name],
    value: limitText(name, team),
    hint: name === "memory" ? "Such as 8GiB; empty for no limit" : "Empty for no limit",
    isOptional: true,
  }));
}

/**
 * The limits that the user has edited. The others are not sent: they are shown rounded, and another admin may have
 * changed them.
 */
function quotaOf(values: Values, team?: Team): QuotaRequest {
  const edited = QUOTA_RESOURCES.filter((name) => values(name).trim() !== limitText(name, team));
  return Object.fromEntries(edited.map((name) => [name, values(name).trim() || "none"]));
}

export const CREATE_TEAM: Action = {
  label: "New team",
  title: "Create a team",
  needs: "POST /skep/v1/teams",
  fields: [{ name: "name", label: "Name" }, ...quotaFields()],
  command: (values) =>
    swarmLine("team create", ...flagsOf(quotaOf(values)), values("name") || "NAME"),
  run: (values, { api }) =>
    send(api, "POST /skep/v1/teams", { body: { Name: values("name"), Quota: quotaOf(values) } }),
};

export function teamActions(team: Team): readonly Action[] {
  const { Name: name } = team;
  return [
    {
      label: "Edit quota",
      title: `Edit the quota of team ${name}`,
      needs: "POST /skep/v1/teams/:name/quota",
      fields: quotaFields(team),
      affects: ["Services that exceed a new limit keep running, and cannot grow."],
      command: (values) => swarmLine("team update", ...flagsOf(quotaOf(values, team)), name),
      run: (values, { api }) =>
        send(api, "POST /skep/v1/teams/:name/quota", { name, body: quotaOf(values, team) }),
    },
    {
      label: "Remove",
      title: `Remove team ${name}`,
      needs: "DELETE /skep/v1/teams/:name",
      isDestructive: true,
      affects: [
        "Its role bindings and tokens are removed too. A team that still owns objects cannot be removed.",
      ],
      command: () => swarmLine("team rm", name),
      run: (_, { api }) => send(api, "DELETE /skep/v1/teams/:name", { name }),
    },
  ];
}

function roleField(value: string, roles: readonly string[] = ROLES): Field {
  return { name: "role", label: "Role", value, choices: roles.map((role) => [role, role]) };
}

/** Without a choice, the managers let the user keep their role. */
const INVITED_ROLE: Field = {
  name: "role",
  label: "Role",
  choices: [
    ["", "as before, or operator if new to a team"],
    ...ROLES.map((role) => [role, role] as const),
  ],
  isOptional: true,
};

function teamField(teams: readonly Team[], noTeam: string): Field {
  const names = teams.map(({ Name }) => Name).toSorted();
  const choices = [
    ["", "Choose …"],
    ...names.map((name) => [name, name] as const),
    [WHOLE_SWARM, noTeam],
  ] as const;
  return { name: "team", label: "Team", choices };
}

function grantFields(teams: readonly Team[], role = roleField("operator")): readonly Field[] {
  return [teamField(teams, "whole swarm"), role];
}

/** Gives the stack `name`, which has `services`, to a team, or takes it from its team. */
export function assignStack(
  name: string,
  services: readonly Service[],
  teams: readonly Team[],
): Action {
  const owners = new Set(services.map(({ Spec }) => Spec.Labels?.[TEAM_LABEL] ?? ""));
  return {
    label: "Give to a team",
    title: `Give stack ${name} to a team`,
    needs: "POST /skep/v1/ownership",
    fields: [teamField(teams, "no team")],
    affects: [
      "The team gets its services, networks, secrets and configs. Its operators can change them, and read their data.",
      ...[...owners].map((owner) =>
        owner
          ? `It belongs to team ${owner}, which loses it, with any open terminals and logs.`
          : `${owners.size > 1 ? "Part of it" : "It"} belongs to no team.`,
      ),
      ...(teams.length === 0 ? ["There is no team yet. Create one on the Teams screen."] : []),
    ],
    async forecast(api) {
      const found = await send(api, "GET /skep/v1/rule-exceptions", { query: { stack: name } });
      return found.map(
        ({ Name, Settings }) =>
          `Only an admin can deploy the stack or run commands in ${Name}, because that has ${namesText(Settings)}.`,
      );
    },
    command: (values) =>
      values("team") === WHOLE_SWARM
        ? swarmLine("team unassign stack", name)
        : swarmLine("team assign stack", name, values("team") || "TEAM"),
    async run(values, { api }) {
      const team = values("team");
      if (!team) throw invalid("Choose a team.");
      const Team = team === WHOLE_SWARM ? undefined : team;
      const body = { Kind: "stack", Name: name, Team, Seen: [...owners] } as const;
      await send(api, "POST /skep/v1/ownership", { body });
    },
  };
}

function roleOf(values: Values): Grant["Role"] {
  return ROLES.find((role) => role === values("role")) ?? "viewer";
}

function grantOf(values: Values): Grant {
  const team = values("team");
  if (!team) throw invalid("Choose a team, or the whole swarm.");
  return { Role: roleOf(values), Team: team === WHOLE_SWARM ? undefined : team };
}

async function warningsOf(api: Requests, change: RoleChange): Promise<readonly string[]> {
  const warning = await readLastAdminWarning(api, change);
  return warning === undefined ? [] : [warning];
}

function bindingOf(values: Values): RoleBinding {
  return { [values("group") ? "Group" : "User"]: values("name"), ...grantOf(values) };
}

async function grantWarnings(api: Requests, values: Values): Promise<readonly string[]> {
  return values("team") && values("role") ? warningsOf(api, bindingOf(values)) : [];
}

function grantLine(words: string, values: Values): string {
  const team = values("team") === WHOLE_SWARM ? "" : values("team") || "TEAM";
  const ttl = values("days") && `${values("days")}d`;
  return swarmLine(
    words,
    ...flagsOf({ team, role: values("role"), ttl }),
    values("name") || "NAME",
  );
}

function daysField(value: string): Field {
  return { name: "days", label: "Valid for days", kind: "number", value };
}

function lifetimeOf(values: Values): number {
  const days = Number(values("days"));
  if (!(days > 0)) throw invalid("It must be valid for at least one day.");
  return days * DAY_NS;
}

export function invite(teams: readonly Team[]): Action {
  return {
    label: "Invite",
    title: "Invite a user",
    needs: "POST /skep/v1/invitations",
    fields: [{ name: "name", label: "Name" }, ...grantFields(teams, INVITED_ROLE), daysField("3")],
    forecast: grantWarnings,
    command: (values) => grantLine("access invite", values),
    async run(values, { api, onWarning, onNext }) {
      const { Role, Team } = grantOf(values);
      const body = {
        User: values("name"),
        Team,
        Role: values("role") ? Role : undefined,
        Lifetime: lifetimeOf(values),
      };
      const create = () => send(api, "POST /skep/v1/invitations", { body });
      // An invitation without a role takes none away.
      const { Token } = await (body.Role
        ? tellingEndedTokens(api, body, onWarning, create)
        : create());
      onNext(Token);
      onWarning(
        `Send this to ${body.User} in private, to paste into "swarm login" or ${dashboardOf(Token)}`,
      );
      onWarning("It works once, and is not shown again.");
    },
  };
}

function setRole(api: Requests, body: RoleBinding, tell: (message: string) => void): Promise<void> {
  return tellingEndedTokens(api, body, tell, () =>
    send(api, "POST /skep/v1/role-bindings", { body }),
  );
}

/** Gives a role to a user or group that can already log in. */
export function grantRole(teams: readonly Team[]): Action {
  return {
    label: "Grant a role",
    title: "Grant a role to a user or group",
    needs: "POST /skep/v1/role-bindings",
    fields: [
      { name: "name", label: "Name" },
      { name: "group", label: "It is a group of the identity provider", kind: "check" },
      ...grantFields(teams),
    ],
    forecast: grantWarnings,
    command: (values) => grantLine(`access grant${values("group") && " --group"}`, values),
    run: async (values, { api, onWarning }) => setRole(api, bindingOf(values), onWarning),
  };
}

/** The actions available for a role binding. As in the CLI, revoking without a team removes all roles. */
export function bindingActions({
  User: user,
  Group: group,
  Team: team,
  Role,
}: RoleBinding): readonly Action[] {
  const name = user ?? group ?? "";
  const words = [...(group ? ["--group"] : []), ...flagsOf({ team }), name];
  const role = `the role of ${name} in ${team ? `team ${team}` : "the whole swarm"}`;
  const holder = { User: user, Group: group, Team: team };
  return [
    {
      label: "Change role",
      title: `Change ${role}`,
      needs: "POST /skep/v1/role-bindings",
      fields: [
        roleField(
          Role,
          ROLES.filter((one) => !team || one !== "admin"),
        ),
      ],
      forecast: (api, values) => warningsOf(api, { ...holder, Role: roleOf(values) }),
      command: (values) => swarmLine("access grant --role", values("role"), ...words),
      run: (values, { api, onWarning }) =>
        setRole(api, { ...holder, Role: roleOf(values) }, onWarning),
    },
    {
      label: "Revoke",
      title: team ? `Revoke ${role}` : `Revoke all roles of ${name}`,
      needs: "DELETE /skep/v1/role-bindings",
      isDestructive: true,
      affects: [
        team
          ? "Their other roles stay. If they have none, their logins end."
          : "Their roles in teams are removed too, and a user's logins end, with the tokens that they created for programs.",
      ],
      forecast: (api) => warningsOf(api, holder),
      command: () => swarmLine("access revoke", ...words),
      run: (_, { api, onWarning }) =>
        tellingEndedTokens(api, holder, onWarning, () =>
          send(api, "DELETE /skep/v1/role-bindings", { query: { user, group, team, all: !team } }),
        ),
    },
  ];
}

export function createToken(teams: readonly Team[]): Action {
  return {
    label: "New token",
    title: "Create a token for a program",
    needs: "POST /skep/v1/tokens",
    fields: [{ name: "name", label: "Name" }, ...grantFields(teams), daysField("90")],
    command: (values) => grantLine("token create", values),
    async run(values, { api, onWarning, onNext }) {
      const body = { Name: values("name"), ...grantOf(values), Lifetime: lifetimeOf(values) };
      onNext((await send(api, "POST /skep/v1/tokens", { body })).Token);
      onWarning("Give this to the program as SWARM_ACCESS_TOKEN. It is not shown again.");
    },
  };
}

export function revokeToken({ ID, Name, Purpose }: AccessToken): Action {
  return {
    label: "Revoke",
    title: `Revoke the ${Purpose === "program" ? "token" : Purpose} of ${Name}`,
    needs: "DELETE /skep/v1/tokens/:id",
    isDestructive: true,
    affects: ["The logins that were made with it end, with their open terminals and streams."],
    command: () => swarmLine("token rm", ID),
    run: (_, { api }) => send(api, "DELETE /skep/v1/tokens/:id", { id: ID }),
  };
}
