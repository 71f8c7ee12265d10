import { isDeepStrictEqual } from "node:util";
import { readInviteFacts, type InviteFacts } from "../../client/access/invite-facts.ts";
import {
  planInvite,
  type InvitePlan,
  type InviteRequest,
} from "../../client/access/invite-plan.ts";
import { send, type Api } from "../../client/api.ts";
import type { OwnRouteKey } from "../../contract/routes/table.ts";
import { NO_PROVIDER_TOKENS } from "../../contract/views/roles.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { dashboardOf } from "../../contract/token-text.ts";
import type { AccessPort } from "../../contract/api/access-types.ts";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { ACCESS_PORT } from "../../contract/defaults.ts";
import { failedPrecondition, invalid, SwarmError, unavailable } from "../../lib/errors.ts";
import { PORT_MAX } from "../../lib/host-port.ts";
import { shellWord } from "../../lib/words.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { teamFlag, ttlFlag, type GrantFlags } from "../flags/grant.ts";
import { boolFlag, choiceFlag, textFlag, uintFlag } from "../flags/option.ts";
import { expiryText } from "../render/access-rows.ts";
import { obstacleSection, sectionText } from "../render/chore-text.ts";
import { printable } from "../render/printable.ts";
import { mayBeInProject, outlineHere } from "../short-names.ts";

interface Flags extends GrantFlags {
  readonly ci?: boolean;
  readonly plan?: boolean;
  readonly port?: number;
  readonly project?: string;
  readonly yes?: boolean;
}

interface Invite {
  readonly api: Api;
  readonly request: InviteRequest;
  readonly facts: InviteFacts;
  readonly plan: InvitePlan;
  readonly flags: Flags;
}

/**
 * The project of `--project`, or else that of this folder. A folder may also have been deployed under other names, so
 * the latter needs a user who confirms the plan, and is not used with `--yes`.
 */
async function projectOf({ project, yes }: Flags, context: Context): Promise<string> {
  if (project) return project;
  if (project === undefined && !yes && (await mayBeInProject(context)))
    return (await outlineHere(context)).name;
  throw invalid("name the project with --project. To list the projects: swarm stack ls");
}

/** The changes before the invitation or token is made. */
function preparations({ facts, plan, flags }: Invite): readonly string[] {
  const { team, isNewTeam, domains, assignments } = plan;
  return [
    facts.port.Port === undefined &&
      `open TCP port ${flags.port ?? ACCESS_PORT} on every manager, for the API and the dashboard over TLS`,
    isNewTeam && `create the team ${team}`,
    domains.length > 0 && `let team ${team} use ${domains.join(", ")}`,
    ...assignments.map(({ Kind, Name }) =>
      Kind === "stack"
        ? `give project ${Name} to team ${team}, with its secrets, volumes and future backups; nothing restarts`
        : `give ${Kind} ${Name}, which no other deployed service uses, to team ${team}`,
    ),
  ].filter((step) => step !== false);
}

function planText(invite: Invite): string {
  const { name, project, isProgram } = invite.request;
  const { role, team, alsoGranted, limits, obstacles } = invite.plan;
  const may =
    role === "viewer"
      ? "see the team's projects and the nodes"
      : "deploy and delete the team's projects, read their data and secrets, and create others";
  const last = `${isProgram ? `create the token ${name}` : `invite ${name}`} as ${role} in team ${team}, who may ${may}`;
  const steps = [...preparations(invite), last].map((step, at) => `${at + 1}. ${step}`);
  return (
    sectionText(`To let ${name} into ${project}`, steps) +
    sectionText("This grants more", alsoGranted) +
    sectionText("Limits", limits) +
    obstacleSection("In the way", obstacles)
  );
}

/** Throws only if the access port works on no manager, because one is enough to log in. */
function mustServe({ Managers, Warnings = [] }: AccessPort, { err }: Context): void {
  for (const warning of Warnings) err.write(`WARNING: ${printable(warning)}\n`);
  const errors = Managers.flatMap(({ Error: error }) => error ?? []);
  if (errors.length === 0) return;
  const text = `the access port does not work on ${errors.length} of ${Managers.length} managers: ${errors[0]}. Next: swarm access status`;
  if (errors.length === Managers.length) throw unavailable(text);
  err.write(`WARNING: ${printable(text)}\n`);
}

/** Each change is left out of the next plan once it is made, so an interrupted command can be repeated. */
async function prepare({ api, facts, plan, flags }: Invite, context: Context): Promise<void> {
  const { team, isNewTeam, domains, assignments } = plan;
  if (isNewTeam) await send(api, "POST /skep/v1/teams", { body: { Name: team } });
  const port =
    facts.port.Port === undefined
      ? await send(api, "POST /skep/v1/access-port", { body: { Port: flags.port } })
      : facts.port;
  mustServe(port, context);
  if (domains.length > 0)
    await send(api, "POST /skep/v1/teams/:name/domains", { name: team, body: { Add: domains } });
  for (const body of assignments) await send(api, "POST /skep/v1/ownership", { body });
}

