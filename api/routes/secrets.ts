import { assert } from "../../lib/assert.ts";
import { make } from "../../proto/codec.ts";
import type { ListFilter, Secret } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { formatVersion } from "../api-version.ts";
import { commonFilter, parseFilters } from "../filters.ts";
import { versionOf } from "../query.ts";
import { badRequest } from "../request-error.ts";
import { empty, json, list, param, type Handlers, type ReplyTo } from "../route.ts";
import { readSecretSpec, secretJson } from "../translate/secret.ts";
import { can } from "../version-changes.ts";
import { withOwner } from "../access/ownership.ts";
import { visible } from "../access/reach.ts";

const FILTER_KEYS = ["id", "name", "names", "label"];

function readFilter(query: URLSearchParams): ListFilter {
  const filters = parseFilters(query, FILTER_KEYS);
  return make("ListFilter", { ...commonFilter(filters), names: filters.get("names") ?? [] });
}

export async function findSecret(request: ApiRequest, ref: string): Promise<Secret> {
  const { control, consistency, call } = request;
  const { secret } = await control().getSecret({ ref, consistency }, call);
  assert(secret, "a response to getSecret has a secret");
  return secret;
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /secrets">> {
  const control = request.control();
  const filter = readFilter(request.query);
  const { consistency, call } = request;
  const { secrets } = await control.listSecrets({ filter, page: null, consistency }, call);
  return list(await visible(request, secrets), (slice) => slice.map(secretJson));
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /secrets/:id">> {
  return json(secretJson(await findSecret(request, param(request, "id"))));
}

/** Refuses a template from a client whose version has none: without it, the text would be used as it is. */
export function refuseTemplate({ version, body }: ApiRequest, kind: "secret" | "config"): void {
  if (version === undefined || can(version, "templates") || !body.has("Templating")) return;
  throw badRequest(
    `${kind} templating is not supported on the specified API version: ${formatVersion(version)}`,
  );
}

async function create(request: ApiRequest): Promise<ReplyTo<"POST /secrets/create">> {
  refuseTemplate(request, "secret");
  const control = request.control();
  const spec = await withOwner(request, readSecretSpec(request.body), null);
  const { secret } = await control.createSecret({ spec }, request.call);
  assert(secret, "a response to createSecret has a secret");
  return json({ ID: secret.id });
}

async function update(request: ApiRequest): Promise<ReplyTo<"POST /secrets/:id/update">> {
  const version = versionOf(request.query, "secret");
  const control = request.control();
  const given = readSecretSpec(request.body);
  const { id, spec: stored } = await findSecret(request, param(request, "id"));
  const spec = await withOwner(request, given, stored);
  await control.updateSecret({ id, version, spec }, request.call);
  return empty();
}

async function remove(request: ApiRequest): Promise<ReplyTo<"DELETE /secrets/:id">> {
  await request.control().removeSecret({ ref: param(request, "id") }, request.call);
  return empty();
}

export const secretRoutes = {
  "GET /secrets": listAll,
  "GET /secrets/:id": inspect,
  "POST /secrets/create": create,
  "POST /secrets/:id/update": update,
  "DELETE /secrets/:id": remove,
} satisfies Handlers;
