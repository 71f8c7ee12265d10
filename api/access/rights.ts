import { ENGINE_ROUTES } from "../../contract/routes/docker.ts";
import { ADMIN, type About, type Right } from "../../contract/routes/route.ts";
import { matcherOf, OWN_ROUTES, type OwnRouteKey } from "../../contract/routes/table.ts";
import { hasRole, isFromProvider, type Person } from "./person.ts";

/** Whether a route that concerns `about` reaches objects beyond the label or team to which `person` is restricted. */
export function exceedsLabel({ label, team }: Person, about: About): boolean {
  return label !== "" && (about === "everything" || (about === "team" && team === undefined));
}

/** What a route requires of this person. */
export function rightFor({ team }: Person, right: Right): Right {
  return team === undefined ? right : (right.members ?? right);
}

/** Whether the role and the label of `person` allow a route with this right, for some objects at least. */
export function allows(person: Person, right: Right): boolean {
  const { role, about } = rightFor(person, right);
  return hasRole(person, role) && !exceedsLabel(person, about);
}

/** The routes that a person may use, for some objects at least. */
export function routesOf(person: Person): readonly string[] {
  const barred = isFromProvider(person) && ("POST /skep/v1/tokens" satisfies OwnRouteKey);
  return Object.entries(OWN_ROUTES).flatMap(([key, { right }]) =>
    allows(person, right) && key !== barred ? [key] : [],
  );
}

const engineRoute = matcherOf(ENGINE_ROUTES);

/** The rights that a request to the node's container engine requires; `path` has no version. */
export function rightToEngine(method: string, path: string): Right {
  const key = engineRoute(method === "HEAD" ? "GET" : method, path);
  // With `..` in the name of an image, the path could lead to another route.
  return key && !/(?:\.|%2e){2}(?:\/|%2f)/i.test(path) ? ENGINE_ROUTES[key].right : ADMIN;
}
