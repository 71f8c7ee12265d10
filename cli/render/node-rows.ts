import { formatBytes } from "../../lib/units.ts";
import type { Node, SwarmInfo } from "../../contract/api/types.ts";
import { reportsConditions } from "../../contract/views/conditions.ts";
import { nodeVersion } from "../../contract/views/node-versions.ts";
import { capitalize } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import { labelText } from "./labels.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

/** The reasons of the node's conditions, each once; undefined if it has none. */
function reasonsOf({ Status: { Conditions = [], UnreachableFrom } }: Node): string | undefined {
  const reasons = new Set(Conditions.map(({ Reason }) => Reason));
  if (UnreachableFrom) reasons.add("node-unreachable");
  return [...reasons].join(",") || undefined;
}

export const NODE_LISTING: Listing<Node> = {
  table:
    "{{.ID}} {{if .Self}}*{{else}} {{end}}\t{{.Hostname}}\t{{.Status}}\t{{.Availability}}\t" +
    "{{.ManagerStatus}}\t{{.EngineVersion}}",
  headers: {
    ID: "ID",
    Hostname: "HOSTNAME",
    Status: "STATUS",
    Availability: "AVAILABILITY",
    ManagerStatus: "MANAGER STATUS",
    EngineVersion: "ENGINE VERSION",
    TLSStatus: "TLS STATUS",
    Self: "",
  },
  quiet: "{{.ID}}",
  wide: {
    ADDRESS: ({ Status }) => Status.Addr ?? "",
    PLATFORM: ({ Description: { Platform } }) =>
      [Platform?.OS, Platform?.Architecture].filter(Boolean).join("/"),
    CPUS: ({ Description: { Resources } }) => String((Resources?.NanoCPUs ?? 0) / 1e9),
    MEMORY: ({ Description: { Resources } }) => formatBytes(Resources?.MemoryBytes ?? 0),
    LABELS: ({ Spec }) => labelText(Spec.Labels),
    "SKEP VERSION": nodeVersion,
    CONDITIONS: (node) =>
      reasonsOf(node) ?? (nodeVersion(node) !== "" && reportsConditions(node) ? "ok" : "unknown"),
  },
};

/** Rows sorted by host name. `self` is the node that was queried. */
export function nodeRows(nodes: readonly Node[], self: SwarmInfo | undefined): readonly Row[] {
  return nodes
    .toSorted(
      (a, b) =>
        byName(a.Description.Hostname ?? "", b.Description.Hostname ?? "") || byName(a.ID, b.ID),
    )
    .map((node) => ({
      [OBJECT]: node,
      ID: node.ID,
      Self: node.ID === self?.NodeID,
      Hostname: node.Description.Hostname ?? "",
      Status: capitalize(node.Status.State),
      Availability: capitalize(node.Spec.Availability),
      ManagerStatus: managerStatus(node),
      EngineVersion: node.Description.Engine?.EngineVersion ?? "",
      TLSStatus: tlsStatus(node, self),
    }));
}

function managerStatus(node: Node): string {
  if (!node.ManagerStatus) return "";
  return node.ManagerStatus.Leader
    ? "Leader"
    : capitalize(node.ManagerStatus.Reachability ?? "unknown");
}

function tlsStatus(node: Node, self: SwarmInfo | undefined): string {
  const theirs = node.Description.TLSInfo;
  const ours = self?.Cluster?.TLSInfo;
  if (theirs?.TrustRoot === undefined || ours?.TrustRoot === undefined) return "Unknown";
  const same =
    theirs.TrustRoot === ours.TrustRoot &&
    theirs.CertIssuerSubject === ours.CertIssuerSubject &&
    theirs.CertIssuerPublicKey === ours.CertIssuerPublicKey;
  return same ? "Ready" : "Needs Rotation";
}
