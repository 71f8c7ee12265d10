/** Builds an image on a node, for a client without an engine. */
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { hasFeature } from "../../model/node-features.ts";
import { isSchedulable } from "../../model/task-state.ts";
import type { BuildImageWork, Node } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { ImageCopies } from "./images.ts";
import { engineNodes, listImages } from "./inventory.ts";
import type { Client, DataModules } from "./modules.ts";
import { hostnameOf } from "./node-calls.ts";

/** A node of the most common architecture. It is always the same while it is there, because it has the cache of earlier builds. */
function builderIn(view: StoreView): Node {
  const nodes = engineNodes(view).filter(
    (node) => isSchedulable(node) && hasFeature(node, "builds"),
  );
  const counts = new Map<string | undefined, number>();
  const kindOf = ({ description }: Node): string | undefined => description?.platform?.architecture;
  for (const node of nodes) counts.set(kindOf(node), (counts.get(kindOf(node)) ?? 0) + 1);
  const countOf = (node: Node): number => counts.get(kindOf(node)) ?? 0;
  const [node] = nodes.toSorted((a, b) => countOf(b) - countOf(a) || a.id.localeCompare(b.id));
  if (node) return node;
  throw failedPrecondition("no active node has a Docker Engine and a swarmd that can build");
}

/** Ends with the step `pushed`, like the upload of a build. */
export async function buildImage(
  buildImage: BuildImageWork,
  modules: DataModules & { readonly images: ImageCopies },
  client: Client,
): Promise<void> {
  const { name } = buildImage;
  const { signal, inputs } = client;
  const node = builderIn(modules.store.view);
  client.report({ step: "build", subject: name, node: hostnameOf(node) });
  const end = { nodeId: node.id, work: { kind: "buildImage", buildImage } } as const;
  for await (const output of modules.nodes.outputs(end, signal, inputs))
    if (output.kind === "stdout") await client.send(output);
  const [image] = (await listImages(modules, name, [node], signal)).images;
  if (!image)
    throw new SwarmError("not-found", `${hostnameOf(node)} does not have ${name} after the build`);
  await modules.images.tagOwn(name, image, signal);
  client.report({ step: "pushed", subject: image.id });
}
