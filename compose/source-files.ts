import { dirname, isAbsolute, join, normalize } from "node:path/posix";
import { SwarmError } from "../lib/errors.ts";
import { textOf } from "../lib/text-file.ts";
import { readDocuments, type Entry, type Mapping, type Value } from "./document.ts";
import { readDotEnv } from "./dot-env.ts";
import { Expander } from "./interpolate.ts";
import { merge, settled } from "./merge.ts";
import { Problems, type Place } from "./problems.ts";

/** A file as it was read; the path is for messages, and what its own paths are relative to. */
export interface ComposeFile {
  readonly path: string;
  readonly bytes: Uint8Array;
}

/** What surrounds the files. */
export interface Surroundings {
  /** Directory that paths in the files are relative to. */
  readonly directory: string;
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Reads a file by its absolute path; undefined when there is none. */
  readonly readFile: (path: string) => Uint8Array | undefined;
}

/** Where the paths and variables of a file are looked up. */
interface Scope {
  readonly directory: string;
  /** What `.env` and `env_file` say; the caller's variables come before them. */
  readonly defaults: ReadonlyMap<string, string>;
}

const INCLUDES_MAX = 100;
/** Gives the name of the stack, as in Compose. */
const NAME_VARIABLE = "COMPOSE_PROJECT_NAME";
const PROFILES_VARIABLE = "COMPOSE_PROFILES";
/** Longest chain of services that extend each other. */
const EXTENDS_MAX = 100;

function servicesOf(tree: Mapping | undefined): ReadonlyMap<string, Entry> {
  const services = tree?.entries.get("services")?.value;
  return services?.kind === "mapping" ? services.entries : new Map();
}

const listOf = (value: Value | undefined): readonly Value[] =>
  value?.kind === "list" ? value.items : value ? [value] : [];

/** Reads files with all that they include and extend. Each included file has its own directory and `.env`. */
export class SourceFiles {
  readonly #around: Surroundings;
  readonly #problems: Problems;
  readonly #main: Scope;
  readonly #scopes = new Map<string, Scope>();
  /** Trees by file and scope; null while one is being read. */
  readonly #trees = new Map<string, Mapping | null>();
  #stack = "";
  #holdsSecrets = false;

  constructor(around: Surroundings, problems: Problems) {
    this.#around = around;
    this.#problems = problems;
    const { directory } = around;
    this.#main = { directory, defaults: this.#dotEnv([{ path: join(directory, ".env") }]) };
  }

