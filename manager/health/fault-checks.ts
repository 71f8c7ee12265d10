import { RELOCATION_LOOP } from "../../contract/api/finding-codes.ts";
import type { KnownFinding, LoopFault } from "../../contract/api/skep-types.ts";
import { humanDuration } from "../../lib/ago.ts";
import { aboutNode, aboutService, CLUSTER, on, SHOW_LOG, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

function findingOf(facts: Facts, nodeId: string, fault: LoopFault): KnownFinding {
  const { Loop, Kind, ID, Since, Times, Error: error = "an admin can see the error" } = fault;
  if (Loop === RELOCATION_LOOP) {
    // Only admins of the whole swarm are told the ID of the node that may still have the backups.
    const Subject = ID ? aboutNode(facts, ID) : CLUSTER;
    const Cause = `${ID ? `node ${Subject.Name}` : "a node"} may still have readable backups of a service that it cannot run`;
    const Next = "swarm backup ls";
    return {
      Code: "volume-backup-exposed",
      Level: "warning",
      Subject,
      Cause,
      Evidence: error,
      Next,
    };
  }
  const node = aboutNode(facts, nodeId);
  const service = Kind === "service" ? facts.services?.find((one) => one.ID === ID) : undefined;
  const Subject = service ? aboutService(service) : node;
  const object = Kind ? ` for ${Kind} ${service ? Subject.Name : ID}` : "";
  const lasted = humanDuration(facts.nowMs - Date.parse(Since)).toLowerCase();
  return {
    Code: "loop-failing",
    Level: "broken",
    Subject,
    Cause: `on node ${node.Name}, a part of swarmd keeps failing (${Loop})${object}`,
    Evidence: `${Times} times in ${lasted}: ${error}`,
    Next: on(facts, node, SHOW_LOG),
  };
}

/** Reports the control loops that keep failing on managers. Workers report theirs as node conditions. */
export const faults: Check = (facts) => ({
  passed: "",
  findings: (facts.managers ?? []).flatMap(({ NodeID, Report }) =>
    (Report?.Faults ?? []).map((fault) => findingOf(facts, NodeID, fault)),
  ),
});
