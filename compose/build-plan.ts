/** Decides which services can share one build, and which builds must wait for others. */
import { listedName } from "../contract/api/image.ts";
import { optionValues, type Build } from "./build.ts";
import { baseImages, buildKitFeature } from "./dockerfile.ts";

/** One run of `docker build`. */
export interface BuildJob {
  /** Its options include `--tag` for the image's other names, and name images in place of `service:` build contexts. */
  readonly build: Build;
  /** The names that services have for the image, beginning with that of `build`. */
  readonly images: readonly string[];
  /** The names under which it uses, or may use, the images of other jobs. */
  readonly bases: readonly string[];
  /** Earlier jobs of the plan that must have ended. */
  readonly after: readonly BuildJob[];
  /** What it uses that the legacy builder lacks. */
  readonly needsBuildKit: string | undefined;
  /** Sentences about what the user would not expect. */
  readonly warnings: readonly string[];
}

/** Builds that make the same image. */
interface Group {
  readonly first: Build;
  readonly builds: readonly Build[];
  readonly names: readonly string[];
  readonly dockerfile: string | undefined;
  /** The images that it is made from. One whose name is not known contains `$`. */
  readonly sources: readonly string[];
}

const BUILDKIT_OPTION = /^--(?:ssh|build-context|cache-to|no-cache-filter)(?==)/;
const isTag = (option: string): boolean => option.startsWith("--tag=");
const isUnknown = (image: string): boolean => image.includes("$");

function namesOf(build: Build): readonly string[] {
  return [build.image, ...optionValues(build, "tag")].map(listedName);
}

/** Equal for builds that make the same image. The order of options matters only among those for one flag. */
export function recipeOf({ context, options, variables, secrets, platform }: Build): string {
  const flagOf = (option: string): string => /^--build-arg=[^=]*|^[^=]*/.exec(option)?.[0] ?? "";
  const own = options
    .filter((one) => !isTag(one) && one !== `--file=${context}/Dockerfile`)
    .toSorted((a, b) => flagOf(a).localeCompare(flagOf(b)));
  const values = Object.entries(variables).toSorted(([a], [b]) => a.localeCompare(b));
  return JSON.stringify([context, own, values, secrets, platform]);
}

/** The build with its service contexts as images. */
function withBaseImages(build: Build): Build {
  const options = build.options.map((option) => {
    const [, start, key] = /^(--build-context=[^=]*=)service:(.*)/.exec(option) ?? [];
    const base = build.bases?.find((one) => one.key === key);
    return base ? `${start}docker-image://${base.image}` : option;
  });
  return { ...build, options };
}

function sourcesOf(build: Build, dockerfile: string | undefined): readonly string[] {
  const pairsOf = (flag: string): Readonly<Record<string, string>> =>
    Object.fromEntries(
      optionValues(build, flag)
        .filter((one) => one.includes("="))
        .map((one) => one.split(/=(.*)/s)),
    );
  const contexts = pairsOf("build-context");
  const given = { ...pairsOf("build-arg"), ...build.variables };
  const target = optionValues(build, "target").at(-1);
  const named = dockerfile === undefined ? ["$"] : baseImages(dockerfile, target, given);
  return [
    ...Object.values(contexts).flatMap((value) => /^docker-image:\/\/(.*)/.exec(value)?.[1] ?? []),
    ...named.filter((image) => image !== "scratch" && !Object.hasOwn(contexts, image)),
  ];
}

/** The items in their order, except that each comes after those that it needs. A circle is cut anywhere. */
function inOrder<T>(items: readonly T[], needs: (item: T, other: T) => boolean): readonly T[] {
  const begun = new Set<T>();
  const visit = (item: T): readonly T[] => {
    if (begun.has(item)) return [];
    begun.add(item);
    return [...items.filter((other) => needs(item, other)).flatMap(visit), item];
  };
  return items.flatMap(visit);
}

function basesIn({ sources }: Group, { names }: Pick<Group, "names">): readonly string[] {
  return sources.filter((image) => names.includes(listedName(image)));
}

function mayNeed({ sources, builds }: Group, other: Pick<Group, "builds">): boolean {
  const keys = sources.some(isUnknown) ? builds.flatMap(({ dependsOn = [] }) => dependsOn) : [];
  return other.builds.some(({ key }) => keys.includes(key));
}

