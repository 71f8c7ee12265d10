/**
 * The one description of the HTTP API. The router, the rights check, the dashboard's permissions and the types of
 * handlers and clients derive from it, and `npm run codegen` turns the part below `/skep/v1` into an OpenAPI document.
 */
import { DOCKER_ROUTES, ENGINE_ROUTES } from "./docker.ts";
import type { Route } from "./route.ts";
import { SKEP_ROUTES } from "./skep.ts";

/** The routes that swarmd handles itself, by method and path. */
export const OWN_ROUTES = { ...DOCKER_ROUTES, ...SKEP_ROUTES };
export const ROUTES = { ...OWN_ROUTES, ...ENGINE_ROUTES };

export type OwnRouteKey = keyof typeof OWN_ROUTES;
export type RouteKey = keyof typeof ROUTES;

type Part<S, P extends string, Absent> = S extends Record<P, infer T> ? T : Absent;
type ShapeOf<K extends RouteKey> = NonNullable<(typeof ROUTES)[K]["shape"]>;

export type QueryOf<K extends RouteKey> = Part<ShapeOf<K>, "query", object>;
export type BodyOf<K extends RouteKey> = Part<ShapeOf<K>, "body", undefined>;
export type ResponseOf<K extends RouteKey> = Part<ShapeOf<K>, "response", void>;
/** A path has one parameter at most. */
export type ParamsOf<K extends string> = K extends `${string}:${infer Rest}`
  ? Readonly<Record<Rest extends `${infer Name}/${string}` ? Name : Rest, string>>
  : object;

/** Returns a function that finds the key of a request in `routes`. Only the parameter `:image` may contain slashes. */
export function matcherOf<K extends string>(
  routes: Readonly<Record<K, Route>>,
): (method: string, path: string) => K | undefined {
  const patterns = (Object.keys(routes) as K[]).map((key) => ({
    key,
    pattern: new RegExp(`^${key.replace(":image", ".+").replace(/:\w+/, "[^/]+")}$`),
  }));
  return (method, path) => patterns.find(({ pattern }) => pattern.test(`${method} ${path}`))?.key;
}
