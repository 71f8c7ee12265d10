/**
 * Redacts what may be a password in the API's JSON. Compose interpolates `.env` into any field, so this covers more
 * than environment variables. The rules go by the names of fields, which are the same in services, tasks, containers
 * and images.
 */
import { PRE_START_LABEL, SIDECARS_LABEL } from "../../contract/api/extra-containers.ts";
import { PROCESS_IMAGE } from "../../contract/api/image.ts";
import { HIDDEN } from "../../contract/hidden.ts";
import { isTree, type Tree } from "../../lib/json-tree.ts";

/** Returns what is shown of a field of `object`, which is itself in the field `place`. */
type Rule = (value: unknown, object: Tree, place: string) => unknown;
type Rules = ReadonlyMap<string, Rule>;
type TextRule = (text: string) => string;

/**
 * The placeholder in base64, for the data of a config. Its length is a multiple of 3, so any data that begins with the
 * placeholder also begins with this text once it is encoded.
 */
export const HIDDEN_BASE64: string = btoa(HIDDEN);

function walk(value: unknown, rules: Rules, place: string = ""): unknown {
  if (Array.isArray(value)) return value.map((item) => walk(item, rules, place));
  if (!isTree(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => {
      const rule = rules.get(key);
      return [key, walk(rule ? rule(item, value, place) : item, rules, key)];
    }),
  );
}

/** Applies `hide` to a text, or to each text of a list. */
function texts(hide: TextRule): (value: unknown) => unknown {
  const one = (value: unknown): unknown =>
    typeof value === "string" && value ? hide(value) : value;
  return (value) => (Array.isArray(value) ? value.map(one) : one(value));
}

/** Applies `hide` to each value of a map. */
function entries(hide: (key: string, text: string) => string): (value: unknown) => unknown {
  return (map) =>
    isTree(map)
      ? Object.fromEntries(
          Object.entries(map).map(([key, value]) => [
            key,
            value && (typeof value === "string" ? hide(key, value) : HIDDEN),
          ]),
        )
      : map;
}

const whole = texts(() => HIDDEN);
const allEntries = entries(() => HIDDEN);

/**
 * Where an error stops being Skep's own words. What an engine, a health check, a hook or a command has said follows a
 * colon, and an engine may also begin with a quotation, a URL or an option. Searching such a text for the known values
 * would miss those that are encoded, cut off, or from a secret.
 */
