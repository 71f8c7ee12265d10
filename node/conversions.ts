/**
 * Converts the files that releases before 0.6.0 have left in a state directory, when `StateDir` opens them. All other
 * code sees only today's form, which 0.6.0 reads too. Volumes are converted in `worker/conversions.ts`.
 *
 * Each step is one atomic operation whose need is seen from the files themselves, so a conversion that is killed
 * continues at the next start. No step needs free space.
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { HostPort } from "../lib/host-port.ts";

/**
 * Temporary files from interrupted writes of release 0.1.0. They may hold the node's key in clear, and the key store,
 * which removes its own unfinished files when the key is encrypted, does not know these names.
 */
const UNFINISHED_KEYS = ["swarm-node.key.tmp", "swarm-node.key.next.tmp"];

/** Converts the files of a locked state directory. */
export async function convertStateDir(stateDir: string): Promise<void> {
  for (const name of UNFINISHED_KEYS)
    await rm(join(stateDir, "certificates", name), { force: true });
}

interface StoredAddresses {
  readonly listen: HostPort;
  readonly advertise: HostPort;
  readonly isDetected?: boolean;
}

/**
 * Converts the content of `node.json`; the file follows when the membership next changes. Up to 0.3.0 there was no
 * `isDetected`, and only an address that the node had chosen itself lacked the port on which the node listens.
 */
export function convertMembership<T extends StoredAddresses>(stored: T): T {
  const { isDetected, advertise, listen } = stored;
  const wasDetected = isDetected === undefined && advertise.port === 0 && listen.port !== 0;
  return wasDetected ? { ...stored, isDetected: true } : stored;
}
