import type { JSX } from "preact";
import type { AccessToken, Grant, RoleBinding, Team } from "../../contract/api/access-types.ts";
import { QUOTA_RESOURCES, useText, type QuotaResource } from "../../contract/api/quotas.ts";
import type { Service } from "../../contract/api/service-types.ts";
import {
  assignStack,
  bindingActions,
  CREATE_TEAM,
  createToken,
  grantRole,
  invite,
  QUOTA_TITLES,
  revokeToken,
  teamActions,
} from "../actions/access.ts";
import { clockText } from "../core/text.ts";
import { Actions, Card, Title } from "../ui/layout.tsx";
import { actionsColumn, Table, textColumn, type Column } from "../ui/table.tsx";
import { useAnswer, useRefreshKey } from "../use-answer.ts";
import type { View } from "./view.ts";

function Use({ team, of }: { readonly team: Team; readonly of: QuotaResource }): JSX.Element {
  const use = team.Quota.find(({ Resource }) => Resource === of);
  return (
    <>
      {use && useText(use)}
      {use?.Limit === undefined && <small class="quiet"> (no limit)</small>}
      {use?.Limit !== undefined && (
        <meter
          class="minor"
          aria-label={`Quota of ${of}`}
          max={use.Limit}
          high={use.Limit * 0.9}
          value={use.Used}
        />
      )}
    </>
  );
}

function roleText({ Role, Team: team }: Partial<Grant>): string {
  return Role ? `${Role} of ${team ? `team ${team}` : "the whole swarm"}` : "the user's roles";
}

const TEAM_COLUMNS: readonly Column<Team>[] = [
  textColumn("Name", ({ Name }) => Name),
  ...QUOTA_RESOURCES.map((of): Column<Team> => ({
    title: QUOTA_TITLES[of],
    class: of === "tasks" ? undefined : "minor",
    cell: (team) => <Use team={team} of={of} />,
  })),
  actionsColumn(teamActions),
];

const MEMBER_COLUMNS: readonly Column<RoleBinding>[] = [
  textColumn("Name", ({ User, Group }) => User ?? `${Group} (group)`),
  textColumn("Team", ({ Team: team }) => team ?? "whole swarm"),
  textColumn("Role", ({ Role }) => Role),
  actionsColumn(bindingActions),
];

const TOKEN_COLUMNS: readonly Column<AccessToken>[] = [
  textColumn("Name", ({ Name, DisplayName }) => DisplayName ?? Name),
  textColumn("Purpose", ({ Purpose }) => Purpose),
  textColumn("Role", roleText, "minor"),
  {
    title: "Expires",
    class: "minor",
    key: ({ ExpiresAt }) => ExpiresAt,
    cell: ({ ExpiresAt }) => clockText(ExpiresAt),
  },
  actionsColumn((token) => [revokeToken(token)]),
];

export function TeamQuota({ name, ...view }: View & { readonly name: string }): JSX.Element {
  const { value = [], error } = useAnswer("GET /skep/v1/teams", {}, useRefreshKey(view));
  const team = value.find(({ Name }) => Name === name);
  return (
    <Card title={`Usage of team ${name}`}>
      {team ? (
        <dl class="figures">
          {QUOTA_RESOURCES.map((of) => (
            <div key={of}>
              <dt class="quiet">{QUOTA_TITLES[of]}</dt>
              <dd>
                <Use team={team} of={of} />
              </dd>
            </div>
          ))}
        </dl>
      ) : (
        <p class="empty">{error}</p>
      )}
    </Card>
  );
}

/** The button that gives a stack to a team. */
export function AssignStack(
  props: View & { readonly name: string; readonly services: readonly Service[] },
): JSX.Element {
  const teams = useAnswer("GET /skep/v1/teams", {}, useRefreshKey(props)).value;
  return <Actions of={teams ? [assignStack(props.name, props.services, teams)] : []} />;
}

/** For admins: teams with their quotas, who has which role, and all valid tokens. */
export function TeamsScreen(view: View): JSX.Element {
  const key = useRefreshKey(view);
  const teams = useAnswer("GET /skep/v1/teams", {}, key);
  const members = useAnswer("GET /skep/v1/role-bindings", {}, key);
  const tokens = useAnswer("GET /skep/v1/tokens", {}, key);
  const error = teams.error || members.error || tokens.error;
  return (
    <>
      <Title text="Teams">
        <Actions of={[CREATE_TEAM]} />
      </Title>
      {error !== "" && <p class="banner">{error}</p>}
      {teams.value && members.value && tokens.value && (
        <>
          <Table
            columns={TEAM_COLUMNS}
            rows={teams.value}
            idOf={({ ID }) => ID}
            empty="No teams."
          />
          <Card
            title="Members"
            tools={<Actions of={[invite(teams.value), grantRole(teams.value)]} />}
          >
            <Table
              columns={MEMBER_COLUMNS}
              rows={members.value}
              idOf={(one) => JSON.stringify(one)}
              empty="No members. Users of an access file are not listed."
            />
          </Card>
          <Card
            title="Tokens, invitations and logins"
            tools={<Actions of={[createToken(teams.value)]} />}
          >
            <Table
              columns={TOKEN_COLUMNS}
              rows={tokens.value}
              idOf={({ ID }) => ID}
              empty="No tokens."
            />
          </Card>
        </>
      )}
    </>
  );
}
