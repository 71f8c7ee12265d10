/** The oldest network tools that Skep supports: nftables 0.9.8, iproute2 5.9 and conntrack 1.4.6 of Debian 11. */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { debianMirror, IMAGES } from "./image.ts";

const SUITE = "bullseye";
/** nft needs the extensions of iptables to list the rules of iptables. */
const PACKAGES = ["nftables", "iproute2", "conntrack", "iptables"];
/** Where the packages have the programs. */
const PROGRAMS = ["usr/sbin/nft", "bin/ip", "sbin/bridge", "sbin/tc", "usr/sbin/conntrack"];
const ROOT = path.join(IMAGES, `${SUITE}-tools`);

/**
 * A directory with the old `nft`, `ip`, `bridge`, `tc` and `conntrack`, for the beginning of PATH. Every user can run them.
 * The first call downloads and unpacks the packages, which takes a minute; nothing is installed.
 */
export function oldTools(mirror: () => string = debianMirror): string {
  if (!fs.existsSync(ROOT)) build(mirror());
  return path.join(ROOT, "bin");
}

function build(mirror: string): void {
  fs.mkdirSync(IMAGES, { recursive: true });
  const work = fs.mkdtempSync(`${ROOT}.partial-`);
  try {
    const downloads = path.join(work, "downloads");
    const options = ["--download-only", "--variant=minbase", `--include=${PACKAGES.join(",")}`];
    execFileSync("debootstrap", [...options, SUITE, downloads, mirror], {
      stdio: ["ignore", "ignore", 2],
    });
    const tools = path.join(work, "tools");
    const files = path.join(tools, "files");
    fs.mkdirSync(files, { recursive: true });
    const archives = path.join(downloads, "var/cache/apt/archives");
    for (const name of fs.readdirSync(archives).filter(isNeeded))
      execFileSync("dpkg-deb", ["--extract", path.join(archives, name), files]);
    fs.mkdirSync(path.join(tools, "bin"));
    for (const program of PROGRAMS)
      fs.writeFileSync(path.join(tools, "bin", path.basename(program)), wrapperOf(program, files), {
        mode: 0o755,
      });
    execFileSync("chmod", ["-R", "a+rX,ug-s", tools]);
    fs.renameSync(tools, ROOT);
  } finally {
    execFileSync("rm", ["-rf", "--one-file-system", work]);
  }
}

function isNeeded(archive: string): boolean {
  const [name = ""] = archive.split("_");
  return PACKAGES.includes(name) || /^z?lib/.test(name);
}

/** Runs a program with the old loader and libraries. The programs that it starts keep those of this machine. */
function wrapperOf(program: string, unpacked: string): string {
  const lib = fs.readdirSync(path.join(unpacked, "lib")).find((name) => name.includes("-linux-"));
  const files = path.join(ROOT, "files");
  const [base, usr] = [`${files}/lib/${lib}`, `${files}/usr/lib/${lib}`];
  const loader = `'${base}/ld-2.31.so' --library-path '${base}:${usr}'`;
  const env = program.endsWith("/nft") ? `export XTABLES_LIBDIR='${usr}/xtables'\n` : "";
  return `#!/bin/sh\n${env}exec ${loader} '${files}/${program}' "$@"\n`;
}
