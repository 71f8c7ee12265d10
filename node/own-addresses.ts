/** Pure rules for comparing a node's addresses with the machine's, and for changing them. */
import { isIP } from "node:net";
import { isOfHost } from "../api/addresses.ts";
import type { HostAddress, MoveRequest } from "../api/swarm-node.ts";
import { DEFAULTS } from "../contract/defaults.ts";
import { isWildcard } from "../lib/host-address.ts";
import { hostPortText } from "../lib/host-port.ts";
import { AddressUse, type LostAddress } from "../proto/generated.ts";
import type { TransferPortOptions } from "../worker/data/direct/transfer-port.ts";
import type { SavedMembership } from "./state-dir.ts";

const isManager = ({ raftPort }: SavedMembership): boolean => raftPort !== 0;

/** The address at which other nodes reach the node's tasks. */
export function dataPathOf({ dataPathAddr, advertise }: SavedMembership): string {
  return dataPathAddr || advertise.host;
}

/**
 * Where the node listens for data that other nodes send to it directly. They connect to its data path address. No host
 * means all addresses.
 */
export function transferAddressOf({ listen, dataPathAddr }: SavedMembership): TransferPortOptions {
  const isAny = listen.host === "" || isWildcard(listen.host);
  return { host: isAny ? undefined : dataPathAddr || listen.host, port: DEFAULTS.transferPort };
}

function addressesOf(saved: SavedMembership): readonly (readonly [AddressUse, string])[] {
  return [
    [AddressUse.ADVERTISE, saved.advertise.host],
    [AddressUse.DATA_PATH, saved.dataPathAddr ?? ""],
    [AddressUse.LISTEN, saved.listen.host],
  ];
}

/** Records which addresses are local. An address that was never local counts as forwarded (NAT), and is never reported lost. */
export function withHolders(saved: SavedMembership, host: readonly HostAddress[]): SavedMembership {
  const holders = addressesOf(saved).flatMap(([, address]) => {
    const own = host.find((one) => isOfHost(address, [one]) && !isOfHost(address, []));
    const name = own?.name ?? saved.holders?.[address];
    return name === undefined ? [] : [[address, name] as const];
  });
  return { ...saved, holders: Object.fromEntries(holders) };
}

/** The addresses of an interface that can replace `address`. */
function candidates(address: string, name: string, host: readonly HostAddress[]): string[] {
  return host
    .filter((one) => one.name === name && isIP(one.address) === isIP(address))
    .map((one) => one.address);
}

export function lostAddresses(
  saved: SavedMembership,
  host: readonly HostAddress[],
): readonly LostAddress[] {
  const named: Partial<Record<AddressUse, string | undefined>> = {
    [AddressUse.ADVERTISE]: saved.interfaces?.advertise,
    [AddressUse.DATA_PATH]: saved.interfaces?.dataPath,
  };
  const lost = new Map<string, LostAddress>();
  for (const [use, address] of addressesOf(saved)) {
    const device = saved.holders?.[address];
    const isNeeded =
      isManager(saved) || (use !== AddressUse.LISTEN && address === dataPathOf(saved));
    // Report each address once, by its first use: the other uses of an advertised address change along with it.
    if (device === undefined || !isNeeded || lost.has(address) || isOfHost(address, host)) continue;
    const [only = "", ...others] = candidates(address, device, host);
    const successor = only === "" || others.length > 0 ? "" : (named[use] ?? only);
    lost.set(address, { use, address, device, successor });
  }
  return [...lost.values()];
}

export function needsDetection(saved: SavedMembership, host: readonly HostAddress[]): boolean {
  return !isManager(saved) && saved.isDetected === true && !isOfHost(saved.advertise.host, host);
}

/**
 * Returns the membership with the current addresses of its interfaces; the same object if none has changed. A manager
 * keeps its advertised address, because the other nodes look for it there.
 * @param detected the new address of a node that {@link needsDetection}; empty if there is none
 */
export function followed(
  saved: SavedMembership,
  host: readonly HostAddress[],
  detected: string,
): SavedMembership {
  const now = (address: string, name = ""): string => {
    const all = candidates(address, name, host);
    return all.includes(address) ? address : (all[0] ?? address);
  };
  const { advertise, dataPathAddr = "", interfaces } = saved;
  const own = isManager(saved) ? advertise.host : now(advertise.host, interfaces?.advertise);
  const at = detected || own;
  const moved = at === advertise.host ? saved : advertising(saved, at);
  const dataPath = now(dataPathAddr, interfaces?.dataPath);
  return dataPath === dataPathAddr ? moved : { ...moved, dataPathAddr: dataPath };
}

/** Replaces the advertised address wherever it is used. */
function advertising(saved: SavedMembership, host: string): SavedMembership {
  const { advertise, listen, dataPathAddr = "" } = saved;
  const moved = (address: string): string => (address === advertise.host ? host : address);
  return {
    ...saved,
    advertise: { ...advertise, host },
    listen: { ...listen, host: moved(listen.host) },
    dataPathAddr: moved(dataPathAddr),
  };
}

/** Returns the membership with the addresses that a user has given. */
export function movedTo(saved: SavedMembership, request: MoveRequest): SavedMembership {
  const { advertise, listen, dataPathAddr, interfaces } = request;
  const base = advertise ? advertising(saved, advertise.host) : saved;
  const port = listen?.port || saved.listen.port;
  const advertisedPort = saved.advertise.port === saved.listen.port ? port : saved.advertise.port;
  const at = { ...base.advertise, port: advertise?.port || advertisedPort };
  const isCarried = base.dataPathAddr !== saved.dataPathAddr;
  const { [advertise?.host ?? ""]: _, [dataPathAddr]: __, ...holders } = saved.holders ?? {};
  return {
    ...base,
    listen: { host: (listen ?? base.listen).host, port },
    advertise: at,
    // The first manager of a swarm lists itself.
    managers: saved.managers.map((addr) =>
      addr === hostPortText(saved.advertise) ? hostPortText(at) : addr,
    ),
    dataPathAddr: dataPathAddr || (isCarried ? "" : (base.dataPathAddr ?? "")),
    isDetected: !advertise && saved.isDetected === true,
    interfaces: {
      advertise: (advertise ? interfaces : saved.interfaces)?.advertise,
      dataPath: (dataPathAddr || isCarried ? interfaces : saved.interfaces)?.dataPath,
    },
    // Without the addresses that the user has just given: such an address may now be forwarded (NAT) instead of local.
    holders,
  };
}
