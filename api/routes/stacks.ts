import { json, type Handlers } from "../route.ts";
import { throwNodeError } from "../request-error.ts";
import { rollBackStack } from "../stacks/roll-back.ts";
import { readSnapshot } from "../stacks/snapshot.ts";
import { deployStack, planStack } from "../stacks/deploy.ts";

export const stackRoutes = {
  "POST /skep/v1/stacks/:name/plan": async (request, { name, body, query }) =>
    json(await planStack(request, name, body, query.problems)),

  "POST /skep/v1/stacks/:name": async (request, { name, body }) =>
    json(await deployStack(request, name, body)),

  "POST /skep/v1/stacks/:name/rollback": async (request, { name, body }) =>
    json(await rollBackStack(request, name, body).catch(throwNodeError)),

  "GET /skep/v1/stacks/:name/files": async (request, { name }) => {
    const kept = await readSnapshot(request, name)
      .then((snapshot) => request.planner.call("storedStackIn", [snapshot], request.call.signal))
      .catch(throwNodeError);
    return json({ ...kept, Warnings: [] });
  },
} satisfies Handlers;
