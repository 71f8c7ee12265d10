import type { Network } from "../../lib/docker-api/types.ts";
import { segment, type Api } from "../../client/api.ts";

/** The name of Skep's network driver in the Docker Engine. */
export const DRIVER = "skep";

interface Container {
  readonly Id: string;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, unknown>> | null };
}

/**
 * Disconnects all containers from the engine's networks of Skep's driver, and removes those. Without the driver, the engine
 * would wait for it whenever it starts or stops such a container. `tell` gets the name of each network first.
 */
export async function removeEngineNetworks(
  api: Api,
  isDryRun: boolean,
  tell: (name: string) => void,
): Promise<void> {
  const networks = await api.request<readonly Network[]>({ method: "GET", path: "/networks" });
  for (const { Id: id, Name: name } of networks.filter(({ Driver }) => Driver === DRIVER)) {
    tell(name);
    if (isDryRun) continue;
    const path = `/networks/${segment(id)}`;
    const containers = await api.request<readonly Container[]>({
      method: "GET",
      path: "/containers/json",
      query: { all: true },
    });
    for (const { Id, NetworkSettings } of containers) {
      if (!Object.hasOwn(NetworkSettings?.Networks ?? {}, name)) continue;
      const body = { Container: Id, Force: true };
      await api.request({ method: "POST", path: `${path}/disconnect`, body });
    }
    await api.request({ method: "DELETE", path });
  }
}
