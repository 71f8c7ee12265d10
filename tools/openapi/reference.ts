/** Renders the OpenAPI document as a page of the manual. */
import type { OpenApi, Operation, Schema } from "../../contract/routes/openapi.ts";

const HEAD = `# API reference

<!-- Generated from contract/routes/skep.ts by \`npm run codegen\`. Do not edit. -->

The routes that Skep adds to Docker's API. [HTTP API](api.md) has the rules that they share. A name that ends with \`?\` is optional.`;

function typeText({ $ref, anyOf, items, additionalProperties, enum: words, type }: Schema): string {
  const name = $ref?.split("/").at(-1);
  if (name) return `[${name}](#${name.toLowerCase()})`;
  if (anyOf) return anyOf.map(typeText).join(" or ");
  if (items) return `list of ${typeText(items)}`;
  if (additionalProperties) return `map of ${typeText(additionalProperties)}`;
  return words?.map((word) => `\`${word}\``).join(", ") ?? [type].flat().join(" or ");
}

function rowOf(name: string, isRequired: boolean | undefined, schema: Schema): string {
  const text = (schema.deprecated ? "Deprecated. " : "") + (schema.description ?? "");
  const cell = text.replaceAll("\n", " ").replaceAll("|", String.raw`\|`);
  return `| \`${name}${isRequired ? "" : "?"}\` | ${typeText(schema)} | ${cell} |`;
}

/** A row for each field, also of nested objects that have no name. */
function rowsOf({ properties = {}, required, items, anyOf }: Schema, path = ""): string[] {
  if (items) return rowsOf(items, `${path}[]`);
  if (anyOf) return anyOf.flatMap((one) => rowsOf(one, path));
  return Object.entries(properties).flatMap(([key, schema]) => {
    const name = path ? `${path}.${key}` : key;
    return [rowOf(name, required?.includes(key), schema), ...rowsOf(schema, name)];
  });
}

function tableOf(title: string, rows: readonly string[]): string {
  return rows.length === 0 ? "" : [`| ${title} | type | |`, "|---|---|---|", ...rows].join("\n");
}

function operationParts(operation: Operation): readonly string[] {
  const body = operation.requestBody?.content["application/json"]?.schema;
  const [status, success] = Object.entries(operation.responses)[0] ?? [];
  const response = Object.values(success?.content ?? {})[0]?.schema;
  const query = operation.parameters
    .filter((one) => one.in === "query")
    .map(({ name, required, schema, description }) =>
      rowOf(name, required, { ...schema, description }),
    );
  const facts = [
    `Role: ${operation["x-skep-role"]}${operation["x-skep-team-role"] ? `, or a team's ${operation["x-skep-team-role"]} for what it owns` : ""}.`,
    body && `Body: ${typeText(body)}.`,
    `Response: ${status}${response ? `, ${typeText(response)}` : ""}.`,
    success?.description !== "Success." && success?.description,
  ];
  return [
    operation.description,
    facts.filter(Boolean).join(" "),
    tableOf("query", query),
    tableOf("body", rowsOf(body ?? {})),
    tableOf("response", rowsOf(response ?? {})),
  ];
}

/** The page in Markdown. */
export function referenceOf({ paths, components }: OpenApi): string {
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, operation]) => [
      `### ${method.toUpperCase()} ${path}`,
      ...operationParts(operation),
    ]),
  );
  const types = Object.entries(components.schemas).flatMap(([name, schema]) => [
    `### ${name}`,
    schema.description,
    tableOf("field", rowsOf(schema)) || `Type: ${typeText(schema)}.`,
  ]);
  return `${[HEAD, "## Routes", ...routes, "## Types", ...types].filter(Boolean).join("\n\n")}\n`;
}
