/** Decides which builds are one, and which must wait for others. */
import { listedName } from "../../contract/api/image.ts";
import { optionValues, type Build } from "./build.ts";
import { baseImages, buildKitFeature } from "./dockerfile.ts";

/** One run of `docker build`. */
export interface BuildJob {
  /** Its options have the further names, and the images of the services that are its contexts. */
  readonly build: Build;
  /** The names that services have for the image, beginning with that of `build`. */
  readonly images: readonly string[];
  /** Earlier jobs of the plan that must have ended. */
  readonly after: readonly BuildJob[];
  /** What it uses that the legacy builder lacks. */
  readonly needsBuildKit: string | undefined;
}

const BUILDKIT_OPTION = /^--(?:ssh|build-context|cache-to|no-cache-filter)(?==)/;
const isTag = (option: string): boolean => option.startsWith("--tag=");

function namesOf(build: Build): readonly string[] {
  return [build.image, ...optionValues(build, "tag")].map(listedName);
}

/** Equal for builds that make the same image. The order of options matters only among those for one flag. */
export function identityOf({ context, options, variables, secrets, platform }: Build): string {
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

/** Whether `build` may use the image of `other`. `depends_on` counts only where the Dockerfile does not tell. */
function usesImageOf(build: Build, dockerfile: string | undefined, other: Build): boolean {
  const contexts = optionValues(build, "build-context").flatMap(
    (value) => /=docker-image:\/\/(.*)/.exec(value)?.[1] ?? [],
  );
  const target = optionValues(build, "target").at(-1);
  const sources =
    dockerfile === undefined ? ["$"] : baseImages(dockerfile, target, build.variables);
  const names = namesOf(other);
  return [...contexts, ...sources].some((image) =>
    image.includes("$") ? build.dependsOn?.includes(other.key) : names.includes(listedName(image)),
  );
}

/**
 * The jobs for `wanted` and for the services that are their contexts, each after those that it waits for.
 * @param dockerfileOf undefined if this machine does not have it
 */
export function planBuilds(
  wanted: readonly Build[],
  dockerfileOf: (build: Build) => string | undefined,
): readonly BuildJob[] {
  const byKey = new Map(wanted.map((build) => [build.key, build]));
  for (const { bases = [], platform } of byKey.values())
    for (const base of bases)
      if (!byKey.has(base.key)) byKey.set(base.key, { ...(platform && { platform }), ...base });
  const groups = new Map<string, readonly Build[]>();
  for (const build of [...byKey.values()].map(withBaseImages)) {
    const identity = identityOf(build);
    groups.set(identity, [...(groups.get(identity) ?? []), build]);
  }
  const jobs = new Map<readonly Build[], BuildJob>();
  const begun = new Set<readonly Build[]>();
  const add = (group: readonly Build[]): void => {
    const [first] = group;
    if (!first || begun.has(group)) return;
    begun.add(group);
    const dockerfile = dockerfileOf(first);
    const bases = [...groups.values()].filter((others) =>
      others.some((other) => group.some((build) => usesImageOf(build, dockerfile, other))),
    );
    for (const base of bases) add(base);
    // Of two builds for one name, the later one must win.
    const names = new Set(group.flatMap(namesOf));
    const after = [...jobs].flatMap(([others, job]) =>
      bases.includes(others) || others.flatMap(namesOf).some((name) => names.has(name)) ? job : [],
    );
    const images = [...new Set(group.map(({ image }) => image))];
    const tags = [
      ...images.slice(1).map((image) => `--tag=${image}`),
      ...group.flatMap(({ options }) => options.filter(isTag)),
    ];
    const options = [...first.options.filter((one) => !isTag(one)), ...new Set(tags)];
    const [flag] = options.flatMap((one) => BUILDKIT_OPTION.exec(one) ?? []);
    const needsBuildKit = first.secrets ? "a secret" : (flag ?? buildKitFeature(dockerfile ?? ""));
    jobs.set(group, { build: { ...first, options }, images, after, needsBuildKit });
  };
  for (const group of groups.values()) add(group);
  return [...jobs.values()];
}