  /** The value of a variable for the file at `place`. */
  variable = (name: string, place: Place): string | undefined => {
    if (name === NAME_VARIABLE && this.#stack !== "") return this.#stack;
    return this.#around.variables[name] ?? this.#scopeOf(place.file).defaults.get(name);
  };

  /** The absolute path that `path` means in the file at `place`. */
  pathOf = (path: string, place: Place): string => {
    const home = this.#around.variables["HOME"];
    if (/^~(?:\/|$)/.test(path) && home !== undefined) return join(home, path.slice(1));
    if (isAbsolute(path) || /^[A-Za-z]:[\\/]/.test(path)) return path;
    return normalize(join(this.#scopeOf(place.file).directory, path));
  };

  readFile = (path: string, place: Place): Uint8Array | undefined =>
    this.#around.readFile(this.pathOf(path, place));

  /**
   * Merges the given files, later ones into earlier ones. The name of the stack is `stack`, or what the last of them
   * says that has one, or `unnamed`.
   */
  read(
    files: readonly ComposeFile[],
    { stack, unnamed = "" }: { readonly stack: string; readonly unnamed?: string },
  ): Mapping | undefined {
    const documents = files.flatMap((file) => this.#documents(file));
    this.#holdsSecrets = documents.some(hasSecretContent);
    this.#stack = stack || this.#nameIn(documents) || unnamed;
    return this.#merged(documents.map((document) => this.#complete(document)));
  }

  /** Whether one of the named files spells out the content of a secret, even one that is not used. */
  get holdsSecrets(): boolean {
    return this.#holdsSecrets;
  }

  /** The profiles that `COMPOSE_PROFILES` names. */
  get profiles(): readonly string[] {
    const names =
      this.#around.variables[PROFILES_VARIABLE] ?? this.#main.defaults.get(PROFILES_VARIABLE);
    return (names ?? "").split(",").flatMap((name) => name.trim() || []);
  }

  /** Merges later trees into earlier ones, each after its services have got what they extend. */
  #merged(trees: readonly Mapping[]): Mapping | undefined {
    let all: Mapping | undefined;
    for (const tree of trees) {
      const extended = this.#extended(tree, all);
      all = all ? (merge(all, extended) as Mapping) : extended;
    }
    return all;
  }

  /** A service that the tree does not have is looked for in the `earlier` ones. */
  #extended(tree: Mapping, earlier: Mapping | undefined): Mapping {
    const services = tree.entries.get("services");
    if (services?.value.kind !== "mapping") return tree;
    const known = new Map([...servicesOf(earlier), ...services.value.entries]);
    const entries = new Map<string, Entry>();
    for (const [name, entry] of services.value.entries)
      entries.set(name, { ...entry, value: this.#extend(name, entry.value, known, []) });
    const value = { ...services.value, entries };
    return { ...tree, entries: new Map(tree.entries).set("services", { ...services, value }) };
  }

  #scopeOf(file: string): Scope {
    return this.#scopes.get(file) ?? this.#main;
  }

  #documents({ path, bytes }: ComposeFile): readonly Mapping[] {
    return readDocuments(textOf(bytes, path), path, this.#problems).flatMap((value) => {
      if (value.kind === "mapping") return [value];
      this.#problems.error(value.at, "a Compose file begins with fields such as services:");
      return [];
    });
  }

  #nameIn(documents: readonly Mapping[]): string {
    const names = documents.flatMap((document) => document.entries.get("name")?.value ?? []);
    const last = names.at(-1);
    // Its problems are reported when the whole file is interpolated.
    const name = last && this.#interpolated(last, new Problems());
    return name?.kind === "scalar" ? name.text : "";
  }

