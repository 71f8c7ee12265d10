import type { Mount, ServiceSpec } from "../contract/api/service-types.ts";
import { wrongDnsName } from "../contract/api/object-rules.ts";
import { SwarmError } from "../lib/errors.ts";
import { linesOf } from "../lib/text-file.ts";
import { Budget } from "./budget.ts";
import { buildReader, type Build } from "./build.ts";
import { inferredIn, otherNamesIn, withComposeDefaults } from "./compose-mode.ts";
import type { Value } from "./document.ts";
import { awaitedIn, findCircle, restartingDependencies } from "./dependencies.ts";
import type { StackInputs } from "./inputs.ts";
import type { KeyFacts } from "./keys/index.ts";
import { withoutResets } from "./merge.ts";
import { withFixedAddresses, withKeptAddresses } from "./fixed-addresses.ts";
import { mountsOf } from "./mounts.ts";
import {
  readFiles,
  readNetworks,
  readVolumes,
  serviceNameOf,
  type StackFile,
  type StackNetwork,
} from "./objects.ts";
import { activeProfiles, isActiveIn, profilesOf, type OutlineOptions } from "./outline.ts";
import { findOwners } from "./owners.ts";
import { settingPlaces } from "./places.ts";
import { Problems, type Place, type Problem } from "./problems.ts";
import {
  relocatePaths,
  type Relocated,
  plainCopies,
  type PathContext,
  type PlainCopies,
} from "./project-paths.ts";
import { Section } from "./section.ts";
import type { RefusedAddress, ServiceContext } from "./service-context.ts";
import { serviceSpec, withImageLabels } from "./service.ts";
import { withSidecars, type ReadService } from "./sidecars.ts";
import { SourceFiles, type ComposeFile } from "./source-files.ts";

export interface LoadOptions extends OutlineOptions {
  /** Whether `build` is read. @default false: it gives a warning */
  readonly build?: boolean;
  /** Whether keys that give access to the node, such as `privileged`, take effect. @default false: they give a warning */
  readonly allowPrivileged?: boolean | undefined;
}

/** An application, ready to be deployed. It is only data, so that it can be sent to a manager (project-json.ts). */
export interface Stack {
  readonly name: string;
  /** The specified Compose files, verbatim. Empty if one of them contains a secret. */
  readonly files: readonly ComposeFile[];
  /** The variables and other files that the Compose files used, without secret values. */
  readonly inputs?: StackInputs;
  readonly services: readonly ServiceSpec[];
  /** The active services of the files that this deployment leaves as they are. @default none */
  readonly unselected?: readonly ServiceSpec[];
  /** The profiles of each service, by its name. */
  readonly profiles?: ReadonlyMap<string, readonly string[]>;
  /** Facts about the keys that `docker stack` ignores, by service name. */
  readonly keys?: ReadonlyMap<string, KeyFacts>;
  /** The sources of bind mounts in the short form. */
  readonly shortPaths?: ReadonlySet<string>;
  /**
   * The fixed addresses that the files ask for but services cannot have, each with its problem.
   * @default none
   */
  readonly refusedAddresses?: readonly RefusedAddress[];
  /** The images to build, if that was asked for. */
  readonly builds?: readonly Build[];
  /** Also those of the services that were not selected. @default builds */
  readonly allBuilds?: readonly Build[];
  /** What a manager gets in place of the builds: a hash for each service, which is equal for those that are built alike. */
  readonly recipes?: ReadonlyMap<string, string>;
  /** The networks that services use. */
  readonly networks: readonly StackNetwork[];
  readonly secrets: readonly StackFile[];
  readonly configs: readonly StackFile[];
  /**
   * Set in Compose mode (the rules of `swarm up`): the project's directories that have become volumes, and what has
   * become of each relative bind mount.
   */
  readonly compose?: Pick<Relocated, "directories" | "notes" | "writable"> & {
    readonly plain: PlainCopies;
    /** What {@link withVolumes} begins with. Its services still have their relative bind mounts. Absent unless a file is `writable`. */
    readonly source?: Pick<PathContext, "relativePaths" | "inactiveMounts"> &
      Pick<Stack, "services">;
  };
  /** In Compose mode: the fields of each service that do not come from the files, by its name. */
  readonly inferred?: ReadonlyMap<string, readonly string[]>;
  /** In Compose mode: the dependencies with `restart: true` of each service, all by their names in the swarm. */
  readonly restartsWith?: ReadonlyMap<string, readonly string[]>;
  readonly warnings: readonly Problem[];
  /** Where the objects are defined, by kind and name, as in `service/shop_web`; and their settings, as in `service/shop_web/skep.schedule`. */
  readonly places: ReadonlyMap<string, Place>;
}

const STACK_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]*$/;

/**
 * Reads a stack from Compose files; later ones are merged into earlier ones.
 * @throws SwarmError `invalid` with every error, each with file, line and column
 */
