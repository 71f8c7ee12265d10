import { knownPassphrase, type PassphraseFlags } from "../../backup/passphrase.ts";
import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { dataWorkOf } from "../../data/data-work.ts";
import { boolFlag, textFlag } from "../../flags/option.ts";
import { operate } from "../../../client/calls/operation.ts";
import type { Api } from "../../../client/api.ts";
import { listVolumes } from "../../../client/calls/inventory.ts";
import { notPlaced } from "../../../client/hosts/bring-back.ts";
import { failedPrecondition, isSwarmError, onCode, SwarmError } from "../../../lib/errors.ts";
import { shellWord } from "../../../lib/words.ts";

interface RecoverFlags extends PassphraseFlags {
  readonly partial?: boolean;
  readonly to?: string;
}

/** A line for a user who has named a volume instead of its node; empty if no volume has that name. */
async function nodeHint(api: Api, name: string): Promise<string> {
  const listed = await listVolumes(api, { name, recorded: true }).catch(onCode(undefined));
  const nodes = (listed?.Volumes ?? [])
    .filter(({ State }) => State === "current")
    .map(({ Node, NodeID }) => Node || NodeID);
  if (nodes.length === 0 || nodes.includes(name)) return "";
  const operand = nodes.length === 1 ? shellWord(nodes[0] ?? "") : "NODE";
  return `\n${name} is a volume on ${nodes.join(", ")}. To recover all volumes of a lost node: swarm backup recover ${operand}`;
}

export function addVolumeRecover(command: SwarmCommand, context: Context): void {
  command
    .argument("NODE")
    .addOptions(
      boolFlag("partial", "Start replicas even if only some of their volumes have backups"),
      textFlag(
        "passphrase-file",
        "Read the backups' passphrase from a file (default: use the leader's)",
        "file",
      ),
      textFlag("to", "The node that gets the volumes (default: any that suits)", "node"),
    )
    .action(async (node: string, flags: RecoverFlags) => {
      const api = await apiOf(command, context);
      const passphrase =
        flags.passphraseFile === undefined ? undefined : await knownPassphrase("", flags, context);
      using work = dataWorkOf(api, context, {});
      const body = { To: flags.to, Partial: flags.partial, Passphrase: passphrase };
      try {
        await operate(work, "POST /skep/v1/nodes/:id/recover-volumes", { id: node, body });
      } catch (cause) {
        // The errors that an operation reports all have this code.
        if (!isSwarmError(cause, "aborted")) throw cause;
        throw new SwarmError(cause.code, cause.message + (await nodeHint(api, node)), { cause });
      }
      const left = await notPlaced(api, (one) => one.Node === node || one.NodeID === node);
      if (left.length > 0)
        throw failedPrecondition(
          `not recovered: ${left.join(", ")}. Next: swarm backup recover ${shellWord(node)} --to NODE`,
        );
    });
}
