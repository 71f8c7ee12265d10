import { shortId } from "../../lib/ids.ts";
import type { Network } from "../../contract/api/types.ts";
import { byName } from "../../lib/by-name.ts";
import { labelReader, labelText } from "./labels.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";

export const NETWORK_LISTING: Listing<Network> = {
  table: "{{.ID}}\t{{.Name}}\t{{.Driver}}\t{{.Scope}}",
  headers: {
    ID: "NETWORK ID",
    Name: "NAME",
    Driver: "DRIVER",
    Scope: "SCOPE",
    IPv4: "IPV4",
    IPv6: "IPV6",
    Internal: "INTERNAL",
    Labels: "LABELS",
    CreatedAt: "CREATED AT",
  },
  quiet: "{{.ID}}",
  wide: {
    SUBNETS: ({ IPAM }) => (IPAM?.Config ?? []).flatMap(({ Subnet }) => Subnet ?? []).join(", "),
    "CREATED AT": ({ Created }) => goTime(Created),
    LABELS: ({ Labels }) => labelText(Labels),
  },
};

/** Rows sorted by name. */
export function networkRows(networks: readonly Network[], noTrunc: boolean): readonly Row[] {
  return networks
    .toSorted((a, b) => byName(a.Name, b.Name))
    .map((network) => ({
      [OBJECT]: network,
      ID: noTrunc ? network.Id : shortId(network.Id),
      Name: network.Name,
      Driver: network.Driver,
      Scope: network.Scope,
      IPv4: String(network.EnableIPv4 ?? true),
      IPv6: String(network.EnableIPv6 ?? false),
      Internal: String(network.Internal ?? false),
      Labels: labelText(network.Labels),
      Label: labelReader(network.Labels),
      CreatedAt: goTime(network.Created),
    }));
}

/** Formats an RFC 3339 time as Go prints it, in UTC: `2026-11-20 08:00:00.123 +0000 UTC`. */
function goTime(time: string): string {
  return time.replace("T", " ").replace(/Z$/, " +0000 UTC");
}
