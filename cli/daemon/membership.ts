import { DEFAULTS } from "../../contract/defaults.ts";
import type { SwarmCommand } from "../command.ts";
import { choiceFlag, textFlag } from "../flags/option.ts";

/** Addresses at which the node listens and is reached. */
export interface PlaceFlags {
  readonly advertiseAddr?: string;
  readonly dataPathAddr?: string;
  readonly listenAddr?: string;
}

export interface AddressFlags extends PlaceFlags {
  readonly availability?: string;
}

export function addAddressFlags(command: SwarmCommand): SwarmCommand {
  return addPlaceFlags(command).addOption(
    choiceFlag(
      "availability",
      'Availability of the node ("active", "pause", "drain") (default "active")',
      ["active", "pause", "drain"],
    ),
  ) as SwarmCommand;
}

export function addPlaceFlags(
  command: SwarmCommand,
  listenDefault: string = DEFAULTS.listenAddr,
): SwarmCommand {
  return command.addOptions(
    textFlag("advertise-addr", 'Advertised address (format: "<ip|interface>[:port]")'),
    textFlag("data-path-addr", 'Address or interface of overlay traffic ("<ip|interface>")'),
    textFlag(
      "listen-addr",
      `Listen address (format: "<ip|interface>[:port]") (default ${listenDefault})`,
      "node-addr",
    ),
  );
}

export function addressBody(flags: AddressFlags): object {
  return { ...placeBody(flags), Availability: flags.availability ?? "" };
}

export function placeBody(flags: PlaceFlags): object {
  return {
    ListenAddr: flags.listenAddr ?? DEFAULTS.listenAddr,
    AdvertiseAddr: flags.advertiseAddr ?? "",
    DataPathAddr: flags.dataPathAddr ?? "",
  };
}
