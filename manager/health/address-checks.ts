import { nodeName } from "../../contract/views/swarm.ts";
import type { KnownFinding, Subject } from "../../contract/api/skep-types.ts";
import type { LostAddress } from "../../contract/api/types.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, on, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

function lostFinding(facts: Facts, Subject: Subject, lost: readonly LostAddress[]): KnownFinding[] {
  if (lost.length === 0) return [];
  const flags = lost.map(
    ({ Use, Successor }) => `--${Use}-addr ${shellWord(Successor || "ADDRESS")}`,
  );
  const move = `swarm rejoin ${flags.join(" ")}`;
  const unknown = lost.find(({ Successor }) => !Successor);
  const restore = unknown && `give ${unknown.Interface} the address ${unknown.Address} again, or `;
  const were = lost.map(({ Use, Address, Interface }) => `${Address} (${Use}) was on ${Interface}`);
  const isAlone = facts.nodes?.length === 1;
  return [
    {
      Code: "address-lost",
      Level: isAlone ? "warning" : "broken",
      Subject,
      Cause: `node ${Subject.Name} no longer has the address ${lost.map((one) => one.Address).join(" and ")}`,
      Evidence: `${were.join(", ")}; other nodes cannot reach it until that is back or it is moved`,
      Next: on(facts, Subject, `${restore ?? ""}${move}`),
    },
  ];
}

/** Checks that the machines have the addresses that their nodes advertise and listen on. */
export const ownAddresses: Check = (facts) => {
  const { host, nodes = [], swarm } = facts;
  if (!host?.LostAddresses) return undefined;
  const self = aboutNode(facts, swarm.NodeID);
  const others = nodes.filter(({ ID, Status }) => ID !== swarm.NodeID && Status.State === "ready");
  const listeners = (host.AwaitedListeners ?? []).map(({ Flag, Address }): KnownFinding => ({
    Code: "listener-waits",
    Level: "warning",
    Subject: self,
    Cause: `swarmd does not listen at its ${Flag} yet`,
    Evidence: `the machine does not have the address ${Address}; swarmd waits for it`,
    Next: `ip -brief address`,
  }));
  const findings = [
    ...lostFinding(facts, self, host.LostAddresses),
    ...others.flatMap((node) => {
      const Subject = { Kind: "node", ID: node.ID, Name: nodeName(node) } as const;
      return lostFinding(facts, Subject, node.Status.LostAddresses ?? []);
    }),
    ...listeners,
  ];
  return { passed: "", findings };
};

/** Tells a node that reaches none of the other managers how to find them, in case they have moved. */
export const knownManagers: Check = (facts) => {
  const { managers = [], swarm } = facts;
  const others = managers.filter(({ NodeID }) => NodeID !== swarm.NodeID);
  if (others.length === 0 || others.some(({ Error: error }) => error === undefined))
    return undefined;
  const finding: KnownFinding = {
    Code: "managers-not-found",
    Level: "warning",
    Subject: aboutNode(facts, swarm.NodeID),
    Cause: "no other manager answers at an address that this node knows",
    Evidence: others.map(({ Addr }) => Addr).join(", "),
    Next: `if they have new addresses: swarm rejoin HOST:PORT${others.length > 1 ? "..." : ""}`,
  };
  return { passed: "", findings: [finding] };
};

/**
 * Checks that the managers serve the access port, on which users reach the API and the dashboard after
 * `swarm access open`.
 */
export const accessPort: Check = (facts) => {
  const findings = (facts.managers ?? []).flatMap(({ NodeID, Report }): KnownFinding[] => {
    if (!Report?.AccessPortError) return [];
    const Subject = aboutNode(facts, NodeID);
    return [
      {
        Code: "access-port-failed",
        Level: "warning",
        Subject,
        Cause: `nobody can log in at manager ${Subject.Name}`,
        Evidence: Report.AccessPortError,
        Next: "swarm access status",
      },
    ];
  });
  return facts.managers && { passed: "", findings };
};
