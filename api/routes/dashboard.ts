import type { Caller } from "../../lib/docker-api/skep-types.ts";
import { isLoopback } from "../listener.ts";
import { LOCAL } from "../access/person.ts";
import { routesOf } from "../access/rights.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, nodeError, RequestError } from "../request-error.ts";
import { json, type Reply, type Route } from "../route.ts";

/** Normalizes the address at which a browser reaches this node. Throws 400. */
function originOf(text: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (!url || !/^https?:$/.test(url.protocol) || url.href !== `${url.origin}/`)
    throw badRequest(`invalid origin "${text}": use https://HOST[:PORT], without a path`);
  if (url.protocol === "http:" && !isLoopback(url.hostname.replace(/^\[|\]$/g, "")))
    throw badRequest(
      `others could read the session on its way to ${url.origin}: use https://, or a loopback address`,
    );
  return url.origin;
}

/** The name by which a client with TLS knows this node; undefined for clients on the node itself. */
function remoteHostOf({ person, headers }: ApiRequest): string | undefined {
  return person === LOCAL ? undefined : new URL(originOf(`https://${headers.host}`)).hostname;
}

/** A one-time link to the dashboard, with the rights of the person who asks: `{Origin}`. */
async function link(request: ApiRequest): Promise<Reply> {
  const { dashboard } = request.modules;
  const { person, client } = request;
  const given = request.body.text("Origin");
  const origin = given === "" ? dashboard?.originFor(remoteHostOf(request)) : originOf(given);
  if (!dashboard || origin === undefined)
    throw new RequestError(
      404,
      "the dashboard has no port that you can reach: start swarmd with --dashboard-addr, or name an Origin",
    );
  try {
    return json({ URL: await dashboard.invite({ person, client, origin }) }, 201);
  } catch (error) {
    throw nodeError(error);
  }
}

function whoAmI({ person }: ApiRequest): Reply {
  const { name: Name, role: Role, label: Label } = person;
  return json({ Name, Role, Label, Allowed: routesOf(person) } satisfies Caller);
}

/** Logins to the dashboard, and who is logged in. */
export const dashboardRoutes: readonly Route[] = [
  { method: "POST", path: "/skep/v1/dashboard/links", handle: link },
  { method: "GET", path: "/skep/v1/whoami", handle: whoAmI },
];
