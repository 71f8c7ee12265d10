import { childOf, fieldOf, textOf, type Value } from "./document.ts";
import type { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

/** A secret of a build. It has a file, or else the value of a variable if that is set. */
export interface BuildSecret {
  readonly id: string;
  readonly file?: string;
  readonly variable?: string;
  readonly value?: string | undefined;
}

/** How `docker build` makes the image of a service. */
export interface Build {
  /** The key of the service. */
  readonly key: string;
  readonly image: string;
  /** Whether the file names the image, so that a registry may have it. */
  readonly isNamed?: true;
  /** A directory or a URL. */
  readonly context: string;
  /** Flags, each with its value. */
  readonly options: readonly string[];
  /** The values of the build arguments, kept off the command line, where other users could read them. */
  readonly variables: Readonly<Record<string, string>>;
  /** From `build.platforms`, `platform` or `DOCKER_DEFAULT_PLATFORM`. @default that of the nodes */
  readonly platform?: string;
  readonly secrets?: readonly BuildSecret[];
  /** The builds of the services that `additional_contexts` names. */
  readonly bases?: readonly Build[];
  /** The keys in `depends_on`. */
  readonly dependsOn?: readonly string[];
}

/** The parts of the files that a build may refer to, by their keys. */
export interface BuildSources {
  /** Also those of other profiles. */
  readonly service: (key: string) => Section | undefined;
  readonly secrets: ReadonlyMap<string, Section>;
}

const SERVICE = "service:";

/** Why a service cannot be an additional context. */
const BASE_PROBLEMS = {
  "dependency-cycle": "is itself built from this service",
  "undefined-reference": "is not a service with build",
} as const;
const REMOTE = /^(?:[a-z][a-z0-9+.-]*:\/\/|git@)/i;
/** Variables that would affect docker itself, or the ssh that it runs. Arguments with these names go on the command line. */
const DOCKERS_OWN =
  /^(?:PATH|HOME|TMPDIR|(?:DOCKER|BUILDX|BUILDKIT|LD|XDG)_.*|SSH_(?:AUTH_SOCK|ASKPASS.*|SK_.*|PKCS11_HELPER)|(?:HTTPS?|ALL|NO)_PROXY)$/i;

/** Fields with one value or a list, and boolean fields, with their flags. */
const VALUES = {
  target: "target",
  network: "network",
  shm_size: "shm-size",
  platforms: "platform",
  tags: "tag",
  cache_from: "cache-from",
  cache_to: "cache-to",
  no_cache_filter: "no-cache-filter",
} as const;
const SWITCHES = { no_cache: "no-cache", pull: "pull" } as const;
const UNSUPPORTED = ["dockerfile_inline", "entitlements", "isolation", "privileged", "ulimits"];

/** Nodes get images without attestations, so these fields can only be switched off. */
const ATTESTATIONS = ["provenance", "sbom"];

/** The values of the options for one flag. */
export function optionValues({ options }: Pick<Build, "options">, flag: string): readonly string[] {
  const start = `--${flag}=`;
  return options.filter((one) => one.startsWith(start)).map((one) => one.slice(start.length));
}

type PlacePath = (path: string, origin?: Value) => string;

/** The entry `name` of a mapping, or of a list of `NAME=VALUE`. With `extends`, each entry may come from another folder. */
function entryOf(pairs: Value | undefined, name: string): Value | undefined {
  if (pairs?.kind !== "list") return childOf(pairs, name);
  return pairs.items.findLast((item) => textOf(item).startsWith(`${name}=`));
}

function optionsOf(build: Section, directory: string, place: PlacePath): string[] {
  const placed = (key: string, name: string, path: string): string =>
    `${name}=${path.startsWith(SERVICE) ? path : place(path, entryOf(build.value(key), name))}`;
  const file = build.text("dockerfile");
  const isBeside = file !== undefined && !file.startsWith("/") && !REMOTE.test(directory);
  const hosts = [...build.pairs("extra_hosts")].map((pair) => pair.filter(Boolean).join(":"));
  const isOne = build.value("ssh")?.kind === "scalar";
  const keys = isOne
    ? build.texts("ssh")
    : [...build.pairs("ssh")].map(([id, path]) => (path ? placed("ssh", id, path) : id));
  return [
    ...(file === undefined ? [] : [`--file=${isBeside ? `${directory}/${file}` : file}`]),
    ...Object.entries(VALUES).flatMap(([key, flag]) =>
      build.texts(key).map((value) => `--${flag}=${value}`),
    ),
    ...Object.entries(SWITCHES).flatMap(([key, flag]) => (build.flag(key) ? [`--${flag}`] : [])),
    ...Object.entries(build.labels("labels")).map(([key, value]) => `--label=${key}=${value}`),
    ...Object.entries(build.labels("additional_contexts")).map(
      ([name, path]) => `--build-context=${placed("additional_contexts", name, path)}`,
    ),
    ...keys.map((key) => `--ssh=${key}`),
    ...hosts.map((host) => `--add-host=${host}`),
  ];
}

/** The build with these arguments, which win over its own. One without a value is left out. */
export function withArguments(
  build: Build,
  pairs: readonly (readonly [name: string, value: string | undefined])[],
): Build {
  const options = [...build.options];
  const variables = { ...build.variables };
  for (const [name, text] of pairs) {
    if (text === undefined) continue;
    if (DOCKERS_OWN.test(name)) options.push(`--build-arg=${name}=${text}`);
    else {
      variables[name] = text;
      options.push(`--build-arg=${name}`);
    }
  }
  return { ...build, options, variables };
}

function secretsOf(
  build: Section,
  { secrets }: BuildSources,
  context: ServiceContext,
): readonly BuildSecret[] {
  return build.list("secrets").flatMap((use): BuildSecret | [] => {
    const key = fieldOf(use, "source") ?? textOf(use);
    const id = fieldOf(use, "target") || key;
    if (["uid", "gid", "mode"].some((name) => fieldOf(use, name) !== undefined))
      build.warn("secrets", "uid, gid and mode have no effect: set them in RUN --mount");
    const secret = secrets.get(key);
    const [file, variable] = [secret?.text("file"), secret?.text("environment")];
    if (secret && file) return { id, file: context.pathOf(file, secret.place("file")) };
    if (secret && variable)
      return { id, variable, value: context.variable(variable, secret.place("environment")) };
    build.error("secrets", `define ${key} under the top-level secrets, with file or environment`);
    return [];
  });
}

/** `baseOf` returns the build of a service that is a context, or why there is none. */
function readBuild(
  key: string,
  service: Section,
  context: ServiceContext,
  sources: BuildSources,
  baseOf: (key: string) => Build | keyof typeof BASE_PROBLEMS,
): Build | undefined {
  const value = service.value("build");
  if (!value) return undefined;
  const place = (path: string, { at }: Pick<Value, "at"> = value): string =>
    REMOTE.test(path) ? path : context.pathOf(path, at);
  const build = value.kind === "scalar" ? undefined : service.section("build");
  const platforms = build?.texts("platforms") ?? [];
  const platform =
    platforms[0] ||
    service.text("platform") ||
    context.variable("DOCKER_DEFAULT_PLATFORM", value.at);
  const dependsOn = service.names("depends_on");
  const common = {
    key,
    image: service.text("image") || `${context.stack}-${key}`.toLowerCase(),
    ...(service.text("image") && { isNamed: true as const }),
    ...(platform && { platform }),
    ...(dependsOn.length > 0 && { dependsOn }),
    variables: {},
  };
  if (!build) return { ...common, context: place(textOf(value)), options: [] };
  const origin = build.value("context") ?? (context.isCompose ? service : value);
  const directory = place(build.text("context") ?? ".", origin);
  const options = optionsOf(build, directory, place);
  const pairs = [...build.pairs("args")].map(
    ([name, given]) => [name, given ?? context.variable(name, value.at)] as const,
  );
  if (platforms.length > 1)
    build.error("platforms", "--build makes an image for one platform: use a registry for several");
  const bases = Object.values(build.labels("additional_contexts")).flatMap((path) => {
    const base = path.startsWith(SERVICE) ? baseOf(path.slice(SERVICE.length)) : [];
    if (typeof base !== "string") return base;
    build.error("additional_contexts", `${path} ${BASE_PROBLEMS[base]}`, base);
    return [];
  });
  const secrets = secretsOf(build, sources, context);
  const advice = "use docker compose build and swarm image push";
  for (const field of UNSUPPORTED.filter((name) => build.value(name)))
    build.error(field, `--build does not support it: ${advice}`);
  for (const field of ATTESTATIONS.filter((name) => !/^(?:false)?$/i.test(build.text(name) ?? "")))
    build.error(field, `--build does not support it, unless it is false: ${advice}`);
  build.finish();
  const lists = { ...(bases.length > 0 && { bases }), ...(secrets.length > 0 && { secrets }) };
  return withArguments({ ...common, ...lists, context: directory, options }, pairs);
}

/** Returns a function that reads the `build` of a service, if it has one. Without `image`, the image is named as Compose names it. */
export function buildReader(
  context: ServiceContext,
  sources: BuildSources,
): (key: string) => Build | undefined {
  const known = new Map<string, Build | undefined>();
  const begun = new Set<string>();
  const baseOf = (key: string): Build | keyof typeof BASE_PROBLEMS =>
    begun.has(key) && !known.has(key)
      ? "dependency-cycle"
      : (buildOf(key) ?? "undefined-reference");
  function buildOf(key: string): Build | undefined {
    const service = sources.service(key);
    if (!service || begun.has(key)) return known.get(key);
    begun.add(key);
    return known.set(key, readBuild(key, service, context, sources, baseOf)).get(key);
  }
  return buildOf;
}
