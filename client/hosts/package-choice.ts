/** The packages that the user has, and the one that suits a host. */
import { createReadStream, readdirSync, statSync } from "node:fs";
import { basename, join } from "node:path";
import type { Readable } from "node:stream";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { spawn } from "../../lib/spawn.ts";
import type { Obstacle, PackageKind, RemoteHostFacts } from "./prerequisites.ts";

/** A package that includes Node.js. */
export interface Package {
  readonly kind: PackageKind;
  /** Its architecture, as `uname -m` prints it. Undefined if the file's name does not tell. */
  readonly machine?: string | undefined;
  open(): Readable;
}

/** By the names that Node.js, Debian and RPM use. */
const MACHINES: Readonly<Record<string, string>> = {
  x64: "x86_64",
  amd64: "x86_64",
  x86_64: "x86_64",
  arm64: "aarch64",
  aarch64: "aarch64",
};

/** The names that `npm run package` gives. The groups are the version and the architecture. */
const RELEASED =
  /^skep[_-](\d.*?)(?:_|-linux-|-1\.)(x64|amd64|x86_64|arm64|aarch64)\.(?:deb|rpm|tar\.gz)$/;

function packageFile(path: string): Package {
  const kind = /\.(deb$|rpm$|tar(?=\.gz$))/.exec(path)?.[1] as PackageKind | undefined;
  if (!kind)
    throw invalid(
      `invalid package "${path}": use a .deb, .rpm or .tar.gz of Skep, or a directory of them`,
    );
  if (!statSync(path, { throwIfNoEntry: false })?.isFile())
    throw new SwarmError("not-found", `cannot read ${path}: no such file`);
  const machine = MACHINES[RELEASED.exec(basename(path))?.[2] ?? ""];
  return { kind, machine, open: () => createReadStream(path) };
}

/** The package in a file, or those of one release in a directory. Throws `invalid` and `not-found`. */
export function packagesAt(path: string): readonly Package[] {
  if (!statSync(path, { throwIfNoEntry: false })?.isDirectory()) return [packageFile(path)];
  const names = readdirSync(path).filter((name) => RELEASED.test(name));
  const versions = new Set(names.map((name) => RELEASED.exec(name)?.[1]?.replaceAll("~", "-")));
  if (versions.size === 1) return names.map((name) => packageFile(join(path, name)));
  const found = versions.size === 0 ? "no package" : `the versions ${[...versions].join(", ")}`;
  throw invalid(`${path} has ${found} of Skep: name a file, or a directory with one version`);
}

/**
 * A .tar.gz package made on demand from a bundle: a directory with Skep and its own Node.js, either unpacked from a
 * release or installed.
 */
export function packageOfBundle(directory: string): Package {
  const open = (): Readable => {
    // Installation moves Node.js and Skep's commands out of the bundle and leaves symlinks, so archive their targets.
    const flags = ["--create", "--dereference", "--use-compress-program=gzip -1"];
    const args = [...flags, "--directory", directory, "."];
    // A truncated archive is rejected on the host.
    const tar = spawn("tar", args, { stdio: ["ignore", "pipe", "inherit"] });
    return tar.on("error", (error) => tar.stdout.destroy(error)).stdout;
  };
  return { kind: "tar", machine: MACHINES[process.arch], open };
}

/** The package for the host's architecture that can replace its installation. Undefined if there is none. */
export function packageFor(
  packages: readonly Package[],
  { machine, installation, packageKind }: RemoteHostFacts,
): Package | undefined {
  const kinds = {
    none: [packageKind, "tar"],
    tar: ["tar", packageKind],
    deb: ["deb"],
    rpm: ["rpm"],
    npm: [],
  }[installation];
  const fitting = packages.filter((one) => (one.machine ?? machine) === machine);
  return kinds.flatMap((kind) => fitting.filter((one) => one.kind === kind))[0];
}

/** Why {@link packageFor} has found none for a host that has Skep. */
export function missingPackage(
  Subject: string,
  { machine, installation }: RemoteHostFacts,
): Obstacle {
  if (installation === "npm")
    return {
      Subject,
      Cause: "Skep was installed there with npm",
      Remedy:
        "upgrade it with npm, or change it to a .deb or .tar.gz once (docs/install.md of Skep)",
    };
  const kind = installation === "deb" || installation === "rpm" ? installation : "tar.gz";
  return {
    Subject,
    Cause: `Skep was installed there from a .${kind} for ${machine}`,
    Remedy: "name one with --package, or a directory with the packages for all nodes",
  };
}
