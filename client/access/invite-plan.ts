/** What it takes to let somebody work on a project, what else that grants, and what stands in the way. Pure. */
import type { OwnerRequest } from "../../contract/api/access-types.ts";
import type { Labels } from "../../contract/api/base-types.ts";
import {
  FILES_OF_LABEL,
  SHARED_LABEL,
  STACK_LABEL,
  TEAM_LABEL,
} from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { Role } from "../../contract/routes/route.ts";
import { CERTIFICATE_LABEL, PASSWORD_LABEL } from "../../contract/sites/site-option.ts";
import { namesText } from "../../lib/counted.ts";
import { shellWord } from "../../lib/words.ts";
import { containerSpecs } from "../../contract/views/containers.ts";
import { invitedRole } from "../../contract/views/roles.ts";
import { stackOf } from "../../contract/views/stacks.ts";
import { serviceName } from "../../contract/views/swarm.ts";
import { localVolumes } from "../../contract/views/volumes.ts";
import type { InviteFacts } from "./invite-facts.ts";

const TEAM_CHARS_MAX = 32;

export interface InviteRequest {
  readonly name: string;
  readonly project: string;
  readonly isProgram: boolean;
  /** @default the project's team, or a new one with its name */
  readonly team?: string | undefined;
  /** @default the role that the user or program has, or else operator */
  readonly role?: Role | undefined;
}

export interface InviteObstacle {
  readonly Subject: string;
  readonly Cause: string;
  readonly Remedy: string;
}

export interface InvitePlan {
  readonly team: string;
  readonly role: Role;
  readonly isNewTeam: boolean;
  /** The names of the project's sites that the team has not been granted. */
  readonly domains: readonly string[];
  readonly assignments: readonly OwnerRequest[];
  /** Access that comes with it, beyond that of this person to this project. */
  readonly alsoGranted: readonly string[];
  /** What the team will not be able to do. */
  readonly limits: readonly string[];
  readonly obstacles: readonly InviteObstacle[];
}

interface Owned {
  readonly kind: "service" | "network" | "secret" | "config";
  readonly id: string;
  readonly name: string;
  readonly stack: string;
  readonly owner: string;
  readonly isShared: boolean;
}

function objectsOf({ services, networks, secrets, configs }: InviteFacts): readonly Owned[] {
  const owned = (
    kind: Owned["kind"],
    id: string,
    { Name = id, Labels: labels }: { Name?: string; Labels?: Labels | null },
  ): Owned => ({
    kind,
    id,
    name: Name,
    stack: labels?.[STACK_LABEL] ?? "",
    owner: labels?.[TEAM_LABEL] ?? "",
    isShared: labels?.[SHARED_LABEL] === "true",
  });
  return [
    ...services.map(({ ID, Spec }) => owned("service", ID, Spec)),
    ...networks.map((network) => owned("network", network.Id, network)),
    ...secrets.map(({ ID, Spec }) => owned("secret", ID, Spec)),
    ...configs.map(({ ID, Spec }) => owned("config", ID, Spec)),
  ];
}

const textOf = ({ kind, name }: Owned): string => `${kind} ${name}`;

type User = Pick<Service, "Spec">;

function mounts({ Spec }: User, { id }: Owned): boolean {
  const ids = containerSpecs(Spec).flatMap(({ Secrets = [], Configs = [] }) => [
    ...Secrets.map(({ SecretID }) => SecretID),
    ...Configs.map(({ ConfigID }) => ConfigID),
  ]);
  return ids.includes(id) || (Spec.TaskTemplate.Networks ?? []).some(({ Target }) => Target === id);
}

function protectsSite({ Spec: { Labels: labels } }: User, { kind, name }: Owned): boolean {
  const named = [labels?.[PASSWORD_LABEL], labels?.[CERTIFICATE_LABEL]];
  return kind === "secret" && named.includes(name);
}

const uses = (service: User, object: Owned): boolean =>
  mounts(service, object) || protectsSite(service, object);

/** A valid name of a team for any name of a stack. */
function teamNameFor(project: string): string {
  const name = project.toLowerCase().replaceAll(/[^a-z\d-]/g, "-");
  return (/^[a-z]/.test(name) ? name : `team-${name}`).slice(0, TEAM_CHARS_MAX);
}

const hostOf = (url: string): string => new URL(url).hostname;

/** A wildcard covers the names one level below it. */
function overlaps(a: string, b: string): boolean {
  const wildcardOf = (name: string): string => name.replace(/^[^.]+/, "*");
  return a === b || a === wildcardOf(b) || b === wildcardOf(a);
}

/** What the planning steps share: the project's services and its team, and the other objects of the swarm. */
interface Setting {
  readonly facts: InviteFacts;
  readonly request: InviteRequest;
  readonly team: string;
  readonly objects: readonly Owned[];
  readonly own: readonly Service[];
  /** The services that will not belong to the team. */
  readonly foreign: readonly Service[];
  /** The teams that own parts of the project. */
  readonly owners: readonly string[];
  readonly hosts: readonly string[];
}

