/** What the daily commands need to know of a project: its name and its services. No spec is made, so no secret or mounted file is read. */
import { Budget } from "./budget.ts";
import { linksOf } from "./compose-mode.ts";
import { childOf, textOf, type Value } from "./document.ts";
import { withoutResets } from "./merge.ts";
import { findOwners, joinedBy } from "./owners.ts";
import { Problems } from "./problems.ts";
import { Section } from "./section.ts";
import { SourceFiles, type ComposeFile, type Surroundings } from "./source-files.ts";

export interface OutlineOptions extends Surroundings {
  /** The name of the stack; empty = the one in the file. */
  readonly stack: string;
  /** The name to use if the files have none either. @default such files are rejected */
  readonly unnamed?: string;
  /** Profiles whose services are included, besides those of `COMPOSE_PROFILES`, or in Compose mode instead of them. */
  readonly profiles: readonly string[];
  /** The keys of services that a command names. As in Compose, that turns on their profiles. @default none */
  readonly named?: readonly string[] | undefined;
}

export interface OutlinedService {
  readonly key: string;
  /** False if none of its profiles is on. */
  readonly isActive: boolean;
  /** The key of the service in whose tasks it runs: its own, unless it is a sidecar. */
  readonly owner: string;
  /** The keys of the services that start before it. */
  readonly dependsOn: readonly string[];
  /** Those of them whose restart restarts it too. */
  readonly restartsWith: readonly string[];
}

export interface Outline {
  readonly name: string;
  /** What paths in the files are relative to. */
  readonly directory: string;
  readonly services: readonly OutlinedService[];
}

/** The profiles of a service; one without profiles is always included. */
export function profilesOf(service: Value | undefined): readonly string[] {
  const own = childOf(service, "profiles");
  return own?.kind === "list" ? own.items.map(textOf) : [];
}

/** The profiles that are on. */
export function activeProfiles(
  services: Value | undefined,
  sources: SourceFiles,
  { project, profiles, named = [] }: OutlineOptions,
): ReadonlySet<string> {
  const isReplaced = project && profiles.length > 0;
  const implied = named.flatMap((key) => profilesOf(childOf(services, key)));
  return new Set([...profiles, ...(isReplaced ? [] : sources.profiles), ...implied]);
}

export function isActiveIn(
  profiles: ReadonlySet<string>,
  service: Value | undefined,
  { project }: Pick<OutlineOptions, "project">,
): boolean {
  const own = profilesOf(service);
  // Compose splits an empty list of profiles into one without a name, which files use for their defaults.
  const isDefault = (one: string): boolean => Boolean(project) && one === "" && profiles.size === 0;
  return (
    own.length === 0 || profiles.has("*") || own.some((one) => profiles.has(one) || isDefault(one))
  );
}

/** @throws SwarmError `invalid` if the files cannot be merged, or a variable that they require is missing */
export function loadOutline(files: readonly ComposeFile[], options: OutlineOptions): Outline {
  const problems = new Problems();
  const sources = new SourceFiles(options, problems, new Budget());
  const merged = sources.read(files, options);
  problems.throwErrors();
  // Ignore problems in the services. A deployment reports them, but they must not keep a user from stopping a service
  // or reading its log.
  const root = merged && new Section(withoutResets(merged), "", new Problems());
  const sections = root?.sections("services") ?? new Map<string, Section>();
  const all = root?.value("services");
  const profiles = activeProfiles(all, sources, options);
  const owners = findOwners(sections, () => []);
  const services = [...sections].map(([key, section]): OutlinedService => {
    const isLong = section.value("depends_on")?.kind === "mapping";
    const conditions = isLong ? [...section.sections("depends_on")] : [];
    const implied = [...linksOf(section).map(([name]) => name), joinedBy(section) ?? []].flat();
    const known = (keys: readonly string[]): readonly string[] =>
      [...new Set(keys)].filter((one) => sections.has(one));
    return {
      key,
      isActive: isActiveIn(profiles, childOf(all, key), options),
      owner: owners.get(key) ?? key,
      dependsOn: known([...section.names("depends_on"), ...implied]),
      restartsWith: known([
        ...conditions.flatMap(([name, one]) => (one.flag("restart") ? name : [])),
        ...implied,
      ]),
    };
  });
  return { name: sources.stack, directory: options.directory, services };
}
