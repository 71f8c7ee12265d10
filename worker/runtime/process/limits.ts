import { DEFAULT_CAPABILITIES, isNamespacedSysctl } from "../../../contract/api/host-access.ts";
import { invalid } from "../../../lib/errors.ts";
import { ULIMIT_NAMES } from "../../../model/ulimits.ts";
import type { Ulimit } from "../../../proto/generated.ts";

const ALL_CAPABILITIES = "all";

function nameOf(capability: string): string {
  const name = capability.toLowerCase().replace(/^cap_/, "");
  if (/^[a-z_]+$/.test(name)) return name;
  throw invalid(`unknown capability "${capability}"`);
}

/**
 * The capability bounding set in setpriv's form, `-all,+chown…`: Docker's defaults without `drop`, with `add`.
 * `ALL` stands for every capability; names may have the prefix `CAP_`.
 */
export function boundingSet(add: readonly string[], drop: readonly string[]): string {
  const added = add.map(nameOf);
  const dropped = new Set(drop.map(nameOf));
  if (added.includes(ALL_CAPABILITIES))
    return ["+all", ...[...dropped].map((name) => `-${name}`)].join(",");
  const kept = dropped.has(ALL_CAPABILITIES)
    ? []
    : DEFAULT_CAPABILITIES.filter((name) => !dropped.has(name));
  const names = new Set([...kept, ...added]);
  return ["-all", ...[...names].map((name) => `+${name}`)].join(",");
}

/**
 * The files below /proc/sys to write, with their values. Throws `invalid` for a parameter that would affect the
 * whole machine.
 */
export function sysctlFiles(
  sysctls: Readonly<Record<string, string>>,
  ownNetwork: boolean,
): readonly { readonly path: string; readonly value: string }[] {
  return Object.entries(sysctls).map(([name, value]) => {
    if (!isNamespacedSysctl(name))
      throw invalid(
        `sysctl "${name}" is not in a separate kernel namespace: it would change the whole node`,
        { details: { reason: "not-supported", field: name } },
      );
    if (name.startsWith("net.") && !ownNetwork)
      throw invalid(
        `sysctl "${name}" needs a network namespace of the task's own: attach it to a network`,
      );
    return { path: `/proc/sys/${name.replaceAll(".", "/")}`, value };
  });
}

function bound(value: number): string {
  return value < 0 ? "unlimited" : String(value);
}

/** The options of prlimit for the limits, such as `--nofile=1024:2048`. Throws `invalid` for an unknown name. */
export function ulimitOptions(ulimits: readonly Ulimit[]): readonly string[] {
  return ulimits.map(({ name, soft, hard }) => {
    if (!ULIMIT_NAMES.includes(name)) throw invalid(`invalid ulimit type: ${name}`);
    return `--${name}=${bound(soft)}:${bound(hard)}`;
  });
}

/**
 * The closest approximation of a memory limit without control groups: it bounds the data segment of each process,
 * whose allocations fail beyond it. 0 = no limit.
 */
export function memoryUlimit(memoryBytes: number): readonly string[] {
  return memoryBytes > 0 ? [`--data=${memoryBytes}:${memoryBytes}`] : [];
}
