import { packageVersion } from "./package-root.ts";

/** Defined by tools/build.ts; undeclared when the sources run. */
declare const BUILD_METADATA: string | undefined;

/**
 * The version of this program with the commit that it was built from, as `0.3.0+1a2b3c4d`, and with `.dirty` after
 * uncommitted changes. Only `0.3.0` for a build without git, and when the sources run.
 */
export function buildVersion(): string {
  const metadata = typeof BUILD_METADATA === "string" ? BUILD_METADATA : "";
  return [packageVersion(import.meta.dirname), metadata].filter(Boolean).join("+");
}
