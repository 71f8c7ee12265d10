/** Tokens of people and programs. Managers store and exchange only their digests. */
import { ACTIVITY_INTERVAL_MS, SESSION_IDLE_MS } from "../../contract/dashboard-login.ts";
import { verifiedName } from "../../contract/local-user.ts";
import { SwarmError, invalid } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { SerialQueue } from "../../lib/serial-queue.ts";
import {
  hasEnded,
  isNodeSession,
  isValid,
  PROVIDER_USER_PREFIX,
  subjectsOf,
} from "../../model/access.ts";
import { make } from "../../proto/codec.ts";
import {
  TokenPurpose,
  type AccessToken,
  type ControlApi,
  type CreateAccessTokenRequest,
} from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import { versionOf } from "../store/table.ts";
import type { Transaction } from "../store/transaction.ts";
import { readView, type ControlModules } from "./context.ts";
import { redactAccessToken } from "./redact.ts";
import { checkGrant, removeBindings, setBinding, teamIdOf } from "./teams.ts";

const TOKENS_MAX = 10_000;
/**
 * Maximum number of valid tokens of one user and purpose, so that no user can fill the swarm's limit and lock others
 * out.
 */
const OWN_TOKENS_MAX = 100;
/** Maximum number of expired or revoked tokens that are pruned before a new one is created. */
const PRUNED_MAX = 100;
const WAITING_MAX = 256;
const GROUPS_MAX = 100;
const LIFETIME_DAYS_MAX = 3_650;
const NAME = /^\P{C}{1,256}$/u;

/**
 * How long a browser session has been idle; 0 for other tokens. A session is written only when its user is active, so
 * its update time is the last activity. If the clock was set back, that time is in the future; the difference counts as
 * idle time too, or the session would stay open until then.
 */
function idleMs({ spec, meta }: AccessToken, nowMs: number): number {
  return spec?.purpose === TokenPurpose.SESSION ? Math.abs(nowMs - (meta?.updatedAtMs ?? 0)) : 0;
}

/**
 * Whether the token may authenticate a request: it is valid and not idle. An idle session stays valid as the parent of
 * other tokens, so a CLI login does not depend on an open page.
 */
function isUsable(token: AccessToken, view: Transaction["view"], nowMs: number): boolean {
  return isValid(token, view, nowMs) && idleMs(token, nowMs) < SESSION_IDLE_MS;
}

/**
 * Whether the token is listed. One whose creation time is far ahead of this manager's clock (one of the clocks was
 * wrong) is refused for now, but is listed so that it can be revoked before it becomes valid.
 */
function isListed(token: AccessToken, view: Transaction["view"], nowMs: number): boolean {
  return isValid(token, view, nowMs) ? isUsable(token, view, nowMs) : !hasEnded(token, view, nowMs);
}

function addToken(
  tx: Transaction,
  request: CreateAccessTokenRequest,
  id: string,
  nowMs: number,
): void {
  const { spec, digest, lifetimeMs, replacesId } = request;
  const tokens = tx.view.accessToken;
  if (!spec || digest === "" || ![spec.user, ...spec.groups].every((name) => NAME.test(name)))
    throw invalid("a token needs a name of 1 to 256 printable characters");
  if (verifiedName(spec.user) === "local" && !isNodeSession(spec))
    throw invalid('the name "local" is reserved for users of the socket');
  if (spec.user.startsWith(PROVIDER_USER_PREFIX) !== (spec.providerId !== ""))
    throw invalid(
      `names that begin with "${PROVIDER_USER_PREFIX}" are reserved for users of the identity provider`,
    );
  if (spec.groups.length > GROUPS_MAX) throw invalid(`a login has ${GROUPS_MAX} groups at most`);
  if (lifetimeMs <= 0 || lifetimeMs > LIFETIME_DAYS_MAX * 86_400_000)
    throw invalid(`a token's lifetime is above 0 and at most ${LIFETIME_DAYS_MAX} days`);
  if (spec.grant) checkGrant(spec.grant);
  if (tokens.by("digest", digest).size > 0) throw invalid("this credential is already registered");
  for (const needed of [spec.parentId, replacesId])
    if (needed !== "" && !isValid(tokens.get(needed), tx.view, nowMs))
      throw new SwarmError("unauthenticated", "the token has been used or revoked, or has expired");
  const ended = [...tokens.all()].filter((one) => !isValid(one, tx.view, nowMs));
  const own = [...tokens.all()].filter(
    (one) =>
      one.id !== replacesId &&
      one.spec?.user === spec.user &&
      one.spec.purpose === spec.purpose &&
      isValid(one, tx.view, nowMs),
  );
  // Browsers, and CI jobs that log in with one token, rarely log out. At the limit, their oldest login is removed
  // instead of refusing the new one.
  const [oldest] = own
    .filter(
      (one) =>
        spec.purpose === TokenPurpose.SESSION ||
        (spec.parentId !== "" && one.spec?.parentId === spec.parentId),
    )
    .sort((a, b) => versionOf(a) - versionOf(b));
  const isFull = own.length >= OWN_TOKENS_MAX || tokens.size - ended.length >= TOKENS_MAX;
  if (isFull && oldest) tx.remove("accessToken", oldest);
  else if (isFull)
    throw invalid(
      `a user has ${OWN_TOKENS_MAX} such tokens at most, and a swarm ${TOKENS_MAX}: revoke some with swarm token rm`,
    );
  if (replacesId !== "") tx.remove("accessToken", tokens.resolve(replacesId));
  const expiresAtMs = Math.min(
    nowMs + lifetimeMs,
    tokens.get(spec.parentId)?.expiresAtMs ?? Infinity,
  );
  const teamId = teamIdOf(tx.view, spec.grant?.team ?? "");
  const creator = request.creator ?? tokens.get(spec.parentId)?.creator ?? null;
  tx.create("accessToken", make("AccessToken", { id, spec, digest, expiresAtMs, teamId, creator }));
}