function settingOf(facts: InviteFacts, request: InviteRequest): Setting {
  const { project } = request;
  const objects = objectsOf(facts);
  const owners = [
    ...new Set(objects.flatMap(({ stack, owner }) => (stack === project && owner) || [])),
  ];
  const team = request.team ?? owners[0] ?? teamNameFor(project);
  const own = facts.services.filter((one) => stackOf(one) === project);
  const foreign = facts.services.filter(
    (one) => !own.includes(one) && one.Spec.Labels?.[TEAM_LABEL] !== team,
  );
  const sites = facts.sites.filter(({ ServiceID }) => own.some(({ ID }) => ID === ServiceID));
  const hosts = [...new Set(sites.map(({ URL: url }) => hostOf(url)))];
  return { facts, request, team, objects, own, foreign, owners, hosts };
}

/** What the team owns apart from the project and the objects that the project uses. */
function holdingsOf({ facts, objects, own, team, request }: Setting): readonly string[] {
  const others = objects.filter(
    (one) =>
      one.owner === team && one.stack !== request.project && !own.some((user) => uses(user, one)),
  );
  // A project that is down still has its data and backups.
  const down = facts.removed
    .filter(({ Labels: labels }) => labels?.[TEAM_LABEL] === team)
    .map(({ Labels: labels }) => `project ${labels?.[STACK_LABEL]}`);
  const running = others.map((one) => (one.stack ? `project ${one.stack}` : textOf(one)));
  return [...new Set([...running, ...down])];
}

function membersOf({ facts: { bindings, tokens }, team }: Setting): readonly string[] {
  const people = bindings.filter(({ Team }) => Team === team);
  const programs = tokens.filter(({ Team, Purpose }) => Team === team && Purpose === "program");
  return [
    ...people.map(({ User, Group }) => User ?? `group ${Group}`),
    ...programs.map(({ Name }) => `token ${Name}`),
  ];
}

function teamObstacles(setting: Setting): readonly InviteObstacle[] {
  const { team, owners, request } = setting;
  const Subject = `project ${request.project}`;
  if (owners.some((owner) => owner !== team)) {
    const Cause = `it belongs to team ${owners.join(" and team ")}, and can have only one`;
    const Remedy = `to take it from the others: swarm team assign stack ${shellWord(request.project)} ${shellWord(team)}`;
    return [{ Subject, Cause, Remedy }];
  }
  // Do not use an existing team just because its name matches the project's. That would open the project to the team's
  // members, and their work to the invited person.
  const inUse = [...membersOf(setting), ...holdingsOf(setting)];
  if (owners.length > 0 || request.team !== undefined || inUse.length === 0) return [];
  const Cause = `it exists already, with ${namesText(inUse)}`;
  const Remedy = `add --team ${team} to use it, or name a new team with --team`;
  return [{ Subject: `team ${team}`, Cause, Remedy }];
}

function projectObstacles({
  facts,
  request,
  own,
  foreign,
  hosts,
  team,
}: Setting): readonly InviteObstacle[] {
  const Subject = `project ${request.project}`;
  if (own.length === 0) {
    const Remedy = 'deploy it with "swarm up", or look up its name with "swarm stack ls"';
    return [{ Subject, Cause: "it has no services", Remedy }];
  }
  return facts.sites.flatMap(({ URL: url, ServiceID }) => {
    const other = foreign.find(({ ID }) => ID === ServiceID);
    if (!other || !hosts.some((host) => overlaps(host, hostOf(url)))) return [];
    const what = stackOf(other)
      ? `stack ${shellWord(stackOf(other))}`
      : `service ${shellWord(serviceName(other))}`;
    return {
      Subject,
      Cause: `it shares a domain with ${url} of ${what}, and a domain has only one owner`,
      Remedy: `give one of them another domain, or give both to one team: swarm team assign ${what} TEAM, and add --team TEAM here (to create it: swarm team create ${team})`,
    };
  });
}

/**
 * An invitation grants every role that is bound to the invited name. So refuse a name that has a role in the whole
 * swarm: it may be another person's.
 */
function nameObstacles({
  facts,
  request: { name, isProgram },
}: Setting): readonly InviteObstacle[] {
  const bound = facts.bindings.find(({ User, Team }) => !isProgram && User === name && !Team);
  if (!bound) return [];
  const Cause = `that name has the role ${bound.Role} in the whole swarm, and so would whoever gets the invitation`;
  const Remedy = `choose another name. If it is the same person: swarm access invite --role ${bound.Role} ${shellWord(name)}`;
  return [{ Subject: name, Cause, Remedy }];
}

function runObstacles({ facts, request }: Setting): readonly InviteObstacle[] {
  const runs = facts.services.filter(
    ({ Spec }) => Spec.Labels?.[FILES_OF_LABEL] === request.project,
  );
  if (runs.length === 0) return [];
  const Remedy = `wait for their end, or end them: swarm service rm ${runs.map(serviceName).map(shellWord).join(" ")}`;
  return [{ Subject: `project ${request.project}`, Cause: "it has one-off runs", Remedy }];
}

