import { apiOf, type SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { exitBy, findingsText } from "../../doctor/findings-output.ts";
import { examineNetworks, peersText, type Examined } from "../../doctor/networks.ts";
import { boolFlag } from "../../flags/option.ts";
import { addAnswerFlags, printAnswer, type AnswerFlags } from "../../verbs/answer.ts";

export function addNetworkDoctor(command: SwarmCommand, context: Context): void {
  command.argument("[NODE]");
  addAnswerFlags(command)
    .addOption(boolFlag("fix", "Fix the faults that the node can fix itself"))
    .action(async (node: string | undefined, flags: AnswerFlags & { readonly fix?: boolean }) => {
      const api = await apiOf(command, context);
      const asked = { node, isRepair: flags.fix ?? false };
      const examined = await examineNetworks(api, asked, context.signal);
      const text = (): string => textOf(examined, node !== undefined, flags.isColoured);
      printAnswer(jsonOf(examined), flags, text, context);
      exitBy(examined.nodes.flatMap(({ findings }) => findings));
    });
}

/** The paths to other nodes are listed for a single node only: for all there would be too many. */
function textOf(examined: Examined, isSingle: boolean, isColoured: boolean | undefined): string {
  const { nodes } = examined;
  const blocks = nodes.map(({ name, findings, passed }) => {
    const text = findingsText(findings, passed, isColoured);
    return isSingle || nodes.length === 1 ? text : `${name}\n${text.replaceAll(/^(?=.)/gm, "  ")}`;
  });
  return blocks.join("") + (isSingle || nodes.length === 1 ? peersText(examined) : "");
}

function jsonOf({ nodes }: Examined): object {
  return {
    Nodes: nodes.map(({ nodeId, name, findings, passed, peers }) => ({
      NodeID: nodeId,
      Hostname: name,
      Findings: findings.map((one) => (one.Level === "mended" ? { ...one, Repaired: true } : one)),
      Passed: passed,
      Peers: peers,
    })),
  };
}
