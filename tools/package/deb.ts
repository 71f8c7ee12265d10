import fs from "node:fs";
import path from "node:path";
import { BUNDLE_BIN, BUNDLE_NODE, COMMANDS, DEB_BUNDLE } from "../../cli/install/bundle.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Bundle } from "./bundle.ts";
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
  const tree = fs.mkdtempSync(`${bundle.directory}-deb-`);
  const place = (file: string): string => {
    fs.mkdirSync(path.join(tree, path.dirname(file)), { recursive: true });
    return path.join(tree, file);
  };
  runTool("cp", ["--archive", "--link", bundle.directory, place(DEB_BUNDLE)]);
  for (const name of COMMANDS)
    fs.symlinkSync(
      path.relative("/usr/bin", path.join(DEB_BUNDLE, BUNDLE_BIN, name)),
      place(`/usr/bin/${name}`),
    );
  fs.writeFileSync(place("/usr/share/doc/skep/copyright"), copyrightOf(bundle));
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

/** The tools are only suggested: apt fails without a network if it cannot download what is recommended. */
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
Depends: libc6 (>= ${runtime.glibc}), libgcc-s1, libstdc++6
Suggests: docker.io | docker-ce, nftables, iproute2, conntrack, rsync
Section: admin
Priority: optional
Description: swarm-mode cluster manager
 ${description}
 .
 Includes Node.js ${runtime.version} for its own use.
`;
}

function copyrightOf({ runtime }: Bundle): string {
  return `Skep: ${DEB_BUNDLE}/LICENSE
Node.js ${runtime.version}: ${DEB_BUNDLE}/${path.dirname(BUNDLE_NODE)}/LICENSE
Packages from npm: in their directories below ${DEB_BUNDLE}/node_modules
`;
}
