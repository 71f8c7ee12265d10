import { SHARED_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import { noSuchObject } from "../../lib/errors.ts";
import { checkTeam, objectsOfStack } from "../access/ownership.ts";
import { empty, type Handlers } from "../route.ts";
import { readRecords } from "./stack-records.ts";

/** Admins give objects to teams, and share them. */
export const ownershipRoutes = {
  "POST /skep/v1/ownership": async (request, { body: { Kind: kind, Name: ref, Team: value } }) => {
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
    await request.control().setLabel({ objects, key: TEAM_LABEL, value }, request.call);
    return empty();
  },

  "POST /skep/v1/sharing": async (request, { body: { Kind: kind, Name: ref, Shared } }) => {
    const wanted = { objects: [{ kind, ref }], key: SHARED_LABEL, value: Shared ? "true" : "" };
    await request.control().setLabel(wanted, request.call);
    return empty();
  },
} satisfies Handlers;
