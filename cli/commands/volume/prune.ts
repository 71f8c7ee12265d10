import type { Api } from "../../../client/api.ts";
import { listVolumes, removeVolume } from "../../../client/calls/inventory.ts";
import { ago } from "../../../lib/ago.ts";
import { byName } from "../../../lib/by-name.ts";
import type { NodeVolume } from "../../../contract/api/data-types.ts";
import { unavailable } from "../../../lib/errors.ts";
import { isAnonymousName } from "../../../contract/local-volume.ts";
import { formatBytes } from "../../../lib/units.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import type { Context } from "../../context.ts";
import { warnOfSkipped } from "../../data/inventory.ts";
import { boolFlag } from "../../flags/option.ts";
import { OBJECT, renderListing, type Listing } from "../../render/listing.ts";
import { forEachName } from "../../verbs/each.ts";
import { nodeFlag } from "./place.ts";
import { readNodeNames } from "../../../client/calls/nodes.ts";

interface PruneFlags {
  readonly all?: boolean;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly node?: string;
}

const LISTING: Listing = {
  table: "{{.Name}}\t{{.Node}}\t{{.State}}\t{{.Size}}\t{{.Changed}}",
  headers: { Name: "NAME", Node: "NODE", State: "STATE", Size: "SIZE", Changed: "LAST CHANGE" },
  quiet: "{{.Name}}",
};

export function addVolumePrune(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("a,all", "Also remove current copies that no service or container needs"))
    .addOption(boolFlag("dry-run", "Only list what would be removed"))
    .addOption(boolFlag("f,force", "Do not ask for confirmation"))
    .addOption(nodeFlag("Prune only this node"))
    .action((flags: PruneFlags) => prune(flags, command, context));
}

function summaryOf(copies: readonly NodeVolume[]): string {
  const bytes = copies.reduce((sum, { Size }) => sum + Math.max(0, Size), 0);
  return `${copies.length} ${copies.length === 1 ? "copy" : "copies"} (${formatBytes(bytes)})`;
}

function tableOf(
  copies: readonly NodeVolume[],
  nameOf: (nodeId: string) => string,
  nowMs: number,
): string {
  const rows = copies.map((copy) => ({
    [OBJECT]: copy,
    Name: copy.Name,
    Node: nameOf(copy.NodeID),
    State: copy.State ?? "-",
    Size: copy.Size < 0 ? "-" : formatBytes(copy.Size),
    Changed: copy.ChangedAt ? ago(copy.ChangedAt, nowMs) : "-",
  }));
  const sorted = rows.toSorted((a, b) => byName(a.Name, b.Name) || byName(a.Node, b.Node));
  return renderListing(LISTING, sorted, {});
}

async function prune(flags: PruneFlags, command: SwarmCommand, context: Context): Promise<void> {
  const api = await apiOf(command, context);
  const [{ Volumes, SkippedNodes }, nameOf] = await Promise.all([
    listVolumes(api, { node: flags.node, size: true }),
    readNodeNames(api),
  ]);
  const outdated = Volumes.filter(({ Prune }) => Prune === "outdated");
  const unused = Volumes.filter(({ Prune }) => Prune === "unused");
  // Remove outdated copies of a volume first: once its current copy is gone, they would count as its last copies.
  const copies = flags.all ? [...outdated, ...unused] : outdated;
  context.out.write(
    copies.length === 0 ? "Nothing to remove.\n" : tableOf(copies, nameOf, context.clock.now()),
  );
  if (!flags.all && unused.length > 0)
    context.err.write(
      `With --all, ${summaryOf(unused)} that nothing needs would be removed too.\n`,
    );
  if (Volumes.some(({ Name, State }) => State === undefined && !isAnonymousName(Name)))
    context.err.write("Superseded copies are recognised only after all managers are upgraded.\n");
  warnOfSkipped(SkippedNodes, context);
  if (flags.dryRun) return;
  if (copies.length > 0) {
    if (!(await isConfirmed(copies, flags, context)))
      return context.out.write("Nothing was removed.\n");
    await removeAll(api, copies, context);
  }
  if (SkippedNodes.length > 0)
    throw unavailable("some nodes were not pruned. Run the command again when they answer");
}

async function isConfirmed(
  copies: readonly NodeVolume[],
  { force }: PruneFlags,
  context: Context,
): Promise<boolean> {
  if (force) return true;
  if (!context.terminal.isInputTTY) context.out.write("Nothing was removed.\n");
  return confirm(`Delete ${summaryOf(copies)} for good?`, "--force", context);
}

async function removeAll(api: Api, copies: readonly NodeVolume[], context: Context): Promise<void> {
  const removed: NodeVolume[] = [];
  try {
    await forEachName(copies, context, async (copy) => {
      const { Name: name, NodeID: node, Runtime: runtime, Prune } = copy;
      await removeVolume(api, { name, node, runtime }, { prune: Prune });
      removed.push(copy);
    });
  } finally {
    context.out.write(`Removed ${summaryOf(removed)}.\n`);
  }
}
