/**
 * Keeps the anonymous volumes of tasks. Both swarms delete them with their container, unless another container has them. So
 * each is held by a container that is never started, until the old tasks are gone.
 */
import { send, type Api } from "../../api.ts";
import type { Migration } from "../move.ts";
import { anonymousMounts, SERVICE_NAME } from "../read-swarm.ts";
import { emptyImage } from "./empty-image.ts";
import type { ListedContainer } from "../../../contract/api/engine-types.ts";

/** Labels of a holder: the volume, and the container and path at which it was. */
const VOLUME = "skep.migrate.volume";
const CONTAINER = "skep.migrate.container";
const PATH = "skep.migrate.path";

function containersWith(engine: Api, label: string): Promise<readonly ListedContainer[]> {
  return send(engine, "GET /containers/json", {
    query: { all: true, filters: { label: [label] } },
  });
}

/** Holds the anonymous volumes that the containers of services have now. */
export async function holdAnonymousVolumes(move: Migration): Promise<void> {
  await move.onHosts(move.snapshot.nodes, async (node) => {
    const host = move.host(node);
    const held = new Set(
      (await containersWith(host.engine, VOLUME)).map(({ Labels }) => Labels?.[VOLUME]),
    );
    let Image: string | undefined;
    for (const container of await containersWith(host.engine, SERVICE_NAME))
      for (const { Name, Destination } of anonymousMounts(container)) {
        if (held.has(Name)) continue;
        Image ??= await emptyImage(host);
        const body = {
          Image,
          Cmd: ["none"],
          Labels: {
            [VOLUME]: Name,
            [CONTAINER]: container.Names[0]?.slice(1),
            [PATH]: Destination,
          },
          HostConfig: {
            NetworkMode: "none",
            Mounts: [{ Type: "volume", Source: Name, Target: "/held" }],
          },
        };
        await send(host.engine, "POST /containers/create", { body });
      }
  });
}

/** Removes the holders, but not their volumes, and tells the user where the data is. */
export async function releaseAnonymousVolumes(move: Migration): Promise<void> {
  await move.onHosts(move.snapshot.nodes, async (node) => {
    const { engine } = move.host(node);
    for (const { Id, Labels } of await containersWith(engine, VOLUME)) {
      move.work.onWarning(
        `what ${Labels?.[CONTAINER]} had in ${Labels?.[PATH]} is kept on ${node.hostname} in the volume ${Labels?.[VOLUME]}, until that is pruned`,
      );
      await send(engine, "DELETE /containers/:id", { id: Id });
    }
  });
}
