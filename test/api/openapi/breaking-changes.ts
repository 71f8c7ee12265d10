/** Compares two OpenAPI documents from the point of view of a client of the older one. */
import type { OpenApi, Operation, Schema } from "../../../contract/routes/openapi.ts";

type Pair<T> = readonly [old: T, now: T];
type Content = Operation["responses"][string]["content"];

interface Context {
  readonly documents: Pair<OpenApi>;
  /** A request may come to allow more values, and a response fewer. */
  readonly isRequest: boolean;
}

const ROLES = ["viewer", "operator", "admin"];

/** The alternatives of a schema, each with one type, and with a constant as an enum. */
function variantsOf(document: OpenApi, schema: Schema & { const?: string }): readonly Schema[] {
  const named = document.components.schemas[schema.$ref?.split("/").at(-1) ?? ""];
  if (named) return variantsOf(document, named);
  if (schema.anyOf) return schema.anyOf.flatMap((one) => variantsOf(document, one));
  const values = schema.const === undefined ? schema.enum : [schema.const];
  return [schema.type].flat().map((type) => ({ ...schema, type, enum: values }));
}

function* ofFields(at: string, [old, now]: Pair<Schema>, context: Context): Iterable<string> {
  for (const [name, schema] of Object.entries(old.properties ?? {})) {
    const kept = now.properties?.[name];
    if (kept) yield* ofSchema(`${at}.${name}`, [schema, kept], context);
    else if (!schema.deprecated) yield `${at}.${name}: removed`;
  }
  const [needed, given] = context.isRequest ? [now, old] : [old, now];
  for (const name of needed.required ?? [])
    if (now.properties?.[name] && !given.required?.includes(name))
      yield `${at}.${name}: now ${context.isRequest ? "required" : "optional"}`;
}

function isNarrower([old, now]: Pair<Schema>): boolean {
  return (
    (now.minimum ?? -Infinity) > (old.minimum ?? -Infinity) ||
    (now.maximum ?? Infinity) < (old.maximum ?? Infinity) ||
    (now.enum !== undefined && old.enum === undefined)
  );
}

function* ofVariant(at: string, [old, now]: Pair<Schema>, context: Context): Iterable<string> {
  for (const value of old.enum ?? [])
    if (now.enum?.includes(value) === false) yield `${at}: value ${value} removed`;
  if (context.isRequest && isNarrower([old, now])) yield `${at}: accepts fewer values`;
  if (old.contentEncoding && old.contentEncoding !== now.contentEncoding)
    yield `${at}: encoding changed`;
  for (const key of ["items", "additionalProperties"] as const)
    if (old[key]) yield* ofSchema(`${at}[]`, [old[key], now[key] ?? {}], context);
  yield* ofFields(at, [old, now], context);
}

function sharedFields(a: Schema, b: Schema): number {
  return Object.keys(a.properties ?? {}).filter((name) => b.properties?.[name]).length;
}

/** Each variant that one side may send needs a compatible variant on the side that reads it. Reports the most similar one. */
function* ofSchema(at: string, [old, now]: Pair<Schema>, context: Context): Iterable<string> {
  const { documents, isRequest } = context;
  const [before, after] = [variantsOf(documents[0], old), variantsOf(documents[1], now)];
  for (const sent of isRequest ? before : after) {
    const results = (isRequest ? after : before)
      .filter(
        ({ type }) => !type || type === sent.type || (type === "number" && sent.type === "integer"),
      )
      .toSorted((a, b) => sharedFields(b, sent) - sharedFields(a, sent))
      .map((read) => [...ofVariant(at, isRequest ? [sent, read] : [read, sent], context)]);
    if (results.every(({ length }) => length > 0)) yield* results[0] ?? [`${at}: type changed`];
  }
}

function* ofContent(at: string, [old, now]: Pair<Content>, context: Context): Iterable<string> {
  for (const [type, { schema = {} }] of Object.entries(old ?? {})) {
    if (now?.[type]) yield* ofSchema(at, [schema, now[type].schema ?? {}], context);
    else yield `${at}: ${type} removed`;
  }
}

function parametersOf({ parameters }: Operation): Schema {
  return {
    properties: Object.fromEntries(parameters.map(({ name, schema }) => [name, schema])),
    required: parameters.filter(({ required }) => required).map(({ name }) => name),
  };
}

function* ofOperation([old, now]: Pair<Operation>, documents: Pair<OpenApi>): Iterable<string> {
  const request = { documents, isRequest: true };
  if (old.operationId && old.operationId !== now.operationId) yield "operation ID: changed";
  if (ROLES.indexOf(now["x-skep-role"]) > ROLES.indexOf(old["x-skep-role"])) yield "role: stricter";
  yield* ofFields("parameters", [parametersOf(old), parametersOf(now)], request);
  if (now.requestBody?.required && !old.requestBody?.required) yield "body: now required";
  yield* ofContent("body", [old.requestBody?.content, now.requestBody?.content], request);
  for (const [status, { content }] of Object.entries(old.responses)) {
    const kept = now.responses[status];
    if (kept) yield* ofContent(status, [content, kept.content], { documents, isRequest: false });
    else yield `${status}: removed`;
  }
}

/**
 * The changes from `old` to `now` that can break a client. New routes, optional inputs, fields and enum values do not,
 * nor does the removal of a field that `old` marks as deprecated.
 */
export function breakingChanges(old: OpenApi, now: OpenApi): readonly string[] {
  return Object.entries(old.paths).flatMap(([path, operations]) =>
    Object.entries(operations).flatMap(([method, operation]) => {
      const kept = now.paths[path]?.[method];
      const changes = kept ? [...ofOperation([operation, kept], [old, now])] : ["route: removed"];
      return changes.map((change) => `${method.toUpperCase()} ${path} ${change}`);
    }),
  );
}
