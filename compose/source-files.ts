import { dirname, isAbsolute, join, normalize, relative } from "node:path/posix";
import { SwarmError, type ErrorReason } from "../lib/errors.ts";
import { textOf } from "../lib/text-file.ts";
import type { Budget } from "./budget.ts";
import {
  childOf,
  counted,
  fieldOf,
  listOf,
  type Entry,
  type Mapping,
  type Value,
} from "./document.ts";
import { readDotEnv } from "./dot-env.ts";
import { InputRecorder, MAIN_SCOPE } from "./inputs.ts";
import { Expander } from "./interpolate.ts";
import { merge, settled } from "./merge.ts";
import { Problems, type Place } from "./problems.ts";
import type { Project } from "./project-paths.ts";
import { readDocuments } from "./read-documents.ts";
import { projectName } from "./project-name.ts";

/** A file as it was read. The path is used in messages and to resolve the file's relative paths. */
export interface ComposeFile {
  readonly path: string;
  readonly bytes: Uint8Array;
}

/** Provides from an earlier deployment what the surroundings lack. */
export interface Fallback {
  readonly variable: (name: string, scope: string) => string | undefined;
  /** The text of a file, by its absolute path. */
  readonly text: (path: string) => string | undefined;
  /** The image of a service that has only `build`. */
  readonly image: (service: string) => string | undefined;
  /**
   * Set if the files are the deployed ones. Their errors then count as warnings: an earlier version of Skep may have
   * accepted them, and an edit must be able to remove them.
   */
  readonly isDeployed?: true;
  /** The project's folder. Set in Compose mode (the rules of `swarm up`). */
  readonly project?: Project | undefined;
}

/** The environment in which the files are read. */
export interface Surroundings {
  /** Directory that paths in the files are relative to. */
  readonly directory: string;
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Reads a file by its absolute path; undefined when there is none. */
  readonly readFile: (path: string) => Uint8Array | undefined;
  readonly fallback?: Fallback | undefined;
  /** Set for a stack in Compose mode. */
  readonly project?: Project | undefined;
  /** Absolute paths of files that are read instead of `.env`. */
  readonly envFiles?: readonly string[] | undefined;
  /** Whether variables stay as they are written, except in the name. @default false */
  readonly keepsVariables?: boolean;
}

/** Where the paths and variables of a file are looked up. */
interface Scope {
  readonly directory: string;
  /** The variables of `.env` and `env_file`; the caller's variables take precedence. */
  readonly defaults: ReadonlyMap<string, string>;
}

/** Finds a service that may be extended. */
type Services = (name: string) => Value | undefined;

/** A service merged with everything that it extends. */
interface Extended {
  readonly value: Value;
  /** The length of its `extends` chain. */
  readonly length: number;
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

/** Reads files with all that they include and extend. Each included file has its own directory and `.env`. */
export class SourceFiles {
  readonly budget: Budget;
  readonly isCompose: boolean;
  readonly inputs: InputRecorder;
  readonly #around: Surroundings;
  readonly #problems: Problems;
  readonly #main: Scope;
  readonly #scopes = new Map<string, Scope>();
  /** Trees by file and scope; null while one is being read. */
  readonly #trees = new Map<string, Mapping | null>();
  /** A short key for each set of default variables, by its content. */
  readonly #defaultsKeys = new Map<string | Scope["defaults"], number>();
  /** The services that others have extended, so that a chain is followed once. */
  readonly #bases = new Map<Services, Map<string, Extended>>();
  readonly #servicesByTree = new Map<Mapping | undefined, Services>();
  #stack = "";
  #holdsSecrets = false;

