/** A project's files as one: merged, with their variables replaced, and in the long forms that `docker compose config` prints. */
import { relative } from "node:path/posix";
import { Budget } from "./budget.ts";
import { childOf, fieldOf, listOf, textOf, type Mapping, type Value } from "./document.ts";
import { variablesOf } from "./environment.ts";
import { loadStack, type LoadOptions } from "./load.ts";
import { withoutResets } from "./merge.ts";
import { parseVolume } from "./mounts.ts";
import { loadOutline, profilesOf } from "./outline.ts";
import { readPortRange } from "./ports.ts";
import { Problems, type Problem } from "./problems.ts";
import { Section } from "./section.ts";
import { SourceFiles, type ComposeFile } from "./source-files.ts";
import { depthFirst } from "../lib/depth-first.ts";
import { SwarmError } from "../lib/errors.ts";

type Fields = Readonly<Record<string, unknown>>;

/** The steps of `config`. Each has a flag that leaves it out. */
export interface ConfigSteps {
  /** Whether the project is checked as for a deployment. */
  readonly consistency: boolean;
  readonly interpolate: boolean;
  readonly envResolution: boolean;
  readonly normalize: boolean;
  readonly pathResolution: boolean;
}

export interface Config {
  readonly document: Fields;
  /** Dependencies first. */
  readonly services: readonly string[];
  readonly images: readonly string[];
  readonly volumes: readonly string[];
  readonly networks: readonly string[];
  /** Also those that are off. */
  readonly profiles: readonly string[];
  readonly warnings: readonly Problem[];
}

const REMOTE = /^(?:[a-z][a-z0-9+.-]*:\/\/|git@|service:)/i;
const OBJECTS = ["networks", "volumes", "secrets", "configs"];

const entriesOf = (value: Value | undefined): readonly (readonly [string, Value])[] =>
  value?.kind === "mapping" ? [...value.entries].map(([key, entry]) => [key, entry.value]) : [];

function mapped(value: Value | undefined, convert: (child: Value, key: string) => unknown): Fields {
  return Object.fromEntries(entriesOf(value).map(([key, child]) => [key, convert(child, key)]));
}

/** The result of `parse`; undefined for a text that the deployment will refuse, or that still has variables. */
function parsed<T>(item: Value, parse: (text: string) => T): T | undefined {
  try {
    return item.kind === "scalar" && !item.text.includes("$") ? parse(item.text) : undefined;
  } catch {
    return undefined;
  }
}

class Printer {
  readonly #sources: SourceFiles;
  readonly #steps: ConfigSteps;
  readonly #directory: string;
  readonly #problems: Problems;

  constructor(sources: SourceFiles, steps: ConfigSteps, directory: string, problems: Problems) {
    this.#sources = sources;
    this.#steps = steps;
    this.#directory = directory;
    this.#problems = problems;
  }

  /** A number such as `1.10` or `0440` keeps its spelling, as a text. */
  plain = (value: Value): unknown => {
    if (value.kind === "list") return value.items.map(this.plain);
    if (value.kind === "mapping") return mapped(value, this.plain);
    const isExact = typeof value.value !== "number" || String(value.value) === value.text;
    return isExact && typeof value.value !== "string" ? value.value : this.#text(value.text);
  };

