/** The code that plans is loaded on demand, because it would slow down every start. */
import { json, type Handlers } from "../route.ts";
import { throwNodeError } from "../request-error.ts";
import { rollBackStack } from "../stacks/roll-back.ts";
import { readSnapshot } from "../stacks/snapshot.ts";

export const stackRoutes = {
  "POST /skep/v1/stacks/:name/plan": async (request, { name, body, query }) => {
    const { planStack } = await import("../stacks/deploy.ts");
    return json(await planStack(request, name, body, query.problems));
  },

  "POST /skep/v1/stacks/:name": async (request, { name, body }) => {
    const { deployStack } = await import("../stacks/deploy.ts");
    return json(await deployStack(request, name, body));
  },

  "POST /skep/v1/stacks/:name/rollback": async (request, { name, body }) =>
    json(await rollBackStack(request, name, body)),

  "GET /skep/v1/stacks/:name/files": async (request, { name }) => {
    const { keptStackIn } = await import("../../manager/stacks/planner/read-kept.ts");
    const kept = await readSnapshot(request, name).then(keptStackIn).catch(throwNodeError);
    return json({ ...kept, Warnings: [] });
  },
} satisfies Handlers;
