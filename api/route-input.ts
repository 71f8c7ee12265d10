/** Validates the queries and bodies of Skep's own routes against their schemas. */
import { OPENAPI, operationOf, resolved, type Schema } from "../contract/routes/openapi.ts";
import type { BodyOf, ParamsOf, QueryOf, RouteKey } from "../contract/routes/table.ts";
import { pageNotFound } from "./api-version.ts";
import { JsonObject } from "./json-object.ts";
import { badRequest } from "./request-error.ts";

/** `T` as Go would decode it: an absent field is empty, 0 or false. Only an object can stay undefined. */
export type Decoded<T> = { readonly [K in keyof T & string]: DecodedField<NonNullable<T[K]>> };
type DecodedField<T> = T extends string
  ? T | ""
  : T extends number | boolean | readonly string[]
    ? T
    : T extends readonly (infer Item)[]
      ? readonly Decoded<Item>[]
      : string extends keyof T
        ? T
        : Decoded<T> | undefined;

/** The validated parts of a request. Docker's routes read theirs themselves, with Docker's rules and messages. */
export type RouteInput<K extends RouteKey> = K extends `${string} /skep/${string}`
  ? ParamsOf<K> & { readonly query: Decoded<QueryOf<K>>; readonly body: Decoded<BodyOf<K>> }
  : unknown;

function textField(json: JsonObject, key: string, schema: Schema): string {
  const text = json.text(key);
  if (schema.contentEncoding === "base64") json.bytes(key);
  if (text !== "" && schema.enum?.includes(text) === false)
    throw badRequest(`invalid ${key}: "${text}": use ${schema.enum.join(", ")}`);
  return text;
}

/** The fields of a service spec depend on the version of Docker's API, so its translator validates it. */
const isServiceSpec = (schema: Schema): boolean =>
  schema === OPENAPI.components.schemas["ServiceRequest"];

function field(json: JsonObject, key: string, schema: Schema): unknown {
  if (isServiceSpec(schema)) return undefined;
  if (schema.type === "string") return textField(json, key, schema);
  if (schema.type === "boolean") return json.flag(key) ?? false;
  if (schema.type === "number") return json.number(key);
  if (schema.type === "integer")
    return schema.minimum === 0 ? json.unsigned(key) : json.integer(key);
  if (schema.additionalProperties) return json.map(key);
  if (schema.items) {
    const item = resolved(schema.items);
    return item.type === "string"
      ? json.texts(key)
      : json.list(key).map((one) => fields(one, item));
  }
  const inner = json.object(key);
  return inner && fields(inner, schema);
}

function fields(json: JsonObject, { properties = {} }: Schema): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(properties).map(([key, schema]) => [key, field(json, key, resolved(schema))]),
  );
}

/** Parses a boolean. Unlike Docker, this does not take an unknown word for true: `force=off` would delete data. */
function flag(name: string, text: string): boolean {
  if (/^(?:1|t|true|y|yes|on)$/i.test(text.trim())) return true;
  if (/^(?:0|f|false|n|no|none|off|)$/i.test(text.trim())) return false;
  throw badRequest(`invalid ${name} "${text}": use true or false`);
}

function parameter(name: string, text: string, schema: Schema): unknown {
  if (schema.type === "boolean") return flag(name, text);
  if (schema.type === "array") return text.split(",").filter((item) => item !== "");
  if (schema.type === "string") return textField(new JsonObject({ [name]: text }), name, schema);
  if (/^\d{0,15}$/.test(text) && Number(text) <= (schema.maximum ?? Infinity)) return Number(text);
  const bound = schema.maximum === undefined ? "" : ` up to ${schema.maximum}`;
  throw badRequest(`invalid ${name} "${text}": use a whole number${bound}`);
}

function checkPresent(name: string, value: unknown): void {
  if (value === "" || (Array.isArray(value) && value.length === 0))
    throw badRequest(`${name} is required and must not be empty`);
}

/** The {@link RouteInput} of a request to the route `key`. Throws 400, and 404 for an empty path parameter. */
export function readInput(
  key: RouteKey,
  request: { readonly params: object; readonly query: URLSearchParams; readonly body: JsonObject },
): unknown {
  const operation = operationOf(key);
  if (!operation) return undefined;
  if (Object.values(request.params).includes("")) throw pageNotFound();
  const query: Record<string, unknown> = {};
  for (const { name, in: place, required, schema } of operation.parameters) {
    if (place !== "query") continue;
    const text = request.query.get(name) ?? "";
    if (required) checkPresent(name, text);
    query[name] = parameter(name, text, resolved(schema));
  }
  const schema = resolved(operation.requestBody?.content["application/json"]?.schema ?? {});
  if (isServiceSpec(schema)) return { ...request.params, query };
  const body = fields(request.body, schema);
  for (const name of schema.required ?? []) checkPresent(name, body[name]);
  return { ...request.params, query, body };
}