const QUOTATION =
  /: (?!(?:task: )?non-zero exit \(\d+\)|(?:dockerexec: )?unhealthy (?:container|process)(?::|$))|(?<!\S)(?=["'`]|\S*(?:=|:\/\/))/;

function ownWords(text: string): string {
  const found = QUOTATION.exec(text);
  return found ? `${text.slice(0, found.index)}${found[0]}${HIDDEN}` : text;
}

/** The fields whose texts are about nodes and their data, and quote no task. */
const OWN_TEXTS: ReadonlySet<string> = new Set(
  "Swarm Details Wait Waits SkippedNodes Left".split(" "),
);

const error: Rule = (value, object, place) => {
  // The error of a task that has no node yet needs no redaction, because only the managers have written its status. An
  // object with a `Kind` is the state of a sidecar, not of a task.
  const isUnassigned = /^(?:new|pending)$/.test(String(object["State"])) && !object["Kind"];
  const isOwn = OWN_TEXTS.has(place) || (isUnassigned && "Err" in object);
  return isOwn ? value : texts(ownWords)(value);
};

const ERROR_FIELDS =
  "Err Error Failure OffsiteFailure Message NotReady WaitsFor Reason Warning Text Delay";

const ERROR_RULES: Rules = new Map<string, Rule>([
  ...ERROR_FIELDS.split(" ").map((key) => [key, error] as const),
  ["Output", whole],
]);

const program: TextRule = (word) => (/^[\w./-]+$/.test(word) ? word : HIDDEN);

/** Keeps the name of the program, and hides even the number of its arguments. */
function command(value: unknown): unknown {
  if (typeof value === "string") return value && (command(value.split(" ")) as string[]).join(" ");
  if (!Array.isArray(value) || !value.some(Boolean)) return value;
  const first = program(String(value[0]));
  return value.length > 1 && first !== HIDDEN ? [first, HIDDEN] : [first];
}

/** Hides the first word too, because it may be an argument of the image's entrypoint rather than a program. */
function args(value: unknown): unknown {
  return Array.isArray(value) && value.length > 0 ? [HIDDEN] : whole(value);
}

/**
 * Redacts a label that holds JSON, such as a list of sidecars. On a container, nobody has checked the label's syntax,
 * so any other text is hidden whole.
 */
function nested(text: string): string {
  try {
    const list: unknown = JSON.parse(text);
    return Array.isArray(list) && list.every(isTree) ? JSON.stringify(withoutValues(list)) : HIDDEN;
  } catch {
    return HIDDEN;
  }
}

const probe: TextRule = (text) => text.replace(/\?.*/s, `?${HIDDEN}`);
const headers: TextRule = (text) => text.replace(/:[^,]*/g, `: ${HIDDEN}`);
const autoscale: TextRule = (text) => text.replace(/(?<=metric=)\s*\S+/, HIDDEN);

/** Skep's labels that hold a command, a URL or an error. Each keeps its syntax, because clients parse it. */
const SKEP_LABELS: ReadonlyMap<string, TextRule> = new Map<string, TextRule>([
  [SIDECARS_LABEL, nested],
  [PRE_START_LABEL, nested],
  ["skep.post-start", nested],
  ["skep.pre-stop", nested],
  ["skep.ready", probe],
  ["skep.live", probe],
  ["skep.ready.headers", headers],
  ["skep.live.headers", headers],
  ["skep.autoscale", autoscale],
  ["skep.update.gate.metric", (text) => text.replace(/\S+/, HIDDEN)],
  ["skep.update.gate.command", () => HIDDEN],
  ["skep.backup.command", () => HIDDEN],
  ["skep.backup.check", () => HIDDEN],
  ["skep.move-refused", ownWords],
]);

/** The labels by which clients and Prometheus find objects. Compose's `config-hash` is not one: a guess could be tested against it. */
const PLAIN_LABEL =
  /^(?:skep\.|com\.docker\.(?:stack|swarm)\.|com\.docker\.compose\.(?:project|service|container-number|oneoff|network|volume|version)$|prometheus-job$)/;

/** Whether the whole value of a label is shown. */
export function isPlainLabel(key: string): boolean {
  return PLAIN_LABEL.test(key) && !SKEP_LABELS.has(key);
}

function label(key: string, text: string): string {
  return isPlainLabel(key) ? text : (SKEP_LABELS.get(key)?.(text) ?? HIDDEN);
}

/** The options of drivers that say what kind of volume, network or log it is. */
const PLAIN_OPTION = /^(?:type|encrypted|mode|max-size|max-file|com\.docker\.network\..*)$/;
const options = entries((key, text) => (PLAIN_OPTION.test(key) ? text : HIDDEN));

/** The attributes of an event that are safe to show. An engine mixes them with the labels of the container or image. */
const PLAIN_ATTRIBUTE = /^(?:name|image|exitCode|signal|execID|execDuration)$/;

const actor: Rule = (value, { Type: type, scope }) => {
  if (!isTree(value)) return value;
  const hasLabels = scope !== "swarm" && type !== "network" && type !== "volume";
  const attribute = (key: string, text: string): string => {
    if (hasLabels) return PLAIN_ATTRIBUTE.test(key) ? text : label(key, text);
    return key.endsWith("reason") ? ownWords(text) : text;
  };
  return { ...value, Attributes: entries(attribute)(value["Attributes"]) };
};

/** The action of an event, such as `exec_start: COMMAND`. */
const action = texts((text) => text.replace(/(?<=^exec_\w+: ).*/s, HIDDEN));
const proxy = texts((url) => url.replace(/(?<=^|\/\/)[^/]*@/, `${HIDDEN}@`));

const VALUE_RULES: Rules = new Map<string, Rule>([
  ...ERROR_RULES,
  ["Env", texts((entry) => entry.replace(/=.*/s, `=${HIDDEN}`))],
  ["Command", command],
  ["Entrypoint", command],
  ["Test", command],
  ["Args", (value, { Image: image }) => (image === PROCESS_IMAGE ? command(value) : args(value))],
  ["Cmd", args],
  ["Path", (value, object) => ("Args" in object ? texts(program)(value) : value)],
  ["Labels", entries(label)],
  ["Annotations", allEntries],
  ["Setting", texts(autoscale)],
  ["Data", texts(() => HIDDEN_BASE64)],

  ["Options", options],
  ["DriverOpts", options],
  ["Config", (value, _, place) => (place === "LogConfig" ? options(value) : value)],
  ["Status", (value, object) => ("Mountpoint" in object ? allEntries(value) : value)],
  ["VolumeContext", allEntries],
  ["PublishContext", allEntries],
  ["MountFlags", whole],
  ["URL", (value, _, place) => (place === "ExternalCAs" ? whole(value) : value)],
  ["HttpProxy", proxy],
  ["HttpsProxy", proxy],

  // The history of an image and the build cache have each step with its build arguments.
  ["CreatedBy", whole],
  ["Comment", whole],
  ["OnBuild", whole],
  ["Description", whole],

  ["Actor", actor],
  ["Action", action],
  ["status", action],
]);

/** A copy of some JSON of the API, with {@link HIDDEN} wherever a password may be. */
export function withoutValues<T>(json: T): T {
  return walk(json, VALUE_RULES) as T;
}

/** Like {@link withoutValues}, but only for what errors quote. */
export function withoutQuotations<T>(json: T): T {
  return walk(json, ERROR_RULES) as T;
}
