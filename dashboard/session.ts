/** The page's half of a session: its key, and the team that it acts for. */
import { DASHBOARD_PATH } from "../contract/api/extensions.ts";

const KEY_ITEM = "skep.session";

/**
 * The event that `window` gets after a 401. The session may have ended, or an image registry may have refused a login.
 */
export const UNAUTHENTICATED = "skep-unauthenticated";

/** A tab keeps its session when somebody else logs in on another tab. */
let key = localStorage.getItem(KEY_ITEM) ?? "";

/** Empty before the first login. */
export function sessionKey(): string {
  return key;
}

/** Uses a session in this tab, and in those that are opened later. */
export function keepSession(newKey: string): void {
  key = newKey;
  localStorage.setItem(KEY_ITEM, key);
}

/** The path for a request with the session's cookie. */
export function sessionPath(rest: string, withKey = key): string {
  return `${DASHBOARD_PATH}${withKey}/${rest}`;
}

/** The team is in the page's address, so that a link leads to the same objects. Empty = the server chooses. */
export function chosenTeam(): string {
  return encodeURIComponent(new URLSearchParams(location.search).get("team") ?? "");
}

export function teamLink(team: string): string {
  return team === "" ? DASHBOARD_PATH : `${DASHBOARD_PATH}?team=${team}`;
}
