/**
 * Which hosts have the local volumes of a service, and which of them has the data of a replica. A "copy" is the volume
 * of a given name on one host.
 */
import { localVolumes } from "../../../contract/views/volumes.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { MovedService, VolumeCopy } from "./snapshot.ts";

/** A volume copy, with the replicas that own it according to Skep's records. */
export interface KnownCopy extends VolumeCopy {
  readonly users?: readonly { readonly service: string; readonly slot: number }[];
}

/** The copies on all hosts, by the name of the volume. */
export type KnownCopies = ReadonlyMap<string, readonly KnownCopy[]>;

export function copiesOfSlot(
  spec: ServiceSpec,
  slot: number,
  known: KnownCopies,
): readonly KnownCopy[] {
  return localVolumes(spec).flatMap((source) => {
    const name = source
      .replaceAll(/\{\{\s*\.Task\.Slot\s*\}\}/g, `${slot}`)
      .replaceAll(/\{\{\s*\.Service\.Name\s*\}\}/g, spec.Name ?? "");
    return known.get(name) ?? [];
  });
}

/** The host of `copies`; empty if there are none or several. */
export function onlyHost(copies: readonly VolumeCopy[]): string {
  const [host = "", other] = new Set(copies.map(({ hostname }) => hostname));
  return other === undefined ? host : "";
}

/**
 * The host with the current data of a replica, by Skep's records of the copies that it mounts. Empty if they cannot tell;
 * undefined without records.
 */
export function recordedHost(
  copies: readonly KnownCopy[],
  name: string,
  number: number,
): string | undefined {
  if (copies.every(({ state }) => state === undefined)) return undefined;
  const current = copies.filter(({ state }) => state === "current");
  const ownUsers = ({ users = [] }: KnownCopy): NonNullable<KnownCopy["users"]> =>
    users.filter(({ service }) => service === name);
  const claimed = current.filter((copy) => ownUsers(copy).some(({ slot }) => slot === number));
  // The copy of another replica is independent data.
  return onlyHost(
    claimed.length > 0 ? claimed : current.filter((copy) => ownUsers(copy).length === 0),
  );
}

/** A copy that is to be the only current one of a replica. */
export interface Choice {
  readonly volume: string;
  readonly hostname: string;
  readonly service: string;
  readonly slot: number;
}

/**
 * The choices for one service's replicas. It skips a replica that already uses a copy on another host, and does not
 * supersede data that was left behind before the migration.
 */
function choicesFor(
  { name, spec, slots, copies: before = [] }: MovedService,
  known: KnownCopies,
): readonly Choice[] {
  return slots.flatMap((hostname, at) => {
    const slot = at + 1;
    const current = copiesOfSlot(spec, slot, known).filter(({ state }) => state === "current");
    const elsewhere = current.filter((copy) => copy.hostname !== hostname);
    const isUsed = ({ users = [] }: KnownCopy): boolean =>
      users.some((user) => user.service === name && user.slot === slot);
    if (elsewhere.some(isUsed)) return [];
    const hasRival = (volume: string): boolean =>
      elsewhere.some((copy) => copy.volume === volume && copy.users?.length === 0) &&
      !before.some((copy) => copy.volume === volume && copy.state === "left-behind");
    // A service without replicas has no task that tells the new swarm whose data this is. Without a choice, the copy
    // would be neither moved nor backed up.
    const isUnclaimed =
      spec.Mode?.Replicated?.Replicas === 0 &&
      !current.some(isUsed) &&
      onlyHost(copiesOfSlot(spec, slot, known)) === hostname;
    return current.flatMap(({ volume, hostname: host }) =>
      host === hostname && (isUnclaimed || hasRival(volume))
        ? { volume, hostname, service: name, slot }
        : [],
    );
  });
}

/**
 * A new swarm treats every copy that it finds as current, and might start a replica on a stale one later. These choices
 * prevent that, except for volumes of a service whose hosts are not known: any copy may be its data.
 */
export function choicesOf(
  services: readonly MovedService[],
  known: KnownCopies,
): readonly Choice[] {
  const unbound = services.filter(({ slots }) => !slots.some(Boolean));
  const open = new Set(
    unbound.flatMap(({ spec }) => copiesOfSlot(spec, 1, known)).map(({ volume }) => volume),
  );
  return services
    .flatMap((service) => choicesFor(service, known))
    .filter(({ volume }) => !open.has(volume));
}

/** `data on m1, m2 (superseded); logs on m1`. */
export function copiesText(copies: readonly VolumeCopy[]): string {
  const place = ({ hostname, state = "current" }: VolumeCopy): string =>
    state === "current" ? hostname : `${hostname} (${state})`;
  return [...new Set(copies.map(({ volume }) => volume))]
    .map(
      (name) =>
        `${name} on ${copies
          .filter(({ volume }) => volume === name)
          .map(place)
          .join(", ")}`,
    )
    .join("; ");
}
