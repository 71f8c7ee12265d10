import { OPENAPI } from "../../contract/routes/openapi.ts";
import { checkHostPorts } from "../access/host-ports.ts";
import { empty, json, type Handlers } from "../route.ts";
import { planJson, verdictsJson } from "../translate/forecast.ts";
import { moveJson } from "../translate/move.ts";
import { readImported } from "../translate/service.ts";
import { findService, readSpec, admit } from "./services.ts";
import { planNode, whatIf } from "./what-if.ts";

export const skepRoutes = {
  "GET /skep/v1/openapi.json": () => json(OPENAPI),

  "GET /skep/v1/health": async ({ examiner, person, call }, { query }) => {
    const text = (await examiner.examine(person, call.signal, query.fresh)).json(query.grouped);
    return { kind: "text", text, headers: { "Content-Type": "application/json" } };
  },

  "DELETE /skep/v1/tasks/:id": async (request, { id: ref }) => {
    await request.control().removeTask({ ref }, request.call);
    return empty();
  },

  "GET /skep/v1/tasks/:id/why": async (request, { id: ref, query: { node } }) => {
    const control = request.control();
    const answer = await control.explainTask({ ref, node }, request.call);
    return json(verdictsJson(answer));
  },

  "POST /skep/v1/services/plan": async (request, { query: { id: ref, check: checkOnly } }) => {
    const control = request.control();
    const { id = "", spec: stored = null } = ref === "" ? {} : await findService(request, ref);
    const { spec } = await admit(request, readSpec(request), stored);
    await checkHostPorts(request, spec, stored);
    const imported = readImported(request.body.object("Imported"));
    return json(
      planJson(await control.planService({ id, spec, checkOnly, imported }, request.call)),
    );
  },

  "GET /skep/v1/nodes/what-if": async (request, { query: { down } }) =>
    json(await whatIf(request, down)),

  "GET /skep/v1/nodes/:id/plan": async (request, { id, query }) =>
    json(await planNode(request, id, query)),

  "POST /skep/v1/nodes/evict": async (request, { body }) => {
    const refs = [...new Set(body.Nodes)];
    const { nodeIds } = await request.control().evictNodes({ refs }, request.call);
    return json({ Nodes: nodeIds });
  },

  "POST /skep/v1/services/rebalance": async (request, { body }) => {
    const wanted = { services: body.Services, movesMax: body.MaxMoves, dryRun: body.DryRun };
    const { moves } = await request.control().rebalance(wanted, request.call);
    return json({ Moves: moves.map(moveJson) });
  },

  "GET /skep/v1/moves": async ({ control, consistency, call }, { query: { services } }) => {
    const { moves } = await control().listMoves({ services, consistency }, call);
    return json({ Moves: moves.map(moveJson) });
  },
} satisfies Handlers;
