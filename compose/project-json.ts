/** A parsed project as JSON, on its way from a client to a manager. */
import { resolved, type Schema } from "../contract/routes/openapi.ts";
import { invalid } from "../lib/errors.ts";
import { isTree } from "../lib/json-tree.ts";
import type { Stack } from "./load.ts";

/** Changes whenever a manager would misread what a client sends. */
const FORMAT = 1;

/** Maps and sets become lists. The contents of files come last, because a file may be in two secrets. */
export function projectJson(stack: Stack): string {
  const { builds: _, allBuilds: __, ...rest } = stack;
  const sent = { ...rest, warnings: [] };
  const contents = new Map<Uint8Array, number>();
  const project = JSON.stringify(sent, function (this: object, key, json) {
    // Read the original value: in `json`, a Buffer has already been converted by its `toJSON`.
    const value: unknown = Reflect.get(this, key);
    if (value instanceof Map || value instanceof Set) return [...value];
    if (!(value instanceof Uint8Array)) return json;
    if (!contents.has(value)) contents.set(value, contents.size);
    return contents.get(value);
  });
  const texts = [...contents.keys()].map((bytes) => Buffer.from(bytes).toString("base64"));
  return `{"format":${FORMAT},"project":${project},"contents":${JSON.stringify(texts)}}`;
}

/** Checks a value of the JSON, and returns what it stands for. */
type Read = (value: unknown, path: string) => unknown;

function refuse(path: string): never {
  throw invalid(`invalid Project: ${path} is missing or has the wrong type`);
}

const ofType =
  (type: string): Read =>
  (value, path) =>
    typeof value === type ? value : refuse(path);
const [text, number, flag] = [ofType("string"), ofType("number"), ofType("boolean")];
const optional =
  (read: Read): Read =>
  (value, path) =>
    value === undefined ? value : read(value, path);
const list =
  (read: Read) =>
  (value: unknown, path: string): unknown[] =>
    Array.isArray(value) ? value.map((one, at) => read(one, `${path}[${at}]`)) : refuse(path);
const map =
  (read: Read): Read =>
  (value, path) =>
    new Map(
      list(list((one) => one))(value, path).map((entry) => {
        const [key, one] = entry as readonly unknown[];
        return [text(key, path), read(one, path)];
      }),
    );
/** Checks the named fields, or all with `each`. Other fields stay as they are. */
const object =
  (fields: Readonly<Record<string, Read>>, each?: Read): Read =>
  (value, path) => {
    if (!isTree(value)) refuse(path);
    const read = Object.entries(fields).flatMap(([key, field]) => {
      const one = field(value[key], `${path}.${key}`);
      return one === undefined ? [] : [[key, one]];
    });
    for (const [key, one] of each ? Object.entries(value) : []) each?.(one, `${path}.${key}`);
    return { ...value, ...Object.fromEntries(read) };
  };

/** Checks only the types, on which the planner relies. The API validates each spec that is written. */
function checkTypes(value: unknown, given: Schema, path: string): void {
  const { type, items, properties = {}, additionalProperties } = resolved(given);
  if (value === null || typeof type !== "string") return;
  if (type === "array")
    list((one, at) => checkTypes(one ?? refuse(at), items ?? {}, at))(value, path);
  else if (type !== "object") ofType(type === "integer" ? "number" : type)(value, path);
  else
    for (const [key, one] of Object.entries(isTree(value) ? value : refuse(path))) {
      const schema = Object.hasOwn(properties, key) ? properties[key] : additionalProperties;
      if (isTree(schema)) checkTypes(one, schema, `${path}.${key}`);
    }
}

const described =
  (name: string): Read =>
  (value, path) => {
    checkTypes(value ?? refuse(path), { $ref: `#/components/schemas/${name}` }, path);
    return value;
  };

function projectReader(contents: readonly Uint8Array[]): Read {
  const bytes: Read = (value, path) => contents[Number(number(value, path))] ?? refuse(path);
  const texts = list(text);
  const labels = object({}, text);
  const spec: Read = (value, path) =>
    object({ Name: text, TaskTemplate: object({}) })(described("ServiceSpec")(value, path), path);
  const place = object({ file: text, line: number, column: number });
  const named = { key: text, name: text, isExternal: flag, labels };
  const files = list(object({ ...named, data: bytes }));
  const path = { path: text, shown: text, volume: text };
  const entries = optional(list(object({ Path: text, Mode: number, UID: number, GID: number })));
  return object({
    name: text,
    files: list(object({ path: text, bytes })),
    inputs: optional(
      object({
        Directory: text,
        Profiles: texts,
        AllowPrivileged: flag,
        Variables: object({}, labels),
        Texts: labels,
        Paths: optional(object({}, object({ Files: entries, Directories: entries }))),
      }),
    ),
    services: list(spec),
    unselected: optional(list(spec)),
    profiles: optional(map(texts)),
    keys: optional(map(object({ without: optional(spec) }))),
    shortPaths: optional((value, at) => new Set(texts(value, at))),
    refusedAddresses: optional(
      list(object({ service: text, problem: object({ message: text, at: place }) })),
    ),
    recipes: optional(map(text)),
    networks: list(object({ ...named, create: object({}) })),
    secrets: files,
    configs: files,
    compose: optional(
      object({
        directories: list(object({ ...path, subpaths: texts })),
        notes: texts,
        writable: list(object({ ...path, secret: text })),
        plain: object({ services: list(spec), secrets: files }),
        source: optional(
          object({
            services: list(spec),
            relativePaths: map(place),
            inactiveMounts: list(described("Mount")),
          }),
        ),
      }),
    ),
    inferred: optional(map(texts)),
    restartsWith: optional(map(texts)),
    // The client has shown them.
    warnings: () => [],
    places: map(place),
  });
}

function parse(sent: string): unknown {
  try {
    return JSON.parse(sent);
  } catch {
    // The parser's message could quote a secret.
    throw invalid("invalid Project: it is no JSON");
  }
}

/**
 * Reads what {@link projectJson} has written for the stack `name`. That takes long for a large one, so it needs a thread.
 * @throws SwarmError `invalid`
 */
export function readProject(name: string, sent: string): Stack {
  const json = parse(sent);
  if (!isTree(json) || json["format"] !== FORMAT)
    throw invalid("this manager cannot read the Project of that client. Next: swarm upgrade");
  const decoded: Read = (value, path) => Buffer.from(String(text(value, path)), "base64");
  const contents = list(decoded)(json["contents"], "contents") as readonly Uint8Array[];
  const stack = projectReader(contents)(json["project"], "project") as Stack;
  if (stack.name !== name)
    throw invalid(`invalid Project: it describes stack ${stack.name}, not ${name}`);
  return stack;
}
