/** What Skep cannot do as Compose does. It must say so, with a warning or a refusal. */

/** Keys without effect, at any depth of a service. The warning names the key. */
const WARNED = `
  annotations attach blkio_config cpu_rt_period cpu_rt_runtime cpu_shares
  develop domainname expose external_links mac_address models oom_kill_disable provider pull_policy pull_refresh_after
  runtime use_api_socket volumes_from
  ipv4_address ipv6_address link_local_ips priority gw_priority app_protocol`
  .trim()
  .split(/\s+/);

/** Paths below a service at which only some values have no effect, and the warning about those. */
const PARTLY_WARNED: readonly (readonly [path: RegExp, warning: RegExp])[] = [
  [/^(cgroup|ipc|pid)$/, /only host has/],
  [/^depends_on\./, /(ipc|pid): "service:|volumes_from: /],
  [/^networks\./, /provider: has no effect/],
  [/^files\..*\.content$/, /the content comes from elsewhere/],
  [/^ports\..*\.name$/, /ports\.name: has no effect/],
  [/^ports\./, /has no effect with network_mode: (host|none)/],
  [/\.bind\.selinux$/, /selinux: has no effect|option "[zZ]"/],
  [/\.ipam\.options\./, /ipam\.options: has no effect/],
  [/\.driver_opts\.com\.docker\.network\.bridge\./, /options of bridges/],
  [/^volumes\.\/dev\/shm\./, /shm_size: has no effect/],
];

/** Compose mode has defaults of its own for these. */
const DEFAULTED = /^deploy\.(update|rollback)_config\./;

const REFUSED: readonly RegExp[] = [
  /build\.(dockerfile_inline|entitlements|isolation|privileged|provenance|sbom|ulimits): --build does not support/,
  /a swarm cannot enforce|an overlay cannot enforce|it would not be enforced/,
  /all networks of the service are internal/,
  /memswap_limit: it includes the memory/,
  /is empty, which a swarm does not accept/,
  /a global service runs one task on each node/,
  /cannot share .* across nodes/,
  /is a sidecar in each task of|a sidecar is restarted|init steps run before all containers|can have at most \d+ sidecars/,
  /cannot be limited to an address with network_mode: host/,
  /ipv[46]_address: .*(has no subnet|choose another address|is for one replica)/,
  /is published twice, on different addresses/,
];

/** Whether the user knows of a difference at `path`. `isSet` tells whether Compose has a value there. */
export function isAnnounced(path: string, isSet: boolean, warnings: readonly string[]): boolean {
  const [, service, inner = ""] = /^services\.([^.]+)\.(.*)$/s.exec(path) ?? [];
  if (!isSet && DEFAULTED.test(inner)) return true;
  const own = warnings.filter(
    (text) =>
      !text.startsWith("services.") || text.replaceAll(".", "-").startsWith(`services-${service}-`),
  );
  const keys = inner.split(".").filter((key) => WARNED.includes(key));
  return own.some(
    (text) =>
      keys.some((key) => text.includes(`.${key}: has no effect`)) ||
      PARTLY_WARNED.some(([at, warning]) => at.test(inner) && warning.test(text)),
  );
}

export function isKnownRefusal(message: string): boolean {
  return REFUSED.some((known) => known.test(message));
}
