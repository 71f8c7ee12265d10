import { namesText } from "../../lib/counted.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { QUOTA_RESOURCES } from "../../contract/api/quotas.ts";
import { failedPrecondition, SwarmError, invalid } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { isSiteName } from "../../contract/sites/site-option.ts";
import { hasLostCreator, isNodeSession, subjectsOf } from "../../model/access.ts";
import { ownerOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type {
  ControlApi,
  GrantDomainsRequest,
  RoleBinding,
  RoleBindingSpec,
  RoleGrant,
} from "../../proto/generated.ts";
import { usageOf } from "../store/quota.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { readView, type ControlModules } from "./context.ts";

const TEAMS_MAX = 1_000;
const BINDINGS_MAX = 10_000;
const DOMAINS_MAX = 100;
const TEAM_NAME = /^[a-z][a-z0-9-]{0,31}$/;
const SUBJECT = /^(?:user|group):\P{C}{1,256}$/u;
const OWNED_KINDS = ["service", "network", "secret", "config", "volume"] as const;
const NAMED_MAX = 5;

/** The id of the team with exactly this name; empty for the whole swarm. Throws `not-found`. */
export function teamIdOf(view: StoreView, name: string): string {
  if (name === "") return "";
  const [team] = view.team.named(name);
  if (team?.spec?.annotations?.name === name) return team.id;
  throw new SwarmError("not-found", `team ${name} not found: see swarm team ls`);
}

/** Throws `invalid` for a role that does not exist. */
export function checkGrant({ role, team }: RoleGrant): void {
  if (role === "admin" && team !== "")
    throw invalid(
      "an admin may do everything, and cannot be limited to a team: use the role operator",
      { details: { reason: "conflicting-options" } },
    );
  if (!["viewer", "operator", "admin"].includes(role))
    throw invalid(`invalid role "${role}": use viewer, operator or admin`);
}

/**
 * Removes the logins, sessions and invitations of `subjects` that have no role once the bindings `lost` are gone.
 * Otherwise they would get the roles of whoever is given that name next.
 */
function endLoginsWithoutRole(
  tx: Transaction,
  subjects: ReadonlySet<string | undefined>,
  lost: ReadonlySet<RoleBinding>,
): void {
  const { accessToken, roleBinding } = tx.view;
  const hasRole = (subject: string): boolean =>
    [...roleBinding.by("subject", subject)].some((one) => !lost.has(one));
  for (const token of accessToken.all()) {
    const { spec } = token;
    const own = !spec || spec.grant || isNodeSession(spec) ? [] : subjectsOf(spec);
    if (own.some((one) => subjects.has(one)) && !own.some(hasRole)) tx.remove("accessToken", token);
  }
}

/**
 * Removes the tokens of programs (such as CI jobs) whose creator is not an admin once the binding `lost` is gone. They
 * are invalid anyway, but would be valid again if that user name became an admin's.
 */
function endTokensWithoutCreator(tx: Transaction, lost?: RoleBinding): void {
  for (const token of tx.view.accessToken.all())
    if (hasLostCreator(token, tx.view, lost)) tx.remove("accessToken", token);
}

/**
 * Removes role bindings, and the logins and program tokens that depend on them alone. At most one of `bindings` may
 * grant the role admin.
 */
export function removeBindings(tx: Transaction, bindings: readonly RoleBinding[]): void {
  for (const one of bindings) tx.remove("roleBinding", one);
  const admin = bindings.find(({ spec }) => spec?.grant?.role === "admin");
  if (admin) endTokensWithoutCreator(tx, admin);
  endLoginsWithoutRole(tx, new Set(bindings.map(({ spec }) => spec?.subject)), new Set(bindings));
}

function removeTeam(tx: Transaction, name: string): void {
  const { view } = tx;
  const team = view.team.resolve(teamIdOf(view, name));
  const owned = OWNED_KINDS.flatMap((kind) =>
    [...view[kind].all()]
      .filter(({ spec }) => spec?.annotations?.labels[TEAM_LABEL] === name)
      .map(({ spec }) => `${kind} ${spec?.annotations?.name}`),
  );
  if (owned.length > 0) {
    const text = `team ${name} still owns ${namesText(owned, NAMED_MAX)}: remove them first`;
    throw failedPrecondition(text);
  }
  removeBindings(
    tx,
    [...view.roleBinding.all()].filter(({ teamId }) => teamId === team.id),
  );
  for (const one of view.accessToken.all())
    if (one.teamId === team.id) tx.remove("accessToken", one);
  for (const one of view.receiver.all()) if (ownerOf(one.spec) === name) tx.remove("receiver", one);
  for (const one of view.stack.all()) if (ownerOf(one.spec) === name) tx.remove("stack", one);
  tx.remove("team", team);
}

/** A subject has one role in each team, so a new one replaces the old. An empty role removes the binding. */
export function setBinding(tx: Transaction, spec: RoleBindingSpec, id: string): void {
  const { subject, grant } = spec;
  if (!grant || !SUBJECT.test(subject))
    throw invalid(
      "a role is bound to a user or a group, whose name has 1 to 256 printable characters",
    );
  const teamId = teamIdOf(tx.view, grant.team);
  const old = [...tx.view.roleBinding.by("subject", subject)].find((one) => one.teamId === teamId);
  if (grant.role === "") {
    if (old) return removeBindings(tx, [old]);
    const where = grant.team === "" ? "the whole swarm" : `team ${grant.team}`;
    throw new SwarmError("not-found", `${subject.replace(":", " ")} has no role in ${where}`);
  }
  checkGrant(grant);
  // Remove such tokens before any promotion too. One that was created while its creator was losing the role admin would
  // otherwise become valid again.
  endTokensWithoutCreator(tx, grant.role === "admin" ? undefined : old);
  if (old) return tx.update("roleBinding", { ...old, spec });
  if (tx.view.roleBinding.size >= BINDINGS_MAX)
    throw invalid(`a swarm has ${BINDINGS_MAX} role bindings at most: bind groups instead`);
  // A login without a role may have been stored by 0.6.0, or left by two revocations at the same time.
  endLoginsWithoutRole(tx, new Set([subject]), new Set());
  tx.create("roleBinding", make("RoleBinding", { id, spec, teamId }));
}

function grantDomains(tx: Transaction, { team: name, add, remove }: GrantDomainsRequest): void {
  const team = tx.view.team.resolve(teamIdOf(tx.view, name));
  const before = team.spec?.domains ?? [];
  const wrong = add.find((one) => !isSiteName(one.replace(/^\*\./, "any.")));
  if (wrong !== undefined)
    throw invalid(`invalid domain "${wrong}": write shop.example.com or *.example.com`);
  const unknown = remove.find((one) => !before.includes(one));
  if (unknown !== undefined)
    throw new SwarmError("not-found", `team ${name} has no domain ${unknown}: see swarm team ls`);
  const domains = [...new Set([...before.filter((one) => !remove.includes(one)), ...add])];
  if (domains.length > DOMAINS_MAX) throw invalid(`a team has ${DOMAINS_MAX} domains at most`);
  tx.update("team", { ...team, spec: make("TeamSpec", { ...team.spec, domains }) });
}

export function teamApi(modules: ControlModules) {
  const { store, random } = modules;
  return {
    createTeam: async ({ spec }, call) => {
      if (!TEAM_NAME.test(spec?.annotations?.name ?? ""))
        throw invalid(
          "a team's name begins with a letter, and has up to 32 lowercase letters, digits and hyphens",
        );
      if (store.view.team.size >= TEAMS_MAX)
        throw invalid(`a swarm has ${TEAMS_MAX} teams at most`);
      const team = make("Team", { id: newId(random), spec });
      await store.update((tx) => tx.create("team", team), call);
      return { team: store.view.team.get(team.id) ?? team };
    },
    listTeams: async ({ consistency, withUsage }, call) => {
      const view = await readView(modules, consistency, call);
      const teams = [...view.team.all()];
      if (!withUsage) return { teams, usage: [] };
      const usage = teams.map(({ spec }) => ({
        used: Object.entries(usageOf(view, spec?.annotations?.name ?? "")).map(
          ([resource, amount]) => ({
            resource,
            amount,
          }),
        ),
      }));
      return { teams, usage };
    },
    setQuota: async ({ name, limits }, call) => {
      await store.update((tx) => {
        const team = tx.view.team.resolve(teamIdOf(tx.view, name));
        const all = [...limits, ...(team.spec?.quota ?? [])];
        const quota = QUOTA_RESOURCES.flatMap(
          (one) => all.find(({ resource }) => resource === one) ?? [],
        ).filter(({ amount }) => amount >= 0);
        tx.update("team", { ...team, spec: make("TeamSpec", { ...team.spec, quota }) });
      }, call);
      return {};
    },
    grantDomains: async (request, call) => {
      await store.update((tx) => grantDomains(tx, request), call);
      return {};
    },
    removeTeam: async ({ name }, call) => {
      await store.update((tx) => removeTeam(tx, name), call);
      return {};
    },
    setRoleBinding: async ({ spec }, call) => {
      await store.update(
        (tx) => setBinding(tx, spec ?? make("RoleBindingSpec"), newId(random)),
        call,
      );
      return {};
    },
    listRoleBindings: async ({ consistency }, call) => ({
      bindings: [...(await readView(modules, consistency, call)).roleBinding.all()],
    }),
  } satisfies Partial<ControlApi>;
}
