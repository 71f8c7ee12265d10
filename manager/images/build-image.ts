/** Builds an image on a node, for a client without an engine or with another CPU. */
import { BUILDER_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { builderOf } from "../../model/capability.ts";
import { architectureOf } from "../../lib/architecture.ts";
import { isSchedulable } from "../../model/task-state.ts";
import {
  NodeState,
  type BuildImageWork,
  type Node,
  type NodeImage,
} from "../../proto/generated.ts";
import { withCommonId } from "./image-sources.ts";
import type { ImageCopies } from "./images.ts";
import { engineNodes } from "./list-images.ts";
import type { Client } from "../node-work/client.ts";
import { hostnameOf, type WithNodes } from "../node-work/node-calls.ts";

function builderRank(node: Node): number {
  const builder = builderOf(node);
  return Number(builder === "buildkit") - Number(builder === "legacy-builder");
}

/**
 * Chooses the node for a build: one with the builder label, which may be drained, or an active one if none is labelled.
 * It prefers the architecture of the build, or else the most common one, and then BuildKit. The choice is stable, also
 * for a build that needs no BuildKit, because that node has the cache and the images of earlier builds.
 */
export function builderAmong(all: readonly Node[], options: readonly string[]): Node {
  const labelled = all.filter(({ spec }) => spec?.annotations?.labels[BUILDER_LABEL] === "true");
  const nodes =
    labelled.length > 0
      ? labelled.filter(({ status }) => status?.state === NodeState.READY)
      : all.filter(isSchedulable);
  const wanted = options.flatMap((one) => /^--platform=(?:linux\/)?([^/]+)/.exec(one)?.[1] ?? []);
  const kindOf = ({ description }: Node): string =>
    architectureOf(description?.platform?.architecture ?? "");
  const counts = new Map<string, number>();
  for (const kind of nodes.map(kindOf)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const rankOf = (node: Node): number =>
    wanted.map(architectureOf).includes(kindOf(node))
      ? nodes.length + 1
      : (counts.get(kindOf(node)) ?? 0);
  const [node] = nodes.toSorted(
    (a, b) => rankOf(b) - rankOf(a) || builderRank(b) - builderRank(a) || a.id.localeCompare(b.id),
  );
  if (node) return node;
  const [absent] = labelled.map(hostnameOf);
  throw failedPrecondition(
    absent === undefined
      ? "no active node has a Docker Engine"
      : `no node with the label ${BUILDER_LABEL} is ready to build. To let another build: swarm node update --label-rm ${BUILDER_LABEL} ${absent}`,
  );
}

/**
 * Runs the build. Its last progress report is the step `pushed`, as when a client uploads an image that it has built.
 */
export async function buildImage(
  buildImage: BuildImageWork,
  modules: WithNodes & { readonly images: ImageCopies },
  client: Client,
): Promise<void> {
  const { name } = buildImage;
  const { signal, inputs } = client;
  const node = builderAmong(engineNodes(modules.store.view), buildImage.options);
  client.report({ step: "build", subject: name, node: hostnameOf(node) });
  const end = { nodeId: node.id, work: { kind: "buildImage", buildImage } } as const;
  let reported: NodeImage | undefined;
  for await (const output of modules.nodes.outputs(end, signal, inputs))
    if (output.kind === "stdout") await client.send(output);
    else if (output.kind === "inventory") [reported] = output.inventory.images;
  // The node reports the built image itself. A lookup by name could find another, since another command may have moved
  // the name by now.
  if (!reported)
    throw new SwarmError("not-found", `${hostnameOf(node)} does not have ${name} after the build`);
  const image = withCommonId({ ...reported, nodeId: node.id }, "");
  await modules.images.tagOwn(name, image, signal);
  client.report({ step: "pushed", subject: image.id });
}
