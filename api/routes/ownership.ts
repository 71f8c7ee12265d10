import {
  FILES_OF_LABEL,
  SHARED_LABEL,
  STACK_LABEL,
  TEAM_LABEL,
} from "../../contract/api/labels.ts";
import { failedPrecondition, noSuchObject } from "../../lib/errors.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import { checkTeam, objectsOfStack } from "../access/ownership.ts";
import type { ApiRequest } from "../api-request.ts";
import { empty, type Handlers } from "../route.ts";
import { readRecords } from "./stack-records.ts";

/**
 * Throws if the stack or service has one-off runs. They would stay with the former team, which could reach the volumes
 * through them for as long as they last.
 */
async function mustHaveNoRuns(
  { control, consistency, call }: ApiRequest,
  kind: "stack" | "service",
  ref: string,
): Promise<void> {
  const filter = make("ListFilter", { labels: [FILES_OF_LABEL] });
  const { services } = await control().listServices({ filter, page: null, consistency }, call);
  if (services.length === 0) return;
  const asked = { ref, consistency, insertDefaults: false };
  const own = kind === "service" ? (await control().getService(asked, call)).service : null;
  const owner = own ? labelOf(own.spec, STACK_LABEL) || nameOf(own) : ref;
  const runs = services.filter(({ spec }) => labelOf(spec, FILES_OF_LABEL) === owner).map(nameOf);
  if (runs.length > 0)
    throw failedPrecondition(
      `${owner} has one-off runs, which would stay with its present owner. Wait for their end, or end them: swarm service rm ${runs.join(" ")}`,
    );
}

/** Admins give objects to teams, and share them. */
export const ownershipRoutes = {
  "POST /skep/v1/ownership": async (
    request,
    { body: { Kind: kind, Name: ref, Team: value, Seen: seen } },
  ) => {
    await checkTeam(request, value);
    const found: Readonly<Record<string, readonly { readonly id: string }[]>> =
      kind === "stack"
        ? {
            ...(await objectsOfStack(request, ref)),
            stack: (await readRecords(request, ref)).stacks,
          }
        : { [kind]: [{ id: ref }] };
    const objects = Object.entries(found).flatMap(([table, all]) =>
      all.map(({ id }) => ({ kind: table, ref: id })),
    );
    if (objects.length === 0) throw noSuchObject(kind, ref);
    if (kind === "stack" || kind === "service") await mustHaveNoRuns(request, kind, ref);
    await request.control().setLabel({ objects, key: TEAM_LABEL, value, seen }, request.call);
    return empty();
  },

  "POST /skep/v1/sharing": async (request, { body: { Kind: kind, Name: ref, Shared } }) => {
    const wanted = { objects: [{ kind, ref }], key: SHARED_LABEL, value: Shared ? "true" : "" };
    await request.control().setLabel({ ...wanted, seen: [] }, request.call);
    return empty();
  },
} satisfies Handlers;
