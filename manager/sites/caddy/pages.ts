/**
 * The proxy's own error pages, which contain no user-supplied text. A service's responses, including its errors, pass
 * unchanged.
 */
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import { closedFileOf, maintenanceFileOf } from "../closed-sites.ts";
import type { Route } from "../site-lookup.ts";
import { answer } from "./answers.ts";

function page(status: number, kind: string, text: string): readonly object[] {
  const headers = {
    "Content-Type": ["text/plain; charset=utf-8"],
    "Cache-Control": ["no-store"],
    "Skep-Proxy": [kind],
  };
  return answer(status, { headers, body: `${text}\n` });
}

export const DOWN_PAGE = page(503, "down", "This site is not available. Please try again later.");
const MAINTENANCE_PAGE = page(
  503,
  "maintenance",
  "This site is down for maintenance. Please try again later.",
);
export const LOCKED_PAGE = page(503, "locked", "The passwords of this site cannot be read.");
export const FAILED_PAGE = page(502, "failed", "This site has failed to answer your request.");

function ifFile(name: string, handle: readonly object[]): object {
  return { match: [{ file: { root: CERTIFICATES_DIR, try_files: [`/${name}`] } }], handle };
}

/**
 * Shows the maintenance or 503 page if the site's marker file exists, which says that it is in maintenance or its
 * service is stopped (../closed-sites.ts). Otherwise the next handler runs.
 */
export function closedPages(route: Route): object {
  const routes = [ifFile(maintenanceFileOf(route), MAINTENANCE_PAGE), { handle: DOWN_PAGE }];
  const closed = ifFile(closedFileOf(route), [{ handler: "subroute", routes }]);
  return { handler: "subroute", routes: [closed] };
}

const hasStatus = (...codes: readonly string[]): object => ({
  vars: { "{http.error.status_code}": codes },
});

/**
 * A server's `errors`. Caddy has the same status for a connection that no replica accepts and for one that breaks, so Go's
 * message tells them apart. Other errors, such as a wrong password, keep their status.
 */
export const ERROR_PAGES = {
  routes: [
    {
      match: [hasStatus("503"), { vars_regexp: { "{http.error.message}": { pattern: "^dial " } } }],
      handle: DOWN_PAGE,
    },
    { match: [hasStatus("502", "504")], handle: FAILED_PAGE },
  ],
} as const;
