/** A leader older than 0.4.0 removes every volume without a running task, so this manager checks the request first. */
import { failedPrecondition, onCode } from "../../lib/errors.ts";
import { mayExpandTo, volumeSources } from "../../model/data/volume-mounts.ts";
import type { Inventory, SwarmWork, UserVolumeWork } from "../../proto/generated.ts";
import { make } from "../../proto/codec.ts";
import type { ApiRequest } from "../api-request.ts";

/** Refuses to let such a leader remove a volume that a service mounts. `ask` sends the leader a request. */
export async function mustBeSafeWithLeader(
  request: ApiRequest,
  { volume }: UserVolumeWork,
  ask: (work: SwarmWork) => Promise<readonly Inventory[]>,
): Promise<void> {
  const name = volume?.name ?? "";
  const listVolumes = make("ListVolumesWork", { name, recorded: true });
  // A newer leader answers with records or refuses. An older one does not know `recorded`, and asks the nodes.
  const parts = await ask({ kind: "listVolumes", listVolumes }).catch(
    onCode([], "failed-precondition"),
  );
  if (parts.every(({ volumes }) => volumes.every(({ record }) => record))) return;
  const all = { filter: null, page: null, consistency: request.consistency };
  const { services } = await request.control().listServices(all, request.call);
  const names = services
    .filter(({ spec }) =>
      volumeSources(spec?.task).some((one) => one === name || mayExpandTo(one, name)),
    )
    .map(({ spec }) => spec?.annotations?.name);
  if (names.length === 0) return;
  throw failedPrecondition(
    `volume ${name} may have data that ${names.join(", ")} needs: the leader's swarmd is too old to tell. ` +
      "Upgrade all managers, or add --force to delete the data anyway",
  );
}
