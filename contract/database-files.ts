/** Tells whether the database servers of two services may use the same files, also if a template names their storage. */
import { ID_LENGTH } from "../lib/ids.ts";
import type { ServiceSpec } from "./api/service-types.ts";
import { databasesIn, keyOn, type DataDirectory } from "./database.ts";
import { isNamedBy } from "./views/storage.ts";

export interface ServerFiles {
  /** The database, such as `PostgreSQL`. */
  readonly kind: string;
  /** As the spec has it. */
  readonly source: string;
  /**
   * Equal for the same files on one node. It keeps the template actions (`{{…}}`) whose values the spec does not tell,
   * such as a node's name.
   */
  readonly key: string;
  readonly directory: DataDirectory;
}

const ACTION = /\{\{(?:-\s)?([^{}]*?)(?:\s-)?\}\}/g;
const LABEL = /^\.Service\.Labels\.(\w+)$|^index\s+\.Service\.Labels\s+["`]([^"`\\]*)["`]$/;
/** Stands for any slot number: scaling down may keep any slots, so the count of replicas does not tell which exist. */
const SLOT = "{{.Task.Slot}}";
/** An action that differs between any two services. */
const OWN_ACTION = /\{\{[^{}]*\.(Service\.|Task\.(ID|Name))/;
const ID = `[a-z0-9]{${ID_LENGTH}}`;
/** No node can mount a longer source, so longer labels and keys are not compared in full. */
const SOURCE_MAX = 4_096;

const hasAction = (text: string): boolean => text.includes("{{");

/** `source` with the service's name and labels, and with one spelling of each other action. */
function withServiceFields(source: string, { Name = "", Labels }: ServiceSpec): string {
  return source.replace(ACTION, (_, spaced: string) => {
    const body = spaced.trim();
    if (body === ".Service.Name") return Name;
    if (body === ".Task.Name") return `${Name}.${SLOT}.{{.Task.ID}}`;
    const [, field, label = field] = LABEL.exec(body) ?? [];
    if (label === undefined) return `{{${body}}}`;
    return Labels && Object.hasOwn(Labels, label) ? (Labels[label] ?? "").slice(0, SOURCE_MAX) : "";
  });
}

const known = new WeakMap<ServiceSpec, readonly ServerFiles[]>();

/** The files of the known database servers in all replicas of a service. Those on a volume with a device are listed under both names. */
export function serverFilesOf(spec: ServiceSpec): readonly ServerFiles[] {
  return known.getOrInsertComputed(spec, () =>
    databasesIn(spec).flatMap(({ name: kind, data }) => {
      if (!data) return [];
      return [data.source, data.device].filter(Boolean).map((name) => {
        const key = `${kind} ${keyOn(withServiceFields(name, spec), data)}`;
        return { kind, source: data.source, key, directory: data };
      });
    }),
  );
}

/** The actions whose values have a known form. All slot actions in one key have the same value. */
const FORMS = /(\{\{\.(?:Task\.Slot|(?:Service|Task)\.ID)\}\})/;
/** The other actions and the text between them, which a condition may leave out. One wildcard for all bounds the backtracking. */
const ANY_TEXT = /\{\{(?!\.(?:Task\.Slot|(?:Service|Task)\.ID)\}\}).*\}\}/s;

/**
 * Whether the key `template` may expand to `key`. If both have actions, those about the node must match literally,
 * since the two servers are on one node.
 */
function mayBecome(template: string, key: string): boolean {
  if (!hasAction(template) || template.length > 2 * SOURCE_MAX || !isNamedBy(template, key))
    return false;
  let hasSlot = false;
  const patternOf = (part: string): string => {
    if (part !== SLOT) return FORMS.test(part) ? ID : RegExp.escape(part);
    if (hasSlot) return "\\k<slot>";
    hasSlot = true;
    // A global service has its node's ID as its slot, and a key has `*` for a number that may be a version.
    return `(?<slot>\\d{1,9}|\\*|${ID})`;
  };
  const texts = hasAction(key) ? [template] : template.split(ANY_TEXT);
  const pattern = texts.map((text) => text.split(FORMS).map(patternOf).join("")).join(".*");
  return new RegExp(`^${pattern}$`, "s").test(key);
}

/** Whether servers of two services on one node may both use these files. */
export function mayBeSame({ key: a }: ServerFiles, { key: b }: ServerFiles): boolean {
  return a === b ? !OWN_ACTION.test(a) : mayBecome(a, b) || mayBecome(b, a);
}

/** The source of `spec` on which both may have a server if they run on one node; undefined if there is none. */
export function commonSource(spec: ServiceSpec, other: ServiceSpec): string | undefined {
  const theirs = serverFilesOf(other);
  return serverFilesOf(spec).find((a) => theirs.some((b) => mayBeSame(a, b)))?.source;
}

/** The keys under which a server of `files` is indexed, for {@link rivalKeysOf}. */
export function serverKeysOf(files: readonly ServerFiles[]): readonly string[] {
  const keys = files.flatMap(({ kind, key }) => [kind, hasAction(key) ? `${kind} {{` : key]);
  return [...new Set(keys)];
}

/** Every server that may use one of `files` is indexed under one of these keys. */
export function rivalKeysOf(files: readonly ServerFiles[]): readonly string[] {
  const keys = files.flatMap(({ kind, key }) => (hasAction(key) ? kind : [key, `${kind} {{`]));
  return [...new Set(keys)];
}
