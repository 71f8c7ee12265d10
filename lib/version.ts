import { packageVersion } from "./package-root.ts";

/** Defined by tools/build.ts; undeclared when the sources run. */
declare const BUILD_METADATA: string | undefined;

/** The first release. Release 0.2.0 reports this version too. */
export const FIRST_RELEASE = "0.1.0";

/**
 * The version of this program with the commit that it was built from, as `0.3.0+1a2b3c4d`, and with `.dirty` after
 * uncommitted changes. Only `0.3.0` for a build without git, and when the sources run.
 */
export function buildVersion(): string {
  const metadata = typeof BUILD_METADATA === "string" ? BUILD_METADATA : "";
  return [packageVersion(import.meta.dirname), metadata].filter(Boolean).join("+");
}

/** The real version of a swarmd that reported `version` in a response that release 0.1.0 cannot send. */
export function versionAfterFirst(version: string): string {
  return version === FIRST_RELEASE ? "0.2.0" : version;
}
