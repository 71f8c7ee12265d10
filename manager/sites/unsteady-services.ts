/**
 * Which services are being updated, handed over, down or closed. As in held-requests.ts, each proxy has a file for such a service.
 * Only then does Caddy look for the other files. So an ordinary request costs one look, for a file
 * that is missing, which is the cheapest.
 */
import { serves } from "../../model/task-state.ts";
import { isUpdating } from "../../model/update-options.ts";
import type { StoreView } from "../store/tables.ts";
import { isClosed } from "./closed-sites.ts";
import type { Host, Route } from "./site-lookup.ts";

/** The file for the service at this virtual address. No site can have such a name. */
export const unsteadyFileOf = (address: string): string => `unsteady@${address}`;

function isSteady(view: StoreView, { service, giver }: Route): boolean {
  if (giver || isUpdating(service)) return false;
  const tasks = [...view.task.by("service", service.id)];
  return tasks.some((task) => serves(task, (id) => view.node.get(id)));
}

/** The files that each proxy should have now. */
export function unsteadyFilesOf(view: StoreView, hosts: readonly Host[]): readonly string[] {
  const routes = hosts.flatMap((host) => host.routes).filter(({ address }) => address !== "");
  const marked = routes.filter((route) => isClosed(route) || !isSteady(view, route));
  return [...new Set(marked.map(({ address }) => unsteadyFileOf(address)))];
}
