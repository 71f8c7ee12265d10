/**
 * Records what Compose files took from their surroundings, so that they can be loaded again elsewhere. The record is
 * not a secret, so it has only values that became part of the stack's readable objects. All others become placeholders.
 */
import { containersIn } from "../contract/api/extra-containers.ts";
import { relative } from "node:path/posix";
import type { Labels } from "../contract/api/base-types.ts";
import type { ServiceSpec } from "../contract/api/service-types.ts";
import { linesOf } from "../lib/text-file.ts";
import type { Mapping, Scalar, Value } from "./document.ts";
import { labelOfLine } from "./keys/container.ts";
import { UNSUPPORTED } from "./keys/unsupported.ts";
import { hiddenValue, placeholdersIn } from "./placeholder.ts";
import type { Place } from "./problems.ts";
import type { PathKind, Project, ProjectFile } from "./project-paths.ts";

/** What a stack was loaded with, besides its Compose files. This is a stored format. */
export interface StackInputs {
  readonly Directory: string;
  readonly Profiles: readonly string[];
  readonly AllowPrivileged: boolean;
  /** By scope: {@link MAIN_SCOPE}, or the path of an included file. */
  readonly Variables: Readonly<Record<string, Labels>>;
  /** The text of other files, by their paths from `Directory`. */
  readonly Texts: Labels;
  /** Set in Compose mode: what was at each relative path that is mounted, by that path. */
  readonly Paths?: Readonly<Record<string, StoredPath>>;
}

/** A path of the project, without the content of its files. */
export interface StoredPath {
  readonly Kind: PathKind | undefined;
  readonly Files?: readonly ProjectFile[];
  /** The directories below the path, recorded together with `Files`. Absent if `StoredCompose.Format` is below 4. */
  readonly Directories?: readonly ProjectFile[];
  readonly IsLink?: true;
}

/** The project's folder as it was recorded. `onUnlisted` is called for a path whose files were not. */
export function storedProject(
  paths: Readonly<Record<string, StoredPath>>,
  directory: string,
  onUnlisted: (path: string) => readonly ProjectFile[],
): Project {
  const byPath = new Map(Object.entries(paths));
  const storedAt = (path: string): StoredPath | undefined => byPath.get(relative(directory, path));
  return {
    kindOf: (path) => storedAt(path)?.Kind,
    filesIn: (path) => storedAt(path)?.Files ?? onUnlisted(path),
    directoriesIn: (path) => storedAt(path)?.Directories,
    isLink: (path) => storedAt(path)?.IsLink ?? false,
  };
}

/** The scope of the Compose files that the user has named. */
export const MAIN_SCOPE = "";

/** Keys of a service that select files and services, or have only names, paths and ports. Loading needs them even if they are overridden. */
const STRUCTURE = new Set([
  "extends",
  "profiles",
  "env_file",
  "label_file",
  "volumes",
  "volumes_from",
  "ports",
]);

interface Use {
  readonly scope: string;
  readonly name: string;
  readonly value: string;
  readonly at?: Place;
}

type Path = readonly string[];
type Visit = (scalar: Scalar, path: Path) => void;

function walk(value: Value, visit: Visit, path: Path = []): void {
  if (value.kind === "scalar") visit(value, path);
  else if (value.kind === "list") for (const item of value.items) walk(item, visit, path);
  else for (const [key, entry] of value.entries) walk(entry.value, visit, [...path, key]);
}

/** YAML in flow style, in which `textOf` gives the text of each scalar. */
function yamlOf(value: Value, textOf: (scalar: Scalar, path: Path) => string, path: Path): string {
  const tag = value.tag ? `!${value.tag} ` : "";
  if (value.kind === "list")
    return `${tag}[${value.items.map((item) => yamlOf(item, textOf, path)).join(",")}]`;
  if (value.kind === "mapping") {
    const entries = [...value.entries].map(
      ([key, entry]) => `${JSON.stringify(key)}: ${yamlOf(entry.value, textOf, [...path, key])}`,
    );
    return `${tag}{${entries.join(",")}}`;
  }
  if (value.value === null) return `${tag}null`;
  const text = textOf(value, path);
  const isPlain = typeof value.value !== "string" && text === value.text;
  return tag + (isPlain ? text : JSON.stringify(text));
}

