import fs from "node:fs";
import path from "node:path";
import { SwarmError } from "../../lib/errors.ts";
import type { Bundle } from "./bundle.ts";
import { systemTree } from "./system-tree.ts";
import { runTool } from "./tool.ts";

/** Debian's names for the values of `process.arch` for which LevelDB is prebuilt. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64" };

/** Many times faster than xz. dpkg reads it since Debian 12 and Ubuntu 18.04. */
const COMPRESSION = ["-Zzstd", "-z3"];

/** Writes `skep_VERSION_ARCH.deb` into `out`, and returns its path. Works in a directory beside the bundle. */
export function writeDeb(bundle: Bundle, out: string): string {
  const arch = ARCHITECTURES[bundle.runtime.arch];
  if (arch === undefined)
    throw new SwarmError(
      "invalid",
      `there is no .deb for ${bundle.runtime.arch}: use --format tar`,
    );
  // For dpkg, 1.0.0~rc.1 is older than 1.0.0.
  const version = bundle.version.replaceAll("-", "~");
  const tree = systemTree(bundle);
  const place = (file: string): string => path.join(tree, file);
  fs.mkdirSync(place("DEBIAN"));
  fs.writeFileSync(place("DEBIAN/control"), controlOf(bundle, version, arch));
  for (const script of ["postinst", "prerm", "postrm"])
    fs.writeFileSync(
      place(`DEBIAN/${script}`),
      fs.readFileSync(path.join(import.meta.dirname, "debian", script)),
      { mode: 0o755 },
    );
  runTool("chmod", ["-R", "u=rwX,go=rX", tree]);
  const file = path.join(out, `skep_${version}_${arch}.deb`);
  runTool("dpkg-deb", ["--root-owner-group", ...COMPRESSION, "--build", tree, file]);
  return file;
}

/**
 * The tools are only suggested: apt fails without a network if it cannot download what is recommended. dpkg checks only
 * `Pre-Depends` before it replaces the files of an installed version, which may run without libatomic.
 */
function controlOf(
  { directory, description, runtime }: Bundle,
  version: string,
  arch: string,
): string {
  const kibibytes = Number.parseInt(runTool("du", ["-sk", "--apparent-size", directory]));
  return `Package: skep
Version: ${version}
Architecture: ${arch}
Maintainer: The Skep maintainers
Installed-Size: ${kibibytes}
Pre-Depends: libatomic1
Depends: libc6 (>= ${runtime.glibc}), libgcc-s1, libstdc++6
Recommends: wireguard-tools, wireguard-go
Suggests: docker.io | docker-ce, nftables, iproute2, conntrack, restic, rsync
Section: admin
Priority: optional
Description: swarm-mode cluster manager
 ${description}
 .
 Includes Node.js ${runtime.version} for its own use.
`;
}
