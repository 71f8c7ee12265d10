import { textOf, type Value } from "./document.ts";
import type { Section } from "./section.ts";
import type { ServiceContext } from "./service-context.ts";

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
}

const REMOTE = /^(?:[a-z][a-z0-9+.-]*:\/\/|git@)/i;
/** Variables that would affect docker itself. Arguments with these names go on the command line. */
const DOCKERS_OWN = /^(?:PATH|HOME|TMPDIR|(?:DOCKER|BUILDX|BUILDKIT|LD|XDG|SSH)_.*|.*_PROXY)$/i;

/** Fields with one value or a list, and boolean fields, with their flags. */
const VALUES = {
  target: "target",
  network: "network",
  shm_size: "shm-size",
  platforms: "platform",
  tags: "tag",
  cache_from: "cache-from",
  cache_to: "cache-to",
  ssh: "ssh",
  no_cache_filter: "no-cache-filter",
} as const;
const SWITCHES = { no_cache: "no-cache", pull: "pull" } as const;
const UNSUPPORTED = [
  "dockerfile_inline",
  "entitlements",
  "isolation",
  "privileged",
  "provenance",
  "sbom",
  "secrets",
  "ulimits",
];

function optionsOf(build: Section, directory: string, place: (path: string) => string): string[] {
  const file = build.text("dockerfile");
  const isBeside = file !== undefined && !file.startsWith("/") && !REMOTE.test(directory);
  const hosts = [...build.pairs("extra_hosts")].map((pair) => pair.filter(Boolean).join(":"));
  return [
    ...(file === undefined ? [] : [`--file=${isBeside ? `${directory}/${file}` : file}`]),
    ...Object.entries(VALUES).flatMap(([key, flag]) =>
      build.texts(key).map((value) => `--${flag}=${value}`),
    ),
    ...Object.entries(SWITCHES).flatMap(([key, flag]) => (build.flag(key) ? [`--${flag}`] : [])),
    ...Object.entries(build.labels("labels")).map(([key, value]) => `--label=${key}=${value}`),
    ...Object.entries(build.labels("additional_contexts")).map(
      ([name, path]) => `--build-context=${name}=${place(path)}`,
    ),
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

/** The `build` of a service; undefined if it has none. Without `image`, the image is named as Compose names it. */
export function buildOf(key: string, service: Section, context: ServiceContext): Build | undefined {
  const value = service.value("build");
  if (!value) return undefined;
  const place = (path: string, { at }: Pick<Value, "at"> = value): string =>
    REMOTE.test(path) ? path : context.pathOf(path, at);
  const image = service.text("image") || `${context.stack}-${key}`.toLowerCase();
  const named = service.text("image") ? ({ key, image, isNamed: true } as const) : { key, image };
  const build = value.kind === "scalar" ? undefined : service.section("build");
  if (!build) return { ...named, context: place(textOf(value)), options: [], variables: {} };
  const origin = build.value("context") ?? (context.isCompose ? service : value);
  const directory = place(build.text("context") ?? ".", origin);
  const options = optionsOf(build, directory, place);
  const pairs = [...build.pairs("args")].map(
    ([name, given]) => [name, given ?? context.variable(name, value.at)] as const,
  );
  if (build.texts("platforms").length > 1)
    build.error("platforms", "--build makes an image for one platform: use a registry for several");
  const advice = "use docker compose build and swarm image push";
  if (Object.values(build.labels("additional_contexts")).some((one) => one.startsWith("service:")))
    build.error("additional_contexts", `--build does not support service:NAME: ${advice}`);
  for (const field of UNSUPPORTED.filter((name) => build.value(name)))
    build.error(field, `--build does not support it: ${advice}`);
  build.finish();
  return withArguments({ ...named, context: directory, options, variables: {} }, pairs);
}
