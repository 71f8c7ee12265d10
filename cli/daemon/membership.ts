import { DEFAULTS } from "../../lib/defaults.ts";
import { isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import { choiceFlag, textFlag } from "../flags/option.ts";

/** Addresses at which the node listens and is reached. */
export interface PlaceFlags {
  readonly advertiseAddr?: string;
  readonly dataPathAddr?: string;
  readonly listenAddr?: string;
}

/** Flags that `init` and `join` share. */
export interface AddressFlags extends PlaceFlags {
  readonly availability?: string;
}

/** Adds {@link AddressFlags}. */
export function addAddressFlags(command: SwarmCommand): SwarmCommand {
  return addPlaceFlags(command).addOption(
    choiceFlag(
      "availability",
      'Availability of the node ("active", "pause", "drain") (default "active")',
      ["active", "pause", "drain"],
    ),
  ) as SwarmCommand;
}

/** Adds {@link PlaceFlags}. */
export function addPlaceFlags(
  command: SwarmCommand,
  listenDefault: string = DEFAULTS.listenAddr,
): SwarmCommand {
  return command
    .addOption(textFlag("advertise-addr", 'Advertised address (format: "<ip|interface>[:port]")'))
    .addOption(
      textFlag("data-path-addr", 'Address or interface of overlay traffic ("<ip|interface>")'),
    )
    .addOption(
      textFlag(
        "listen-addr",
        `Listen address (format: "<ip|interface>[:port]") (default ${listenDefault})`,
        "node-addr",
      ),
    ) as SwarmCommand;
}

/** The request fields set by {@link AddressFlags}. */
export function addressBody(flags: AddressFlags): object {
  return { ...placeBody(flags), Availability: flags.availability ?? "" };
}

/** The request fields set by {@link PlaceFlags}. */
export function placeBody(flags: PlaceFlags): object {
  return {
    ListenAddr: flags.listenAddr ?? DEFAULTS.listenAddr,
    AdvertiseAddr: flags.advertiseAddr ?? "",
    DataPathAddr: flags.dataPathAddr ?? "",
  };
}

/** Errors of the API, in Docker's words, and the next step that the command adds to them, as docker's does. */
const ADVICE: readonly (readonly [said: RegExp, advice: string])[] = [
  [
    /could not choose an IP address to advertise|could not find the system's IP/,
    "specify one with --advertise-addr",
  ],
  [
    /A valid join token is necessary/,
    "it may have been rotated, ask a manager for the current one: swarm join-token worker",
  ],
];

/** Adds the next step to an error of `work`, if one is known. */
export async function withAdvice<T>(work: Promise<T>): Promise<T> {
  try {
    return await work;
  } catch (error) {
    const advice = ADVICE.find(([said]) => said.test(messageOf(error)))?.[1];
    if (!isSwarmError(error) || advice === undefined) throw error;
    throw new SwarmError(error.code, `${error.message} - ${advice}`, { cause: error });
  }
}
