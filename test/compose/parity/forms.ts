/** The ways to write each key, and the specification that they must cover. */
import fs from "node:fs";
import { parse } from "yaml";

/** One way to write `key`: `text` is what follows its colon. `SELF` in it stands for the name of its service or object. */
export interface Form {
  readonly key: string;
  readonly text: string;
}

function read(name: string): readonly Form[] {
  const text = fs.readFileSync(new URL(name, import.meta.url), "utf8");
  return [...text.matchAll(/^(\w+): (.*)$/gm)].map((match) => ({
    key: match[1]!,
    text: match[2]!,
  }));
}

export const SERVICE_FORMS = read("service-forms.txt");
export const OBJECT_FORMS = read("object-forms.txt");

interface Schema {
  readonly $ref?: string;
  readonly $defs?: Record<string, Schema>;
  readonly definitions?: Record<string, Schema>;
  readonly properties?: Record<string, Schema>;
  readonly patternProperties?: Record<string, Schema>;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
}

/** The JSON schema of the specification, which Compose's program contains as text. */
function schemaIn(program: string): Schema {
  const bytes = fs.readFileSync(program);
  const id = bytes.indexOf('"$id": "compose_spec.json"');
  if (id < 0) throw new Error(`${program} does not contain the specification's schema`);
  return JSON.parse(
    bytes.toString("utf8", bytes.lastIndexOf("{", id), bytes.indexOf("\n}", id) + 2),
  );
}

/** The keys of services and objects, at any depth, that the specification has and no form uses. */
export function keysWithoutForm(program: string): readonly string[] {
  const root = schemaIn(program);
  const definitions = root.$defs ?? root.definitions ?? {};
  const missing = (schema: Schema, values: readonly unknown[], path: string): readonly string[] => {
    const maps = values.filter((one) => one?.constructor === Object) as Record<string, unknown>[];
    const others = schema.$ref
      ? [definitions[schema.$ref.split("/").at(-1)!]!]
      : (schema.oneOf ?? []);
    return [
      ...others.flatMap((other) => missing(other, values, path)),
      ...(schema.items ? missing(schema.items, values.filter(Array.isArray).flat(), path) : []),
      ...Object.values(schema.patternProperties ?? {}).flatMap((any) =>
        missing(any, maps.flatMap(Object.values), `${path}.*`),
      ),
      ...Object.entries(schema.properties ?? {}).flatMap(([key, inner]) => {
        const given = maps.filter((map) => key in map).map((map) => map[key]);
        return given.length === 0 ? [`${path}.${key}`] : missing(inner, given, `${path}.${key}`);
      }),
    ];
  };
  const services = SERVICE_FORMS.map(({ key, text }) => parse(`{ ${key}: ${text} }`));
  const objects = (kind: string) =>
    OBJECT_FORMS.filter(({ key }) => key === `${kind}s`).map(({ text }) => parse(text));
  return [
    ...missing(definitions["service"]!, services, "service"),
    ...["network", "volume", "secret", "config"].flatMap((kind) =>
      missing(definitions[kind]!, objects(kind), kind),
    ),
  ];
}
