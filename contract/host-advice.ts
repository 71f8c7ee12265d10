/** Advice on missing programs, which differs between distributions. */

/** The one library that the Node.js of Skep's packages needs, and that minimal servers lack. */
export const LIBATOMIC = "libatomic.so.1";

const UTIL_LINUX = { flock: "util-linux", nsenter: "util-linux", unshare: "util-linux" };
const COMMON = {
  ...UTIL_LINUX,
  nft: "nftables",
  ip: "iproute2",
  bridge: "iproute2",
  tc: "iproute2",
  pasta: "passt",
  wg: "wireguard-tools",
  [LIBATOMIC]: "libatomic1",
};

/** For each package manager, the packages that are not named like their programs. */
const PACKAGES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  apt: { ...COMMON, ssh: "openssh-client" },
  dnf: {
    ...COMMON,
    ssh: "openssh-clients",
    conntrack: "conntrack-tools",
    ip: "iproute",
    bridge: "iproute",
    tc: "iproute-tc",
    [LIBATOMIC]: "libatomic",
  },
  zypper: { ...COMMON, ssh: "openssh-clients", conntrack: "conntrack-tools" },
};

/** A host's package manager is the first of these that is in /usr/bin. */
export const PACKAGE_MANAGERS: readonly string[] = Object.keys(PACKAGES);

/** The command that installs `programs` with a package manager, or a sentence if that is not known. */
export function installAdvice(manager: string, programs: readonly string[]): string {
  const packages = PACKAGES[manager];
  if (!packages) return `install the packages that have ${programs.join(", ")}`;
  const names = new Set(programs.map((name) => packages[name] ?? name));
  return `${manager} install ${[...names].join(" ")}`;
}

/** A script that prints the programs that a host lacks for WireGuard. */
export const MISSING_WIREGUARD_SCRIPT = `command -v wg >/dev/null || printf 'wg '
  [ -d /sys/module/wireguard ] || modprobe -n wireguard 2>/dev/null || command -v wireguard-go >/dev/null || printf wireguard-go`;
