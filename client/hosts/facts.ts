import { PRIVATE_MOUNTS_SCRIPT } from "../../contract/engine-mounts.ts";
import { FIRST_WITHOUT_BUILDKIT } from "../../lib/buildkit.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import {
  LIBATOMIC,
  MISSING_WIREGUARD_SCRIPT,
  PACKAGE_MANAGERS,
} from "../../contract/host-advice.ts";
import type { Host } from "./host.ts";
import type { RemoteHostFacts, Installation, PackageKind } from "./prerequisites.ts";

/** Prints a line `name=value` for each fact. It changes nothing. */
const SCRIPT = `
  has() { command -v "$1" >/dev/null; }
  ports() { ss -Hln "$1" 2>/dev/null | sed -nE 's/^([^ ]+ +){3}[^ ]*:([0-9]+) .*/\\2/p' | tr '\\n' ' '; }
  echo "time=$(date +%s)"
  [ ! -d /run/systemd/system ] || echo systemd=yes
  echo "missing=$(for tool in nft ip tc conntrack tar gzip flock; do has $tool || printf '%s ' $tool; done)"
  echo "wireguard=$(${MISSING_WIREGUARD_SCRIPT})"
  echo "data=$(has rsync || printf 'rsync '; tar --version 2>/dev/null | grep -q GNU || printf tar)"
  if known=$(/sbin/ldconfig -p 2>/dev/null); then case $known in *${LIBATOMIC}*) ;; *) echo libatomic=missing ;; esac; fi
  if [ -e /proc/net/ip_vs ] || modprobe -n ip_vs 2>/dev/null; then echo ipvs=yes; fi
  echo "engine=$(timeout 20 docker info --format '{{.Swarm.LocalNodeState}}' 2>/dev/null)"
  has docker || has dockerd || echo bare=yes
  if [ "$(docker --version 2>/dev/null | sed -nE 's/^Docker version ([0-9]+).*/\\1/p')" -ge ${FIRST_WITHOUT_BUILDKIT} ] 2>/dev/null &&
    ! docker buildx version >/dev/null 2>&1; then
    echo "buildxless=$( (dpkg -S /usr/bin/docker || rpm -qf /usr/bin/docker) 2>/dev/null | grep -oE '^(docker-ce|docker|moby)' || echo other)"
  fi
  mounts=$( ${PRIVATE_MOUNTS_SCRIPT} ); echo "mounts=$mounts"
  echo "machine=$(uname -m)"
  for tool in ${PACKAGE_MANAGERS.join(" ")}; do [ ! -e /usr/bin/$tool ] || echo "manager=$tool"; done
  if [ -e /etc/debian_version ]; then echo packages=deb; elif has rpm; then echo packages=rpm; fi
  if [ -x /usr/lib/skep/bin/swarm ] && has rpm && ! dpkg --status skep >/dev/null 2>&1; then echo installation=rpm
  elif [ -x /usr/lib/skep/bin/swarm ]; then echo installation=deb
  elif [ -x /usr/local/lib/skep/bin/swarm ]; then echo installation=tar
  elif has swarm; then echo installation=npm; fi
  echo "version=$(swarm --version 2>/dev/null)"
  [ ! -e /var/lib/skep/node.json ] || echo member=yes
  [ ! -e /etc/systemd/system/skep-docker.socket ] || echo socket=yes
  echo "tcp=$(ports -t)"
  echo "udp=$(ports -u)"`;

/**
 * The package of buildx, by the prefix of the name of the package that provides `docker`. The buildx package of another
 * vendor could pull in a second engine.
 */
const BUILDX_PACKAGES: Readonly<Record<string, string>> = {
  "docker-ce": "docker-buildx-plugin",
  docker: "docker-buildx",
  moby: "docker-buildx",
};

/** Reads what decides whether Skep can run on a host. Returns the reason if the host cannot be used as root. */
export async function readFacts(
  host: Host,
  nowMs: () => number,
): Promise<RemoteHostFacts | string> {
  let text: string;
  const beforeMs = nowMs();
  try {
    text = await host.run(SCRIPT);
  } catch (error) {
    if (isSwarmError(error, "failed-precondition") && !error.details["missing"])
      return messageOf(error);
    throw error;
  }
  const fact = (name: string): string =>
    new RegExp(`^${name}=(.*)$`, "m").exec(text)?.[1]?.trim() ?? "";
  const words = (name: string): readonly string[] => fact(name).split(" ").filter(Boolean);
  const timeMs = Number(fact("time")) * 1_000;
  return {
    clockOffMs: Math.max(0, beforeMs - timeMs, timeMs - nowMs()),
    machine: fact("machine"),
    packageKind: (fact("packages") || "tar") as PackageKind,
    packageManager: fact("manager"),
    hasSystemd: fact("systemd") !== "",
    missingTools: words("missing"),
    missingWireguard: words("wireguard"),
    missingDataTools: words("data"),
    lacksLibatomic: fact("libatomic") !== "",
    hasIpvs: fact("ipvs") !== "",
    dockerSwarm: fact("engine"),
    lacksEngine: fact("bare") !== "",
    lacksBuildx: fact("buildxless") !== "",
    buildxPackage: fact("bare") ? "docker-buildx" : (BUILDX_PACKAGES[fact("buildxless")] ?? ""),
    hasPrivateMounts: fact("mounts") !== "",
    installation: (fact("installation") || "none") as Installation,
    version: fact("version"),
    isMember: fact("member") !== "",
    hasDockerSocket: fact("socket") !== "",
    tcpPorts: words("tcp").map(Number),
    udpPorts: words("udp").map(Number),
  };
}
