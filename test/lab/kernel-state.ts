import { execFile } from "node:child_process";
import { promisify } from "node:util";

const run = promisify(execFile);

/** Largest output, bytes: a ruleset with thousands of rules has some megabytes. */
const OUTPUT_MAX = 64 << 20;

/** Values that change although the configuration does not. */
const PASSING =
  /^\d+: |@if\d+|\b(?:if)?index \d+|packets \d+ bytes \d+|# handle \d+|\b(?:valid_lft|preferred_lft) \w+/g;
/** The kernel notes that an empty bridge has no carrier up to a second after its last port has gone. */
const CARRIER = /NO-CARRIER,|,LOWER_UP| state \w+(?= mode)| linkdown/g;
/** Neighbour entries that the kernel has learned come and go. */
const LEARNED = /\b(?:REACHABLE|STALE|DELAY|PROBE|INCOMPLETE|FAILED)\b/;

/** Addresses and routes that every link gets automatically some time after it was first used. */
const LINK_LOCAL = /fe80::|ff00::|33:33:ff:/;

/** A host on which commands run. A machine must use its own tools: an older `nft` crashes on newer rules. */
export interface Host {
  /** The command line that runs a command on it. */
  command(...command: readonly string[]): readonly string[];
}

/** A host that is only a network namespace. */
export function bareHost(namespace: string): Host {
  return { command: (...command) => ["nsenter", `--net=/run/netns/${namespace}`, ...command] };
}

/** The network namespace of a machine's overlays. */
export function fabricOf(machine: Host): Host {
  return {
    command: (...command) => machine.command("nsenter", "--net=/run/netns/skep", ...command),
  };
}

/** Runs a program on a host; resolves to the lines of its output. */
async function lines(host: Host, ...command: readonly string[]): Promise<readonly string[]> {
  const [program = "", ...args] = host.command(...command);
  const { stdout } = await run(program, args, { maxBuffer: OUTPUT_MAX });
  return stdout.split("\n").filter(Boolean);
}

/** The network configuration of a host's kernel: links, addresses, routes, neighbours, rules. */
export async function kernelState(host: Host): Promise<readonly string[]> {
  const tables = {
    link: ["ip", "-oneline", "link"],
    address: ["ip", "-oneline", "address"],
    route: ["ip", "route", "show", "table", "all"],
    neighbour: ["ip", "neighbour"],
    forwarding: ["bridge", "fdb"],
    rule: ["nft", "list", "ruleset"],
  };
  const found: string[] = [];
  for (const [kind, command] of Object.entries(tables))
    for (const line of await lines(host, ...command))
      if (!LINK_LOCAL.test(line) && (kind !== "neighbour" || !LEARNED.test(line)))
        found.push(`${kind}: ${line.replace(PASSING, "").replace(CARRIER, "").trim()}`);
  return found.toSorted();
}

/** Tracked connections (conntrack) with an address that begins with `prefix`. */
export async function trackedConnections(host: Host, prefix: string): Promise<readonly string[]> {
  const all = await lines(host, "conntrack", "--dump");
  return all.filter((line) => line.includes(`=${prefix}`));
}

/** Deletes the kernel's entries for other hosts' tasks, as an administrator could do by mistake. */
export async function forgetNeighbours(machine: Host): Promise<void> {
  const host = fabricOf(machine);
  await lines(host, "ip", "neighbour", "flush", "all", "nud", "permanent");
  for (const line of await lines(host, "bridge", "fdb")) {
    const [, address, device] = /^(\S+) dev (\S+) dst /.exec(line) ?? [];
    if (address && device) await lines(host, "bridge", "fdb", "del", address, "dev", device);
  }
}
