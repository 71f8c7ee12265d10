import { SwarmError } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { NetworkReport } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { json, param, type Handlers } from "../route.ts";
import { openAccess } from "../task-access/open.ts";
import { networkReportJson } from "../translate/network-report.ts";
import { findNode } from "./nodes.ts";

/** The id of the node in the path. Workers know only themselves. */
async function askedId(request: ApiRequest): Promise<string> {
  const { node, control } = request.modules;
  const { nodeId } = node.localState();
  const ref = param(request, "id");
  const isNamed = control() === undefined && ref === node.hostFacts().hostname;
  if (nodeId !== "" && (isNamed || ref === "self" || ref === nodeId)) return nodeId;
  return (await findNode(request, ref)).id;
}

/** Another node is asked through the leader. The local node is asked directly, which also works without a leader. */
async function reportOf(request: ApiRequest, fix: boolean): Promise<NetworkReport> {
  const { node } = request.modules;
  const nodeId = await askedId(request);
  if (nodeId === node.localState().nodeId) return node.examineNetworks(fix, request.call.signal);
  const ask = { kind: "networks", networks: make("NetworksAsk", { fix }), nodeId } as const;
  for await (const output of openAccess(request, ask).outputs)
    if (output.kind === "networks") return output.networks;
  throw new SwarmError("internal", "the node sent no report on its networks");
}

export const nodeNetworkRoutes = {
  "GET /skep/v1/nodes/:id/networks": async (request) =>
    json(networkReportJson(await reportOf(request, false))),

  "POST /skep/v1/nodes/:id/networks/repair": async (request) =>
    json(networkReportJson(await reportOf(request, true))),
} satisfies Handlers;
