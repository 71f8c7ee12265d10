import { SwarmError } from "../../../lib/errors.ts";
import { readNode, writeNode } from "../../../client/calls/nodes.ts";
import { readModifyWrite } from "../../../client/calls/read-modify-write.ts";
import type { NodeSpec } from "../../../contract/api/types.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { toMap } from "../../flags/fields.ts";
import { choiceFlag, listFlag } from "../../flags/option.ts";
import { announceUpdate, yesFlag } from "./announce.ts";

interface NodeUpdateFlags {
  readonly availability?: string;
  readonly labelAdd?: readonly string[];
  readonly labelRm?: readonly string[];
  readonly role?: string;
  readonly yes?: boolean;
}

export function addNodeUpdate(parent: SwarmCommand, context: Context): void {
  const command = parent.command("update").description("Update a node").argument("NODE");
  command
    .addOptions(
      choiceFlag("availability", 'Availability of the node ("active", "pause", "drain")', [
        "active",
        "pause",
        "drain",
      ]),
      listFlag("label-add", 'Add or update a node label ("key=value")'),
      listFlag("label-rm", "Remove a node label if exists"),
      choiceFlag("role", 'Role of the node ("worker", "manager")', ["worker", "manager"]),
      yesFlag(),
    )
    .action(async (name: string, flags: NodeUpdateFlags) => {
      const api = await apiOf(command, context);
      const { availability, role, labelAdd, labelRm } = flags;
      // A label that does not exist is refused before any data is moved.
      if (labelRm?.length) changeNode((await readNode(api, name)).Spec, flags);
      await announceUpdate(api, name, { availability, role, labelAdd, labelRm }, flags, context);
      await readModifyWrite(async () => {
        const node = await readNode(api, name);
        await writeNode(api, node, changeNode(node.Spec, flags));
      }, context);
      context.out.write(`${name}\n`);
    });
}

function changeNode(spec: NodeSpec, flags: NodeUpdateFlags): NodeSpec {
  const labels = { ...spec.Labels, ...toMap(flags.labelAdd ?? []) };
  for (const key of flags.labelRm ?? []) {
    if (!(key in labels))
      throw new SwarmError("not-found", `key ${key} doesn't exist in node's labels`);
    delete labels[key];
  }
  return {
    ...spec,
    Labels: labels,
    Role: flags.role ?? spec.Role,
    Availability: flags.availability ?? spec.Availability,
  };
}