export function loadStack(files: readonly ComposeFile[], options: LoadOptions): Stack {
  const problems = new Problems();
  const sources = new SourceFiles(options, problems, new Budget());
  const merged = sources.read(files, options);
  problems.throwErrors();
  if (!merged) {
    const names = files.map(({ path }) => path).join(", ");
    throw new SwarmError("invalid", `${names || "the Compose file"} is empty`);
  }
  const entries = new Map(withoutResets(merged).entries);
  const services = entries.get("services");
  const profiles = activeProfiles(services?.value, sources, options);
  const inactive = new Map<string, Value>();
  if (services?.value.kind === "mapping") {
    const all = services.value;
    const wanted = [...all.entries].filter(([name, { value }]) => {
      const isActive = isActiveIn(profiles, value, options);
      if (!isActive) inactive.set(name, value);
      return isActive;
    });
    entries.set("services", { ...services, value: { ...all, entries: new Map(wanted) } });
  }
  const strict = new Section({ ...merged, entries }, "", problems);
  const root = options.fallback?.isDeployed ? strict.tolerant() : strict;
  const stack = readStack(root, sources, inactive, options, problems);
  const readable = [
    stack.networks,
    stack.secrets.map(({ labels, driver }) => [labels, driver]),
    stack.configs.map(({ labels, data }) => [labels, Buffer.from(data).toString()]),
  ];
  const inputs: StackInputs = {
    Directory: options.directory,
    Profiles: [...profiles],
    AllowPrivileged: options.allowPrivileged ?? options.project !== undefined,
    ...sources.inputs.paths,
    ...sources.inputs.finish({ ...merged, entries }, stack.services, readable),
  };
  const defined = services?.value.kind === "mapping" ? [...services.value.entries] : [];
  return {
    ...stack,
    files: sources.holdsSecrets ? [] : files,
    inputs,
    profiles: new Map(
      defined.map(([key, { value }]) => [serviceNameOf(stack.name, key), profilesOf(value)]),
    ),
  };
}

