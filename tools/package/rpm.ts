import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { DEB_BUNDLE, libexecOf } from "../../cli/install/bundle.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { Bundle } from "./bundle.ts";
import { DOC_DIR, LINKS, systemTree } from "./system-tree.ts";
import { runTool } from "./tool.ts";

/** RPM's names for the values of `process.arch` for which LevelDB is prebuilt. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: "x86_64", arm64: "aarch64" };

/** Whether {@link writeRpm} can run on this machine. */
export function hasRpmbuild(): boolean {
  return spawnSync("rpmbuild", ["--version"]).status === 0;
}

/** A script of the .deb, as dpkg would call it for `action`. */
function debianScript(name: string, action: string): string {
  const text = fs.readFileSync(path.join(import.meta.dirname, "debian", name), "utf8");
  return `set -- ${action}\n${text.replaceAll("%", "%%")}`;
}

/** The files are packed as they are: nothing is stripped, compressed or searched for dependencies. */
function specOf(bundle: Bundle, version: string, tree: string): string {
  return `%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _binary_payload w3.zstdio
Name: skep
Version: ${version}
Release: 1
Summary: Swarm-mode cluster manager
License: Apache-2.0
AutoReqProv: no
Requires: glibc >= ${bundle.runtime.glibc}, libstdc++.so.6()(64bit), libatomic.so.1()(64bit)
Recommends: wireguard-tools
Suggests: nftables, iproute, iproute-tc, conntrack-tools, restic, rsync

%description
${bundle.description}
Includes Node.js ${bundle.runtime.version} for its own use.

%install
cp --archive --link '${tree}/.' '%{buildroot}'

%post
${debianScript("postinst", "configure")}
%preun
[ "$1" = 0 ] || exit 0
${debianScript("prerm", "remove")}
%files
%defattr(-,root,root)
${[DEB_BUNDLE, libexecOf(DEB_BUNDLE), DOC_DIR, ...Object.keys(LINKS)].join("\n")}
`;
}

/** Writes `skep-VERSION-1.ARCH.rpm` into `out`, and returns its path. Works in a directory beside the bundle. */
export function writeRpm(bundle: Bundle, out: string): string {
  const arch = ARCHITECTURES[bundle.runtime.arch];
  if (arch === undefined)
    throw new SwarmError(
      "invalid",
      `there is no .rpm for ${bundle.runtime.arch}: use --format tar`,
    );
  const version = bundle.version.replaceAll("-", "~");
  const top = fs.mkdtempSync(`${bundle.directory}-rpm-`);
  fs.writeFileSync(path.join(top, "skep.spec"), specOf(bundle, version, systemTree(bundle)));
  runTool(
    "rpmbuild",
    ["-bb", "--nodeps", "--target", arch, "--define", `_topdir ${top}`, "skep.spec"],
    top,
  );
  const name = `skep-${version}-1.${arch}.rpm`;
  fs.copyFileSync(path.join(top, "RPMS", arch, name), path.join(out, name));
  return path.join(out, name);
}
