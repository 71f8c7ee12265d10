import { badRequest, RequestError } from "./request-error.ts";

/** A version of Docker's API as `major * 1000 + minor`, so that versions compare as numbers. */
export type ApiVersion = number;

/**
 * Newest and oldest version that the swarm API supports. It also answers in older versions if the local engine supports
 * them.
 */
export const API_VERSION_MAX: ApiVersion = 1055;
export const API_VERSION_MIN: ApiVersion = 1024;

/** Highest major and minor number that is distinguished; beyond it, every version is too new. */
const NUMBER_MAX = 999;

/** Formats a version as `1.47`. */
export function formatVersion(version: ApiVersion): string {
  return `${Math.floor(version / 1000)}.${version % 1000}`;
}

/** Parses `1.47`. Like Docker, reads `1` as `1.0` and ignores a third number. Undefined for any other text. */
export function parseVersion(text: string): ApiVersion | undefined {
  const match = /^(\d+)(?:\.(\d+))?(?:\.\d+)*$/.exec(text);
  if (!match) return undefined;
  const [major, minor] = [match[1], match[2] ?? 0].map((n) => Math.min(Number(n), NUMBER_MAX));
  return (major ?? 0) * 1000 + (minor ?? 0);
}

export interface VersionRange {
  readonly min: ApiVersion;
  readonly max: ApiVersion;
}

/**
 * The versions advertised to clients. A request may go to the swarm API or to the engine, so these are the versions
 * that both support. `engine` is the engine's range, undefined when there is none.
 */
export function toldVersions(engine: VersionRange | undefined): VersionRange {
  const max = Math.min(API_VERSION_MAX, engine?.max ?? API_VERSION_MAX);
  return { min: Math.min(engine?.min ?? API_VERSION_MIN, max), max };
}

/** The versions that are accepted: all that either the swarm API or the engine supports. */
function acceptedVersions(engine: VersionRange | undefined): VersionRange {
  return {
    min: Math.min(engine?.min ?? API_VERSION_MIN, API_VERSION_MIN),
    max: Math.max(engine?.max ?? API_VERSION_MAX, API_VERSION_MAX),
  };
}

/** Splits `/v1.47/nodes` into the version's text and the path. */
const VERSIONED = /^\/v([\d.]+)(\/.*)$/s;

/** Replaces the version in `path` by the nearest one in the range. */
export function withVersion(path: string, { min, max }: VersionRange): string {
  const match = VERSIONED.exec(path);
  const asked = parseVersion(match?.[1] ?? "");
  if (!match || asked === undefined) return path;
  return `/v${formatVersion(Math.max(min, Math.min(asked, max)))}${match[2]}`;
}

/** The Docker release that introduced each version, newest first. */
const RELEASES: readonly (readonly [ApiVersion, string])[] = [
  [1055, "29.6.0"],
  [1054, "29.3.0"],
  [1053, "29.2.0"],
  [1052, "29.0.0"],
  [1051, "28.3.0"],
  [1050, "28.2.0"],
  [1049, "28.1.0"],
  [1048, "28.0.0"],
  [1047, "27.2.0"],
  [1046, "27.0.0"],
  [1045, "26.0.0"],
  [1044, "25.0.0"],
  [1043, "24.0.0"],
  [1042, "23.0.0"],
  [1041, "20.10.0"],
  [1040, "19.03.0"],
  [1039, "18.09.0"],
];

/** The Docker release that corresponds to an API version. Scripts check for a minimum release. */
export function dockerRelease(version: ApiVersion): string {
  return RELEASES.find(([since]) => version >= since)?.[1] ?? "18.06.0";
}

/** The version that `path` names; undefined when it names none. */
export function versionIn(path: string): ApiVersion | undefined {
  return parseVersion(VERSIONED.exec(path)?.[1] ?? "");
}

/**
 * Splits `/v1.41/nodes` into version and path; the version is undefined when the path names none. Throws 400 for a
 * version that neither the swarm API nor `engine` supports, with the texts that clients show.
 */
export function splitVersion(
  path: string,
  engine: VersionRange | undefined,
): { readonly version: ApiVersion | undefined; readonly path: string } {
  const version = versionIn(path);
  const match = VERSIONED.exec(path);
  if (!match || version === undefined) return { version: undefined, path };
  const { min, max } = acceptedVersions(engine);
  const told = toldVersions(engine);
  if (version > max)
    throw badRequest(
      `client version ${match[1]} is too new. Maximum supported API version is ` +
        formatVersion(told.max),
    );
  if (version < min)
    throw badRequest(
      `client version ${match[1]} is too old. Minimum supported API version is ` +
        `${formatVersion(told.min)}, please upgrade your client to a newer version`,
    );
  return { version, path: match[2] ?? "/" };
}

export function pageNotFound(): RequestError {
  return new RequestError(404, "page not found", { reason: "unknown-request" });
}
