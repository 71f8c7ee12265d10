import { assert } from "../../lib/assert.ts";
import type { Config, ConfigSpec } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { commonFilter, parseFilters } from "../filters.ts";
import { versionOf } from "../query.ts";
import { empty, json, list, param, type Handlers, type ReplyTo } from "../route.ts";
import { configJson, readConfigSpec } from "../translate/secret.ts";
import { refuseTemplate } from "./secrets.ts";
import { withOwner } from "../access/ownership.ts";
import { visible } from "../access/reach.ts";
import { labelOf } from "../../model/owner.ts";
import { STACK_FILES_LABEL } from "../../contract/api/labels.ts";
import { forbidden } from "../request-error.ts";

const FILTER_KEYS = ["id", "name", "label"];

export async function findConfig(request: ApiRequest, ref: string): Promise<Config> {
  const { control, consistency, call } = request;
  const { config } = await control().getConfig({ ref, consistency }, call);
  assert(config, "a response to getConfig has a config");
  return config;
}

/**
 * A config with this label holds a stack's Compose files, and the leader moves it into the stack's record. A caller
 * with limited access must not be able to overwrite that record.
 */
export function checkFilesLabel({ person }: ApiRequest, spec: ConfigSpec): void {
  if (person.label !== "" && labelOf(spec, STACK_FILES_LABEL) !== "")
    throw forbidden(`the label ${STACK_FILES_LABEL} is reserved: remove it from the config`);
}

async function listAll(request: ApiRequest): Promise<ReplyTo<"GET /configs">> {
  const control = request.control();
  const filter = commonFilter(parseFilters(request.query, FILTER_KEYS));
  const { consistency, call } = request;
  const { configs } = await control.listConfigs({ filter, page: null, consistency }, call);
  const seen = await visible(request, configs);
  return list(seen, (slice) => slice.map(configJson));
}

async function inspect(request: ApiRequest): Promise<ReplyTo<"GET /configs/:id">> {
  return json(configJson(await findConfig(request, param(request, "id"))));
}

async function create(request: ApiRequest): Promise<ReplyTo<"POST /configs/create">> {
  refuseTemplate(request, "config");
  const control = request.control();
  const spec = await withOwner(request, readConfigSpec(request.body), null);
  checkFilesLabel(request, spec);
  const { config } = await control.createConfig({ spec }, request.call);
  assert(config, "a response to createConfig has a config");
  return json({ ID: config.id });
}

async function update(request: ApiRequest): Promise<ReplyTo<"POST /configs/:id/update">> {
  const version = versionOf(request.query, "config");
  const control = request.control();
  const given = readConfigSpec(request.body);
  const { id, spec: stored } = await findConfig(request, param(request, "id"));
  const spec = await withOwner(request, given, stored);
  checkFilesLabel(request, spec);
  await control.updateConfig({ id, version, spec }, request.call);
  return empty();
}

async function remove(request: ApiRequest): Promise<ReplyTo<"DELETE /configs/:id">> {
  await request.control().removeConfig({ ref: param(request, "id") }, request.call);
  return empty();
}

export const configRoutes = {
  "GET /configs": listAll,
  "GET /configs/:id": inspect,
  "POST /configs/create": create,
  "POST /configs/:id/update": update,
  "DELETE /configs/:id": remove,
} satisfies Handlers;