  constructor(around: Surroundings, problems: Problems, budget: Budget) {
    this.budget = budget;
    this.isCompose = around.project !== undefined;
    this.#around = around;
    this.#problems = problems;
    const { directory } = around;
    this.inputs = new InputRecorder(directory);
    const named = around.envFiles?.map((path) => ({
      path,
      at: { file: path, line: 1, column: 1 },
    }));
    const defaults = this.#dotEnv(named?.length ? named : [{ path: join(directory, ".env") }]);
    this.#main = { directory, defaults };
    for (const [name, value] of this.#main.defaults)
      this.inputs.variable({ scope: MAIN_SCOPE, name, value: this.#given(name) ?? value });
  }

  /** The value of a variable for the file at `place`. */
  variable = (name: string, place: Place): string | undefined => this.#variable(name, place, false);

  /** Like {@link variable}, but only if the caller has set it. */
  givenVariable = (name: string, place: Place): string | undefined =>
    this.#given(name) === undefined ? undefined : this.variable(name, place);

  #variable(name: string, at: Place, isInText: boolean): string | undefined {
    if (name === NAME_VARIABLE && this.#stack !== "") return this.#stack;
    const { directory, fallback } = this.#around;
    const scope = this.#scopes.has(at.file) ? relative(directory, at.file) : MAIN_SCOPE;
    const value =
      this.#given(name) ??
      this.#scopeOf(at.file).defaults.get(name) ??
      fallback?.variable(name, scope);
    if (value !== undefined) this.inputs.variable({ scope, name, value, ...(isInText && { at }) });
    return this.#counted(value, at);
  }

  /** Resolves `path` relative to the file at `place`. */
  pathOf = (path: string, place: Place): string =>
    this.#counted(this.#absolute(path, place), place);

  #absolute(path: string, place: Place): string {
    const home = /^~(?:\/|$)/.test(path)
      ? (this.#given("HOME") ?? this.#around.fallback?.variable("HOME", MAIN_SCOPE))
      : undefined;
    if (home !== undefined) {
      this.inputs.home(home);
      return join(home, path.slice(1));
    }
    if (isAbsolute(path) || /^[A-Za-z]:[\\/]/.test(path)) return path;
    return normalize(join(this.#scopeOf(place.file).directory, path));
  }

  readFile = (path: string, place: Place): Uint8Array | undefined =>
    this.#bytes(this.pathOf(path, place), place);

  /** Reads a file whose content becomes part of a service's spec. */
  readText(path: string, place: Place): string | undefined {
    const full = this.pathOf(path, place);
    const bytes = this.#bytes(full, place);
    const text = bytes && textOf(bytes, path);
    if (bytes) this.inputs.file(full, text);
    return text;
  }

  #bytes(path: string, at: Place): Uint8Array | undefined {
    const given = this.#around.readFile(path);
    const text = given ? undefined : this.#around.fallback?.text(path);
    const bytes = text === undefined ? given : Buffer.from(text);
    if (bytes) this.inputs.file(path);
    return this.#counted(bytes, at);
  }

  /**
   * Merges the given files, later ones into earlier ones. The stack's name is `stack`, or in Compose mode that of its variable, or else the last name that a
   * file sets, or else `unnamed`.
   */
  read(
    files: readonly ComposeFile[],
    { stack, unnamed = "" }: { readonly stack: string; readonly unnamed?: string },
  ): Mapping | undefined {
    const documents = files.flatMap((file) => this.#documents(file));
    this.#holdsSecrets = documents.some(hasSecretContent);
    const { project, variables } = this.#around;
    const set = project && (variables[NAME_VARIABLE] ?? this.#main.defaults.get(NAME_VARIABLE));
    this.#stack = stack || set || this.#nameIn(documents) || unnamed;
    return this.#merged(documents.map((document) => this.#complete(document)));
  }

  /** The name of the stack, once the files are read. */
  get stack(): string {
    return this.#stack;
  }

  /** Whether one of the specified files contains a secret's content inline, even if that secret is unused. */
  get holdsSecrets(): boolean {
    return this.#holdsSecrets;
  }

  /** The profiles that `COMPOSE_PROFILES` names. */
  get profiles(): readonly string[] {
    const names =
      this.#around.variables[PROFILES_VARIABLE] ?? this.#main.defaults.get(PROFILES_VARIABLE);
    return (names ?? "").split(",").flatMap((name) => name.trim() || []);
  }

  /** A variable of the caller. Inherited properties such as `constructor` count as unset. */
  #given(name: string): string | undefined {
    const { variables } = this.#around;
    return Object.hasOwn(variables, name) ? variables[name] : undefined;
  }

  #counted<T extends string | Uint8Array | undefined>(data: T, at: Place): T {
    this.budget.spend(0, data?.length ?? 0, at);
    return data;
  }

  #merge(base: Mapping, over: Mapping): Mapping {
    return merge(base, over, this) as Mapping;
  }

  /** Merges later trees into earlier ones, after resolving `extends` in each. */
  #merged(trees: readonly Mapping[]): Mapping | undefined {
    let all: Mapping | undefined;
    for (const tree of trees) {
      const extended = this.#extended(tree, all);
      all = all ? this.#merge(all, extended) : extended;
    }
    return all;
  }

  /** A service that the tree does not have is looked for in the `earlier` ones. */
  #extended(tree: Mapping, earlier: Mapping | undefined): Mapping {
    const services = tree.entries.get("services");
    if (services?.value.kind !== "mapping") return tree;
    const known: Services = (name) =>
      (servicesOf(tree).get(name) ?? servicesOf(earlier).get(name))?.value;
    const entries = new Map<string, Entry>();
    for (const [name, entry] of services.value.entries)
      entries.set(name, { ...entry, value: this.#extend(name, entry.value, known, []).value });
    const value = { ...services.value, entries };
    return { ...tree, entries: new Map(tree.entries).set("services", { ...services, value }) };
  }

  #scopeOf(file: string): Scope {
    return this.#scopes.get(file) ?? this.#main;
  }

  #documents({ path, bytes }: ComposeFile): readonly Mapping[] {
    return readDocuments(textOf(bytes, path), path, this.#problems, this.budget).flatMap(
      (value) => {
        if (value.kind === "mapping") return [value];
        this.#problems.error(
          value.at,
          "a Compose file begins with fields such as services:",
          "wrong-type",
        );
        return [];
      },
    );
  }

