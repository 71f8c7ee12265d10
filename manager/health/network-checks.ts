import { scarcities } from "../../contract/views/scarcity.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { entriesOf } from "../../contract/api/host-access.ts";
import { FIXED_ADDRESSES_LABEL } from "../../contract/fixed-address.ts";
import type { KnownFinding } from "../../contract/api/skep-types.ts";
import { shellWord } from "../../lib/words.ts";
import type { Check } from "./check.ts";
import { isCutOff, overlayPorts } from "./encryption-checks.ts";

/** A node that was away is probed again within this time. Until then, reports about it may be from its absence. */
const PROBED_AGAIN_MS = 20_000;

/** Finds nodes that other nodes do not reach, although the managers do. */
export const overlays: Check = (facts) => {
  const { nodes = [], services = [], times = [], nowMs } = facts;
  const ready = nodes.filter(({ Status }) => Status.State === "ready");
  if (ready.length < 2) return undefined;
  const justBack = new Set(
    times
      .filter(({ StateSince }) => Math.abs(nowMs - Date.parse(StateSince)) < PROBED_AGAIN_MS)
      .map(({ ID }) => ID),
  );
  const reported = ready.filter(({ Status }) => Status.UnreachableFrom !== undefined);
  const findings = reported
    .filter(({ ID }) => !justBack.has(ID))
    .map((node): KnownFinding => ({
      Code: "node-unreachable",
      Level: "broken",
      Subject: { Kind: "node", ID: node.ID, Name: nodeName(node) },
      Cause: `other nodes cannot reach node ${nodeName(node)}`,
      Evidence: [
        node.Status.Message,
        `firewalls must allow ${overlayPorts(node, facts).join(" and ")}`,
      ]
        .filter(Boolean)
        .join("; "),
      Next: `swarm network doctor ${shellWord(nodeName(node))}`,
    }));
  // Nodes probe each other only on overlays that are in use.
  const isInUse = services.some(({ Endpoint }) => Endpoint?.VirtualIPs?.length);
  // Nodes do not probe a node that is cut off because it cannot encrypt.
  const isCut = ready.some((node) => isCutOff(node, facts));
  return { passed: isInUse && !isCut && reported.length === 0 ? "overlays" : "", findings };
};

/** Checks that networks have addresses left, and the pools subnets for new ones. */
export const addresses: Check = ({ addressUsage }) =>
  addressUsage && {
    passed: `networks (${addressUsage.Networks.length})`,
    findings: scarcities(addressUsage),
  };

/** Finds services that lack a fixed address which their label requests. Clients may be configured with that address. */
export const fixedAddresses: Check = ({ services = [] }) => ({
  passed: "",
  findings: services.flatMap(({ ID, Spec: { Name = "", Labels }, Endpoint }) => {
    const given = Endpoint?.VirtualIPs?.map(({ Addr = "" }) => Addr.split("/")[0]) ?? [];
    return entriesOf(Labels?.[FIXED_ADDRESSES_LABEL])
      .filter((address) => !given.includes(address))
      .map((address): KnownFinding => ({
        Code: "fixed-address-missing",
        Level: "warning",
        Subject: { Kind: "service", ID, Name },
        Cause: `service ${Name} does not answer at its fixed address ${address}`,
        Evidence:
          "the address is in use, or on none of its overlays. An update without changes says which",
        Next: `swarm service update ${shellWord(Name)}`,
      }));
  }),
});