function jobOf(group: Group, earlier: ReadonlyMap<Group, BuildJob>): BuildJob {
  const { first, builds, names, sources, dockerfile } = group;
  const bases = [...earlier.keys()].flatMap((other) => [
    ...basesIn(group, other),
    ...(mayNeed(group, other) ? [other.first.image] : []),
  ]);
  const after = [...earlier].flatMap(([other, job]) => {
    const isBase = sources.some(isUnknown) || basesIn(group, other).length > 0;
    // Of two builds for one name, the later one must win.
    return isBase || other.names.some((name) => names.includes(name)) ? job : [];
  });
  const images = [...new Set(builds.map(({ image }) => image))];
  const tags = [
    ...images.slice(1).map((image) => `--tag=${image}`),
    ...builds.flatMap(({ options }) => options.filter(isTag)),
  ];
  // A pull would take the base from a registry, which has an older one or none.
  const skipsPull = bases.length > 0 && first.options.includes("--pull");
  const own = first.options.filter((one) => !isTag(one) && !(skipsPull && one === "--pull"));
  const unpulled = skipsPull ? sources.filter((image) => !bases.includes(image)) : [];
  const replaced = images.filter((image) => after.some((job) => job.images.includes(image)));
  const warnings = [
    ...unpulled.map(
      (image) =>
        `${image === "$" ? "The base image" : image} is not pulled for ${first.key}, because that would replace ${bases[0]} too.`,
    ),
    ...replaced.map(
      (image) =>
        `Different builds have the name ${image}. All its services get that of ${first.key}.`,
    ),
  ];
  const [flag] = own.flatMap((one) => BUILDKIT_OPTION.exec(one) ?? []);
  const needsBuildKit = first.secrets ? "a secret" : (flag ?? buildKitFeature(dockerfile ?? ""));
  const build = { ...first, options: [...own, ...new Set(tags)] };
  return { build, images, bases, after, needsBuildKit, warnings };
}

/**
 * The jobs for `wanted` and for the services that are their contexts, each after those that it waits for.
 * One whose bases are not known follows `depends_on`, and waits for all earlier jobs.
 * @param dockerfileOf undefined if this machine does not have it
 * @param optional builds that get a job only if another job is made from their image
 */
export function planBuilds(
  wanted: readonly Build[],
  dockerfileOf: (build: Build) => string | undefined,
  optional: readonly Build[] = [],
): readonly BuildJob[] {
  const byKey = new Map(wanted.map((build) => [build.key, build]));
  for (const { bases = [], platform } of byKey.values())
    for (const base of bases)
      if (!byKey.has(base.key)) byKey.set(base.key, { ...(platform && { platform }), ...base });
  const equal = new Map<string, readonly [Build, ...Build[]]>();
  for (const build of [...byKey.values()].map(withBaseImages)) {
    const others = equal.get(recipeOf(build));
    equal.set(recipeOf(build), others ? [...others, build] : [build]);
  }
  const groups = [...equal.values()].map((builds): Group => {
    const [first] = builds;
    const dockerfile = dockerfileOf(first);
    const sources = sourcesOf(first, dockerfile);
    return { first, builds, names: builds.flatMap(namesOf), dockerfile, sources };
  });
  const isBase = (build: Build): boolean => {
    const base = { builds: [build], names: namesOf(build) };
    const isPlanned = groups.some(({ names }) => names.includes(listedName(build.image)));
    return !isPlanned && groups.some((one) => basesIn(one, base).length > 0 || mayNeed(one, base));
  };
  const added = optional.filter(isBase);
  if (added.length > 0)
    return planBuilds(
      [...wanted, ...added],
      dockerfileOf,
      optional.filter((one) => !added.includes(one)),
    );
  // What the Dockerfiles say is applied last, so that it wins over a guess.
  const ordered = inOrder(inOrder(groups, mayNeed), (a, b) => basesIn(a, b).length > 0);
  const jobs = new Map<Group, BuildJob>();
  for (const group of ordered) jobs.set(group, jobOf(group, jobs));
  return [...jobs.values()];
}