/** Every string in the objects, and each field that has one as `key=value`. */
function stringsOf(objects: unknown): ReadonlySet<string> {
  const strings = new Set<string>();
  JSON.stringify(objects, (key, value: unknown) => {
    if (typeof value === "string") strings.add(value).add(`${key}=${value}`);
    return value;
  });
  return strings;
}

/** Whether a value of the merged files becomes part of an object that viewers can read. */
function isReadable({ text }: Scalar, path: Path, strings: ReadonlySet<string>): boolean {
  const [kind = "", , key = ""] = path;
  const isExtension = path.some((one, depth) => depth !== 1 && one.startsWith("x-"));
  if (isExtension || kind === "models") return false;
  if (kind === "services") return key !== "build" && !Object.hasOwn(UNSUPPORTED, key);
  if (key === "content") return kind === "configs" && strings.has(text);
  // An unused volume is not deployed, and its options may have a password.
  return (key !== "driver_opts" && key !== "labels") || strings.has(text);
}

function hidden(value: string, what: string): string {
  const [only] = placeholdersIn(value);
  return value === "" || (only && value.length === hiddenValue(only).length)
    ? value
    : hiddenValue(what);
}

/** The readable part of an `env_file`, a `label_file` or a seccomp profile. */
function readableText(text: string, path: string, strings: ReadonlySet<string>): string {
  try {
    const profile = JSON.stringify(JSON.parse(text));
    if (strings.has(`Profile=${Buffer.from(profile).toString("base64")}`)) return text;
  } catch {
    // The text is not JSON, so it is read as lines of KEY=value below.
  }
  const lines = linesOf(text).flatMap((line) => {
    const [name, value = ""] = labelOfLine(line) ?? [];
    if (name === undefined) return [];
    if (!line.includes("=")) return strings.has(`${name}=`) ? [name] : [];
    const isDeployed = strings.has(line.trimStart()) || strings.has(`${name}=${value}`);
    return [isDeployed ? line : `${name}=${hidden(value, `${name} of the file ${path}`)}`];
  });
  // Append a comment with a placeholder. Content with a placeholder is never deployed, so this redacted text cannot
  // become a secret or config.
  return [...lines, `# ${hiddenValue(`the file ${path}`)}`].join("\n");
}

/** Collects the variables and files that are read while a stack is loaded. */
export class InputRecorder {
  readonly #directory: string;
  readonly #uses: Use[] = [];
  readonly #files = new Map<string, string | readonly Mapping[] | undefined>();
  /** The readable texts, by file and position. */
  readonly #readable = new Map<string, Map<string, string>>();
  readonly #environment = new Set<string>();
  #home: string | undefined;
  #paths: Map<string, StoredPath> | undefined;

  constructor(directory: string) {
    this.#directory = directory;
  }

  variable(use: Use): void {
    this.#uses.push(use);
  }

  /** The environment of a container or a hook. */
  environment(entries: readonly string[]): void {
    for (const entry of entries) this.#environment.add(entry);
  }

