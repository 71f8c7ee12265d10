/** Sets and removes the off-site repository. */
import { deadline } from "../../../lib/deadline.ts";
import { isSwarmError, SwarmError } from "../../../lib/errors.ts";
import { newId } from "../../../lib/ids.ts";
import { make } from "../../../proto/codec.ts";
import { NodeRole, type Offsite, type OffsiteSpec } from "../../../proto/generated.ts";
import { decidedBy } from "../../store/asker.ts";
import { type Client, warn } from "../../node-work/client.ts";
import type { DataModules } from "../../volumes/modules.ts";
import { dropLostRemarks, inheritedStatus } from "./end-restore.ts";

const MANAGER_WAIT_MS = 60_000;

/** Opens the repository on every other manager, since any may become the leader. Returns their errors, or "" if all succeed. */
export async function tryOnManagers(
  spec: OffsiteSpec,
  { store, nodes, clock }: DataModules,
  leaderId: string,
  signal: AbortSignal,
): Promise<string> {
  const others = [...store.view.node.all()].filter(
    ({ id, role }) => role === NodeRole.MANAGER && id !== leaderId,
  );
  using limit = deadline(clock, MANAGER_WAIT_MS, signal);
  const reasons = await Promise.all(
    others.map(async ({ id: nodeId }) => {
      try {
        await nodes.call(
          { nodeId, work: { kind: "openOffsite", openOffsite: spec } },
          limit.signal,
        );
        return [];
      } catch (error) {
        if (signal.aborted || !isSwarmError(error)) throw error;
        return [
          limit.signal.aborted ? `node ${nodes.nameOf(nodeId)}: ${error.message}` : error.message,
        ];
      }
    }),
  );
  return reasons.flat().join("; ");
}

/**
 * Opens or creates the repository, and then stores its settings. A null `spec` removes the settings, and leaves the
 * repository untouched.
 */
export async function setOffsite(
  spec: OffsiteSpec | null,
  modules: DataModules,
  leaderId: string,
  client: Client,
): Promise<void> {
  const { store, clock, random, openRepository, nodes } = modules;
  const { signal } = client;
  let warning = "";
  let isNew = false;
  if (spec) {
    const repository = openRepository(spec);
    try {
      await repository.open(signal).catch(async (error: unknown) => {
        if (!isSwarmError(error, "not-found")) throw error;
        await repository.create(signal);
        isNew = true;
        client.report({ step: "offsite-created", subject: spec.repository });
      });
    } catch (cause) {
      if (signal.aborted || !isSwarmError(cause)) throw cause;
      throw new SwarmError(cause.code, `node ${nodes.nameOf(leaderId)}: ${cause.message}`, {
        cause,
      });
    }
    warning = await tryOnManagers(spec, modules, leaderId, signal);
    if (warning !== "") warn(client, `The copies will stop if another manager leads: ${warning}`);
  }
  const [before] = store.view.offsite.all();
  const endsRestore = before?.isRestoring && spec && before.spec?.repository === spec.repository;
  const inherited = endsRestore ? await inheritedStatus(modules, signal) : {};
  if (endsRestore) await dropLostRemarks(before.restoredAtMs.at(-1) ?? 0, modules, client);
  const id = newId(random);
  await store.update(
    (tx) => {
      const [old] = tx.view.offsite.all();
      if (!spec && !old?.spec)
        throw new SwarmError("not-found", "this swarm has no off-site repository");
      // Keep the status only for the same repository. A new one at the old address has neither the old copies nor their
      // damage.
      const isSamePlace = !isNew && old?.spec?.repository === spec?.repository && !old?.isRestoring;
      // `deletionTriedAtMs` is reset, because new credentials may differ in their right to delete.
      const status = make("OffsiteStatus", {
        ...(isSamePlace ? old?.status : inherited),
        // Keep any damage that was found in the repository while the swarm was restored from it.
        ...(endsRestore && { damage: old?.status?.damage }),
        warning,
        deletionTriedAtMs: 0,
      });
      const fields: Partial<Offsite> = { spec, status, setAtMs: clock.now(), isRestoring: false };
      // The object stays when the settings are removed, because it records which snapshots belong to this swarm.
      if (old) tx.update("offsite", { ...old, ...fields });
      else tx.create("offsite", make("Offsite", { id, ...fields }));
    },
    decidedBy("swarm backup offsite", signal),
  );
}
