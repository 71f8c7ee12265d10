/** Copies networks, configs and secrets. No service of the new swarm uses them yet, so outdated copies are replaced. */
import { send, type Api } from "../../api.ts";
import { removeIfThere, removeWhenUnused } from "../../calls/remove.ts";
import { forEach } from "../../hosts/each.ts";
import { about, until } from "../../hosts/until.ts";
import { isSwarmError, messageOf, SwarmError } from "../../../lib/errors.ts";
import { describeNetwork } from "../core/describe.ts";
import type { MovedFile, MovedNetwork } from "../core/snapshot.ts";
import { isSame } from "../core/translate.ts";
import type { Migration } from "../move.ts";
import { swarmNetworks } from "../read-swarm.ts";
import { configsToCopy } from "./stack-configs.ts";

/** How long the name and the subnets of a removed network may stay taken. */
const RELEASE_MS = 10_000;

async function createNetwork(manager: Api, body: MovedNetwork): Promise<true | string> {
  try {
    await send(manager, "POST /networks/create", { body });
    return true;
  } catch (error) {
    if (isSwarmError(error, "exists")) return messageOf(error);
    throw error;
  }
}

async function copyNetworks(move: Migration, manager: Api): Promise<void> {
  const { networks } = move.snapshot;
  const kept = new Set<string>();
  // Among them is the ingress network that every new swarm has.
  for (const present of await swarmNetworks(manager)) {
    if (networks.some((one) => isSame(one, describeNetwork(present)))) kept.add(present.Name);
    else await until(move.work, () => removeWhenUnused(manager, "networks", present.Id));
  }
  for (const network of networks.filter(({ Name }) => !kept.has(Name)))
    await about(
      `network ${network.Name}`,
      until(move.work, () => createNetwork(manager, network), RELEASE_MS),
    );
}

async function copyFiles(
  move: Migration,
  manager: Api,
  kind: "configs" | "secrets",
  files: readonly MovedFile[],
  dataOf: (file: MovedFile) => Promise<string | undefined>,
): Promise<void> {
  const { signal } = move.work;
  const present = await send(manager, `GET /${kind}`);
  await forEach(present, signal, ({ ID }) => removeIfThere(manager, kind, ID));
  const copy = async (file: MovedFile): Promise<void> => {
    const { Name, Labels, Templating } = file;
    const Data = await dataOf(file);
    if (Data === undefined) throw new SwarmError("not-found", "the old swarm no longer has it");
    const body = { Name, Labels, Templating, Data };
    await send(manager, `POST /${kind}/create`, { body });
  };
  await forEach(files, signal, (file) => about(`${kind.slice(0, -1)} ${file.Name}`, copy(file)));
}

/** Gives the new swarm the networks, configs and secrets of the snapshot, and no others. */
export async function copyObjects(move: Migration): Promise<void> {
  const manager = await move.newManager();
  await copyNetworks(move, manager);
  await copyFiles(move, manager, "configs", await configsToCopy(move), async ({ Name }) => {
    return (await send(move.oldManager, "GET /configs/:id", { id: Name })).Spec.Data;
  });
  await copyFiles(move, manager, "secrets", move.snapshot.secrets, ({ Name }) =>
    Promise.resolve(move.secrets.get(Name)),
  );
}
