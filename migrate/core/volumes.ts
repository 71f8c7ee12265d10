/** Which hosts have the local volumes of a service, and which of them has the data of a replica. */
import { localVolumes } from "../../client/views/volumes.ts";
import type { ServiceSpec } from "../../lib/docker-api/service-types.ts";
import type { VolumeCopy } from "./snapshot.ts";

/** A copy, with the replicas whose data Skep has recorded it to be. */
export interface KnownCopy extends VolumeCopy {
  readonly users?: readonly { readonly service: string; readonly slot: number }[];
}

/** The copies on all hosts, by the name of the volume. */
export type KnownCopies = ReadonlyMap<string, readonly KnownCopy[]>;

/** The copies of the local volumes that a slot mounts. */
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