function readStack(
  root: Section,
  sources: SourceFiles,
  inactive: ReadonlyMap<string, Value>,
  options: LoadOptions,
  problems: Problems,
): Omit<Stack, "files"> {
  root.text("name");
  const { stack, variable, pathOf, readFile, budget, isCompose } = sources;
  const { project, directory } = options;
  if (!STACK_NAME.test(stack))
    throw new SwarmError(
      "invalid",
      stack === ""
        ? 'the stack needs a name: give one on the command line, or write "name: NAME" into the file'
        : `"${stack}" is not a valid name for a stack: use letters, digits, "-", "_" and "."`,
      { details: { reason: "invalid-name" } },
    );
  root.text("version");
  root.ignore({ models: "has no effect in a swarm" });
  const context = { stack, variable, pathOf, readFile, isCompose };
  const volumes = readVolumes(root, context);
  const networks = readNetworks(root, context);
  const others = new Map(
    [...inactive].flatMap(([key, value]) =>
      value.kind === "mapping"
        ? [[key, new Section(value, `services.${key}`, problems)] as const]
        : [],
    ),
  );
  const unchecked = [...others.values()].map((other) => other.tolerant());
  const secrets = readFiles(
    root,
    "secrets",
    context,
    isCompose || options.build ? unchecked : undefined,
  );
  const configs = readFiles(root, "configs", context);
  const sections = root.sections("services");
  const given = root.value("services");
  if (!given || (given.kind === "mapping" && given.entries.size === 0))
    root.error("services", "there are no services", "missing-field");
  const names = new Set<string>();
  for (const key of sections.keys()) {
    const name = serviceNameOf(stack, key);
    const why = names.has(name) ? "another service has that name" : wrongDnsName(name);
    if (why !== undefined)
      root.section("services")?.error(key, `it cannot be called "${name}": ${why}`, "invalid-name");
    names.add(name);
  }
  // Each use repeats the name of an object in a spec, and for a volume its labels and options too.
  const usedObject = <T extends { readonly name: string }>(
    object: T | undefined,
  ): T | undefined => {
    budget.spend(0, object?.name.length ?? 0, root.at);
    return object;
  };
  const inactiveProfiles = (name: string): readonly string[] => profilesOf(inactive.get(name));
  const owners = findOwners(sections, inactiveProfiles);
  const awaited = awaitedIn(sections.values());
  const relativePaths = new Map<string, Place>();
  const otherNames = project && otherNamesIn(sections);
  const around: ServiceContext = {
    stack,
    problems,
    budget,
    // Compose has no `--allow-privileged`, so it is the default in Compose mode. The manager still refuses such keys
    // from users with the role operator.
    allowPrivileged: options.allowPrivileged ?? project !== undefined,
    isCompose,
    otherNamesOf: (key) => (otherNames && (owners.get(key) ?? key) === key ? otherNames(key) : []),
    relativePaths,
    shortPaths: new Set(),
    askedAddresses: [],
    refusedAddresses: [],
    variable,
    pathOf,
    readText: (path, place) => {
      const text = sources.readText(path, place);
      budget.spend(linesOf(text ?? "").length, 0, place);
      return text;
    },
    volume: (name) => budget.spendOnJson(volumes.get(name), root.place("volumes")),
    network: (name) => usedObject(networks.get(name)),
    file: (kind, name) => usedObject((kind === "secrets" ? secrets : configs).get(name)),
    builtImage: (key) => options.fallback?.image(serviceNameOf(stack, key)),
    hasService: (name) => sections.has(name),
    isAwaited: (name) => awaited.has(name) && (owners.get(name) ?? name) === name,
    givenVariable: sources.givenVariable,
    ownerOf: (name) => owners.get(name) ?? name,
    onEnvironment: (entries) => sources.inputs.environment(entries),
    profilesOf: inactiveProfiles,
  };
  const builds: Build[] = [];
  const buildOf = buildReader(around, {
    secrets: options.build ? root.sections("secrets") : new Map(),
    service: (key) => sections.get(key) ?? others.get(key),
  });
  const read = [...sections].map(([key, section]): ReadService => {
    const build = options.build ? buildOf(key) : undefined;
    if (build) builds.push(build);
    const { spec, facts } = serviceSpec(key, section, around, build);
    return { key, section, facts, spec: withFixedAddresses(spec, section, around) };
  });
  const services = withSidecars(read, around);
  const plain = services.map(({ spec }) => withImageLabels(spec));
  // Cache the contents, because each read of a file counts against the budget.
  const contents = new Map<string, Uint8Array | undefined>();
  const paths: PathContext | undefined = project && {
    stack,
    directory,
    project: sources.inputs.project(project),
    relativePaths,
    inactiveMounts: [...inactive.values()].flatMap((value) => mountsWithoutProblems(value, around)),
    readFile: (path, at) => {
      if (!contents.has(path)) contents.set(path, readFile(path, at));
      return contents.get(path);
    },
    problems,
  };
  const relocated = paths && relocatePaths(plain, paths);
  const copies = paths && plainCopies(plain, paths);
  const specs = relocated ? withComposeDefaults(relocated.services, stack) : plain;
  const keys = new Map(services.map(({ spec, facts }) => [spec.Name ?? "", facts]));
  const circle = findCircle(sections, around);
  if (circle) {
    const [first = ""] = circle;
    sections
      .get(first)
      ?.error(
        "depends_on",
        `the services wait for each other: ${circle.join(" → ")} → ${first}`,
        "dependency-cycle",
      );
  }
  root.finish();
  problems.throwErrors();
  const used = new Set(
    specs.flatMap(({ TaskTemplate }) => TaskTemplate.Networks?.map(({ Target }) => Target)),
  );
  return {
    name: stack,
    services: specs,
    keys,
    shortPaths: around.shortPaths,
    ...(around.refusedAddresses.length > 0 && { refusedAddresses: around.refusedAddresses }),
    ...(options.build && { builds }),
    networks: [...networks.values()]
      .filter(({ name }) => used.has(name))
      .map((network) => withKeptAddresses(network, around.askedAddresses)),
    secrets: [...secrets.values(), ...(relocated?.secrets ?? [])],
    configs: [...configs.values()],
    ...(relocated &&
      copies && {
        compose: {
          directories: relocated.directories,
          notes: relocated.notes,
          writable: relocated.writable,
          plain: {
            ...copies,
            services: withComposeDefaults(copies.services, stack, relocated.services),
          },
          ...(relocated.writable.length > 0 && {
            source: { services: plain, relativePaths, inactiveMounts: paths.inactiveMounts },
          }),
        },
        restartsWith: restartingDependencies(sections, around),
        inferred: new Map(
          specs.map((spec, at) => [spec.Name ?? "", inferredIn(spec, relocated.services[at])]),
        ),
      }),
    warnings: problems.all,
    places: new Map([
      ...placesOf(
        root,
        "service",
        [...sections.keys()].map((key) => ({ key, name: serviceNameOf(stack, key) })),
      ),
      ...[...sections].flatMap(([key, { mapping }]) =>
        settingPlaces(mapping).map(
          ([field, at]) => [`service/${serviceNameOf(stack, key)}/${field}`, at] as const,
        ),
      ),
      ...placesOf(root, "network", networks.values()),
      ...placesOf(root, "secret", secrets.values()),
      ...placesOf(root, "config", configs.values()),
    ]),
  };
}

/** The mounts of a service that is not deployed, whose errors therefore do not matter. */
function mountsWithoutProblems(service: Value, context: ServiceContext): readonly Mount[] {
  const problems = new Problems();
  if (service.kind !== "mapping") return [];
  return mountsOf(new Section(service, "", problems), { ...context, problems });
}

function placesOf(
  root: Section,
  kind: string,
  objects: Iterable<{ readonly key: string; readonly name: string }>,
): readonly (readonly [string, Place])[] {
  const section = root.section(`${kind}s`) ?? root;
  return [...objects].map(({ key, name }) => [`${kind}/${name}`, section.place(key)]);
}