  #nameIn(documents: readonly Mapping[]): string {
    const names = documents.flatMap((document) => document.entries.get("name")?.value ?? []);
    const last = names.at(-1);
    // Its problems are reported when the whole file is interpolated.
    const name = last && this.#interpolated(last, new Problems());
    const text = name?.kind === "scalar" ? name.text : "";
    return this.isCompose ? projectName(text) : text;
  }

  #interpolated<T extends Value>(value: T, problems: Problems): T {
    return new Expander((name, at) => this.#variable(name, at, true)).expandAll(
      value,
      problems,
    ) as T;
  }

  /** A document with its variables replaced and its includes merged in. */
  #complete(document: Mapping): Mapping {
    const tree = this.#around.keepsVariables
      ? document
      : this.#interpolated(document, this.#problems);
    this.inputs.document(tree);
    const include = tree.entries.get("include");
    if (!include) return tree;
    const entries = new Map(tree.entries);
    entries.delete("include");
    const own: Mapping = { ...tree, entries };
    if (include.value.kind !== "list") {
      this.#problems.error(include.at, "include: a list of files is expected here", "wrong-type");
      return own;
    }
    const included = include.value.items.flatMap((item) => this.#included(item));
    return included.reduceRight<Mapping>((over, base) => this.#merge(base, over), own);
  }

  #included(item: Value): readonly Mapping[] {
    const [first, ...others] = listOf(item.kind === "scalar" ? item : childOf(item, "path"));
    if (first?.kind !== "scalar") {
      this.#problems.error(item.at, "include: each entry must be a path, or have the field path");
      return [];
    }
    const given = childOf(item, "project_directory");
    const directory =
      given?.kind === "scalar"
        ? this.pathOf(given.text, given.at)
        : dirname(this.pathOf(first.text, first.at));
    const envFiles = listOf(childOf(item, "env_file")).flatMap((file) =>
      file.kind === "scalar" ? [{ path: this.pathOf(file.text, file.at), at: file.at }] : [],
    );
    const own = this.#dotEnv(envFiles.length > 0 ? envFiles : [{ path: join(directory, ".env") }]);
    const defaults = new Map([...own, ...this.#scopeOf(item.at.file).defaults]);
    this.budget.spendOnFields(defaults.size, item.at);
    const trees = [first, ...others].flatMap(
      (file) =>
        (file.kind === "scalar" && this.#other(file.text, file.at, { directory, defaults })) || [],
    );
    const merged = this.#merged(trees.map((tree) => counted(tree, this.budget, item.at)));
    return merged ? [merged] : [];
  }

  /** A number that is the same for scopes with the same variables. */
  #keyOf({ defaults }: Scope, at: Place): number {
    const keys = this.#defaultsKeys;
    const known = keys.get(defaults);
    if (known !== undefined) return known;
    const content = this.#counted(JSON.stringify([...defaults]), at);
    const key = keys.get(content) ?? keys.size;
    keys.set(content, key).set(defaults, key);
    return key;
  }

  #servicesIn(tree: Mapping | undefined): Services {
    const services =
      this.#servicesByTree.get(tree) ?? ((name) => servicesOf(tree).get(name)?.value);
    this.#servicesByTree.set(tree, services);
    return services;
  }

  /** The tree of a file that another file refers to. */
  #other(path: string, at: Place, scope: Scope): Mapping | undefined {
    const full = this.pathOf(path, at);
    const key = JSON.stringify([full, scope.directory, this.#keyOf(scope, at)]);
    const known = this.#trees.get(key);
    if (known) return known;
    if (known === null) {
      this.#problems.error(at, `${full} includes itself`, "dependency-cycle");
      return undefined;
    }
    if (this.#trees.size >= INCLUDES_MAX)
      throw new SwarmError("invalid", `more than ${INCLUDES_MAX} files are included`);
    const bytes = this.#bytes(full, at);
    if (!bytes) {
      this.#problems.error(at, `there is no file ${full}`, "undefined-reference");
      return undefined;
    }
    this.#scopes.set(full, scope);
    this.#trees.set(key, null);
    const written = this.#documents({ path: full, bytes });
    this.inputs.file(full, written);
    const documents = written.map((one) => this.#complete(one));
    const [first = { kind: "mapping", entries: new Map(), at } as Mapping, ...others] = documents;
    const tree = others.reduce<Mapping>((base, over) => this.#merge(base, over), first);
    this.#trees.set(key, tree);
    return tree;
  }

  #extend(name: string, service: Value, services: Services, above: readonly string[]): Extended {
    const extension = service.kind === "mapping" ? service.entries.get("extends") : undefined;
    if (service.kind !== "mapping" || !extension || extension.value.tag === "reset")
      return { value: service, length: 0 };
    const { value, at } = extension;
    const base = value.kind === "scalar" ? value.text : (fieldOf(value, "service") ?? "");
    const file = fieldOf(value, "file");
    const full = file === undefined ? at.file : this.pathOf(file, at);
    const place = `${full} ${base}`;
    const entries = new Map(service.entries);
    entries.delete("extends");
    const own: Mapping = { ...service, entries };
    const refused = (why: string, reason?: ErrorReason): Extended => {
      this.#problems.error(at, why, reason);
      return { value: own, length: 0 };
    };
    const tooLong = `${name} extends more than ${EXTENDS_MAX} services in a row`;
    if (above.includes(place)) return refused(`${name} extends itself`, "dependency-cycle");
    if (above.length >= EXTENDS_MAX) return refused(tooLong, "limit-exceeded");
    const { defaults } = this.#scopeOf(at.file);
    const others =
      file === undefined
        ? services
        : this.#servicesIn(this.#other(file, at, { directory: dirname(full), defaults }));
    const found = others(base);
    if (!found)
      return refused(`there is no service ${base}${file === undefined ? "" : ` in ${file}`}`);
    const bases = this.#bases.get(others) ?? new Map<string, Extended>();
    this.#bases.set(others, bases);
    const extended = bases.get(base) ?? this.#extend(base, found, others, [...above, place]);
    bases.set(base, extended);
    if (extended.length >= EXTENDS_MAX) return refused(tooLong, "limit-exceeded");
    const inherited = settled(counted(extended.value, this.budget, at));
    return { value: merge(inherited, own, this), length: extended.length + 1 };
  }

  /** The variables of env files; later files take precedence. A file that is named explicitly must exist. */
  #dotEnv(
    files: readonly { readonly path: string; readonly at?: Place }[],
  ): ReadonlyMap<string, string> {
    const values = new Map<string, string>();
    for (const { path, at } of files) {
      const place = at ?? { file: path, line: 1, column: 1 };
      const bytes = this.#counted(this.#around.readFile(path), place);
      if (!bytes) {
        // A missing file is no error if the fallback knows it, because the fallback then also has its variables.
        if (at && !this.#bytes(path, at))
          this.#problems.error(at, `there is no file ${path}`, "undefined-reference");
        continue;
      }
      if (at) this.inputs.file(path);
      const earlier = (name: string): string | undefined =>
        this.#around.fallback?.variable(name, MAIN_SCOPE);
      const text = textOf(bytes, path);
      const lookup = (name: string): string | undefined => this.#given(name) ?? values.get(name);
      for (const [name, value] of readDotEnv(text, path, lookup, this.#problems, earlier)) {
        this.budget.spend(1, value.length, place);
        values.set(name, value);
      }
    }
    return values;
  }
}

function hasSecretContent(document: Mapping): boolean {
  const secrets = childOf(document, "secrets");
  if (secrets?.kind !== "mapping") return false;
  return [...secrets.entries.values()].some(({ value }) => fieldOf(value, "content") !== undefined);
}
