/** Gives the hosts the images that Docker could not pull, under names that it can run. */
import { forEach } from "../../hosts/each.ts";
import { refuseObstacles } from "../../hosts/prerequisites.ts";
import { about } from "../../hosts/until.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";
import { planImage, type ImageCopy } from "../core/images.ts";
import type { Migration } from "../move.ts";
import { inspectImage, readImages } from "../read-images.ts";
import { callTo } from "../../api.ts";

/**
 * Copies an image between hosts. It is tagged first and saved by that name, because an engine with another image store
 * gives the image another id.
 */
async function copyImage(
  move: Migration,
  name: string,
  { id, from, to }: ImageCopy,
): Promise<void> {
  const source = move.host(move.node(from));
  const target = move.host(move.node(to));
  if (name !== id) await source.run(`docker tag ${shellWord(id)} ${shellWord(name)}`);
  if (await inspectImage(target.engine, name)) return;
  move.work.onStep(`gets the image ${name} from ${from}`, to);
  const archive = await source.engine.stream(callTo("GET /images/:image/get", { image: name }));
  await target.run("docker load --quiet", archive);
  if (!(await inspectImage(target.engine, name)))
    throw failedPrecondition(
      "the engine has not loaded it. Push it to a registry, and update the service",
    );
}

/** Provides the images once per migration, and records their new names in the journal. */
export async function provideImages(move: Migration): Promise<void> {
  const { work, snapshot, record } = move;
  if (record.images) return;
  const engines = new Map(snapshot.nodes.map((node) => [node.hostname, move.host(node).engine]));
  const logins = record.settings.withRegistryAuth ? await work.readLogins() : undefined;
  const images: Record<string, string> = {};
  for (const facts of await readImages(
    snapshot.services,
    { skep: move.host(move.last).swarmd, engines },
    logins,
    work.signal,
  )) {
    const { name, copies, blockers } = planImage(facts);
    if (record.phase === "prepare") refuseObstacles(blockers);
    await forEach(copies, work.signal, (copy) =>
      about(`${copy.to}: image ${name}`, copyImage(move, name, copy)),
    );
    if (name !== facts.reference) images[facts.reference] = name;
  }
  await move.save({ images });
}
