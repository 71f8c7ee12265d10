import { existsSync, readFileSync } from "node:fs";
import { installAdvice } from "../../../contract/host-advice.ts";
import { localPackageManager } from "../../../contract/local-package-manager.ts";
import { IPV4, IPV6, type Family } from "./family.ts";
import { FABRIC_TABLE } from "./nft/fabric-table.ts";
import { HOST_TABLE } from "./nft/host-table.ts";
import { planTable } from "./nft/rule-plan.ts";
import type { RuleParts } from "./nft/rules.ts";
import type { Tools } from "./tools.ts";

const PROGRAMS = ["ip", "bridge", "nft", "conntrack", "nsenter", "unshare"];

const CAP_NET_ADMIN = 12n;

/** Contains every kind of rule that the real table uses. */
const TEST_RULES: RuleParts = new Map([
  [
    "",
    {
      elements: new Map(),
      chains: new Map([
        ["service-1", { protocol: null, isSticky: true, backends: ["10.0.0.2"] }],
        [
          "port-1",
          {
            protocol: { name: "tcp", number: 6 },
            isSticky: false,
            backends: ["10.0.0.2 . 80"],
          },
        ],
      ]),
    },
  ],
]);

/** Tried one after the other in a temporary network namespace. */
const FEATURE_TESTS = [
  {
    command: "ip link add trial0 type veth peer name trial2",
    lacks: "the kernel has no virtual Ethernet interfaces: load the module with `modprobe veth`",
  },
  {
    command: "ip link add trial1 type vxlan id 1 dstport 4789",
    lacks: "the kernel has no VXLAN: load the module with `modprobe vxlan`",
  },
  {
    command: "nft -f -",
    lacks:
      "the kernel or nft lacks features that overlays need (nat, numgen, hash, fib, reject): use Linux 5.10 and nft 0.9.8 or later",
  },
] as const;

/** Input for `nft` that loads the host's table, and then that of the overlays' network namespace in its place. */
function testScriptOf(rules: RuleParts, family: Family): string {
  const commands = [
    ...planTable(HOST_TABLE, new Map(), family),
    ...planTable(FABRIC_TABLE, rules, family),
  ];
  return `${commands.join("\n")}\n`;
}

/** How to install what overlays need, and the caller's extra programs; empty if none is missing. */
export async function missingPrograms(tools: Tools, others: string[] = []): Promise<string> {
  const looks = [...PROGRAMS, ...others].map((tool) => `command -v ${tool} >&2 || echo ${tool}`);
  const { out } = await tools.try("sh", ["-c", looks.join("; ")]);
  const missing = out.split("\n").filter(Boolean);
  return missing.length > 0 ? installAdvice(localPackageManager(), missing) : "";
}

/** Why this node cannot have overlays, and what to do about it; empty if it can. */
export async function missingRequirement(tools: Tools): Promise<string> {
  const missing = await missingPrograms(tools);
  if (missing !== "") return missing;
  // Each command that succeeds prints one line, so the length of the output tells which one failed.
  const steps = ["echo", ...FEATURE_TESTS.map(({ command }) => `${command} && echo`)].join(" && ");
  const tried = await tools.try(
    "unshare",
    ["--net", "--", "/bin/sh", "-c", steps],
    testScriptOf(TEST_RULES, IPV4),
  );
  if (tried.failure === null) return "";
  const lacks =
    FEATURE_TESTS[tried.out.length - 1]?.lacks ??
    "swarmd is not allowed to create network namespaces: run it as root, with CAP_SYS_ADMIN";
  return `${lacks} (${tried.failure.split("\n")[0]})`;
}

/** Missing if the kernel has no IPv6; `1` if the administrator has turned it off. */
const IPV6_SWITCH = "/proc/sys/net/ipv6/conf/all/disable_ipv6";

/** The IP versions available for overlays on this node, assuming that {@link missingRequirement} passes. */
export async function supportedFamilies(tools: Tools): Promise<readonly Family[]> {
  if (!existsSync(IPV6_SWITCH) || readFileSync(IPV6_SWITCH, "utf8").trim() !== "0") return [IPV4];
  const args = ["--net", "--", "nft", "-f", "-"];
  const { failure } = await tools.try("unshare", args, testScriptOf(new Map(), IPV6));
  return failure === null ? [IPV4, IPV6] : [IPV4];
}

/** Whether this process may change the networks of its network namespace. */
export function mayAdminister(): boolean {
  const status = readFileSync("/proc/self/status", "utf8");
  const effective = /^CapEff:\s*([\da-f]+)$/m.exec(status)?.[1] ?? "0";
  return ((BigInt(`0x${effective}`) >> CAP_NET_ADMIN) & 1n) === 1n;
}
