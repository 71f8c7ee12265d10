/**
 * For which services each request needs a new connection. As in held-requests.ts, each proxy has a file for such a service.
 * It marks the exception, because Caddy notices a missing file sooner than one that is there.
 */
import { currentShare } from "../../model/release.ts";
import { serves } from "../../model/task-state.ts";
import { isUpdating } from "../../model/update-options.ts";
import type { StoreView } from "../store/tables.ts";
import { isClosed } from "./closed-sites.ts";
import type { Host, Route } from "./site-lookup.ts";

/** The file for the service at this virtual address. No site can have such a name. */
export const noReuseFileOf = (address: string): string => `no-reuse@${address}`;

/** The swarm balances connections, so a canary gets its share of the requests only if each has a connection of its own. */
function isSteady(view: StoreView, { service, giver }: Route): boolean {
  if (giver || isUpdating(service) || currentShare(service) < 100) return false;
  const tasks = [...view.task.by("service", service.id)];
  return tasks.some((task) => serves(task, (id) => view.node.get(id)));
}

/** The files that each proxy should have now. Without one, Caddy would not look whether a site is closed. */
export function noReuseFilesOf(view: StoreView, hosts: readonly Host[]): readonly string[] {
  const routes = hosts.flatMap((host) => host.routes).filter(({ address }) => address !== "");
  const marked = routes.filter((route) => isClosed(route) || !isSteady(view, route));
  return [...new Set(marked.map(({ address }) => noReuseFileOf(address)))];
}
