/** Checks real responses against the OpenAPI document. */
import assert from "node:assert/strict";
import { Ajv2020 } from "ajv/dist/2020.js";
import { OPENAPI, operationOf, type Schema } from "../../../contract/routes/openapi.ts";
import { SKEP_ROUTES } from "../../../contract/routes/skep.ts";
import { matcherOf } from "../../../contract/routes/table.ts";

interface Received {
  readonly status: number;
  readonly headers: { readonly "content-type"?: string };
  readonly text: string;
}

/** The document allows the fields of later releases. This release must send only those that it documents. */
function closed(schema: Schema): Schema {
  return JSON.parse(JSON.stringify(schema), (key, value: unknown) => {
    if (key === "$ref") return String(value).split("/").at(-1);
    const isObject = (value as Schema | null)?.type === "object";
    return isObject ? { additionalProperties: false, ...(value as Schema) } : value;
  }) as Schema;
}

const ajv = new Ajv2020({
  allErrors: true,
  allowUnionTypes: true,
  validateSchema: false,
  formats: { int64: true, double: true },
});
for (const [name, schema] of Object.entries(OPENAPI.components.schemas))
  ajv.addSchema(closed(schema), name);

const routeOf = matcherOf(SKEP_ROUTES);

/** Throws unless the status, content type and body are as documented. Ignores Docker's routes. */
export function checkResponse(
  method: string,
  url: string,
  { status, headers, text }: Received,
): void {
  const key = routeOf(method, url.replace(/^\/v[\d.]+|\?.*/g, ""));
  if (!key) return;
  const response = operationOf(key)?.responses[status >= 400 ? "default" : status];
  assert(response, `${key}: status ${status} is not documented`);
  if (status === 101) return;
  if (!response.content) return assert.equal(text, "", `${key}: a body is not documented`);
  const type = headers["content-type"] ?? "";
  const { schema } = response.content[type] ?? assert.fail(`${key}: "${type}" is not documented`);
  // OpenAPI's own schema describes the document.
  if (!schema || key === "GET /skep/v1/openapi.json") return;
  const validate = ajv.compile(closed(schema));
  for (const json of type === "application/x-ndjson" ? (text.match(/.+/g) ?? []) : [text]) {
    validate(JSON.parse(json));
    const errors = (validate.errors ?? []).map(
      ({ instancePath, message, params }) => `${instancePath} ${message} ${JSON.stringify(params)}`,
    );
    assert(errors.length === 0, `${key} differs from its schema:\n${errors.join("\n")}`);
  }
}
