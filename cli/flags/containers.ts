/** The values of `--sidecar`, `--pre-start`, `--post-start` and `--pre-stop`. */
import type { Mount } from "../../contract/api/service-types.ts";
import { parseBytes, parseCpus } from "../../lib/units.ts";
import { splitWords } from "../../lib/words.ts";
import { fieldFlag, needValue, parseFields } from "./fields.ts";
import type { FileReference } from "./references.ts";

function parseVolume(text: string): Mount {
  const [, Source, Target, mode] = /^(?:([\w/{][^:]*):)?(\/[^:]*)(?::(ro|rw))?$/.exec(text) ?? [];
  if (Target === undefined)
    throw new Error("write volume=[SOURCE:]TARGET[:ro], with absolute paths");
  return {
    Type: Source?.startsWith("/") ? "bind" : "volume",
    ...(Source && { Source }),
    Target,
    ...(mode === "ro" && { ReadOnly: true }),
  };
}

function parseFile(text: string): FileReference {
  const [, source = "", Name = source] = /^([^:]+)(?::(.+))?$/.exec(text) ?? [];
  if (source === "") throw new Error("write a secret or config as NAME[:TARGET]");
  return { source, file: { Name, UID: "0", GID: "0", Mode: 0o444 } };
}

const PARSERS = {
  name: String,
  image: String,
  command: splitWords,
  entrypoint: splitWords,
  env: String,
  user: String,
  workdir: String,
  volume: parseVolume,
  secret: parseFile,
  config: parseFile,
  "secret-env": String,
  "health-cmd": String,
  stop: String,
  "limit-cpu": parseCpus,
  "limit-memory": parseBytes,
  "reserve-cpu": parseCpus,
  "reserve-memory": parseBytes,
} as const;

type Parsed = keyof typeof PARSERS;

/** The values of each field that was given. Where only one applies, it is the last. */
export type ContainerFields = {
  readonly [K in Parsed]?: readonly ReturnType<(typeof PARSERS)[K]>[];
} & {
  readonly [K in "privileged" | "essential" | "per-replica" | "no-volumes"]?: readonly boolean[];
};

type Keys = readonly (keyof ContainerFields)[];

const HOOK_FIELDS: Keys = ["command", "env", "user", "workdir", "privileged"];
const SHARED: Keys = [
  "image",
  ...HOOK_FIELDS,
  "entrypoint",
  "volume",
  "secret",
  "config",
  "secret-env",
];
const STEP_FIELDS: Keys = [...SHARED, "per-replica", "no-volumes"];
const SIDECAR_FIELDS: Keys = [
  "name",
  ...SHARED,
  "health-cmd",
  "stop",
  "essential",
  "limit-cpu",
  "limit-memory",
  "reserve-cpu",
  "reserve-memory",
];

function readFields(text: string, keys: readonly string[]): ContainerFields {
  const fields: Record<string, unknown[]> = {};
  for (const [key, value] of parseFields(text)) {
    if (!keys.includes(key))
      throw new Error(
        `unknown field '${key}': use ${keys.join(", ")}, and put a field that has a comma in double quotes`,
      );
    (fields[key] ??= []).push(
      key in PARSERS ? PARSERS[key as Parsed](needValue(key, value)) : fieldFlag(key, value),
    );
  }
  return fields;
}

export function parseSidecar(text: string): ContainerFields {
  const fields = readFields(text, SIDECAR_FIELDS);
  if (!fields.name?.at(-1)) throw new Error("a sidecar needs a name: name=NAME,image=IMAGE");
  return fields;
}

/** A command, or fields. An empty text gives nothing. */
function commandOrFields(text: string, keys: Keys): readonly ContainerFields[] {
  if (text === "") return [];
  const fields = /^"?[\w-]+[=,]/.test(text)
    ? readFields(text, keys)
    : { command: [splitWords(text)] };
  if (!(fields.command?.at(-1)?.[0] || fields.entrypoint?.at(-1)?.[0] || fields.image?.at(-1)))
    throw new Error("the command is missing");
  return [fields];
}

export function parseStep(text: string): readonly ContainerFields[] {
  return commandOrFields(text, STEP_FIELDS);
}

export function parseHook(text: string): readonly ContainerFields[] {
  return commandOrFields(text, HOOK_FIELDS);
}
