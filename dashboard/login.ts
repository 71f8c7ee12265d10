import {
  ACTIVITY_INTERVAL_MS,
  CALLBACK_PATH,
  splitSessionPath,
  type LoginMethods,
  type NewSession,
  type PendingLogin,
} from "../contract/dashboard-login.ts";
import { DASHBOARD_PATH } from "../contract/api/extensions.ts";
import type { Caller } from "../contract/api/skep-types.ts";
import { isSwarmError } from "../lib/errors.ts";
import type { Action } from "./actions/action.ts";
import { fetchOk } from "./api.ts";
import { browserClock } from "./browser-clock.ts";
import { chosenTeam, keepSession, sessionKey, sessionPath, teamLink } from "./session.ts";

const LOGIN_PATH = `${DASHBOARD_PATH}login`;
const PENDING_ITEM = "skep.login";

async function ask<T>(path: string, body?: object): Promise<T> {
  const response = await fetchOk(path, body ? { method: "POST", body: JSON.stringify(body) } : {});
  return (await response.json()) as T;
}

function callerOf(key: string): Promise<Caller> {
  return ask(sessionPath("api/skep/v1/whoami", key));
}

/** The address of what the page shows, without the session's key in its path. */
export function currentTarget(): string {
  return DASHBOARD_PATH + location.search + location.hash;
}

export function loginMethods(): Promise<LoginMethods> {
  return ask(LOGIN_PATH);
}

/** Opens a session. After an invitation, returns the token for the next logins. */
export async function logIn(credentials: object): Promise<string | undefined> {
  const { key, token } = await ask<Omit<NewSession, "cookie">>(LOGIN_PATH, credentials);
  keepSession(key);
  return token;
}

export async function goToProvider(): Promise<void> {
  const { url, verifier } = await ask<PendingLogin>(`${LOGIN_PATH}/provider`, {});
  sessionStorage.setItem(PENDING_ITEM, JSON.stringify([verifier, currentTarget()]));
  location.assign(url);
}

async function returnFromProvider(): Promise<void> {
  const { search } = location;
  const [verifier, target] = JSON.parse(sessionStorage.getItem(PENDING_ITEM) ?? "[]") as string[];
  sessionStorage.removeItem(PENDING_ITEM);
  history.replaceState(null, "", target ?? DASHBOARD_PATH);
  if (verifier === undefined)
    throw new Error("This login did not begin in this tab. Log in again.");
  await logIn({ verifier, search });
}

/** A one-time link leads to an address with its session's key. Somebody else's link must not replace a login unnoticed. */
async function arriveByLink(key: string): Promise<void> {
  history.replaceState(null, "", currentTarget());
  const old = sessionKey() === "" ? undefined : await callerOf(sessionKey()).catch(() => undefined);
  if (!old) return keepSession(key);
  const { Name } = await callerOf(key);
  if (Name === old.Name || confirm(`You are logged in as ${old.Name}. Continue as ${Name}?`))
    keepSession(key);
}

/** Finishes a login that has led to this address, and chooses a team. Returns whether there is a session. */
export async function enter(): Promise<boolean> {
  const { key } = splitSessionPath(location.pathname);
  if (key !== "") await arriveByLink(key);
  else if (location.pathname === CALLBACK_PATH) await returnFromProvider();
  if (sessionKey() === "") return false;
  try {
    const { Team, MustChooseTeam, Grants } = await callerOf(sessionKey());
    const team = MustChooseTeam ? Grants?.find((grant) => grant.Team)?.Team : Team;
    if (team && chosenTeam() === "") history.replaceState(null, "", teamLink(team) + location.hash);
    return true;
  } catch (error) {
    // The page shows other errors, and recovers from them.
    return !isSwarmError(error, "unauthenticated");
  }
}

/** Tells the server from now on when the user gives input. Nothing else restarts the session's idle timeout. */
export function watchInput(): void {
  let reportedAtMs = -Infinity;
  const report = (): void => {
    if (sessionKey() === "" || browserClock.now() - reportedAtMs < ACTIVITY_INTERVAL_MS) return;
    reportedAtMs = browserClock.now();
    // The page's other requests show what is wrong.
    ask(sessionPath("activity"), {}).catch(() => {});
  };
  // Terminals and editors stop their events from bubbling.
  for (const type of ["keydown", "pointerdown", "pointermove", "wheel"])
    addEventListener(type, report, { capture: true, passive: true });
}

/** Shows a one-time text for `swarm login`. */
export const CLI_LOGIN: Action = {
  label: "Create an invitation",
  title: "CLI login",
  needs: "GET /skep/v1/whoami",
  affects: [
    "The command line gets your roles. Its login ends with your token or, after single sign-on, when you log out here or after twelve hours.",
  ],
  command: () => "",
  run: async (_, { onNext, onWarning }) => {
    const { text } = await ask<{ readonly text: string }>(sessionPath("invitation"), {});
    onWarning('Run "swarm login", and paste this invitation. It works once, for ten minutes.');
    onNext(text);
  },
};

/** Ends the session, and removes what the page has stored in the browser, such as drafts. */
export async function logOut(): Promise<void> {
  await ask(sessionPath("logout"), {});
  localStorage.clear();
  sessionStorage.clear();
  location.assign(DASHBOARD_PATH);
}
