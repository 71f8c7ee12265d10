/** The path at which the Docker Engine looks for its network driver. */
import { lstatSync, mkdirSync, readlinkSync, rmSync, symlinkSync } from "node:fs";
import { dirname } from "node:path";
import { tryOr } from "../../../lib/errno.ts";
import { messageOf } from "../../../lib/errors.ts";
import { isListening } from "../../../lib/is-listening.ts";
import { DRIVER_SOCKET } from "./protocol.ts";

export function unlinkDriver(socket: string): void {
  if (linkedDriver() === socket) rmSync(DRIVER_SOCKET);
}

/** Points the engine at `socket`, unless another node's process is its driver. Returns the obstacle, or empty. */
export async function linkDriver(socket: string): Promise<string> {
  if (linkedDriver() === socket) return "";
  if (isSystemdSocket() || (await isListening(DRIVER_SOCKET)))
    return (
      `${DRIVER_SOCKET} belongs to another swarmd of this machine: stop that one, or give this one and its Docker ` +
      "Engine a /run/docker of their own"
    );
  try {
    mkdirSync(dirname(DRIVER_SOCKET), { recursive: true, mode: 0o700 });
    rmSync(DRIVER_SOCKET, { force: true });
    symlinkSync(socket, DRIVER_SOCKET);
    return "";
  } catch (error) {
    return `the network driver cannot be offered to the Docker Engine: ${messageOf(error)}`;
  }
}

/** Whether systemd owns the socket: swarmd only ever creates a symbolic link there. */
export function isSystemdSocket(): boolean {
  return tryOr(() => lstatSync(DRIVER_SOCKET).isSocket(), false);
}

/** The target of the link at the driver's path; empty if there is none. */
function linkedDriver(): string {
  return tryOr(() => readlinkSync(DRIVER_SOCKET), "");
}
