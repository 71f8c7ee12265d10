import { assert } from "../../lib/assert.ts";
import { make } from "../../proto/codec.ts";
import type { ListFilter, Node } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { commonFilter, enumFilter, labelFilters, parseFilters } from "../filters.ts";
import { looseFlag, pageOf, versionOf } from "../query.ts";
import { empty, json, list, param, type Handlers, type ReplyTo } from "../route.ts";
import { MEMBERSHIPS, nodeJson, readNodeSpec, ROLES } from "../translate/node.ts";

const FILTER_KEYS = ["id", "name", "label", "node.label", "role", "membership"];

function readFilter(query: URLSearchParams): ListFilter {
  const filters = parseFilters(query, FILTER_KEYS);
  return make("ListFilter", {
    ...commonFilter(filters),
    nodeLabels: labelFilters(filters, "node.label"),
    roles: enumFilter(filters, "role", ROLES),
    memberships: enumFilter(filters, "membership", MEMBERSHIPS),
  });
}

/** The node that `ref` refers to: id, host name or id prefix. Throws 404. */
export async function findNode(request: ApiRequest, ref: string): Promise<Node> {
  const { consistency, call } = request;
  const { node } = await request.control().getNode({ ref, consistency }, call);
  assert(node, "a response to getNode has a node");
  return node;
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /nodes">> {
  const control = request.control();
  const filter = readFilter(request.query);
  const { consistency, call } = request;
  const page = pageOf(request.query);
  const { nodes } = await control.listNodes({ filter, page, consistency }, call);
  return list(nodes, (slice) => slice.map(nodeJson));
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /nodes/:id">> {
  return json(nodeJson(await findNode(request, param(request, "id"))));
}

async function update(request: ApiRequest): Promise<ReplyTo<"POST /nodes/:id/update">> {
  const version = versionOf(request.query, "node");
  const control = request.control();
  const spec = readNodeSpec(request.body);
  const { id } = await findNode(request, param(request, "id"));
  const force = looseFlag(request.query, "force");
  await control.updateNode({ id, version, spec, force }, request.call);
  return empty();
}

async function remove(request: ApiRequest): Promise<ReplyTo<"DELETE /nodes/:id">> {
  const force = looseFlag(request.query, "force");
  const seen = request.query.get("seen") ?? "";
  await request.control().removeNode({ ref: param(request, "id"), force, seen }, request.call);
  return empty();
}

export const nodeRoutes = {
  "GET /nodes": listAll,
  "GET /nodes/:id": inspect,
  "POST /nodes/:id/update": update,
  "DELETE /nodes/:id": remove,
} satisfies Handlers;
