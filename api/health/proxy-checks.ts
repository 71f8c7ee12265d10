import { aboutNode, type Check } from "./check.ts";

/** Finds the nodes on which the proxy and another program want the same port. */
export const proxyPorts: Check = (facts) => ({
  well: "",
  findings: (facts.proxy?.PortClashes ?? []).map(({ NodeID, Text, Next }) => ({
    Code: "proxy-port-in-use",
    Level: "broken",
    Subject: aboutNode(facts, NodeID),
    Cause: "the proxy and another program want the same port, so one of them gets no clients",
    Evidence: Text,
    Next,
  })),
});