  #interpolated<T extends Value>(value: T, problems: Problems): T {
    return new Expander((name) => this.variable(name, value.at)).expandAll(value, problems) as T;
  }

  /** A document with its variables replaced and what it includes merged into it. */
  #complete(document: Mapping): Mapping {
    const tree = this.#interpolated(document, this.#problems);
    const include = tree.entries.get("include");
    if (!include) return tree;
    const entries = new Map(tree.entries);
    entries.delete("include");
    const own: Mapping = { ...tree, entries };
    if (include.value.kind !== "list") {
      this.#problems.error(include.at, "include: a list of files is expected here");
      return own;
    }
    const included = include.value.items.flatMap((item) => this.#included(item));
    return included.reduceRight<Mapping>((over, base) => merge(base, over) as Mapping, own);
  }

  #included(item: Value): readonly Mapping[] {
    const field = (key: string): Value | undefined =>
      item.kind === "mapping" ? item.entries.get(key)?.value : undefined;
    const [first, ...others] = listOf(item.kind === "scalar" ? item : field("path"));
    if (first?.kind !== "scalar") {
      this.#problems.error(item.at, "include: each entry must be a path, or have the field path");
      return [];
    }
    const given = field("project_directory");
    const directory =
      given?.kind === "scalar"
        ? this.pathOf(given.text, given.at)
        : dirname(this.pathOf(first.text, first.at));
    const envFiles = listOf(field("env_file")).flatMap((file) =>
      file.kind === "scalar" ? [{ path: this.pathOf(file.text, file.at), at: file.at }] : [],
    );
    const own = this.#dotEnv(envFiles.length > 0 ? envFiles : [{ path: join(directory, ".env") }]);
    const defaults = new Map([...own, ...this.#scopeOf(item.at.file).defaults]);
    const trees = [first, ...others].flatMap(
      (file) =>
        (file.kind === "scalar" && this.#other(file.text, file.at, { directory, defaults })) || [],
    );
    const merged = this.#merged(trees);
    return merged ? [merged] : [];
  }

  /** The tree of a file that another one names. */
  #other(path: string, at: Place, scope: Scope): Mapping | undefined {
    const full = this.pathOf(path, at);
    const key = JSON.stringify([full, scope.directory, [...scope.defaults]]);
    const known = this.#trees.get(key);
    if (known) return known;
    if (known === null) {
      this.#problems.error(at, `${full} includes itself`);
      return undefined;
    }
    if (this.#trees.size >= INCLUDES_MAX)
      throw new SwarmError("invalid", `more than ${INCLUDES_MAX} files are included`);
    const bytes = this.#around.readFile(full);
    if (!bytes) {
      this.#problems.error(at, `there is no file ${full}`);
      return undefined;
    }
    this.#scopes.set(full, scope);
    this.#trees.set(key, null);
    const documents = this.#documents({ path: full, bytes }).map((one) => this.#complete(one));
    const [first = { kind: "mapping", entries: new Map(), at } as Mapping, ...others] = documents;
    const tree = others.reduce<Mapping>((base, over) => merge(base, over) as Mapping, first);
    this.#trees.set(key, tree);
    return tree;
  }

  #extend(
    name: string,
    service: Value,
    services: ReadonlyMap<string, Entry>,
    above: readonly string[],
  ): Value {
    const extension = service.kind === "mapping" ? service.entries.get("extends") : undefined;
    if (service.kind !== "mapping" || !extension) return service;
    const { value, at } = extension;
    const field = (key: string): string | undefined => {
      const found = value.kind === "mapping" ? value.entries.get(key)?.value : undefined;
      return found?.kind === "scalar" ? found.text : undefined;
    };
    const base = value.kind === "scalar" ? value.text : (field("service") ?? "");
    const file = field("file");
    const full = file === undefined ? at.file : this.pathOf(file, at);
    const place = `${full} ${base}`;
    const entries = new Map(service.entries);
    entries.delete("extends");
    const own: Mapping = { ...service, entries };
    if (above.includes(place) || above.length >= EXTENDS_MAX) {
      const what = above.includes(place) ? "itself" : `more than ${EXTENDS_MAX} services in a row`;
      this.#problems.error(at, `${name} extends ${what}`);
      return own;
    }
    const { defaults } = this.#scopeOf(at.file);
    const others =
      file === undefined
        ? services
        : servicesOf(this.#other(file, at, { directory: dirname(full), defaults }));
    const found = others.get(base)?.value;
    if (!found) {
      this.#problems.error(
        at,
        `there is no service ${base}${file === undefined ? "" : ` in ${file}`}`,
      );
      return own;
    }
    return merge(settled(this.#extend(base, found, others, [...above, place])), own);
  }

  /** The variables of files; later files take precedence. A file that is named at a place must exist. */
  #dotEnv(
    files: readonly { readonly path: string; readonly at?: Place }[],
  ): ReadonlyMap<string, string> {
    const values = new Map<string, string>();
    const lookup = (name: string): string | undefined =>
      this.#around.variables[name] ?? values.get(name);
    for (const { path, at } of files) {
      const bytes = this.#around.readFile(path);
      if (bytes)
        for (const [name, value] of readDotEnv(textOf(bytes, path), path, lookup, this.#problems))
          values.set(name, value);
      else if (at) this.#problems.error(at, `there is no file ${path}`);
    }
    return values;
  }
}

function hasSecretContent(document: Mapping): boolean {
  const secrets = document.entries.get("secrets")?.value;
  if (secrets?.kind !== "mapping") return false;
  return [...secrets.entries.values()].some(
    ({ value }) => value.kind === "mapping" && value.entries.has("content"),
  );
}
