import { isLoopback } from "../listener.ts";
import { routesOf } from "../access/rights.ts";
import type { ApiRequest } from "../api-request.ts";
import { badRequest, RequestError, throwNodeError } from "../request-error.ts";
import { json, type Handlers } from "../route.ts";
import { grantJson } from "../translate/access.ts";
import { timeText } from "../translate/common.ts";

/** Normalizes the address at which a browser reaches this node. Throws 400. */
export function originOf(text: string): string {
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
  return person.isLocal ? undefined : new URL(originOf(`https://${headers.host}`)).hostname;
}

export const dashboardRoutes = {
  "POST /skep/v1/dashboard/links": async (request, { body }) => {
    const { dashboard } = request.modules;
    const { person, client } = request;
    const given = body.Origin;
    const origin = given === "" ? dashboard?.originFor(remoteHostOf(request)) : originOf(given);
    if (!dashboard || origin === undefined)
      throw new RequestError(
        404,
        "the dashboard has no port that you can reach: start swarmd with --dashboard-addr, or name an Origin",
      );
    return json({ URL: await dashboard.invite({ person, client, origin }).catch(throwNodeError) });
  },

  "GET /skep/v1/whoami": ({ person }) => {
    const { accessToken } = person;
    return json({
      Name: person.name,
      DisplayName: accessToken?.spec?.displayName || undefined,
      Role: person.role,
      Label: person.label,
      ExpiresAt: accessToken && timeText(accessToken.expiresAtMs),
      Team: person.team,
      Grants: person.grants?.map(grantJson),
      MustChooseTeam: person.mustChooseTeam,
      Allowed: routesOf(person),
    });
  },
} satisfies Handlers;
