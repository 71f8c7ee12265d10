/** What a row of the route table (table.ts) consists of. */

/** A viewer reads, an operator runs services, an admin does everything. */
export type Role = "viewer" | "operator" | "admin";

/**
 * The objects that a request concerns, for people who are restricted to a label:
 * - `common`: things without an owner (versions, nodes), or of which the handler hides those of other teams;
 * - `list`: a list, which is filtered by the label;
 * - `shared-list`: the same, but for a team's members the handler filters it, because they see shared objects too;
 * - `team`: the handler limits it to a team's objects, and it is refused for other labels;
 * - the kind of the object in the path, or `tasks` for those in the query: they must have the label;
 * - `everything`: more than a label can restrict, so the request is refused.
 */
export type About =
  | "common"
  | "list"
  | "shared-list"
  | "team"
  | ObjectKind
  | "tasks"
  | "everything";
type ObjectKind = "service" | "secret" | "config" | "network" | "task";

/** The rights that a request requires. */
export interface Right {
  readonly role: Role;
  readonly about: About;
  /** What else is checked: the labels, spec or task command in the body, or the service's previous spec. */
  readonly brings?: "labels" | "service" | "plan" | "network" | "command" | "previous";
  /** Applies instead to people who act for a team. */
  readonly members?: Right;
}

const may =
  (role: Role) =>
  (about: About, brings?: Right["brings"]): Right => ({ role, about, brings });
export const view = may("viewer");
export const operate = may("operator");
export const ADMIN = may("admin")("everything");

/** `right`, except that `members` applies to people who act for a team. */
export function orMembers(right: Right, members: Right): Right {
  return { ...right, members };
}

/** The types of a route's JSON. In a stream of JSON lines, `response` is the type of each line. */
export interface Shape {
  readonly query?: object;
  readonly body?: object | undefined;
  readonly response?: unknown;
}

export type Trait =
  /** The dashboard's page may call it. The page gets no more than its screens need, whatever its user may do. */
  | "dashboard"
  /** The response is a stream without a time limit. */
  | "streams"
  /** The request takes over its connection, like Docker's attach. */
  | "upgrades"
  /** The handler limits its own time. An upgrade is then aborted if the client ends its side before it is open. */
  | "untimed"
  /** The request has a longer time limit, because a fault that it is to report can delay it. */
  | "slow"
  /** The body may have a parsed project, and so be larger than others. */
  | "project"
  /** The body is not read, whatever it is. */
  | "ignores-body"
  /** It may end the token that it is sent with, which may be an invitation. */
  | "login"
  /** It ends the token that it is sent with, whose user needs no role. */
  | "logout"
  /** It may close the port that it arrives on. Its connection lasts until the response, and no longer. */
  | "closes-port"
  /** It gets a span if the node sends traces. */
  | "traced"
  /** The status of a success, if that is not 200. */
  | 201
  | 204;

export interface Route<S extends Shape = Shape> {
  readonly right: Right;
  readonly traits: readonly Trait[];
  /** Never set: it only carries the type. */
  readonly shape?: S;
}

/** A row of the table. */
export function route<S extends Shape = object>(right: Right, ...traits: Trait[]): Route<S> {
  return { right, traits };
}

/** The HTTP status with which the route reports success. */
export function statusOf({ traits }: Route): number {
  return traits.includes("upgrades") ? 101 : (traits.find((one) => typeof one === "number") ?? 200);
}

/** The method and the path in a key of the table. */
export function splitKey(key: string): { readonly method: string; readonly path: string } {
  const [method = "", path = ""] = key.split(" ");
  return { method, path };
}
