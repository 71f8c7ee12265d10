import type { AddressUsage, KnownFinding, SubnetUsage } from "../api/skep-types.ts";
import { isScarce } from "../../lib/subnet.ts";

function sum(subnets: readonly SubnetUsage[], key: "Used" | "Free"): number {
  return subnets.reduce((total, subnet) => total + subnet[key], 0);
}

/** The networks with less than a tenth of their addresses left, and the pools with under a tenth of their subnets. */
export function scarcities({ Networks, Pools }: AddressUsage): readonly KnownFinding[] {
  const networks = Networks.flatMap(({ ID, Name, Subnets }): KnownFinding[] => {
    const used = sum(Subnets, "Used");
    const free = sum(Subnets, "Free");
    if (!isScarce(used, free)) return [];
    return [
      {
        Code: "addresses-scarce",
        Level: "warning",
        Subject: { Kind: "network", ID, Name },
        Cause: `network ${Name} is running out of addresses`,
        Evidence: `${used} addresses are in use, ${free} free`,
        Next: `swarm network update --subnet-add CIDR ${Name}`,
      },
    ];
  });
  const pools = Pools.filter(({ Used, Free }) => isScarce(Used, Free)).map(
    ({ Subnet, Used, Free }): KnownFinding => ({
      Code: "subnets-scarce",
      Level: "warning",
      Subject: { Kind: "cluster", ID: "", Name: "" },
      Cause: `the pool ${Subnet} is running out of subnets for new networks`,
      Evidence: `${Used} subnets are in use, ${Free} free`,
      Next: "swarm network ls",
    }),
  );
  return [...networks, ...pools];
}
