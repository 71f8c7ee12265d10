/** An image without files, for the containers that a move needs. Nothing is pulled, and no foreign code runs. */
import type { Host } from "../../hosts/host.ts";
import type { Migration } from "../move.ts";

const IMAGE = "skep-migrate:empty";

/** Creates the empty image if the host lacks it, and returns its id. */
export async function emptyImage(host: Host): Promise<string> {
  const script = `docker image inspect --format '{{.Id}}' ${IMAGE} 2>/dev/null || head -c 1024 /dev/zero | docker import - ${IMAGE}`;
  return (await host.run(script)).trim();
}

export async function removeEmptyImage(move: Migration): Promise<void> {
  await move.onHosts(move.snapshot.nodes, (node) =>
    move
      .host(node)
      .run(`[ -z "$(docker images --quiet ${IMAGE})" ] || docker rmi --force ${IMAGE}`),
  );
}
