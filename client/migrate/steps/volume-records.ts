/**
 * Makes Skep's records of volumes agree with what the migration knows. The records say which copy of a volume (the
 * volume of that name on one node) is current. No data is touched.
 */
import { removeVolume } from "../../calls/inventory.ts";
import { listNodes } from "../../hosts/membership.ts";
import { about } from "../../hosts/until.ts";
import { choicesOf } from "../core/volumes.ts";
import type { Migration } from "../move.ts";
import { engineVolumes, readCopies } from "../read-swarm.ts";
import { operate } from "../../calls/operation.ts";

/** The caller, for the audit log. */
const CLIENT = "swarm migrate";

/** Deletes the records of copies on the stale nodes of rejoined hosts. Replicas would wait for those nodes. */
export async function forgetFormerNodes(move: Migration): Promise<void> {
  const manager = await move.newManager();
  const present = new Set((await listNodes(manager)).map(({ ID }) => ID));
  const hostnames = new Set(move.snapshot.nodes.map(({ hostname }) => hostname));
  for (const { Name: name, NodeID: node, Node = "" } of await engineVolumes(manager))
    if (!present.has(node) && hostnames.has(Node))
      await about(
        `volume ${name}`,
        removeVolume(manager, { name, node, runtime: "docker" }, { force: true }),
      );
}

/** Makes the copy that each replica has used the current one. The copies that no replica uses become superseded. */
export async function chooseVolumes(move: Migration): Promise<void> {
  // Choosing now could supersede the copy of a service that has failed to start. The next attempt of the migration
  // chooses instead.
  if (move.failedServices.size > 0) return;
  const { signal, onStep, onWarning } = move.work;
  const api = await move.newManager();
  const ids = await move.newNodeIds();
  const known = await readCopies(
    api,
    [],
    new Map([...ids].map(([hostname, id]) => [id, hostname])),
  );
  const work = { api, signal, onWarning, client: CLIENT, onProgress: (): void => {} };
  for (const { volume: name, hostname, ...replica } of choicesOf(move.snapshot.services, known)) {
    onStep(`has the current copy of volume ${name}`, hostname);
    const query = { node: ids.get(hostname), runtime: "docker" } as const;
    const input = { name, query, body: { Service: replica?.service, Slot: replica?.slot } };
    await about(`volume ${name}`, operate(work, "POST /skep/v1/volumes/:name/choose", input));
  }
}
