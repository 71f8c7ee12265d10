import { hasRole, type Person, type Role } from "./person.ts";

/**
 * The objects that a request concerns, for people who are restricted to a label:
 * - `common`: things without an owner (versions, nodes, networks, volumes);
 * - `list`: a list, which is filtered by the label;
 * - the kind of the object in the path, or `tasks` for those in the query: they must have the label;
 * - `everything`: more than a label can restrict, so the request is refused.
 */
export type About =
  | "common"
  | "list"
  | "service"
  | "secret"
  | "config"
  | "task"
  | "tasks"
  | "everything";

/** The rights that a request requires. */
export interface Right {
  readonly role: Role;
  readonly about: About;
  /**
   * What else has to be checked: the labels, service spec or task command in the request's body, or the service's
   * previous spec.
   */
  readonly brings?: "labels" | "service" | "command" | "previous";
}

const may =
  (role: Role) =>
  (about: About, brings?: Right["brings"]): Right => ({ role, about, ...(brings && { brings }) });
const view = may("viewer");
const operate = may("operator");
const ADMIN = may("admin")("everything");

const TABLE: Readonly<Record<string, Right>> = {
  "GET /_ping": view("common"),
  "HEAD /_ping": view("common"),
  "GET /version": view("common"),
  "GET /info": view("common"),
  "GET /events": view("everything"),
  "GET /system/df": view("everything"),

  "GET /nodes": view("common"),
  "GET /nodes/:id": view("common"),
  "POST /nodes/:id/update": ADMIN,
  "DELETE /nodes/:id": ADMIN,
  "GET /skep/v1/nodes/what-if": view("everything"),
  "POST /skep/v1/nodes/evict": ADMIN,
  "GET /skep/v1/nodes/load": view("everything"),
  "GET /skep/v1/nodes/times": view("common"),
  "GET /skep/v1/nodes/:id/networks": view("common"),
  "POST /skep/v1/nodes/:id/networks/repair": ADMIN,
  "GET /skep/v1/usage": view("everything"),
  "GET /skep/v1/nodes/:id/usage": view("everything"),
  "GET /skep/v1/services/:id/usage": view("service"),
  "GET /skep/v1/whoami": view("common"),
  "GET /skep/v1/managers": view("common"),
  "GET /skep/v1/host": view("common"),
  // These routes, like the dashboard, are made of other requests, each of which is checked separately.
  "GET /skep/v1/health": view("common"),
  "GET /skep/v1/stacks/:name/files": operate("common"),
  "POST /skep/v1/stacks/:name/plan": operate("common"),
  "POST /skep/v1/stacks/:name": operate("common"),
  "DELETE /skep/v1/stacks/:name": operate("common"),
  "POST /skep/v1/dashboard/links": view("common"),

  "GET /services": view("list"),
  "GET /services/:id": view("service"),
  "GET /skep/v1/services/:id/history": view("service"),
  "GET /skep/v1/services/:id/autoscale": view("service"),
  "POST /skep/v1/services/:id/continue": operate("service"),
  "POST /skep/v1/services/:id/pause": operate("service"),
  "POST /skep/v1/services/:id/abort": operate("service", "previous"),
  "POST /services/create": operate("common", "service"),
  "POST /services/:id/update": operate("service", "service"),
  "DELETE /services/:id": operate("service"),
  "GET /services/:id/logs": operate("service"),
  "POST /skep/v1/services/plan": operate("common", "service"),
  "POST /skep/v1/services/rebalance": operate("everything"),
  "POST /skep/v1/services/:id/run": operate("service", "command"),
  "POST /skep/v1/services/:id/move": operate("everything"),
  "GET /skep/v1/services/:id/move-plan": view("everything"),
  "GET /skep/v1/nodes/:id/drain-plan": view("everything"),
  "GET /skep/v1/moves": view("everything"),

  "GET /tasks": view("list"),
  "GET /tasks/:id": view("task"),
  "GET /skep/v1/tasks/:id/why": view("task"),
  "GET /tasks/:id/logs": operate("task"),
  "DELETE /skep/v1/tasks/:id": operate("task"),
  "GET /skep/v1/tasks/:id/top": operate("task"),
  "GET /skep/v1/stats": operate("tasks"),
  "POST /skep/v1/tasks/:id/exec": operate("task", "command"),
  "POST /skep/v1/tasks/:id/dial": operate("task"),

  // The names of secrets are confidential too.
  "GET /secrets": operate("list"),
  "GET /secrets/:id": operate("secret"),
  "POST /secrets/create": operate("common", "labels"),
  "POST /secrets/:id/update": operate("secret", "labels"),
  "DELETE /secrets/:id": operate("secret"),
  "GET /configs": view("list"),
  "GET /configs/:id": view("config"),
  "POST /configs/create": operate("common", "labels"),
  "POST /configs/:id/update": operate("config", "labels"),
  "DELETE /configs/:id": operate("config"),

  "GET /networks": view("common"),
  "GET /networks/": view("common"),
  "GET /networks/:id": view("common"),
  "POST /networks/create": ADMIN,
  "DELETE /networks/:id": ADMIN,
  "POST /networks/prune": ADMIN,
  "GET /skep/v1/networks/usage": view("common"),
  "POST /skep/v1/networks/:id/update": ADMIN,
  "POST /networks/:id/connect": ADMIN,
  "POST /networks/:id/disconnect": ADMIN,
  "GET /volumes": view("common"),
  "GET /volumes/:name": view("common"),
  "POST /volumes/create": ADMIN,
  "PUT /volumes/:name": ADMIN,
  "DELETE /volumes/:name": ADMIN,
  "POST /volumes/prune": ADMIN,
  "POST /images/prune": ADMIN,
  "GET /skep/v1/volumes": view("everything"),
  "DELETE /skep/v1/volumes/:name": ADMIN,
  "POST /skep/v1/volumes/:name/choose": ADMIN,
  "POST /skep/v1/volumes/:name/backup": ADMIN,
  "POST /skep/v1/volumes/:name/restore": ADMIN,
  "GET /skep/v1/volume-backups": view("everything"),
  "DELETE /skep/v1/volume-backups": ADMIN,
  "POST /skep/v1/volume-backups/read": ADMIN,
  "POST /skep/v1/nodes/:id/recover-volumes": ADMIN,
  "GET /skep/v1/images": view("everything"),
  "GET /skep/v1/images/kept": view("everything"),
  // It moves a tag on the nodes, which a privileged service or a container outside the swarm may use.
  "POST /skep/v1/images/push": ADMIN,
  "POST /containers/create": ADMIN,
  "POST /containers/:id/start": ADMIN,
  "POST /containers/:id/restart": ADMIN,
  "GET /containers/json": view("everything"),
  "GET /containers/:id/json": view("everything"),

  "GET /skep/v1/changes": operate("everything"),

  // The response contains the join tokens.
  "GET /swarm": ADMIN,
  "POST /swarm/init": ADMIN,
  "POST /swarm/join": ADMIN,
  "POST /swarm/leave": ADMIN,
  "POST /swarm/update": ADMIN,
  "POST /swarm/unlock": ADMIN,
  "GET /swarm/unlockkey": ADMIN,
  "GET /skep/v1/join-tokens": ADMIN,
  "POST /skep/v1/join-tokens": ADMIN,
  "DELETE /skep/v1/join-tokens/:id": ADMIN,
  "GET /skep/v1/receivers": ADMIN,
  "POST /skep/v1/receivers": ADMIN,
  "DELETE /skep/v1/receivers/:id": ADMIN,
  "POST /skep/v1/receivers/:id/test": ADMIN,
  "GET /skep/v1/backup": ADMIN,
  "POST /skep/v1/restore": ADMIN,
  "POST /skep/v1/managers": ADMIN,
  "POST /skep/v1/addresses": ADMIN,
  "GET /skep/v1/recovery": ADMIN,
  "POST /skep/v1/recovery": ADMIN,
};

/** The rights that each route requires, by method and path as in the router. */
export const RIGHTS: ReadonlyMap<string, Right> = new Map(Object.entries(TABLE));

/** The rights that a route requires. A route without an entry is for admins only. */
export function rightTo(method: string, path: string): Right {
  return RIGHTS.get(`${method} ${path}`) ?? ADMIN;
}

/** The routes that a person may use, for some objects at least. */
export function routesOf(person: Person): readonly string[] {
  const allows = ({ role, about }: Right): boolean =>
    hasRole(person, role) && (person.label === "" || about !== "everything");
  return [...RIGHTS].flatMap(([route, right]) => (allows(right) ? [route] : []));
}

/** Requests to a container engine that only read, and return no files. */
const ENGINE_READS =
  /^\/(containers|images)\/json$|^\/containers\/[^/]+\/(json|top)$|^\/images\/.+\/(json|history)$/;

/** The rights that a request to the node's container engine requires; `path` has no version. */
export function rightToEngine(method: string, path: string): Right {
  const isRead = (method === "GET" || method === "HEAD") && ENGINE_READS.test(path);
  return isRead ? view("everything") : ADMIN;
}
