import type { Api } from "../../../client/api.ts";
import { pushImage } from "../../../client/calls/images.ts";
import { listImages } from "../../../client/calls/inventory.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { warnOfSkipped } from "../../data/inventory.ts";
import { addFormatFlags } from "../../flags/list.ts";
import { boolFlag, listFlag } from "../../flags/option.ts";
import { IMAGE_LISTING, imageRows } from "../../render/data-rows.ts";
import { renderListing, type ListOptions } from "../../render/listing.ts";
import { readNodeNames } from "../../../client/calls/nodes.ts";
import type { NodeImage, SwarmImages } from "../../../contract/api/data-types.ts";

interface PushFlags {
  readonly fromNodes?: boolean;
  readonly node?: readonly string[];
  readonly quiet?: boolean;
}

export function addImageCommands(image: SwarmCommand, context: Context): void {
  addLs(image, context);
  addPush(image, context);
}

/** The name finds only the nodes that have this tag. The others keep their copies as `NAME:skep-ID`. */
async function listCopies(api: Api, name: string | undefined): Promise<SwarmImages> {
  const named = await listImages(api, name);
  if (name === undefined || named.Images.length === 0) return named;
  const all = await listImages(api);
  const ids = new Set(named.Images.map(({ ID }) => ID));
  const isListed = ({ ID, NodeID }: NodeImage): boolean =>
    named.Images.some((one) => one.ID === ID && one.NodeID === NodeID);
  const copies = all.Images.filter((image) => ids.has(image.ID) && !isListed(image));
  return { ...all, Images: [...named.Images, ...copies] };
}

function addLs(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("ls")
    .alias("list")
    .description("List images, and the nodes that have them")
    .argument("[IMAGE]");
  addFormatFlags(command, "Only display image IDs").action(
    async (name: string | undefined, flags: ListOptions) => {
      const api = await apiOf(command, context);
      const [{ Images, SkippedNodes }, nameOf] = await Promise.all([
        listCopies(api, name),
        readNodeNames(api),
      ]);
      const rows = imageRows(Images, nameOf, context.clock.now());
      context.out.write(renderListing(IMAGE_LISTING, rows, flags));
      warnOfSkipped(SkippedNodes, context);
    },
  );
}

function addPush(parent: SwarmCommand, context: Context): void {
  const command = parent
    .command("push")
    .description("Copy an image from this machine, or from a node, to the nodes")
    .argument("IMAGE")
    .addOption(boolFlag("from-nodes", "Take the image from a node, even if this machine has it"))
    .addOption(listFlag("node", "Copy only to this node (default: all that can run it)"))
    .addOption(boolFlag("q,quiet", "Suppress progress output"));
  command.action(async (name: string, flags: PushFlags) => {
    const api = await apiOf(command, context);
    const { ownImage } = await import("../../data/own-docker.ts");
    const upload = flags.fromNodes ? undefined : await ownImage(name, context);
    using work = dataWorkOf(api, context, flags);
    context.out.write(`${await pushImage(work, { name, nodes: flags.node, upload })}\n`);
  });
}
