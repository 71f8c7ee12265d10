import { CADDY_IMAGE } from "../../contract/sites/caddy-image.ts";
import { groupBy } from "../../lib/group-by.ts";
import { shellWord } from "../../lib/words.ts";
import { aboutNode, type Check } from "./check.ts";

/** Finds the nodes on which the swarm's HTTPS proxy and another program want the same port. */
export const proxyPorts: Check = (facts) => ({
  passed: "",
  findings: (facts.proxy?.PortClashes ?? []).map(({ NodeID, Text, Next }) => ({
    Code: "proxy-port-in-use",
    Level: "broken",
    Subject: aboutNode(facts, NodeID),
    Cause: "the proxy and another program want the same port, so one of them gets no clients",
    Evidence: Text,
    Next,
  })),
});

/** Finds the nodes whose firewall keeps visitors from the proxy. The rules may have been misread, so it is only a warning. */
export const closedProxyPorts: Check = (facts) => ({
  passed: "",
  findings: (facts.proxy?.ClosedPorts ?? []).map(({ NodeID, Text, Next }) => ({
    Code: "proxy-port-closed",
    Level: "warning",
    Subject: aboutNode(facts, NodeID),
    Cause: "a node's firewall keeps visitors from the proxy",
    Evidence: Text,
    Next,
  })),
});

/** Finds a proxy whose version of Caddy accepts the configuration, but may fail requests while a replica is replaced. */
export const proxyVersion: Check = ({ proxy, services = [] }) => ({
  passed: "",
  findings: services
    .filter(({ ID }) => ID === proxy?.ServiceID && proxy.OutdatedCaddy)
    .map(({ ID, Spec }) => ({
      Code: "proxy-outdated",
      Level: "warning",
      Subject: { Kind: "service", ID, Name: Spec.Name ?? ID },
      Cause:
        "while a replica is replaced, a request with a body may get status 502 instead of waiting",
      Evidence: `a proxy runs Caddy ${proxy?.OutdatedCaddy}`,
      Next: `swarm proxy enable --image ${CADDY_IMAGE}`,
    })),
});

/** Reminds of maintenance pages, with one finding for each service. */
export const maintenancePages: Check = ({ sites = [] }) => {
  const closed = sites.filter(({ MaintenanceSince }) => MaintenanceSince);
  return {
    passed: "",
    findings: [...groupBy(closed, ({ ServiceID }) => ServiceID)].map(([ID, own]) => {
      const Name = own[0]?.ServiceName ?? ID;
      return {
        Code: "site-maintenance",
        Level: "warning",
        Subject: { Kind: "service", ID, Name },
        Cause: `visitors of service ${Name} get the maintenance page`,
        Evidence: own.map((site) => `${site.URL} since ${site.MaintenanceSince}`).join("; "),
        Next: `swarm proxy maintenance off ${shellWord(Name)}`,
      };
    }),
  };
};