/**
 * The newest token of each program (a client such as a CI job) in each team, if it had the role viewer and has expired.
 * These are never pruned, because nothing else records a program's role: without them, inviting the program again with
 * `swarm invite` would give it the default role, operator.
 */
function expiredViewersOf(view: Transaction["view"], nowMs: number): readonly AccessToken[] {
  const oldestFirst = [...view.accessToken.all()]
    .filter(({ spec }) => spec?.purpose === TokenPurpose.PROGRAM)
    .sort((a, b) => versionOf(a) - versionOf(b));
  const last = new Map(oldestFirst.map((one) => [`${one.teamId} ${one.spec?.user}`, one]));
  return [...last.values()]
    .filter((one) => one.spec?.grant?.role === "viewer" && !isValid(one, view, nowMs))
    .slice(-TOKENS_MAX);
}

function pruneTokens(tx: Transaction, nowMs: number): void {
  const kept = new Set(expiredViewersOf(tx.view, nowMs));
  const ended = [...tx.view.accessToken.all()].filter(
    (one) => hasEnded(one, tx.view, nowMs) && !kept.has(one),
  );
  for (const one of ended.slice(0, PRUNED_MAX)) tx.remove("accessToken", one);
}

/** A user loses their logins, also if a group still gives them a role. */
function removeSubject(tx: Transaction, subject: string): void {
  const bindings = [...tx.view.roleBinding.by("subject", subject)];
  const tokens = [...tx.view.accessToken.all()].filter(
    ({ spec }) => !spec?.grant && `user:${spec?.user}` === subject,
  );
  if (bindings.length + tokens.length === 0)
    throw new SwarmError(
      "not-found",
      `${subject.replace(":", " ")} has no role and no login: see swarm access ls, and swarm token ls for programs`,
    );
  removeBindings(tx, bindings);
  for (const one of tokens) tx.remove("accessToken", one);
}

/** Removes a token by id or name. A user's name selects that user's only usable token without a parent. */
function removeToken(tx: Transaction, ref: string, nowMs: number): void {
  const all = tx.view.accessToken;
  const [only, other] = [...all.named(ref)].filter(
    (one) => !one.spec?.parentId && isUsable(one, tx.view, nowMs),
  );
  tx.remove("accessToken", all.get(ref) ?? (only && !other ? only : all.resolve(ref)));
}

/** The calls on tokens. None of them returns a digest. */
export function accessTokenApi(modules: ControlModules) {
  const { store, random, clock } = modules;
  // Tokens are created one at a time. A transaction does not see those in flight, so concurrent ones could exceed the
  // limits together.
  const queue = new SerialQueue({ what: "new tokens", max: WAITING_MAX });
  return {
    createAccessToken: async (request, call) => {
      const id = newId(random);
      const build = (tx: Transaction): void => {
        const { spec, binds: grant } = request;
        addToken(tx, request, id, clock.now());
        if (grant) setBinding(tx, { subject: `user:${spec?.user}`, grant }, newId(random));
      };
      await queue.run(async () => {
        // Prune in a separate transaction. Otherwise the record of changes would say that the caller removed other
        // users' tokens.
        const occasion = decidedBy("the removal of ended tokens", call.signal);
        await store.update((tx) => pruneTokens(tx, clock.now()), occasion);
        await store.update(build, call);
      });
      return { token: redactAccessToken(store.view.accessToken.resolve(id)) };
    },
    listAccessTokens: async ({ consistency, expiredViewers }, call) => {
      const view = await readView(modules, consistency, call);
      const tokens = expiredViewers
        ? expiredViewersOf(view, clock.now())
        : [...view.accessToken.all()].filter((one) => isListed(one, view, clock.now()));
      return { tokens: tokens.map(redactAccessToken) };
    },
    removeAccessToken: async ({ ref }, call) => {
      await store.update((tx) => removeToken(tx, ref, clock.now()), call);
      return {};
    },
    touchSession: async ({ id }, call) => {
      await store.update((tx) => {
        const token = tx.view.accessToken.get(id);
        if (!token || !isUsable(token, tx.view, clock.now())) return;
        // Limits a session to two writes per activity interval, however many browser tabs report activity.
        if (idleMs(token, clock.now()) >= ACTIVITY_INTERVAL_MS / 2) tx.update("accessToken", token);
      }, call);
      return {};
    },
    removeSubject: async ({ subject }, call) => {
      await store.update((tx) => removeSubject(tx, subject), call);
      return {};
    },
    getTokenHolder: async ({ digest, consistency }, call) => {
      const { accessToken: all, roleBinding } = await readView(modules, consistency, call);
      const [token] = all.by("digest", digest);
      if (!token?.spec || !isUsable(token, store.view, clock.now()))
        return { token: null, grants: [] };
      const bound = subjectsOf(token.spec)
        .flatMap((subject) => [...roleBinding.by("subject", subject)])
        .flatMap(({ spec }) => spec?.grant ?? []);
      return {
        token: redactAccessToken(token),
        grants: token.spec.grant ? [token.spec.grant] : bound,
      };
    },
  } satisfies Partial<ControlApi>;
}
