/** Reads the comments and types in the table of Skep's routes. */
import assert from "node:assert/strict";
import {
  createFormatter,
  createParser,
  createProgram,
  DEFAULT_CONFIG,
  SchemaGenerator,
  ts,
} from "ts-json-schema-generator";
import type { Schema } from "../../contract/routes/openapi.ts";

/** A row of the table, with the JSON Schemas of its `Shape`. */
export interface Row extends Partial<Record<"query" | "body" | "response", Schema>> {
  readonly key: string;
  readonly comment: string;
}

export interface Rows {
  readonly rows: readonly Row[];
  /** The exported types that the rows refer to, by name. */
  readonly schemas: Readonly<Record<string, Schema>>;
}

/** Adapts the generator's draft 7 to OpenAPI 3.1. A number is an integer unless it is tagged `@format double`. */
function adapted(key: string, value: unknown): unknown {
  if (key === "$ref") return String(value).replace("#/definitions/", "#/components/schemas/");
  // The generator closes mapped types, such as `Partial<T>`, whatever its configuration says.
  if (key === "additionalProperties" && value === false) return undefined;
  if (typeof value !== "object" || value === null) return value;
  const { type, format, deprecated } = value as Record<string, unknown>;
  if (typeof deprecated === "string")
    Object.assign(value, { deprecated: true, description: deprecated });
  return type === "number" && !format ? { ...value, type: "integer", format: "int64" } : value;
}

/** The rows of the table in the file at `path`. */
export function readRows(path: string): Rows {
  // Later versions may add fields, so no object is closed.
  const config = {
    ...DEFAULT_CONFIG,
    path,
    skipTypeCheck: true,
    topRef: false,
    additionalProperties: true,
  };
  const program = createProgram(config);
  const generator = new SchemaGenerator(
    program,
    createParser(program, config),
    createFormatter(config),
    config,
  );
  const rows: Row[] = [];
  const schemas: Record<string, Schema> = {};
  const shapeOf = (type: ts.Node): Schema["properties"] => {
    const text = JSON.stringify(generator.createSchemaFromNodes([type]));
    const root = JSON.parse(text, adapted) as Schema & { definitions: Record<string, Schema> };
    for (const [name, schema] of Object.entries(root.definitions))
      assert.deepEqual((schemas[name] ??= schema), schema, `two types are called ${name}`);
    return root.properties;
  };
  const visit = (node: ts.Node): void => {
    if (!ts.isPropertyAssignment(node) || !ts.isCallExpression(node.initializer))
      return ts.forEachChild(node, visit);
    const [type] = node.initializer.typeArguments ?? [];
    const comment = ts.getTextOfJSDocComment(ts.getJSDocCommentsAndTags(node)[0]?.comment) ?? "";
    rows.push({ key: node.name.getText().slice(1, -1), comment, ...(type && shapeOf(type)) });
  };
  visit(program.getSourceFile(path) ?? assert.fail(`cannot read ${path}`));
  return { rows, schemas };
}