/**
 * What the project uses outside its stack. The team gets the secrets and configs that its tasks can read anyway, and
 * that nobody else uses. A network may have containers that are no tasks, so it stays.
 */
function externalsOf({
  facts,
  objects,
  own,
  foreign,
  team,
  request,
}: Setting): Record<"given" | "kept", readonly Owned[]> {
  const all = objects.filter(
    (one) =>
      one.stack !== request.project &&
      one.owner !== team &&
      !one.isShared &&
      own.some((user) => uses(user, one)),
  );
  // Other services may need a secret or config again, after a rollback or their next deployment.
  const earlier = [
    ...foreign.flatMap(({ PreviousSpec }) => PreviousSpec ?? []),
    ...facts.removed.filter(({ Labels: labels }) => labels?.[TEAM_LABEL] !== team),
  ];
  const others = [...foreign, ...earlier.map((Spec) => ({ Spec }))];
  const given = all.filter(
    (one) =>
      one.kind !== "network" &&
      one.owner === "" &&
      one.stack === "" &&
      own.some((user) => mounts(user, one)) &&
      !others.some((user) => uses(user, one)),
  );
  return { given, kept: all.filter((one) => !given.includes(one)) };
}

function limitsOf(setting: Setting, kept: readonly Owned[]): readonly string[] {
  const { facts, own, foreign } = setting;
  const outside = new Set(foreign.flatMap(({ Spec }) => localVolumes(Spec)));
  const volumes = new Set(
    own.flatMap(({ Spec }) => localVolumes(Spec)).filter((one) => outside.has(one)),
  );
  const staying = [...kept.map(textOf), ...[...volumes].map((name) => `volume ${name}`)];
  const leaving = own.filter(({ Spec }) => !Spec.Labels?.[TEAM_LABEL]);
  const saved = leaving
    .filter(({ Spec, BackupStatus }) => BackupStatus !== undefined || localVolumes(Spec).length > 0)
    .map(serviceName);
  return [
    ...facts.exceptions
      .filter(({ ID }) => own.some((one) => one.ID === ID))
      .map(
        ({ Name, Settings }) =>
          `Only an admin can deploy the project or run commands in ${Name}, because that has ${namesText(Settings)}.`,
      ),
    staying.length > 0 &&
      `The project goes on using ${namesText(staying)}, which the team does not get. So after a "swarm down", only an admin can deploy it.`,
    saved.length > 0 &&
      `Only an admin can restore any earlier backups of ${namesText(saved)}. To make one for the team: swarm backup create SERVICE`,
  ].filter((line) => line !== false);
}

function alsoGrantedOf(setting: Setting): readonly string[] {
  const { facts, request, team, owners } = setting;
  const { name, project, isProgram } = request;
  const holdings = holdingsOf(setting);
  const members = owners.length === 0 ? membersOf(setting) : [];
  const roles = facts.bindings
    .filter(({ User, Team }) => !isProgram && User === name && Team && Team !== team)
    .map(({ Role: role, Team }) => `${role} in team ${Team}`);
  return [
    holdings.length > 0 && `${name} also gets what else team ${team} has: ${holdings.join(", ")}.`,
    members.length > 0 && `The team's members get ${project} too: ${members.join(", ")}.`,
    roles.length > 0 &&
      `The invitation is also for the roles that ${name} has already: ${roles.join(", ")}.`,
  ].filter((line) => line !== false);
}

export function planInvite(facts: InviteFacts, request: InviteRequest): InvitePlan {
  const setting = settingOf(facts, request);
  const { team, objects, hosts } = setting;
  const { name, project, isProgram } = request;
  const present = facts.teams.find(({ Name }) => Name === team);
  const grants = isProgram
    ? [...facts.tokens, ...facts.expiredViewers].filter(
        ({ Name, Purpose }) => Name === name && Purpose === "program",
      )
    : facts.bindings.filter(({ User }) => User === name);
  const isAssigned = objects.every(({ stack, owner }) => stack !== project || owner === team);
  const { given, kept } = externalsOf(setting);
  return {
    team,
    role: request.role ?? invitedRole(grants, team),
    isNewTeam: !present,
    domains: hosts.filter((host) => !present?.Domains?.includes(host)),
    assignments: [
      ...(isAssigned ? [] : [{ Kind: "stack", Name: project, Team: team } as const]),
      ...given.map((one) => ({ Kind: one.kind, Name: one.name, Team: team })),
    ],
    alsoGranted: alsoGrantedOf(setting),
    limits: limitsOf(setting, kept),
    obstacles: [
      ...projectObstacles(setting),
      ...teamObstacles(setting),
      ...nameObstacles(setting),
      ...(isAssigned ? [] : runObstacles(setting)),
    ],
  };
}
