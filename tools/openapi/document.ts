/** Builds the OpenAPI document from the rows of the route table. */
import assert from "node:assert/strict";
import type { OpenApi, Operation, Parameter, Schema } from "../../contract/routes/openapi.ts";
import { splitKey, statusOf, type Route } from "../../contract/routes/route.ts";
import { SKEP_ROUTES } from "../../contract/routes/skep.ts";
import type { Row, Rows } from "./schemas.ts";

const HEAD = {
  openapi: "3.1.0",
  info: {
    title: "Skep",
    version: "1",
    description:
      "What Skep adds to Docker's Engine API. Reads also accept `?consistency=local`, `recent` or `linearizable`. Later releases may add fields and enum values.",
    license: { name: "Apache-2.0", identifier: "Apache-2.0" },
  },
  servers: [{ url: "/" }],
  // The unix socket needs neither.
  security: [{ token: [] }, { certificate: [] }, {}],
};

const SECURITY_SCHEMES = {
  token: { type: "http", scheme: "bearer" },
  certificate: { type: "mutualTLS" },
};

const REFUSAL: Schema = {
  description: "The body of an error. The header `Skep-Error` has its code.",
  type: "object",
  properties: { message: { type: "string" } },
  required: ["message"],
};

function successOf({ traits }: Route, schema: Schema | undefined): Operation["responses"][string] {
  if (traits.includes("upgrades"))
    return {
      description: "The connection is upgraded. Send `Connection: Upgrade` and `Upgrade: tcp`.",
    };
  if (!traits.includes("streams"))
    return { description: "Success.", content: schema && { "application/json": { schema } } };
  return schema
    ? { description: "Lines of JSON.", content: { "application/x-ndjson": { schema } } }
    : { description: "A stream of bytes.", content: { "application/octet-stream": {} } };
}

function operationOf(
  { key, comment, query, body, response }: Row,
  schemas: Rows["schemas"],
): Operation {
  const route: Route = SKEP_ROUTES[key as keyof typeof SKEP_ROUTES];
  const [, operationId, description] = /^(\w+): (.+)$/s.exec(comment) ?? [];
  assert(operationId && description, `${key} needs a comment "operationId: Description."`);
  const resolve = (schema: Schema = {}): Schema =>
    schemas[schema.$ref?.split("/").at(-1) ?? ""] ?? schema;
  const { properties = {}, required = [] } = resolve(query);
  const inPath = [...key.matchAll(/:(\w+)/g)].map(([, name = ""]): Parameter => ({
    name,
    in: "path",
    required: true,
    schema: { type: "string" },
  }));
  const inQuery = Object.entries(properties).map(
    ([name, { description: text, ...schema }]): Parameter => ({
      name,
      in: "query",
      description: text,
      required: required.includes(name),
      ...(resolve(schema).items && { explode: false }),
      schema,
    }),
  );
  const refusal = { "application/json": { schema: { $ref: "#/components/schemas/Refusal" } } };
  return {
    operationId,
    description,
    "x-skep-role": route.right.role,
    ...(route.right.members && { "x-skep-team-role": route.right.members.role }),
    parameters: [...inPath, ...inQuery],
    requestBody: body && {
      required: resolve(body).required !== undefined,
      content: { "application/json": { schema: body } },
    },
    responses: {
      [statusOf(route)]: successOf(route, response),
      default: { description: "An error.", content: refusal },
    },
  };
}

/** The document. It leaves out the types of whole queries, which have become parameters. */
export function documentOf({ rows, schemas }: Rows): OpenApi {
  const paths: Record<string, Record<string, Operation>> = {};
  for (const row of rows) {
    const { method, path } = splitKey(row.key);
    (paths[path.replace(/:(\w+)/, "{$1}")] ??= {})[method.toLowerCase()] = operationOf(
      row,
      schemas,
    );
  }
  const text = JSON.stringify([paths, schemas]);
  const used = Object.entries({ ...schemas, Refusal: REFUSAL })
    .filter(([name]) => text.includes(`/schemas/${name}"`))
    .toSorted(([a], [b]) => (a < b ? -1 : 1));
  const components = { securitySchemes: SECURITY_SCHEMES, schemas: Object.fromEntries(used) };
  return { ...HEAD, paths, components };
}