  /** Escapes `$` after interpolation, because the output may be read as a Compose file again. */
  #text(text: string): string {
    return this.#steps.interpolate ? text.replaceAll("$", () => "$$") : text;
  }

  #path(value: Value, path: string = textOf(value)): string {
    const isOpen = !this.#steps.interpolate && path.startsWith("$");
    const stays = !this.#steps.pathResolution || isOpen || REMOTE.test(path);
    return this.#text(stays ? path : this.#sources.pathOf(path, value.at));
  }

  /**
   * The source of a bind mount. A relative one stays relative, to the project's folder, because an absolute path would
   * mean a path on the nodes.
   */
  #mounted(value: Value, path: string): string {
    const isOwn = !/^([/~\\$]|[A-Za-z]:)/.test(path) && this.#steps.pathResolution;
    if (!isOwn) return this.#text(path);
    const inner = relative(this.#directory, this.#sources.pathOf(path, value.at));
    return this.#text(/^\.\.(\/|$)/.test(inner) ? inner : `./${inner}`);
  }

  #with(value: Value, field: string, convert: (child: Value) => unknown): Fields {
    return mapped(value, (child, key) => (key === field ? convert(child) : this.plain(child)));
  }

  #volume(item: Value): unknown {
    if (item.kind === "mapping") {
      const isBind = fieldOf(item, "type") === "bind";
      return this.#with(item, "source", (one) =>
        isBind ? this.#mounted(one, textOf(one)) : this.plain(one),
      );
    }
    const text = textOf(item);
    if (text.startsWith(".") && text.includes(":")) {
      const at = text.indexOf(":");
      const source = this.#mounted(item, text.slice(0, at));
      // Keep the short form: only with it is a missing directory created.
      return source + this.#text(text.slice(at));
    }
    const use =
      this.#steps.normalize && !/^[A-Za-z]:/.test(text) ? parsed(item, parseVolume) : undefined;
    if (use?.type !== "volume" || use.bind || use.ignored?.length) return this.plain(item);
    const { type, source, target, readOnly, noCopy } = use;
    return {
      type,
      ...(source && { source }),
      target,
      ...(readOnly && { read_only: true }),
      volume: noCopy ? { nocopy: true } : {},
    };
  }

  #ports(item: Value): readonly unknown[] {
    const range = this.#steps.normalize ? parsed(item, readPortRange) : undefined;
    if (!range) return [this.plain(item)];
    return Array.from({ length: range.count }, (_, at) => {
      const { TargetPort: target, PublishedPort, Protocol: protocol } = range.portAt(at);
      return {
        ...(range.address && { host_ip: range.address }),
        target,
        ...(PublishedPort && { published: String(PublishedPort) }),
        protocol,
      };
    });
  }

  #build(value: Value, service: Value): unknown {
    if (value.kind === "scalar") return { context: this.#path(value) };
    const contexts = (all: Value): unknown =>
      all.kind === "mapping"
        ? mapped(all, (one) => this.#path(one))
        : listOf(all).map((one) =>
            textOf(one).replace(/(?<==).*/s, (path) => this.#path(one, path)),
          );
    const context = childOf(value, "context");
    return {
      ...this.#with(value, "additional_contexts", contexts),
      context: context ? this.#path(context) : this.#path(service, "."),
    };
  }

  #pairs(pairs: ReadonlyMap<string, string | null>): Fields {
    return Object.fromEntries([...pairs].map(([name, text]) => [name, text && this.#text(text)]));
  }

  #field(key: string, value: Value, service: Mapping): unknown {
    if (value.kind === "scalar" && value.value === null) return null;
    const names =
      value.kind === "list" && this.#steps.normalize ? value.items.map(textOf) : undefined;
    switch (key) {
      case "build":
        return this.#build(value, service);
      case "env_file":
      case "label_file":
        return listOf(value).map((one) =>
          one.kind === "mapping"
            ? this.#with(one, "path", (path) => this.#path(path))
            : this.#path(one),
        );
      case "volumes":
        return listOf(value).map((one) => this.#volume(one));
      case "ports":
        return listOf(value).flatMap((one) => this.#ports(one));
      case "pre_start":
        return listOf(value).map((step) => this.service(step));
      case "depends_on":
        return names
          ? Object.fromEntries(
              names.map((name) => [name, { condition: "service_started", required: true }]),
            )
          : this.plain(value);
      case "networks":
        return names ? Object.fromEntries(names.map((name) => [name, null])) : this.plain(value);
      case "labels":
        return names && this.#steps.interpolate
          ? this.#pairs(new Section(service, "", this.#problems).pairs(key))
          : this.plain(value);
      default:
        return this.plain(value);
    }
  }

  service(service: Value): unknown {
    if (service.kind !== "mapping") return this.plain(service);
    const fields = mapped(service, (value, key) => this.#field(key, value, service));
    const { interpolate, envResolution } = this.#steps;
    if (!interpolate || !envResolution || !(fields["env_file"] ?? fields["environment"]))
      return fields;
    const { variable, givenVariable } = this.#sources;
    const problems = this.#problems;
    const values = variablesOf(new Section(service, "", problems), {
      variable,
      givenVariable,
      problems,
      isCompose: true,
      readText: (path, at) => this.#sources.readText(path, at),
    });
    const { env_file: _, ...others } = fields;
    return { ...others, environment: this.#pairs(values) };
  }

  /** A network, volume, secret or config. */
  object(value: Value): Fields {
    const device = (one: Value): unknown => {
      const isBound = fieldOf(childOf(value, "driver_opts"), "o")?.split(",").includes("bind");
      return isBound && textOf(one).startsWith(".") ? this.#path(one) : this.plain(one);
    };
    return mapped(value, (child, key) => {
      if (key === "driver_opts") return this.#with(child, "device", device);
      return key === "file" ? this.#path(child) : this.plain(child);
    });
  }
}

/** The keys of the objects of `kind` that a service uses. */
function usedBy(service: Value, kind: string): readonly string[] {
  const steps = listOf(childOf(service, "pre_start")).flatMap((step) =>
    kind === "networks" ? [] : usedBy(step, kind),
  );
  const value = childOf(service, kind);
  const sourceOf = (item: Value): string =>
    fieldOf(item, "source") ?? textOf(item).replace(/:.*/s, "");
  const own = value?.kind === "mapping" ? [...value.entries.keys()] : listOf(value).map(sourceOf);
  const isOnDefault = kind === "networks" && own.length === 0 && !childOf(service, "network_mode");
  return isOnDefault ? ["default"] : [...own, ...steps];
}

/** Checks what a deployment checks, except that the files of secrets and configs exist: scripts create those later. */
function check(
  files: readonly ComposeFile[],
  options: LoadOptions,
  root: Mapping,
  sources: SourceFiles,
): readonly Problem[] {
  const paths = ["secrets", "configs"]
    .flatMap((kind) => entriesOf(childOf(root, kind)))
    .flatMap(([, one]) => childOf(one, "file") ?? [])
    .map((file) => sources.pathOf(textOf(file), file.at));
  const readFile: LoadOptions["readFile"] = (path) =>
    options.readFile(path) ?? (paths.includes(path) ? Uint8Array.of(0) : undefined);
  return loadStack(files, { ...options, readFile }).warnings;
}

/**
 * With `options.named`, it has only those services and what they depend on.
 * @throws SwarmError `invalid` with every error, `not-found` for a name that is no service
 */
export function loadConfig(
  files: readonly ComposeFile[],
  options: LoadOptions,
  steps: ConfigSteps,
): Config {
  const reading = { ...options, keepsVariables: !steps.interpolate };
  const problems = new Problems();
  const sources = new SourceFiles(reading, problems, new Budget());
  const merged = sources.read(files, options);
  problems.throwErrors();
  if (!merged) throw new SwarmError("invalid", "the Compose file is empty");
  const root = withoutResets(merged);
  const all = new Map(entriesOf(childOf(root, "services")));
  const outlined = loadOutline(files, reading).services;
  const active = new Map(outlined.filter(({ isActive }) => isActive).map((one) => [one.key, one]));
  const { named = [] } = options;
  const unknown = named.find((key) => !all.has(key));
  if (unknown !== undefined) throw new SwarmError("not-found", `no such service: ${unknown}`);
  const wanted = named.length > 0 ? named : [...active.keys()].toSorted();
  const keys = depthFirst(
    wanted,
    (key) => active.get(key)?.dependsOn.filter((one) => active.has(one)) ?? [],
  ).order;
  const checked =
    steps.consistency && steps.interpolate ? check(files, options, root, sources) : undefined;

  const printer = new Printer(sources, steps, options.directory, problems);
  const services = [...all].filter(([key]) => keys.includes(key));
  const used = (kind: string): readonly string[] =>
    [...new Set(services.flatMap(([, service]) => usedBy(service, kind)))]
      .filter((key) => kind === "networks" || childOf(childOf(root, kind), key))
      .toSorted();
  const objectsOf = (kind: string, objects: Value): Fields =>
    mapped(objects, (one, key) => {
      const fields = printer.object(one);
      const hasName = steps.normalize && kind === "volumes" && !fields["external"];
      return hasName ? { name: `${sources.stack}_${key}`, ...fields } : fields;
    });
  const others = mapped(root, (value, key) => {
    if (key === "services")
      return Object.fromEntries(services.map(([name, one]) => [name, printer.service(one)]));
    return OBJECTS.includes(key) ? objectsOf(key, value) : printer.plain(value);
  });
  problems.throwErrors();
  const { version: _, name: __, ...rest } = others;
  return {
    document: { name: sources.stack, ...rest },
    services: keys,
    images: keys.map(
      (key) => fieldOf(all.get(key), "image") || `${sources.stack}-${key}`.toLowerCase(),
    ),
    volumes: used("volumes"),
    networks: used("networks"),
    profiles: [...new Set([...all.values()].flatMap(profilesOf))].toSorted(),
    warnings: checked ?? problems.all,
  };
}