  /** `project`, with a record of its answers. Each path is asked about once. */
  project(project: Project): Project {
    const paths = (this.#paths = new Map<string, StoredPath>());
    const storedAt = (
      path: string,
      more?: (kept: StoredPath) => Partial<StoredPath>,
    ): StoredPath => {
      const key = relative(this.#directory, path);
      const known = paths.get(key) ?? { Kind: project.kindOf(path) };
      const kept = { ...known, ...more?.(known) };
      paths.set(key, kept);
      return kept;
    };
    return {
      kindOf: (path) => storedAt(path).Kind,
      filesIn: (path, except) =>
        storedAt(path, ({ Files }) => ({ Files: Files ?? project.filesIn(path, except) })).Files ??
        [],
      directoriesIn: (path, except) =>
        storedAt(path, ({ Directories = project.directoriesIn?.(path, except) }) => ({
          Directories,
        })).Directories,
      // Sockets, pipes, devices and dangling links are only named in a note to the user, so they are not recorded.
      othersIn: (path, except) => project.othersIn?.(path, except) ?? [],
      isLink: (path) =>
        Boolean(project.isLink?.(path) && storedAt(path, () => ({ IsLink: true })).IsLink),
    };
  }

  get paths(): Pick<StackInputs, "Paths"> {
    return this.#paths ? { Paths: Object.fromEntries(this.#paths) } : {};
  }

  /** `~` was replaced in a path. */
  home(value: string): void {
    this.#home = value;
  }

  /** A file exists. Without its text or its documents, only that fact is recorded. */
  file(path: string, content?: string | readonly Mapping[]): void {
    this.#files.set(path, content ?? this.#files.get(path));
  }

  /** A document after interpolation, before it is merged with others. */
  document(tree: Mapping): void {
    walk(tree, (scalar, [kind, , key = ""]) => {
      if (kind === "include" || (kind === "services" && STRUCTURE.has(key)))
        this.#mark(scalar.at, scalar.text);
    });
  }

  /** The record, for the `merged` files from which `services` and the other readable `objects` were made. */
  finish(
    merged: Mapping,
    services: readonly ServiceSpec[],
    objects: unknown,
  ): Pick<StackInputs, "Variables" | "Texts"> {
    if (this.#uses.length + this.#files.size === 0 && this.#home === undefined)
      return { Variables: {}, Texts: {} };
    const entries = [...this.#environment];
    const containers = services.flatMap((spec) => [...containersIn(spec).values()]);
    const names = entries.map((entry) => `${entry.split("=", 1).join()}=`);
    const strings = stringsOf([containers, objects, entries, names]);
    walk(merged, (scalar, path) => {
      if (isReadable(scalar, path, strings)) this.#mark(scalar.at, scalar.text);
    });
    const Variables = this.#variables(this.#environment);
    const texts = [...this.#files].map(([full, content]): readonly [string, string] => {
      const path = relative(this.#directory, full);
      if (content === undefined) return [path, `${hiddenValue(`the file ${path}`)}=?`];
      if (typeof content === "string") return [path, readableText(content, path, strings)];
      return [path, this.#yaml(content, path, Variables[path] ?? {})];
    });
    return { Variables, Texts: Object.fromEntries(texts) };
  }

  #mark({ file, line, column }: Place, text: string): void {
    const texts = this.#readable.get(file) ?? new Map<string, string>();
    this.#readable.set(file, texts.set(`${line}:${column}`, text));
  }

  #textAt(at: Place | undefined): string | undefined {
    return at && this.#readable.get(at.file)?.get(`${at.line}:${at.column}`);
  }

  #variables(environment: ReadonlySet<string>): StackInputs["Variables"] {
    const scopes = new Map<string, Map<string, string>>();
    if (this.#home !== undefined) scopes.set(MAIN_SCOPE, new Map([["HOME", this.#home]]));
    const firstValues = new Map<string, string | null>();
    for (const { scope, name, value, at } of this.#uses) {
      const values = scopes.get(scope) ?? new Map<string, string>();
      scopes.set(scope, values);
      // A file that is included twice with different variables may see two values for one name. The record holds one
      // value per file and name, so such a variable becomes a placeholder.
      const key = `${scope} ${name}`;
      const isUnique = !firstValues.has(key) || firstValues.get(key) === value;
      firstValues.set(key, isUnique ? value : null);
      if (isUnique && values.get(name) === value) continue;
      const isKept =
        isUnique && (environment.has(`${name}=${value}`) || this.#textAt(at)?.includes(value));
      values.set(name, isKept ? value : hidden(value, `the variable ${name}`));
    }
    return Object.fromEntries([...scopes].map(([key, one]) => [key, Object.fromEntries(one)]));
  }

  /** An included file without its comments, its unused values, and the defaults of variables that are set. */
  #yaml(documents: readonly Mapping[], file: string, variables: Labels): string {
    const textOf = ({ text, value, at }: Scalar, path: Path): string => {
      const isReference =
        /^(?:secrets|configs|networks|depends_on)$/.test(path[2] ?? "") || /^\$\{\w+\}$/.test(text);
      if (isReference || typeof value === "boolean" || this.#textAt(at) !== undefined)
        return text.replaceAll(/\$\$|\$\{(\w+):?-[^${}]*\}/g, (all, name: string = "") =>
          variables[name] ? `\${${name}}` : all,
        );
      const isPair = /^(?:environment|labels|sysctls)$/.test(path.at(-1) ?? "");
      const name = isPair ? text.slice(0, text.indexOf("=") + 1) : "";
      return name + hidden(text.slice(name.length), `the file ${file} (${path.join(".")})`);
    };
    const texts = documents.map((document) => yamlOf(document, textOf, []));
    return `${texts.join("\n---\n")}\n# ${hiddenValue(`the file ${file}`)}`;
  }
}