function deployCommand({ facts, request: { project, isProgram }, plan }: Invite): string {
  const name = shellWord(project);
  const needsAdmin = facts.exceptions.some(({ ID }) =>
    facts.services.some((one) => one.ID === ID && stackOf(one) === project),
  );
  if (plan.role === "viewer" || needsAdmin) return `swarm status ${name}`;
  const isCompose = facts.services.some(
    (one) => stackOf(one) === project && one.Spec.Labels?.[COMPOSE_LABEL] === "true",
  );
  if (!isCompose) return `swarm apply${isProgram ? " --yes" : ""} -f FILE ${name}`;
  return `swarm up${isProgram ? " --build --wait --yes" : ""} -p ${name}`;
}

async function grant(invite: Invite, { out, err, clock }: Context): Promise<void> {
  const {
    api,
    facts,
    request: { name, isProgram },
    plan,
    flags,
  } = invite;
  const terms = { Team: plan.team, Role: plan.role, Lifetime: flags.ttl };
  const { Token, ExpiresAt, ID } = isProgram
    ? await send(api, "POST /skep/v1/tokens", { body: { Name: name, ...terms } })
    : await send(api, "POST /skep/v1/invitations", { body: { User: name, ...terms } });
  out.write(`${Token}\n`);
  const expiry = expiryText(ExpiresAt, clock.now());
  const earlier = facts.tokens.filter(
    ({ Name, Purpose, Team }) => Name === name && Purpose === "program" && Team === plan.team,
  );
  const lines = isProgram
    ? [
        `Store this token as the job's secret variable SWARM_ACCESS_TOKEN. It is shown only once, and expires ${expiry}.`,
        `The job runs: ${deployCommand(invite)}`,
        earlier.length > 0
          ? `Earlier tokens of that name stay valid. To revoke them: swarm token rm ${earlier.map((one) => one.ID).join(" ")}`
          : `To revoke it: swarm token rm ${ID}`,
      ]
    : [
        `Send this invitation to ${name} in private. It works once, and expires ${expiry}.`,
        `${name} runs "swarm login" and pastes it. After that: ${deployCommand(invite)}`,
        `Or ${name} pastes it into ${dashboardOf(Token)}`,
      ];
  for (const line of lines) err.write(`${printable(line)}\n`);
}

async function runInvite(
  name: string,
  flags: Flags,
  command: SwarmCommand,
  context: Context,
): Promise<void> {
  const { team, role, port } = flags;
  if (name === "") throw invalid("the name is empty");
  if (port === 0 || (port ?? 0) > PORT_MAX) throw invalid(`a port is between 1 and ${PORT_MAX}`);
  const project = await projectOf(flags, context);
  const api = await apiOf(command, context);
  const caller = await send(api, "GET /skep/v1/whoami");
  if (caller.Role !== "admin" || caller.Team)
    throw new SwarmError("denied", "only an admin who acts for no team may invite");
  if (flags.ci && !caller.Allowed.includes("POST /skep/v1/tokens" satisfies OwnRouteKey))
    throw new SwarmError("denied", NO_PROVIDER_TOKENS);
  const request = { name, project, team, role, isProgram: flags.ci === true };
  const facts = await readInviteFacts(api, project);
  if (port !== undefined && port !== (facts.port.Port ?? port))
    throw invalid(
      `the access port is ${facts.port.Port} already: leave out --port, or change it with "swarm access open"`,
    );
  const invite = { api, request, facts, plan: planInvite(facts, request), flags };
  // Standard output is for the token alone, so that a script can store it.
  (flags.plan ? context.out : context.err).write(planText(invite));
  if (invite.plan.obstacles.length > 0)
    throw failedPrecondition(`${name} cannot be invited yet, and nothing was changed`);
  if (flags.plan) return context.out.write("Nothing was changed.\n");
  if (!flags.yes) {
    const unasked = flags.project ? "--yes" : `--yes --project ${shellWord(project)}`;
    if (!(await confirm("Go on?", unasked, context)))
      throw failedPrecondition(`${name} was not invited`);
    const now = await readInviteFacts(api, project);
    if (
      !isDeepStrictEqual([planInvite(now, request), now.port.Port], [invite.plan, facts.port.Port])
    )
      throw failedPrecondition(
        "the plan has changed meanwhile, so nothing was done: run the command again",
      );
  }
  await prepare(invite, context);
  await grant(invite, context);
}

export function addInvite(command: SwarmCommand, context: Context): void {
  command
    .argument("NAME")
    .addOptions(
      boolFlag("ci", "Print a token for a program, instead of an invitation"),
      boolFlag("plan", "Show what would be granted, and change nothing"),
      uintFlag("port", `TCP port to open, if the access port is closed (default ${ACCESS_PORT})`),
      textFlag(
        "p,project",
        "Project to work on (default: the one in this folder, after a question)",
      ),
      choiceFlag("role", "'operator' or 'viewer' (default: the present role, or operator)", [
        "operator",
        "viewer",
      ]),
      teamFlag("Team that gets the project (default: its own, or a new one with its name)"),
      ttlFlag("3d, or 90d with --ci"),
      boolFlag("y,yes", "Do not ask for confirmation"),
    )
    .action((name: string, flags: Flags) => runInvite(name, flags, command, context));
}
