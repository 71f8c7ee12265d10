import type { ApiRequest } from "../api-request.ts";
import { empty, json, param, type Reply, type Route } from "../route.ts";
import { planJson, verdictsJson, whatIfJson } from "../translate/forecast.ts";
import { moveJson } from "../translate/move.ts";
import { readImported } from "../translate/service.ts";
import { withSwarmNetworks } from "../local/swarm-networks.ts";
import { findService, readSpec } from "./services.ts";

/** Deletes one task. The orchestrator replaces it if the service still needs one. */
async function removeTask(request: ApiRequest): Promise<Reply> {
  await request.control().removeTask({ ref: param(request, "id") }, request.call);
  return empty(204);
}

/** Explains why a task runs on its node, or why no node takes it; `?node=` asks about a single node. */
async function why(request: ApiRequest): Promise<Reply> {
  const node = request.query.get("node") ?? "";
  const control = request.control();
  const answer = await control.explainTask({ ref: param(request, "id"), node }, request.call);
  return json(verdictsJson(answer));
}

/** Predicts the result of creating a service, or of updating one with `?id=`; the body is the spec. `?check=true` only validates it. */
async function plan(request: ApiRequest): Promise<Reply> {
  const ref = request.query.get("id") ?? "";
  const control = request.control();
  const id = ref === "" ? "" : (await findService(request, ref)).id;
  const spec = await withSwarmNetworks(request, readSpec(request).spec);
  const checkOnly = request.query.get("check") === "true";
  const imported = readImported(request.body.object("Imported"));
  return json(planJson(await control.planService({ id, spec, checkOnly, imported }, request.call)));
}

/** Predicts which services survive the loss of the nodes in `?down=a,b`. */
async function whatIf(request: ApiRequest): Promise<Reply> {
  const down = (request.query.get("down") ?? "").split(",").filter((ref) => ref !== "");
  return json(whatIfJson(await request.control().whatIf({ down }, request.call)));
}

/** Moves tasks to the nodes that the scheduler would choose now; `DryRun` only lists the moves. */
async function rebalance(request: ApiRequest): Promise<Reply> {
  const { body } = request;
  const wanted = {
    services: body.texts("Services"),
    movesMax: body.unsigned("MaxMoves"),
    dryRun: body.flag("DryRun") ?? false,
  };
  const { moves } = await request.control().rebalance(wanted, request.call);
  return json({ Moves: moves.map(moveJson) });
}

/** The state of the requested moves; `?services=a,b` limits them to some services. */
async function listMoves(request: ApiRequest): Promise<Reply> {
  const services = (request.query.get("services") ?? "").split(",").filter((ref) => ref !== "");
  const { consistency } = request;
  const { moves } = await request.control().listMoves({ services, consistency }, request.call);
  return json({ Moves: moves.map(moveJson) });
}

/** Replaces the tasks of the nodes in `Nodes` now; without any, releases the nodes that are held. */
async function evict(request: ApiRequest): Promise<Reply> {
  const refs = [...new Set(request.body.texts("Nodes"))];
  const { nodeIds } = await request.control().evictNodes({ refs }, request.call);
  return json({ Nodes: nodeIds });
}

/** Operations that Docker does not have. */
export const skepRoutes: readonly Route[] = [
  { method: "DELETE", path: "/skep/v1/tasks/:id", handle: removeTask },
  { method: "GET", path: "/skep/v1/tasks/:id/why", handle: why },
  { method: "POST", path: "/skep/v1/services/plan", handle: plan },
  { method: "GET", path: "/skep/v1/nodes/what-if", handle: whatIf },
  { method: "POST", path: "/skep/v1/nodes/evict", handle: evict },
  { method: "POST", path: "/skep/v1/services/rebalance", handle: rebalance },
  { method: "GET", path: "/skep/v1/moves", handle: listMoves },
];
