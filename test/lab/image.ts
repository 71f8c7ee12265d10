/** The Debian root file systems that machines boot from, one for each Docker Engine that Skep is tested with. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";

/** Where the images are kept. */
export const IMAGES = process.env["SKEP_IMAGES"] ?? "/var/cache/skep-lab";

/** What every machine has, besides the packages of its suite. Node.js needs libatomic1. */
const PACKAGES =
  `systemd systemd-sysv systemd-resolved udev dbus openssh-server docker.io nftables iproute2 iptables
  conntrack curl jq busybox-static iperf3 ufw procps ca-certificates libatomic1 wireguard-tools wireguard-go`.split(
    /\s+/,
  );

/** The Debian suite with each engine. */
const SUITES = {
  "28": { name: "forky", packages: ["docker-cli"] },
  "26": { name: "trixie", packages: ["docker-cli"] },
  "20.10": { name: "bookworm", packages: [] },
} as const;

/** Programs that the lab needs on this machine, with their Debian packages. */
const TOOLS = {
  "/usr/bin/systemd-nspawn": "systemd-container",
  "/usr/sbin/dnsmasq": "dnsmasq-base",
  "/usr/bin/docker-registry": "docker-registry",
  "/usr/bin/htpasswd": "apache2-utils",
  "/bin/busybox": "busybox-static",
} as const;

/** A version of Docker Engine. */
export type Engine = keyof typeof SUITES;

/** The engine that the tests run with: the variable SKEP_ENGINE chooses another. */
export const ENGINE: Engine = engineOf(process.env["SKEP_ENGINE"] ?? "28");

/** The image store of a machine's engine. Every second one has containerd's, unless SKEP_STORE names one for all. */
export function imageStoreOf(index: number): "classic" | "containerd" {
  const store = process.env["SKEP_STORE"] ?? (ENGINE === "28" ? "mixed" : "classic");
  if (store === "mixed") return index % 2 === 0 ? "classic" : "containerd";
  if (store === "classic" || store === "containerd") return store;
  throw new Error(`SKEP_STORE is ${store}: use classic, containerd or mixed`);
}

/** Checks that there is an image for `version`. */
export function engineOf(version: string): Engine {
  if (version in SUITES) return version as Engine;
  throw new Error(`no image has Docker Engine ${version}: use ${Object.keys(SUITES).join(", ")}`);
}

/** The image's root directory, which must not be modified. Other packages or another Node.js give another directory. */
export function imageRoot(engine: Engine = ENGINE): string {
  const content = `${packagesOf(engine)} ${process.version}`;
  const hash = createHash("sha256").update(content).digest("hex").slice(0, 8);
  return path.join(IMAGES, `${SUITES[engine].name}-${hash}`);
}

/** Why no machine can be booted here; empty if one can. */
export function missingForMachines(): string {
  if (process.getuid?.() !== 0) return "root is needed to boot a machine";
  for (const [program, name] of Object.entries(TOOLS))
    if (!fs.existsSync(program)) return `${program} is missing: install ${name}`;
  if (!fs.existsSync(imageRoot())) return `no machine image: run npm run lab:image -- ${ENGINE}`;
  return "";
}

/** Builds the image unless it exists, which takes a few minutes. Returns the version of its engine. */
export function buildImage(engine: Engine): string {
  const root = imageRoot(engine);
  if (!fs.existsSync(root)) {
    const partial = `${root}.partial`;
    execFileSync("rm", ["-rf", "--one-file-system", partial]);
    fs.mkdirSync(IMAGES, { recursive: true });
    const options = ["--variant=minbase", `--include=${packagesOf(engine)}`];
    // The script of sid serves every suite, also those that are newer than debootstrap.
    const source = [SUITES[engine].name, partial, debianMirror(), "sid"];
    execFileSync("debootstrap", [...options, ...source], { stdio: ["ignore", "ignore", 2] });
    finish(partial);
    fs.renameSync(partial, root);
  }
  return execFileSync("chroot", [root, "dockerd", "--version"], { encoding: "utf8" }).trim();
}

function packagesOf(engine: Engine): string {
  return [...PACKAGES, ...SUITES[engine].packages].join(",");
}

/** The mirror that apt uses here; empty, for debootstrap's default, if this machine does not run Debian. */
export function debianMirror(): string {
  const query = ["indextargets", "--format", "$(REPO_URI)", "Origin: Debian", "Label: Debian"];
  return execFileSync("apt-get", query, { encoding: "utf8" }).split("\n")[0] ?? "";
}

/** Does what an installer would, and removes what debootstrap copied from this machine. */
function finish(root: string): void {
  const script = `
    systemctl --quiet enable systemd-networkd systemd-resolved
    ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
    : >/etc/machine-id
    : >/etc/apt/sources.list
    rm -rf /etc/hostname /etc/fstab /var/log/journal /var/cache/apt/archives/*.deb /var/lib/apt/lists/*
    touch /etc/.updated /var/.updated`;
  execFileSync("chroot", [root, "sh", "-ec", script], { stdio: ["ignore", "ignore", 2] });
  // Debian's Node.js is too old for Skep.
  fs.copyFileSync(process.execPath, path.join(root, "usr/bin/node"));
}
