/** The OpenAPI document that `npm run codegen` generates from skep.ts. */
import document from "./openapi.json" with { type: "json" };
import { splitKey } from "./route.ts";

/** The keywords of JSON Schema that the document uses. */
export interface Schema {
  readonly $ref?: string;
  readonly description?: string;
  readonly deprecated?: boolean;
  readonly type?: string | readonly string[];
  readonly enum?: readonly string[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly contentEncoding?: string;
  readonly items?: Schema;
  readonly anyOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema;
  readonly required?: readonly string[];
}

export interface Parameter {
  readonly name: string;
  readonly in: "path" | "query";
  readonly description?: string;
  readonly required?: boolean;
  readonly schema: Schema;
}

type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

export interface Operation {
  readonly operationId: string;
  readonly description: string;
  readonly "x-skep-role": string;
  readonly "x-skep-team-role"?: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<string, { description: string; content?: Content }>>;
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

export const OPENAPI = document as unknown as OpenApi;

/** The operation for a key of the route table; undefined for Docker's routes. */
export function operationOf(key: string): Operation | undefined {
  const { method, path } = splitKey(key);
  return OPENAPI.paths[path.replace(/:(\w+)/, "{$1}")]?.[method.toLowerCase()];
}

/** The schema that `schema` refers to, or itself. */
export function resolved(schema: Schema): Schema {
  return OPENAPI.components.schemas[schema.$ref?.split("/").at(-1) ?? ""] ?? schema;
}
